//! Compares how evenly the paper's three partitioning strategies spread the load (§6.2, Figure 8).

pub(crate) mod plot;

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, LayoutError, MAX_PARTITIONS, Member, Ring, Strategy};

/// The values of T, the number of tokens per node, that the study tries. With the paper's 30 nodes,
/// they give the paper's metadata sizes from 60 to 30,720.
const TOKENS: [u32; 10] = [2, 4, 8, 16, 32, 64, 128, 256, 512, 1024];

/// The number of nodes in the paper's Figure 8.
pub(crate) const PAPER_MEMBERS: u16 = 30;
/// The replication factor N in the paper's Figure 8.
pub(crate) const PAPER_N: u8 = 3;

/// The efficiency of strategies 1, 2 and 3 in the paper's Figure 8, for each entry of [`TOKENS`].
/// The values were read from the figure, to within about 0.005.
///
/// Two parameters were inferred from the figure, because the paper does not state them: each
/// point's number of tokens, and the number of partitions of strategy 2 (about 1024).
const PAPER: [[f64; 3]; 10] = [
    [0.52, 0.53, 0.86],
    [0.61, 0.61, 0.87],
    [0.69, 0.70, 0.90],
    [0.76, 0.76, 0.92],
    [0.82, 0.82, 0.94],
    [0.87, 0.85, 0.96],
    [0.91, 0.88, 0.97],
    [0.93, 0.87, 0.98],
    [0.95, 0.85, 0.98],
    [0.96, 0.84, 0.99],
];

/// The parameters for comparing the three partitioning strategies. All three are measured on the
/// same randomly named members.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Study {
    /// Number of members, S.
    pub(crate) members: u16,
    /// Number of replicas of a key, N.
    pub(crate) n: u8,
    /// Number of partitions of strategy 2, Q.
    pub(crate) partitions: u32,
    /// Number of random rings that are averaged.
    pub(crate) rings: u32,
    /// The seed of the random tokens. It is part of each member's name, and tokens are hashes of
    /// names.
    pub(crate) seed: u64,
}

/// The efficiency of the three partitioning strategies for one value of T, the number of tokens per
/// node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    /// Tokens of a node, T.
    pub(crate) tokens: u32,
    /// The size of the membership metadata as the paper measures it: nodes times tokens per node
    /// (S*T).
    pub(crate) metadata: u32,
    /// The mean efficiency of strategies 1, 2 and 3.
    pub(crate) efficiency: [f64; 3],
    /// The efficiencies in the paper's Figure 8; `None` unless the study uses the paper's numbers
    /// of nodes and replicas.
    pub(crate) paper: Option<[f64; 3]>,
}

impl Study {
    /// The number of rings that are built for each strategy.
    pub(crate) fn steps(&self) -> u64 {
        TOKENS.len() as u64 * u64::from(self.rings)
    }

    /// Measures the three strategies with each number of tokens. Calls `step` after each ring.
    pub(crate) fn points(&self, step: &dyn Fn()) -> Result<Vec<Point>, LayoutError> {
        let points = TOKENS.into_iter().zip(PAPER).map(|(tokens, paper)| {
            let metadata = u32::from(self.members) * tokens;
            let is_paper = (self.members, self.n) == (PAPER_MEMBERS, PAPER_N);
            let efficiency = self.mean_efficiency(tokens, step)?;
            Ok(Point { tokens, metadata, efficiency, paper: is_paper.then_some(paper) })
        });
        points.collect()
    }

    fn mean_efficiency(&self, tokens: u32, step: &dyn Fn()) -> Result<[f64; 3], LayoutError> {
        let mut sums = [0.0; 3];
        for ring in 0..self.rings {
            for (sum, strategy) in sums.iter_mut().zip(self.strategies(tokens)) {
                let layout = Layout::new(strategy, self.n, self.random_members(ring))?;
                *sum += efficiency(&Ring::new(&layout));
            }
            step();
        }
        Ok(sums.map(|sum| sum / f64::from(self.rings)))
    }

    /// Returns the three partitioning strategies, configured so that their metadata has the same
    /// size. Strategies 1 and 2 store `tokens` tokens for each member. Strategy 3 stores one owner
    /// for each partition, so it gets members times `tokens` partitions.
    fn strategies(&self, tokens: u32) -> [Strategy; 3] {
        [
            Strategy::RandomTokens { tokens },
            Strategy::RandomTokensEqualPartitions { tokens, partitions: self.partitions },
            Strategy::EqualPartitions { partitions: self.owners(tokens) },
        ]
    }

    /// Returns the number of partitions for strategy 3: members times `tokens`, but at most
    /// [`MAX_PARTITIONS`].
    pub(crate) fn owners(&self, tokens: u32) -> u32 {
        (u32::from(self.members) * tokens).min(MAX_PARTITIONS)
    }

    /// Creates the members of ring number `ring`. Their names are unique to this ring and seed.
    /// Tokens are MD5 hashes of the names, so they are effectively random.
    fn random_members(&self, ring: u32) -> Vec<Member> {
        let member = |id| Member {
            id: NodeId(id),
            name: format!("{}/{ring}/{id}", self.seed),
            weight: 1,
            zone: None,
            address: String::new(),
        };
        (0..u64::from(self.members)).map(member).collect()
    }
}

/// Describes the study, for captions.
impl std::fmt::Display for Study {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Study { members, n, partitions, rings, seed } = self;
        write!(f, "S={members} N={n}, Q={partitions} under strategy 2, ")?;
        write!(f, "mean of {rings} random rings, seed {seed}")
    }
}

/// Returns the ring's load-balancing efficiency (paper §6.2): the mean load of a node divided by
/// the highest load. Assumes that all keys are equally popular.
fn efficiency(ring: &Ring) -> f64 {
    let loads: Vec<f64> = ring.load().into_values().map(|positions| positions as f64).collect();
    let mean = loads.iter().sum::<f64>() / loads.len() as f64;
    mean / loads.into_iter().fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ring::Position;

    #[test]
    fn efficiency_of_a_ring_of_quarters() {
        // A owns the first quarter of the ring, B the second, C the other half.
        let (a, b, c) = (NodeId(0), NodeId(1), NodeId(2));
        let tokens = [(Position(1 << 126), a), (Position(1 << 127), b), (Position(0), c)];
        // With N=1 the loads are 1/4, 1/4 and 1/2. With N=2, each node also stores its
        // predecessor's range, which gives 3/4, 1/2 and 3/4. With N=3 every node stores everything.
        for (n, expected) in [(1, 2.0 / 3.0), (2, 8.0 / 9.0), (3, 1.0)] {
            let actual = efficiency(&Ring::from_tokens(n, &tokens).unwrap());
            assert!((actual - expected).abs() < 1e-12, "N={n}: {actual}");
        }
    }

    #[test]
    fn strategy_3_is_limited_to_max_partitions() {
        let study = |members| Study { members, n: 3, partitions: 1024, rings: 1, seed: 0 };
        assert_eq!(study(64).owners(1024), MAX_PARTITIONS);
        assert_eq!((study(65).owners(512), study(65).owners(1024)), (65 * 512, MAX_PARTITIONS));
    }
}
