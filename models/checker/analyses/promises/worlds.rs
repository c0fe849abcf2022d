//! Builds the *standard scenarios*. For each guarantee, they have the smallest cluster and the
//! fewest requests that can break the guarantee.
//!
//! Users expect an answer to hold in general. So a scenario makes only those simplifications that
//! cannot change the answer:
//!
//! - **Puts begin at n0.** All owners of a key play the same role in a put, so another coordinator
//!   only renames them.
//! - **Gets ask any node**: the coordinator of the put, another owner, or a non-owner.
//! - **One put is enough for guarantees about a stored write.** With dotted versions, a put
//!   replaces only values that its client has read. Other versioning schemes can replace unread
//!   values. Their answers therefore have conditions (`terms.rs`), and their scenarios include a
//!   client that puts twice.
//! - **Two writers are enough to break linearizability.** One violation is a read that returns the
//!   later put without the earlier one. The other is a pair of reads, one at each put's
//!   coordinator, that see the puts in different orders.
//!
//! Tests check these arguments. `tests/falsifier/` tries to refute each "Yes" in random scenarios,
//! and `models/tests/oracle.rs` compares the answers with an independent search.

use crate::guarantees::{Promise, rules};
use crate::scenario::{
    Cluster, Fault, FaultCounts, Faults, Op, Quorum, Scenario, Step, Versioning,
};

/// The operations that one client performs on a key, in order. The number is the node to which the
/// operation is sent. If it is `None`, the search tries every node.
type Script = &'static [(Op, Option<u8>)];

const PUT: (Op, Option<u8>) = (Op::Put, Some(0));
const OTHER_PUT: (Op, Option<u8>) = (Op::Put, None);
const GET: (Op, Option<u8>) = (Op::Get, None);

