//! Lists, reads and imports many keys at once.
//!
//! **A scan** asks every member for the same span of keys, and merges their copies. An acknowledged
//! write is on W nodes, as an object or as a hint. A hint can turn into an object on its owner
//! during the scan, so the scan reads hints before objects. An object turns into a hint only in a
//! cleanup, when a node gives away keys that it no longer owns. A node therefore returns the
//! objects that await cleanup together with its hints. All members must answer under the same
//! layout, because old owners drop their copies when a layout change ends.
//!
//! Up to W-1 members may be missing. A member that has lost a disk counts as missing too, because
//! its refill does not bring back the hints of that disk. That lasts until `dynamo status` finds
//! the cluster *whole*: all members are healthy, and their replicas agree.
//!
//! A scan of many pages must end even if clients keep adding keys. So each member gives the scan a
//! *horizon*, which marks the point at which the scan began, and omits newer records from the later
//! pages. An older write can move into a new record, for example when a hint is delivered.
//! `src/runtime/server/node/background/bulk/eras.rs` shows that a member never omits such a record.
//!
//! **An import** sends each object to all of its owners, which merge it. An import is therefore
//! safe to repeat, and never undoes a later write.

use crate::book::{Addresses, Book};
use crate::twins::refuse_twin;
use crate::wire::caller::{Caller, PING_TIMEOUT};
use anyhow::{Context as _, Result, bail, ensure};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{LayoutHash, Membership, Phase};
use dynamo_protocol::ring::Ring;
use dynamo_protocol::versions::{Object, Versioning};
use dynamo_transport::codec::Frame;
use dynamo_transport::encryption::Secrets;
use dynamo_transport::inquiry::Horizons;
use dynamo_transport::scan::{Copies, MAX_OBJECTS, Page, Scan, Span};
use dynamo_transport::status::{Digests, KEPT_DISKS};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The delay before the first retry of a request. It doubles with each retry.
const REPEAT_AFTER: Duration = Duration::from_millis(100);

const NO_NODES: &str = "no node is named";
const SILENCE: &str =
    "none of the nodes answers; is the cluster running, and with the same secrets?";

/// A client that talks to all members of a cluster, for scans and imports.
#[derive(Debug)]
pub struct Bulk {
    caller: Caller,
    timeout: Duration,
    membership: Arc<Membership>,
    addresses: Addresses,
    ring: Ring,
    /// Members that failed to return a complete page. Later requests of the scan do not wait for
    /// these members, unless too few other members answer.
    absent: BTreeSet<NodeId>,
    /// The members that the last page counted as missing, because they have lost a disk.
    lost: BTreeSet<NodeId>,
    missed: BTreeSet<String>,
    /// The members that have accepted an import request from this client. Any other member first
    /// gets an empty import (see `import_once`).
    reached: BTreeSet<NodeId>,
    versioning: Option<Versioning>,
    /// The only node that scans read; `None` if they read all members.
    only: Option<(NodeId, SocketAddr)>,
}

impl Bulk {
    /// Connects to a cluster: asks one of `nodes` for the list of members. Later requests wait up
    /// to `timeout` for each answer.
    ///
    /// # Errors
    /// None of `nodes` answers.
    pub fn connect(
        nodes: &[SocketAddr],
        secrets: Option<&Secrets>,
        timeout: Duration,
    ) -> Result<Bulk> {
        ensure!(!nodes.is_empty(), NO_NODES);
        Bulk::connect_to(None, nodes, secrets, timeout)
    }

    /// Like [`Bulk::connect`], but accepts only the cluster with this `name` in `[cluster]`, or
    /// with this id.
    ///
    /// # Errors
    /// No node of that cluster answers.
    pub fn connect_to_cluster(
        name: &str,
        nodes: &[SocketAddr],
        secrets: Option<&Secrets>,
        timeout: Duration,
    ) -> Result<Bulk> {
        let mut caller = Caller::towards(*nodes.first().context(NO_NODES)?)?.sealed(secrets);
        let mut book = Book::new(nodes, Some(name));
        let answers = book.survey(&mut caller, timeout);
        book.check(&answers)?;
        Bulk::connect_to(book.cluster(), &book.nodes(0), secrets, timeout)
    }

