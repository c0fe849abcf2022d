//! The configuration file of a node (`dynamo node --config FILE`).
//!
//! `[cluster]` and `[[nodes]]` describe the cluster at its first start. They must be the same in
//! the files of all nodes, and must never change. Later membership changes do not appear in them:
//! the nodes store those on their disks.

use super::faults::FaultConfig;
use super::first_layout::FirstLayout;
use super::host_names::{self, UNRESOLVED};
use anyhow::{Result, anyhow, bail, ensure};
use dynamo_client::wire::resolve;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::Member;
use dynamo_protocol::variant::Protocol;
use dynamo_server::cluster::ClusterTable;
use dynamo_server::delays::Lengths;
use dynamo_server::gossip::Pace;
use dynamo_server::node::About;
use dynamo_transport::encryption::{Role, Secrets};
use dynamo_transport::endpoint::QUEUE_BYTES;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

/// The smallest allowed `reap-ms`. Tombstone removal assumes that no message is in flight for
/// longer than `reap-ms`.
pub(crate) const MIN_REAP_MS: u64 = 5_000;

/// The longest timeout that a file may set: one hour.
pub const MAX_TIMEOUT_MS: u64 = 3_600_000;

/// The default of `flush-ms`.
pub(crate) const DEFAULT_FLUSH_MS: u64 = 1_000;

/// The default of `reserve-mib`.
pub(crate) const DEFAULT_RESERVE_MIB: u64 = 1024;

/// The default of `journal-mib`.
pub(crate) const DEFAULT_JOURNAL_MIB: u64 = 256;

/// The content of a node's configuration file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct NodeConfig {
    /// The name of this node in `[[nodes]]`. Left out if there is a `[joiner]`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub node: String,
    /// The folder for the node's data. A relative path starts at the folder of the configuration
    /// file.
    pub data: PathBuf,
    /// The address to listen on. By default the node's own address.
    #[serde(default, deserialize_with = "optional_address")]
    pub listen: Option<SocketAddr>,
    /// The file with the members' secrets, created by `dynamo secrets`. A relative path starts at
    /// the folder of the configuration file. Without secrets, datagrams are neither encrypted nor
    /// authenticated.
    pub secrets: Option<PathBuf>,
    /// The address at which `dynamo node` serves `/metrics`, `/livez` and `/readyz`.
    #[serde(default, deserialize_with = "optional_address")]
    pub metrics: Option<SocketAddr>,
    /// Whether the node may use an address that other machines can reach, even without secrets.
    #[serde(default)]
    pub allow_remote: bool,
    /// See [`Lengths::request_timeout_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.request_timeout_ms }>")]
    pub request_timeout_ms: u64,
    /// See [`Lengths::straggler_timeout_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.straggler_timeout_ms }>")]
    pub straggler_timeout_ms: u64,
    /// See [`Lengths::handoff_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.handoff_ms }>")]
    pub handoff_ms: u64,
    /// See [`Lengths::retry_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.retry_ms }>")]
    pub retry_ms: u64,
    /// See [`Lengths::exchange_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.exchange_ms }>")]
    pub exchange_ms: u64,
    /// See [`Lengths::reap_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.reap_ms }>")]
    pub reap_ms: u64,
    /// The longest time that a buffered write may stay unsynced, in milliseconds.
    #[serde(default = "is::<DEFAULT_FLUSH_MS>")]
    pub flush_ms: u64,
    /// How many MiB to keep free on the disk. With less, the node refuses puts but serves gets.
    #[serde(default = "is::<DEFAULT_RESERVE_MIB>")]
    pub reserve_mib: u64,
    /// The folder for the node's journal, which `dynamo audit` reads. A relative path starts at the
    /// folder of the configuration file. If this is not set, the node keeps no journal.
    pub journal: Option<PathBuf>,
    /// The journal's size limit in MiB. Above it, the oldest part is deleted.
    #[serde(default = "is::<DEFAULT_JOURNAL_MIB>")]
    pub journal_mib: u64,
    /// See [`Lengths::gossip_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.gossip_ms }>")]
    pub gossip_ms: u64,
    /// Whether the gossip interval is fixed, or shrinks while the membership changes.
    #[serde(default)]
    pub gossip: Pace,
    /// See [`Lengths::settle_ms`].
    #[serde(default = "is::<{ Lengths::DEFAULT.settle_ms }>")]
    pub settle_ms: u64,
    /// The protocol that the node runs. No file can set it: only a user's own program can.
    #[serde(skip)]
    pub protocol: Protocol,
    /// Faults to inject, for tests.
    pub faults: Option<FaultConfig>,
    /// Maps member names to `HOST:PORT`. The node resolves these host names repeatedly while it
    /// runs. [`NodeConfig::read`] adds the host names used in `[[nodes]]` and `[joiner]`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, String>,
    /// The table `[cluster]`: the settings that all nodes share.
    pub cluster: ClusterTable,
    /// Describes this node if it joins the cluster later, and is therefore not listed in
    /// `[[nodes]]`.
    pub joiner: Option<JoinerConfig>,
    /// The cluster's initial members (*founders*). Do not change this list when nodes join or
    /// leave.
    pub nodes: Vec<MemberConfig>,
}

