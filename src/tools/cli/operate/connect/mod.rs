//! Options that all client subcommands share: the nodes to contact, the secrets, and where to save
//! contexts.

mod found;
mod slow;

pub(super) use found::{Found, NOBODY, Wanted};

use crate::contexts::{Contexts, Origin};
use anyhow::{Context, Result, anyhow};
use clap::builder::{RangedU64ValueParser, TypedValueParser};
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::settings::Quorum;
use dynamo_transport::status::{Digests, Status};
use dynamo_udp::client::book::{Answers, STRAGGLERS, ask_until};
use dynamo_udp::client::names::{Host, Names};
use dynamo_udp::client::{Bulk, Client, ClientError, Key, Read, Secrets};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// The default for `--node`: the nodes of `dynamo cluster`.
pub(super) const NODES: [&str; 5] =
    ["127.0.0.1:7400", "127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403", "127.0.0.1:7404"];

pub(super) const TIMEOUT_MS: &str = "3000";

#[derive(clap::Args)]
pub(crate) struct Sealing {
    /// A secrets file made by `dynamo secrets`. Needed if the nodes use secrets
    #[arg(long, value_name = "FILE", env = "DYNAMO_SECRETS", global = true, value_parser = secrets)]
    pub(super) secrets: Option<Secrets>,
}

#[derive(clap::Args)]
pub(super) struct Contact {
    /// Nodes to ask, one after the other until one answers. Separate them with commas
    #[arg(
        long = "node",
        value_name = "ADDR",
        value_delimiter = ',',
        env = "DYNAMO_NODES",
        value_parser = host,
        default_values = NODES
    )]
    pub(super) nodes: Vec<Host>,
    /// Time to wait for an answer, in milliseconds
    #[arg(long = "timeout-ms", value_name = "MS", default_value = TIMEOUT_MS, value_parser = milliseconds())]
    pub(super) timeout: Duration,
    #[command(flatten)]
    pub(super) sealing: Sealing,
    #[command(flatten)]
    pub(super) wanted: Wanted,
}

#[derive(clap::Args)]
pub(super) struct ConnectArgs {
    #[command(flatten)]
    contact: Contact,
    /// The kind of quorum for this request. `strict` counts only the key's N owners; `sloppy` also
    /// counts fallbacks that replace unreachable owners [default: the cluster's setting]
    #[arg(long)]
    quorum: Option<Quorum>,
    /// Name the replicas that answered
    #[arg(long, short)]
    pub(super) verbose: bool,
    /// Print one JSON object
    #[arg(long)]
    pub(super) json: bool,
    /// Save the key's context in this file, of at most 16 MiB. By default it is saved only for a terminal
    #[arg(long, value_name = "FILE", conflicts_with = "no_context")]
    context: Option<PathBuf>,
    /// Do not save or use a context, so that a put is blind
    #[arg(long)]
    no_context: bool,
}

pub(super) fn milliseconds() -> impl TypedValueParser<Value = Duration> {
    RangedU64ValueParser::<u64>::new().range(1..=600_000).map(Duration::from_millis)
}

/// Parses a node's address as `HOST:PORT`, without resolving the host name. Rejects port 0 and
/// wildcard addresses such as `0.0.0.0`.
pub(super) fn host(text: &str) -> Result<Host, String> {
    let hint = |why| format!("{why} (a key or value goes before --node, or after --)");
    let host: Host = text.parse().map_err(hint)?;
    if host.port() == 0 || matches!(host, Host::Literal(at) if at.ip().is_unspecified()) {
        return Err(format!("no node has the address {host}; name host and port"));
    }
    Ok(host)
}

fn secrets(file: &str) -> Result<Secrets, String> {
    Secrets::read(file.as_ref()).map_err(|error| format!("{error:#}"))
}

impl Sealing {
    pub(super) fn caller(&self, node: SocketAddr) -> Result<Caller> {
        Ok(Caller::towards(node).context("cannot make a socket")?.sealed(self.secrets.as_ref()))
    }

    /// The status of the node at `address`, or `None` if it does not answer.
    pub(super) fn examine(
        &self,
        address: SocketAddr,
        digests: Digests,
        timeout: Duration,
    ) -> Result<Option<Status>> {
        slow::examine(&mut self.caller(address)?, address, digests, timeout)
            .context("cannot ask the node")
    }
}

impl Contact {
    /// Finds the cluster among the nodes of `--node`, and waits for the first node to answer. The
    /// client library alone would wait only [`PING_TIMEOUT`] for a node that it has never heard
    /// from, which is too short for a slow link.
    pub(super) fn find(&self) -> Result<Found> {
        let mut found = self.find_among(&self.nodes)?;
        if found.alive.is_empty() {
            let timeout = self.timeout.saturating_sub(PING_TIMEOUT);
            let mut caller = self.sealing.caller(NOBODY)?;
            let first = ask_until(&mut caller, &found.nodes, timeout, |_| Some(Duration::ZERO));
            found.alive.extend(first.into_keys());
        }
        Ok(found)
    }