    /// Like [`Bulk::connect`], but skips the nodes that do not belong to `cluster`.
    pub fn connect_to(
        cluster: Option<LayoutHash>,
        nodes: &[SocketAddr],
        secrets: Option<&Secrets>,
        timeout: Duration,
    ) -> Result<Bulk> {
        let mut caller = Caller::towards(*nodes.first().context(SILENCE)?)?.sealed(secrets);
        let deadline = Instant::now() + timeout;
        while Instant::now() < deadline {
            for &node in nodes {
                if let Some((membership, addresses)) = membership_at(&mut caller, node)
                    && cluster.is_none_or(|it| it == membership.cluster())
                {
                    caller.keep_to(Some(membership.cluster()));
                    refuse_twin(&mut caller, node, &membership, &addresses)?;
                    let ring = Ring::new(membership.current());
                    let (absent, lost, missed, versioning) = Default::default();
                    return Ok(Bulk {
                        caller,
                        timeout,
                        membership,
                        addresses,
                        ring,
                        absent,
                        lost,
                        missed,
                        versioning,
                        reached: BTreeSet::new(),
                        only: None,
                    });
                }
            }
        }
        bail!(SILENCE)
    }

    /// Makes scans read only the copies and hints of `node`, which need not be a member.
    pub fn only_of(mut self, node: SocketAddr) -> Result<Bulk> {
        let pong = self.caller.ping(node, self.timeout)?;
        let (id, _) = pong.with_context(|| format!("{node} does not answer"))?;
        Ok(Bulk { only: Some((id, node)), ..self })
    }

    /// Returns the names of the members that failed to answer for some page of a scan. A write that
    /// is stored only on these members may be missing from the scan.
    pub fn missed(&self) -> &BTreeSet<String> {
        &self.missed
    }

    /// Returns a name that identifies the cluster and its current members. The name includes a hash
    /// of the addresses in the layout, so two clusters with equal settings get different names. A
    /// cluster that was restored from a backup can have the same name as the original.
    pub fn name_of_cluster(&self) -> String {
        let addresses =
            self.membership.current().members().iter().map(|member| member.address.as_str());
        let hash = crc32fast::hash(String::from_iter(addresses).as_bytes());
        let node = self.only.map(|(node, _)| format!("-{node}")).unwrap_or_default();
        format!("{}-{hash:08x}{node}", self.membership.cluster())
    }

    /// Returns the cluster's versioning scheme. Imported objects must use the same scheme.
    ///
    /// # Errors
    /// As [`Bulk::scan`].
    pub fn versioning(&mut self) -> Result<Versioning> {
        self.scan(&Span { count: 1, values: false, ..Span::of(Key::default()) })?;
        self.versioning.context("no member answers")
    }

    /// Returns the first objects of `span`, including tombstones. For these keys, the result
    /// includes every write that was acknowledged before the call, or a later write that replaced
    /// it.
    ///
    /// # Errors
    /// Fails if W or more members do not answer, or have lost data and may still lack it. If the cluster
    /// buffers writes, one such member is enough to make the scan fail.
    pub fn scan(&mut self, span: &Span) -> Result<Copies> {
        self.scan_within(span, &mut Horizons::without(self.members().into_keys()))
    }