/// An entry of `[[nodes]]`: one of the cluster's initial members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct MemberConfig<Id = u64> {
    /// The name by which operators and logs refer to the node.
    pub name: String,
    /// The node's id. It stays the same when the address changes. Never give it to another node.
    pub id: Id,
    /// The address at which other nodes reach this node, and from which it sends. `0.0.0.0:0` if
    /// its host name does not resolve.
    #[serde(deserialize_with = "address")]
    pub address: SocketAddr,
    /// The node's capacity relative to the other nodes.
    #[serde(default = "one")]
    pub weight: u32,
    /// The node's rack or data centre. Nodes in the same zone may fail together.
    pub zone: Option<String>,
}

/// The `[joiner]` table, which describes a node that joins an existing cluster. If the table has no
/// id, the node picks a random id at its first start, and stores it on disk.
pub type JoinerConfig = MemberConfig<Option<u64>>;

impl<Id> MemberConfig<Id> {
    /// The member of the ring that this entry describes.
    pub fn member(&self, id: NodeId) -> Member {
        let (name, weight, zone) = (self.name.clone(), self.weight, self.zone.clone());
        Member { id, name, weight, zone, address: self.address.to_string() }
    }
}

impl NodeConfig {
    /// Reads the file named by `secrets`, if any. The file must hold member secrets, not just
    /// client secrets.
    pub fn read_secrets(&self) -> Result<Option<Secrets>> {
        let Some(file) = &self.secrets else { return Ok(None) };
        let secrets = Secrets::read(file).map_err(|error| anyhow!("{error:#}"))?;
        let is_member = secrets.role() == Role::Member;
        ensure!(
            is_member,
            "{} is for clients; name the members' file in `secrets`",
            file.display()
        );
        Ok(Some(secrets))
    }

    pub(super) fn founders(&self) -> Vec<Member> {
        self.nodes.iter().map(|node| node.member(NodeId(node.id))).collect()
    }

    /// The name of this node.
    pub fn name(&self) -> &str {
        self.joiner.as_ref().map_or(&self.node, |joiner| &joiner.name)
    }

    /// The entry of `[[nodes]]` or the `[joiner]` that describes this node.
    pub fn me(&self) -> Result<JoinerConfig> {
        if let Some(joiner) = &self.joiner {
            return Ok(joiner.clone());
        }
        let me = self.nodes.iter().find(|member| member.name == self.node).cloned();
        let MemberConfig { name, id, address, weight, zone } =
            me.ok_or_else(|| match self.node.as_str() {
                "" => {
                    anyhow!("neither `node` nor [joiner] says which node this is; add one of them")
                }
                name => anyhow!("no [[nodes]] entry is called {name:?}; correct `node` or add it"),
            })?;
        Ok(JoinerConfig { name, id: Some(id), address, weight, zone })
    }

    /// The address to bind.
    pub fn listen(&self) -> Result<SocketAddr> {
        let listen = self.listen.unwrap_or(self.me()?.address);
        match self.hosts.get(self.name()).filter(|_| listen == UNRESOLVED) {
            Some(host) => {
                bail!("its host name {host} does not resolve; correct it, or set `listen`")
            }
            None => Ok(listen),
        }
    }