impl Promise {
    /// Returns the scenarios that test this guarantee, smallest first. Each scenario is a list of
    /// clients, and each client is a list of operations.
    const fn clients(self) -> &'static [&'static [Script]] {
        match self {
            Promise::NoLostWrite | Promise::DurableF | Promise::Converges => &[&[&[PUT]]],
            Promise::ConcurrentWrites => &[&[&[PUT], &[OTHER_PUT]]],
            Promise::ReadYourWrites => &[&[&[PUT, GET]]],
            Promise::Regular => &[&[&[PUT], &[GET]]],
            Promise::MonotonicReads => &[&[&[PUT], &[GET, GET]]],
            Promise::Linearizable => &[
                &[&[PUT], &[GET, GET]],
                &[&[PUT], &[OTHER_PUT], &[GET]],
                &[&[PUT], &[(Op::Put, Some(1))], &[(Op::Get, Some(0))], &[(Op::Get, Some(1))]],
            ],
        }
    }

    /// Returns the faults to allow when this guarantee is checked: normally `most` faults of any
    /// usual kind. `concurrent-writes` is checked without faults. With anti-entropy, `converges` is
    /// checked without lost disks and duplicated messages, because they would give too many states.
    pub(super) fn faults(self, cluster: &Cluster, most: u8) -> Faults {
        let mut faults = Faults::any(most, cluster);
        if self == Promise::ConcurrentWrites {
            faults.budgets = FaultCounts::default();
        }
        if self == Promise::Converges && cluster.anti_entropy {
            faults.budgets[Fault::DiskLoss] = 0;
            faults.budgets[Fault::Duplicate] = 0;
        }
        faults
    }

    /// The smallest scenarios in which these faults can break the guarantee.
    pub fn scenarios(self, cluster: &Cluster, faults: Faults) -> Vec<Scenario> {
        let mut worlds = self.searched_worlds(cluster, faults);
        // With vector clocks, a put can overwrite a value that the client's last get has missed. To
        // show that, add a scenario whose client puts, gets and puts again. This client puts even
        // if its get has failed, which the guarantee's conditions (`terms.rs`) forbid. So this
        // scenario only serves to show a counterexample, and does not decide the verdict.
        if rules::needs_fresh_gets(cluster, self) {
            let (put, get) = (|| Step::at(Op::Put, Some(0)), || Step::at(Op::Get, None));
            let mut clients = vec![vec![put(), get(), put()]];
            if self == Promise::MonotonicReads {
                clients.push(vec![Step::at(Op::Get, Some(0)); 2]);
            }
            let of_gets = Promise::Regular.worlds_of_one_put(cluster, faults)[0].cluster;
            worlds.push(Scenario { cluster: of_gets, clients, ..worlds[0].clone() });
        }
        worlds
    }

    /// The scenarios that are searched to decide the guarantee.
    pub(super) fn searched_worlds(self, cluster: &Cluster, faults: Faults) -> Vec<Scenario> {
        let mut worlds = self.worlds_of_one_put(cluster, faults);
        if rules::has_late_puts(cluster, self) && !faults.budgets.is_none() {
            let get = |is_needed: bool| is_needed.then(|| Step::at(Op::Get, Some(0)));
            let mut script = vec![Step::at(Op::Put, Some(cluster.n))];
            script.extend(get(cluster.versioning != Versioning::LastWriterWins));
            script.push(Step::at(Op::Put, Some(0)));
            script.extend(get(self.is_about_reads()));
            script.extend(get(self == Promise::MonotonicReads));
            let mut late = Scenario { clients: vec![script], ..worlds[0].clone() };
            late.cluster.nodes = cluster.n + 1;
            worlds.push(late);
        }
        // With N = 1, a put that is sent to the only owner never creates a hint. Add a scenario
        // that creates one. A client first sends a get to a fallback node, which may then suspect
        // the owner. The fallback stores the client's next put as a hint.
        let small = worlds[0].cluster;
        if self == Promise::Converges && small.n == 1 && small.nodes > 1 && !small.handoff {
            let script = [Op::Get, Op::Put].map(|op| Step::at(op, Some(1)));
            worlds.push(Scenario { clients: vec![script.into()], ..worlds[0].clone() });
        }
        worlds
    }

    /// The scenarios in which each client puts at most once.
    fn worlds_of_one_put(self, cluster: &Cluster, faults: Faults) -> Vec<Scenario> {
        let step = |&(op, owner): &(Op, Option<u8>)| {
            Step::at(op, owner.map(|owner| owner % cluster.nodes))
        };
        let script = |script: &Script| script.iter().map(step).collect();
        // Turn anti-entropy off. It only adds copies of the data, and it makes the state space much
        // larger.
        let mut small = *cluster;
        small.anti_entropy = false;
        if faults.budgets.is_none() {
            // Without faults, no node is suspected and no fallback is used. So keep only the key's
            // owners.
            (small.quorum, small.nodes) = (Quorum::Strict, small.nodes.min(small.n));
        } else if !self.is_about_reads() {
            // For a guarantee that is not about the results of gets, one fallback is enough: more
            // fallbacks add no new behaviour. `least_nodes` is N + 1 with sloppy quorums, and N
            // with strict ones.
            small.nodes = small.nodes.min(small.least_nodes());
        }
        if self == Promise::Converges && cluster.anti_entropy {
            small.anti_entropy = true;
            // With anti-entropy, fallback nodes make the state space ten times larger. Omit them if
            // hinted handoff is on, because they then cannot prevent convergence.
            if cluster.handoff {
                (small.quorum, small.nodes) = (Quorum::Strict, cluster.n);
            }
        }
        // Raise W to at least 2, so that two puts can overlap in time. In the model, a put with W =
        // 1 finishes in a single step. The puts would then be sequential, and the search would
        // never see last-writer-wins lose a concurrent write.
        if self == Promise::ConcurrentWrites && cluster.versioning == Versioning::LastWriterWins {
            small.n = small.n.max(2);
            small.w = small.w.max(2);
            small.nodes = small.nodes.max(small.n);
        }
        let title = format!("Whether ({},{},{}) keeps {self}", cluster.n, cluster.r, cluster.w);
        let scenario = |clients: &&[Script]| Scenario {
            expect: vec![(self.property(), None)],
            ..Scenario::of(title.clone(), small, clients.iter().map(script).collect(), faults)
        };
        self.clients().iter().map(scenario).collect()
    }
}