    /// Like [`Bulk::scan`], for a scan that takes several calls. `horizons` remembers how far each
    /// node's data reached when the scan began. Keys that were created later may be omitted.
    pub fn scan_within(&mut self, span: &Span, horizons: &mut Horizons) -> Result<Copies> {
        if let Some((node, _)) = self.only {
            return self.scan_one(node, span, horizons);
        }
        let (deadline, mut waits_for_all) = (Instant::now() + self.timeout, self.absent.is_empty());
        loop {
            let copies = self.scan_once(span, horizons)?;
            let names = self.absent.iter().map(|node| self.name(*node)).collect::<Vec<_>>();
            if let Some(copies) = copies {
                self.missed.extend(names);
                return Ok(copies);
            }
            let lost = if self.lost.is_empty() {
                ""
            } else {
                "a disk may have been lost since the cluster was last seen whole; "
            };
            let has_changed = self.refresh();
            ensure!(
                has_changed || !waits_for_all || Instant::now() < deadline,
                "writes could be missing, because these nodes are down or refilling: {}; {lost}see `dynamo status`",
                names.join(" ")
            );
            (self.absent, waits_for_all) = (BTreeSet::new(), true);
            std::thread::sleep(REPEAT_AFTER);
        }
    }

    /// Reads one page of the objects and hints on the single `node`. Unlike a normal scan, it reads
    /// the objects first. A former member turns its objects into hints, so the other order could
    /// miss a key that is converted between the two reads.
    fn scan_one(&mut self, node: NodeId, span: &Span, horizons: &mut Horizons) -> Result<Copies> {
        let mut copies = Copies::default();
        for hints in [false, true] {
            let page = self.pages(&Scan { span: span.clone(), hints }, horizons)?.remove(&node);
            copies.merge(
                page.with_context(|| format!("{} does not answer", self.name(node)))?.copies,
            );
        }
        Ok(copies)
    }

    /// Asks each member once for its copies of the keys in `span`, and merges the answers. Returns
    /// `None` if too many members gave no complete answer, or if a member has a newer layout.
    fn scan_once(&mut self, span: &Span, horizons: &mut Horizons) -> Result<Option<Copies>> {
        let (mut copies, mut holders, view) = (Copies::default(), 0, self.membership.view());
        let (members, mut absent) = (self.members(), BTreeSet::new());
        for hints in [true, false] {
            let mut pages = self.pages(&Scan { span: span.clone(), hints }, horizons)?;
            for &node in members.keys() {
                let mut is_whole = false;
                if let Some(page) = pages.remove(&node) {
                    if view.is_before(&page.view) {
                        return Ok(None);
                    }
                    if page.view == view {
                        (holders, self.versioning) = (page.holders, Some(page.versioning));
                        is_whole = !page.lacks;
                        copies.merge(page.copies);
                    }
                }
                absent.extend((!is_whole).then_some(node));
            }
            self.absent.clone_from(&absent);
        }
        // Lost disks matter only if a member is absent. If all members have answered, `copies` has
        // every write that still exists anywhere.
        self.lost = if absent.is_empty() { BTreeSet::new() } else { self.lost_disks()? };
        Ok((absent.union(&self.lost).count() < holders.into()).then_some(copies))
    }

    /// Asks each member that is not in `absent` whether it has kept its disk since the cluster was
    /// last *whole* (all members healthy, and their replicas in agreement). Returns the members
    /// that do not confirm this: they report a loss, or give no answer.
    fn lost_disks(&mut self) -> Result<BTreeSet<NodeId>> {
        let (nonce, mut lost) = (rand::random(), BTreeSet::from_iter(self.members().into_keys()));
        // A cluster that has always had only N members has no fallbacks, and so no hints to lose.
        let layout = self.membership.current();
        if lost.len() <= layout.n().into() && self.membership.view().version == 0 {
            return Ok(BTreeSet::new());
        }
        lost.retain(|node| !self.absent.contains(node));
        let examine = |node: &NodeId| (*node, Frame::Examine { nonce, digests: Digests::Layout });
        for (node, answer) in self.ask(nonce, lost.iter().map(examine).collect())? {
            if matches!(answer, Frame::Examined { status, .. } if status.counters.contains_key(KEPT_DISKS))
            {
                lost.remove(&node);
            }
        }
        Ok(lost)
    }