    /// Returns a warning if this node listens on loopback although other nodes are on other
    /// machines. That happens easily, because many machines map their own name to 127.0.1.1.
    pub(super) fn hides_from_others(&self) -> Option<String> {
        let (me, listen) = (self.name(), self.listen().ok()?);
        let mut others = self.nodes.iter().filter(|node| node.name != me);
        let far =
            others.find(|node| !node.address.ip().is_loopback() && node.address != UNRESOLVED);
        let far = far.filter(|_| listen.ip().is_loopback())?;
        Some(format!(
            "{me} listens on {listen}, where {} cannot reach it: give the machine's IP address in place of its name, or \
             correct its hosts file",
            far.name
        ))
    }

    /// The configuration of the core.
    pub fn protocol(&self) -> Result<Config> {
        self.cluster.check(&self.founders())?;
        let ClusterTable { name, settings, .. } = &self.cluster;
        let layout = self.first_layout().get()?;
        let config = Config::founded_as(name.as_deref(), *settings, layout)?;
        Ok(config.running(&self.protocol))
    }

    pub(super) fn first_layout(&self) -> FirstLayout<'_> {
        FirstLayout { cluster: &self.cluster, founders: self.founders(), folder: &self.data }
    }

    /// The timeouts and intervals.
    pub fn lengths(&self) -> Lengths {
        Lengths {
            request_timeout_ms: self.request_timeout_ms,
            straggler_timeout_ms: self.straggler_timeout_ms,
            handoff_ms: self.handoff_ms,
            retry_ms: self.retry_ms,
            exchange_ms: self.exchange_ms,
            reap_ms: self.reap_ms,
            gossip_ms: self.gossip_ms,
            settle_ms: self.settle_ms,
        }
    }

    /// Returns the settings for the node's `Server`, which is the node's logic without any I/O.
    pub fn about(&self, protocol: Arc<Config>, id: NodeId) -> Result<About> {
        Ok(About {
            me: self.me()?.member(id),
            config: protocol,
            founders: self.nodes.iter().map(|node| (NodeId(node.id), node.address)).collect(),
            lengths: self.lengths(),
            pace: self.gossip,
            queue_bytes: QUEUE_BYTES,
        })
    }

    /// Checks that the settings are valid together. The error says what to change.
    pub fn check(&self) -> Result<()> {
        // The core stores flags on disk in the per-node records of the two highest node ids
        // (`node/base/flags.rs`), so no real node may have one of these ids.
        let mut ids =
            self.nodes.iter().map(|node| node.id).chain(self.joiner.as_ref().and_then(|it| it.id));
        ensure!(
            ids.all(|id| id < u64::MAX - 1),
            "the two highest ids are reserved; use a lower one"
        );
        ensure!(
            self.journal.is_none() || self.protocol.name().is_none(),
            "`dynamo audit` cannot replay a variant of the protocol; remove `journal`"
        );
        self.check_joiner()?;
        self.check_addresses()?;
        for (name, ms) in self.lengths().named().into_iter().chain([("flush-ms", self.flush_ms)]) {
            within(name, ms, if name == "reap-ms" { MIN_REAP_MS } else { 1 }, MAX_TIMEOUT_MS)?;
        }
        within("journal-mib", self.journal_mib, 1, 1 << 20)?;
        self.faults.as_ref().map_or(Ok(()), FaultConfig::check)?;
        self.protocol().map(drop)
    }

    fn check_joiner(&self) -> Result<()> {
        let Some(joiner) = &self.joiner else { return Ok(()) };
        let (node, name) = (&self.node, &joiner.name);
        if !node.is_empty() && node != name {
            bail!("`node` is {node:?} and [joiner] is {name:?}; remove one of them");
        }
        for member in &self.nodes {
            let is_same = member.name == *name || Some(member.id) == joiner.id;
            ensure!(
                !is_same,
                "[joiner] has the name or id of {}, one of [[nodes]]; give it its own",
                member.name
            );
        }
        Ok(())
    }

    fn check_addresses(&self) -> Result<()> {
        for (name, host) in &self.hosts {
            ensure!(
                host_names::has_port(host),
                "{host:?} in [hosts] is not an address; write {name} = \"HOST:PORT\""
            );
        }
        // Skip the following check if this node's own host name does not resolve (`self.listen()`
        // fails). The file stays valid, because the name may resolve at the next start.
        let listen = self.listen.unwrap_or(self.me()?.address);
        ensure!(
            listen.ip().is_loopback()
                || self.listen().is_err()
                || self.secrets.is_some()
                || self.allow_remote,
            "{listen} can be reached from other machines, and nothing authenticates them; name a file of `dynamo secrets` \
             in `secrets`, or within a network that you trust use --insecure or `allow-remote = true`"
        );
        let mut seen = BTreeSet::new();
        let founders = self.nodes.iter().map(|member| (&member.name, member.address));
        let joiner = self.joiner.iter().map(|joiner| (&joiner.name, joiner.address));
        for (name, address) in founders.chain(joiner) {
            if address == UNRESOLVED && self.hosts.contains_key(name) {
                continue;
            }
            if address.port() == 0 || address.ip().is_unspecified() {
                bail!("{name} cannot be reached at {address}; name address and port");
            }
            // A joiner may take the address of a founder that is dead or has left.
            let is_joiner = self.joiner.as_ref().is_some_and(|it| it.name == *name);
            ensure!(seen.insert(address) || is_joiner, "two nodes have the address {address}");
        }
        Ok(())
    }
}