    /// Finds the cluster among `hosts`. Waits for the first answer for `--timeout-ms`, but at least
    /// for one ping's timeout, as [`Bulk`] does when it connects.
    pub(super) fn find_among(&self, hosts: &[Host]) -> Result<Found> {
        Found::among(
            &Names::watch(hosts),
            &self.wanted,
            &self.sealing,
            self.timeout.max(PING_TIMEOUT),
        )
    }

    pub(super) fn bulk(&self, found: &Found) -> Result<Bulk> {
        found.bulk(&self.sealing, self.timeout)
    }

    pub(super) fn client(&self, found: &Found) -> Result<Client> {
        found.client(&self.sealing, self.timeout)
    }
}

impl ConnectArgs {
    pub(super) fn find(&self) -> Result<Found> {
        self.contact.find()
    }

    /// Creates a client that sends its request to a node of `--node`, and not directly to an owner
    /// of the key. Finding the owners would need the cluster's layout, and fetching that is not
    /// worthwhile for a single request.
    pub(super) fn client(&self, found: &Found) -> Result<Client> {
        let client = self.contact.client(found)?.server_driven();
        Ok(match self.quorum {
            Some(quorum) => client.with_quorum(quorum),
            None => client,
        })
    }

    /// Returns the cluster's identity and the ids of its nodes' stores. If the answers in `found`
    /// already satisfy `enough`, no node is asked. Otherwise it asks all nodes. Once their answers
    /// satisfy `enough`, it waits at most [`STRAGGLERS`] for each further answer.
    pub(super) fn origin(&self, found: &Found, enough: impl Fn(&Origin) -> bool) -> Origin {
        let of =
            |answers: &Answers| Origin::of(found.nodes.iter().filter_map(|it| answers.get(it)));
        let known = of(&found.answers);
        if enough(&known) {
            return known;
        }
        let Ok(mut caller) = self.contact.sealing.caller(NOBODY) else { return known };
        let patience =
            |answers: &Answers| Some(if enough(&of(answers)) { STRAGGLERS } else { PING_TIMEOUT });
        let timeout = if found.alive.is_empty() {
            PING_TIMEOUT
        } else {
            self.contact.timeout.max(PING_TIMEOUT)
        };
        of(&ask_until(&mut caller, &found.nodes, timeout, patience))
    }

    /// Asks `node` for its layout. Returns `None` if it does not answer.
    pub(super) fn layout_at(&self, node: SocketAddr) -> Option<Status> {
        self.contact.sealing.examine(node, Digests::Layout, self.contact.timeout).ok()?
    }

    /// Explains why `node` has refused a request as busy, and what the user can do. It knows two
    /// reasons: the node reaches too few others for a quorum, or it has an empty or restored disk
    /// and waits for a member to confirm its layout. Returns `None` in any other case.
    pub(super) fn why_busy(&self, node: SocketAddr) -> Option<String> {
        let Contact { sealing, timeout, .. } = &self.contact;
        let status = sealing.examine(node, Digests::Nothing, *timeout).ok()??;
        if !status.is_unconfirmed() {
            let name = &status.members.as_ref().filter(|_| status.is_cut_off())?.me.name;
            return Some(format!(
                "{name} reaches too few nodes for a quorum; start or reconnect them, or ask for fewer with --w"
            ));
        }
        let its = status.members?;
        let others = its.membership.members().filter(|it| it.id != its.me.id);
        let advice = match Vec::from_iter(others.map(|it| it.name.as_str())).join(" ") {
            names if names.is_empty() => "check its `data` folder".into(),
            names => format!("start the other members ({names}) on their data"),
        };
        Some(format!(
            "{name} has an empty or restored disk, and waits until a member confirms its layout; \
             {advice}, or, if the cluster is new or no member can come back, run `dynamo admin up {name} --node {node}`",
            name = its.me.name
        ))
    }

    /// Reads `key`. If the node refuses because it waits for a member to confirm its layout, the
    /// error explains that and says what to do.
    pub(super) fn get(&self, client: &mut Client, key: &Key) -> Result<Read> {
        client.get(key).map_err(|error| {
            let is_busy = matches!(error, ClientError::Refused(Refusal::UNCONFIRMED));
            let why = is_busy.then(|| self.why_busy(client.node())).flatten();
            why.map_or_else(|| error.into(), |why| anyhow!("refused: {why}"))
        })
    }

    /// Whether the user has given neither `--context` nor `--no-context`.
    pub(super) fn has_no_context_flag(&self) -> bool {
        self.context.is_none() && !self.no_context
    }

    pub(super) fn contexts(&self, key: &Key) -> Contexts {
        let hosts = self.contact.nodes.iter().map(Host::to_string).collect();
        Contexts::of_hosts(self.context.as_deref(), !self.no_context, hosts, key)
    }
}