    /// Tells `nodes` that the caller has just found the cluster whole: all members are healthy, and
    /// their replicas agree. These nodes may then forget their disk losses, so that scans no longer
    /// count them as missing.
    pub fn report_whole(&mut self, nodes: &[NodeId]) -> Result<()> {
        let (nonce, members) = (rand::random(), self.members());
        let known = nodes.iter().filter(|node| members.contains_key(node));
        self.ask(nonce, known.map(|node| (*node, Frame::SeenWhole { nonce })).collect()).map(drop)
    }

    /// Sends `scan` to every member, and returns the page of each member that answers.
    fn pages(&mut self, scan: &Scan, horizons: &mut Horizons) -> Result<BTreeMap<NodeId, Page>> {
        let requests = self.members().into_keys().map(|node| (node, horizons.request(node, scan)));
        let answers = self.ask_pages(requests.collect())?.into_iter();
        Ok(answers.filter_map(|(node, page)| Some((node, horizons.answer(page)?))).collect())
    }

    /// Sends each member in `requests` its scan request, and returns the pages that arrive in time.
    pub fn ask_pages(
        &mut self,
        requests: BTreeMap<NodeId, Scan>,
    ) -> Result<BTreeMap<NodeId, Page>> {
        let (nonce, members) = (rand::random(), self.members());
        let known = requests.into_iter().filter(|(node, _)| members.contains_key(node));
        let frames = known.map(|(node, scan)| (node, Frame::Scan { nonce, scan })).collect();
        let page = |(node, frame)| match frame {
            Frame::Scanned { page, .. } if page.node == node => Some((node, page)),
            _ => None,
        };
        Ok(self.ask(nonce, frames)?.into_iter().filter_map(page).collect())
    }

    /// Merges objects into the copies of all their owners, durably. If the cluster uses secrets,
    /// the client needs the members' secrets. Pass about
    /// [`MAX_BYTES`](dynamo_transport::scan::MAX_BYTES) of values at a time.
    ///
    /// # Errors
    /// Fails if an owner refuses or does not answer. Some of the objects may already be merged.
    pub fn import(&mut self, objects: &[(Key, Object)]) -> Result<()> {
        self.absent.clear();
        objects.chunks(MAX_OBJECTS).try_for_each(|objects| {
            self.import_once(objects).or_else(|error| {
                if self.refresh() { self.import_once(objects) } else { Err(error) }
            })
        })
    }

    fn import_once(&mut self, objects: &[(Key, Object)]) -> Result<()> {
        let mut shares: BTreeMap<NodeId, Vec<(Key, Object)>> = BTreeMap::new();
        for entry in objects {
            for owner in self.ring.preference_list(&entry.0).primaries() {
                shares.entry(*owner).or_default().push(entry.clone());
            }
        }
        // Send an empty import first if this import is large, or if an owner has not accepted an
        // import from this client yet. A node accepts frames over 2 MiB only from an address that
        // has imported before.
        let nothing = shares.keys().map(|owner| (*owner, Vec::new())).collect();
        let bytes: usize = objects.iter().map(|(_, object)| object.value_bytes()).sum();
        if bytes > 1 << 19 || shares.keys().any(|owner| !self.reached.contains(owner)) {
            self.give(nothing)?;
        }
        self.give(shares)
    }

    fn give(&mut self, shares: BTreeMap<NodeId, Vec<(Key, Object)>>) -> Result<()> {
        let (nonce, view, owners) =
            (rand::random(), self.membership.view(), Vec::from_iter(shares.keys().copied()));
        let frame = |(owner, objects)| (owner, Frame::Import { nonce, view, objects });
        let answers = self.ask(nonce, shares.into_iter().map(frame).collect())?;
        for owner in owners {
            match answers.get(&owner) {
                Some(Frame::Obeyed { result: Ok(()), .. }) => _ = self.reached.insert(owner),
                Some(Frame::Obeyed { result: Err(why), .. }) => {
                    bail!("{} refuses: {why}", self.name(owner))
                }
                _ => bail!("{} does not answer, and an import needs all owners", self.name(owner)),
            }
        }
        Ok(())
    }