fn within(name: &str, value: u64, least: u64, most: u64) -> Result<()> {
    ensure!((least..=most).contains(&value), "{name} is {value}; use {least} to {most}");
    Ok(())
}

/// Deserialises the address of a member. Normally it is an IP address, because `ConfigFile`
/// replaces host names before parsing. A host name arrives here only if another program
/// deserialises the configuration directly. If that name does not resolve, the result is
/// `UNRESOLVED`.
fn address<'de, D: Deserializer<'de>>(from: D) -> Result<SocketAddr, D::Error> {
    let text = String::deserialize(from)?;
    let unresolved = |why| host_names::has_port(&text).then_some(UNRESOLVED).ok_or(why);
    resolve(&text).or_else(unresolved).map_err(D::Error::custom)
}

fn optional_address<'de, D: Deserializer<'de>>(from: D) -> Result<Option<SocketAddr>, D::Error> {
    resolve(&String::deserialize(from)?).map(Some).map_err(D::Error::custom)
}

/// Returns `DEFAULT`. Serde needs a function to supply the default of a missing key.
fn is<const DEFAULT: u64>() -> u64 {
    DEFAULT
}

fn one() -> u32 {
    1
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
node = "b"
data = "d"
[cluster]
n = 2
r = 1
w = 2
[[nodes]]
name = "a"
id = 1
address = "127.0.0.1:7400"
[[nodes]]
name = "b"
id = 2
address = "127.0.0.1:7401"
"#;

    /// Reads `GOOD` with `from` replaced by `to`. Returns the error message, or "fine" if there is
    /// none.
    fn said(from: &str, to: &str) -> String {
        assert!(GOOD.contains(from));
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("node.toml");
        std::fs::write(&file, GOOD.replace(from, to)).unwrap();
        NodeConfig::read(&file).map_or_else(|error| error.to_string(), |_| "fine".into())
    }

    #[test]
    fn the_data_folder_is_looked_for_beside_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("node.toml");
        for (data, expected) in [("d", folder.path().join("d")), ("/d", "/d".into())] {
            std::fs::write(&file, GOOD.replace("\"d\"", &format!("{data:?}"))).unwrap();
            assert_eq!(NodeConfig::read(&file).unwrap().data, expected);
        }
    }

    #[test]
    fn a_file_is_read_or_refused_with_a_reason() {
        for (from, to, expected) in [
            ("n = 2", "n = 2", "fine"),
            ("r = 1", "r = 1\nversioning = \"vector-clock\"\nclock-limit = 10", "fine"),
            ("r = 1", "r = 1\nstrategy = 2\npartitions = 64\ntokens = 8", "fine"),
            (
                "r = 1",
                "r = 3",
                "node.toml:6: r is 3 but n is 2; a read cannot wait for more replicas than there are",
            ),
            (
                "n = 2",
                "n = 3",
                "node.toml:5: n is 3 but nodes is 2; a key cannot have more replicas than there are nodes",
            ),
            (
                "r = 1",
                "r = 1\nclock-limit = 10",
                "node.toml:7: clock-limit truncates vector clocks, but versioning is `dotted`",
            ),
            (
                "r = 1",
                "r = 1\nversioning = \"dots\"",
                "node.toml:7: versioning `dots` is unknown: use `dotted`, ",
            ),
            (
                "r = 1",
                "r = 1\nstrategy = 4",
                "node.toml:7: strategy is 4: set strategy between 1 and 3",
            ),
            ("id = 2", "id = 18446744073709551614", "ids are reserved"),
            ("id = 2", "id = 1", "two members have the id"),
            (":7401", ":7400", "two nodes have the address 127.0.0.1:7400"),
            ("\"b\"\ndata", "\"c\"\ndata", "no [[nodes]] entry is called \"c\""),
            ("127.0.0.1:7401", "10.0.0.1:7401", "can be reached from other machines"),
            ("data", "allow-remote = true\nlisten = \"0.0.0.0:1\"\ndata", "fine"),
            ("data", "secrets = \"s\"\nlisten = \"0.0.0.0:1\"\ndata", "fine"),
            ("127.0.0.1:7401", "localhost:7401", "fine"),
            ("127.0.0.1:7400", "not..there:7400", "fine"),
            ("127.0.0.1:7400", "0.0.0.0:0", "a cannot be reached at 0.0.0.0:0"),
            ("w = 2", "w = 2\n[hosts]\nj = \"db\"", "\"db\" in [hosts] is not an address"),
            ("data", "listen = \"localhost:7402\"\ndata", "fine"),
            ("127.0.0.1:7401", "localhost", "node.toml:15: \"localhost\" is not an address"),
            ("data", "request-timeout-ms = 0\ndata", "request-timeout-ms is 0"),
            ("data", "reap-ms = 4999\ndata", "reap-ms is 4999; use 5000 to"),
            ("data", "flush-ms = 3600001\ndata", "flush-ms is 3600001"),
            ("data", "handoff-ms = 1\nretry-ms = 1\nexchange-ms = 1\nreap-ms = 5000\ndata", "fine"),
            (
                "w = 2",
                "w = 2\nquorum = \"loose\"",
                "node.toml:8: quorum `loose` is unknown: use `strict` or `sloppy`",
            ),
            ("w = 2", "w = 2\nquorum = \"strict\"\nhandoff = \"off\"\nreap = \"on\"", "fine"),
            ("w = 2", "w = 2\nanti-entropy = \"off\"\ndurability = \"one-durable\"", "fine"),
            ("w = 2", "w = 2\n[faults]\nloss = 0.5\nreorder = 1.0", "fine"),
            ("w = 2", "w = 2\n[faults]\nloss = 1.5", "loss is 1.5; use 0 to 1"),
            ("w = 2", "w = 2\n[faults]\nreorder-ms = 9999", "reorder-ms is 9999"),
            ("w = 2", "w = 2\n[faults]\nlatency = \"exponential:0.1:1\"", "fine"),
            ("w = 2", "w = 2\n[faults]\nlatency = { uniform = { low = 1, high = 2 } }", "fine"),
            (
                "w = 2",
                "w = 2\n[faults]\nlatency = \"lnkd\"",
                "in [faults] the distribution \"lnkd\" is unknown",
            ),
            (
                "w = 2",
                "w = 2\n[faults]\nlatency = \"wan\"",
                "in [faults] the latency \"wan\" has near and remote",
            ),
            (
                "w = 2",
                "w = 2\n[faults]\nlatency = { constant = -1 }",
                "in [faults] a constant delay is -1",
            ),
            (
                "w = 2",
                "w = 2\n[faults]\nlatency = { empirical = \"none\" }",
                "in [faults] cannot read none",
            ),
            ("w = 2", "", "node.toml:4: [cluster] has no `w`: add `w = 3`"),
            (
                "w = 2",
                "w = 2\nhandof = \"on\"",
                "node.toml:8: key `handof` is unknown in [cluster]: did",
            ),
            ("w = 2", "w = 2\nnodes = 2\nweights = [1, 1]", "fine"),
            (
                "w = 2",
                "w = 2\nnodes = 3",
                "node.toml:8: nodes is 3, but of the nodes in this file it is 2",
            ),
            ("w = 2", "w = 2\nzones = [\"a\", \"b\"]", "node.toml:8: zones is [\"a\", \"b\"], but"),
            ("data", "gossip = \"fixed\"\ngossip-ms = 100\nsettle-ms = 5\ndata", "fine"),
            ("data", "gossip-ms = 0\ndata", "gossip-ms is 0"),
            ("data", "journal = \"j\"\njournal-mib = 1\ndata", "fine"),
            ("data", "journal-mib = 0\ndata", "journal-mib is 0"),
            ("node = \"b\"", "", "neither `node` nor [joiner] says which node"),
            (
                "w = 2",
                "w = 2\n[joiner]\nname = \"j\"\naddress = \"127.0.0.1:1\"",
                "and [joiner] is \"j\"",
            ),
        ] {
            let said = said(from, to);
            assert!(said.contains(expected), "{to:?}: {said}");
        }
    }

    #[test]
    fn the_answer_of_a_name_server_does_not_make_a_file_bad() {
        // "0" counts as a host name, which the system resolves to the unusable address 0.0.0.0. The
        // file must be accepted anyway.
        for host in ["localhost:7401", "0:7400"] {
            assert_eq!(said("127.0.0.1:7400", host), "fine");
        }
        let both = "127.0.0.1:7400\"\n[[nodes]]\nname = \"b\"\nid = 2\naddress = \"127.0.0.1:7401";
        let twice = both.replace("127.0.0.1", "not..there").replace("7401", "7400");
        assert!(said(both, &twice).contains("two nodes have the address not..there:7400"));
    }

    #[test]
    fn a_node_on_loopback_says_that_others_cannot_reach_it() {
        let said = |file: &str| toml::from_str::<NodeConfig>(file).unwrap().hides_from_others();
        assert_eq!(said(GOOD), None);
        let why = said(&GOOD.replace("127.0.0.1:7400", "10.0.0.1:7400")).unwrap();
        assert!(why.starts_with("b listens on 127.0.0.1:7401, where a cannot reach it"), "{why}");
    }

    #[test]
    fn what_is_written_is_read_again() {
        let faults = "[faults]\nloss = 0.5\nuntil-ms = 9\nlatency = { mixture = [
            { weight = 1, of = { constant = 2 } }, { weight = 2, of = { exponential = { rate = 1 } } }] }";
        let config: NodeConfig = toml::from_str(&format!("{GOOD}{faults}")).unwrap();
        assert!(config.faults.as_ref().is_some_and(|faults| faults.latency.is_some()));
        assert_eq!(toml::from_str(&toml::to_string(&config).unwrap()), Ok(config));
    }

    #[test]
    fn a_joiner_needs_its_own_name_and_id() {
        let is = |fields: &str| {
            let file = GOOD.replace("node = \"b\"", "") + "[joiner]\n" + fields;
            let config: NodeConfig = toml::from_str(&file).unwrap();
            config.check().map(|()| (config.name().to_owned(), config.listen().unwrap()))
        };
        let fine = is("name = \"j\"\naddress = \"127.0.0.1:1\"").unwrap();
        assert_eq!(fine, ("j".into(), ([127, 0, 0, 1], 1).into()));
        is("name = \"j\"\naddress = \"127.0.0.1:7401\"").expect("it may replace b");
        for (fields, name) in [
            ("name = \"a\"\naddress = \"127.0.0.1:1\"", "of a, one of"),
            ("name = \"j\"\nid = 2\naddress = \"127.0.0.1:1\"", "of b, one of"),
            ("name = \"j\"\naddress = \"10.0.0.1:1\"", "from other machines"),
            ("name = \"j\"\naddress = \"127.0.0.1:0\"", "name address and port"),
        ] {
            let said = is(fields).unwrap_err().to_string();
            assert!(said.contains(name), "{fields}: {said}");
        }
    }
}