    /// Sends each member in `open` its frame, and resends the frame until the member answers or the
    /// timeout passes. Returns the answers. Does not wait for the members in `self.absent`.
    fn ask(
        &mut self,
        asked: u64,
        mut open: BTreeMap<NodeId, Frame>,
    ) -> Result<BTreeMap<NodeId, Frame>> {
        let (members, mut answers) = (self.members(), BTreeMap::new());
        let (mut repeat, mut patience) = (Instant::now(), REPEAT_AFTER);
        let deadline = repeat + self.timeout;
        while open.keys().any(|node| !self.absent.contains(node)) && Instant::now() < deadline {
            if repeat <= Instant::now() {
                for (node, frame) in &open {
                    for address in &members[node] {
                        self.caller.address_puts(*address, *node);
                        // Ignore the error of a full send queue. The queue then still holds the
                        // previous copy of this frame, so the frame will be sent anyway.
                        _ = self.caller.queue(*address, frame);
                    }
                }
                (repeat, patience) = (Instant::now() + patience, patience * 2);
            }
            if let Some((from, frame)) = self.caller.receive(repeat.min(deadline))?
                && let Frame::Scanned { nonce, .. }
                | Frame::Obeyed { nonce, .. }
                | Frame::Examined { nonce, .. } = frame
                && nonce == asked
                && let Some(&node) = open.keys().find(|node| members[node].contains(&from))
            {
                open.remove(&node);
                answers.insert(node, frame);
            }
        }
        Ok(answers)
    }

    /// Returns the members and their addresses. During a layout change, the members of the next
    /// layout are included once data starts to move.
    pub(super) fn members(&self) -> BTreeMap<NodeId, BTreeSet<SocketAddr>> {
        if let Some((node, address)) = self.only {
            return [(node, [address].into())].into();
        }
        let is_settled = self.membership.view().phase == Phase::Settled;
        let nodes = self.membership.members().map(|member| member.id);
        let nodes = nodes.filter(|node| !is_settled || self.membership.current().has(*node));
        nodes.map(|node| (node, self.addresses.of(node).collect())).collect()
    }

    fn name(&self, node: NodeId) -> String {
        let member = self.membership.members().find(|member| member.id == node);
        member.map_or_else(|| node.to_string(), |member| member.name.clone())
    }

    /// Asks the members for a newer layout, and for changed addresses. Returns whether it found
    /// either.
    fn refresh(&mut self) -> bool {
        for address in self.members().into_values().flatten() {
            let Some((its, told)) = membership_at(&mut self.caller, address) else { continue };
            if its.cluster() != self.membership.cluster() {
                continue;
            }
            if self.membership.view().is_before(&its.view()) {
                (self.ring, self.membership, self.addresses) =
                    (Ring::new(its.current()), its, told);
                return true;
            }
            if self.addresses.correct(&told) {
                return true;
            }
        }
        false
    }
}

fn membership_at(caller: &mut Caller, node: SocketAddr) -> Option<(Arc<Membership>, Addresses)> {
    let status = caller.examine(node, Digests::Layout, PING_TIMEOUT).ok()??;
    let addresses = Addresses::told_by(node, &status);
    Some((status.members?.membership, addresses))
}

impl Bulk {
    /// Returns the addresses at which this connection contacts the members. These addresses tell a
    /// cluster that was restored from a backup apart from the original cluster. The addresses in
    /// the layout cannot do that, because both clusters have the same layout.
    pub fn called_by(&self) -> Vec<SocketAddr> {
        self.members().into_values().flatten().collect()
    }
}
