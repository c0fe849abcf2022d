//! The form that describes a cluster. Its fields and defaults are those of the "Dynamo Simulator"
//! (Chahal and Arora, New York University). The exception is gossip, which is on by default here
//! because membership changes need it.

use crate::form::Control::{Choice, Number, Text};
use crate::form::Field;
use crate::{Query, Refusal};
use dynamo_latency::{Delay, Latency};
use dynamo_protocol::settings::{Quorum, Settings};
use dynamo_server::delays::Lengths;
use dynamo_simulator::{Load, Network, Simulation};
use maud::{Markup, html};

const MAX_NODES: u32 = 60;

const PLACES: &[(&str, &str)] = &[
    ("simulated", "Simulated nodes: time can be slowed down"),
    ("real", "Real nodes over UDP, on this machine"),
];

const ON: &[(&str, &str)] = &[("off", ""), ("on", "")];

/// The fields of the form. The first six are always visible.
const FIELDS: &[Field<'_>] = &[
    Field("nodes", "Nodes", Number(1, MAX_NODES), "8"),
    Field("n", "N: copies of a key", Number(1, MAX_NODES), "4"),
    Field("r", "R: copies that a read waits for", Number(1, MAX_NODES), "2"),
    Field("w", "W: copies that a write waits for", Number(1, MAX_NODES), "3"),
    Field("quorum", "Quorums", Choice(Quorum::NAMES), "sloppy"),
    Field("on", "Nodes are", Choice(PLACES), "simulated"),
    Field("name", "Name", Text(60), "My cluster"),
    Field("bits", "Bits of the key space", Number(1, 20), "8"),
    Field("partitions", "Q: partitions of the ring", Number(1, 4096), "16"),
    Field("timeout", "Timeout of a coordinator, in seconds", Number(1, 60), "2"),
    Field("latency", "Largest latency between nodes, in ms", Number(0, 1_000), "10"),
    Field("random-latency", "Random latency", Choice(ON), "off"),
    Field("gossip", "Gossip", Choice(ON), "on"),
];

#[derive(Clone, Debug)]
pub struct Plan {
    /// The cluster's description in the simulator's format.
    pub setup: Simulation,
    pub gossips: bool,
    pub is_real: bool,
}

impl Plan {
    /// Reads a cluster's description from the submitted form. Missing fields take the defaults in
    /// `FIELDS`.
    pub fn read(query: &Query) -> Result<Plan, Refusal> {
        let field = |name: &str| FIELDS.iter().find(|field| field.0 == name);
        let number = |name| field(name).expect("it is in the form").number(query);
        let (nodes, bits) = (number("nodes")?, number("bits")?);
        // An empty N, R or W is refused here. Otherwise it would silently get its default value.
        for name in ["n", "r", "w"] {
            query.number(name)?;
        }
        let given = |key: &str| query.get(key).or_else(|| Some(field(key)?.3)).map(Into::into);
        let settings = Settings::new(1, 1, 1).with(Some(nodes), given);
        let settings = settings.map_err(Refusal::of_setting)?;
        let timeout_ms = u64::from(number("timeout")?) * 1_000;
        let latency = f64::from(number("latency")?);
        let latency = match query.get("random-latency") {
            Some("on") => Delay::Uniform { low: 0.0, high: latency },
            _ => Delay::Constant(latency),
        };
        let (gossips, usual) = (query.get("gossip") != Some("off"), Lengths::DEFAULT);
        let setup = Simulation {
            title: query.get("name").unwrap_or("My cluster").chars().take(60).collect(),
            nodes,
            cluster: settings.into(),
            timers: Lengths {
                request_timeout_ms: timeout_ms,
                gossip_ms: if gossips { usual.gossip_ms } else { dynamo_simulator::MAX_MS },
                ..usual
            },
            network: Network { latency: Latency::All(latency), ..Network::default() },
            machines: dynamo_simulator::Machines::default(),
            load: Load { keys: 1 << bits, timeout_ms: 3 * timeout_ms, ..Load::default() },
            faults: dynamo_simulator::Faults::default(),
            ..Simulation::usual()
        };
        Ok(Plan { setup, gossips, is_real: query.get("on") == Some("real") })
    }
}

/// The page with the form, and the link that starts the cluster.
pub(super) fn page(query: &Query, can_be_real: bool, running: Vec<(u64, Plan)>) -> Markup {
    let shown = |field: &Field<'_>| field.show(query.typed(field.0).unwrap_or(field.3));
    let place = if can_be_real {
        &FIELDS[5]
    } else {
        &Field("on", "Nodes are", Choice(&PLACES[..1]), "simulated")
    };
    html! {
        header {
            h1 { "Run a cluster, and break it" }
            p { "Send requests, kill nodes, split the network, and watch hints go home." }
        }
        @if !running.is_empty() {
            p {
                "Running: "
                @for (id, plan) in running {
                    a href={ "#" (Query::new("watch").with("id", id)) } { (plan.setup.title) " (" (plan.setup.nodes) " nodes)" } " "
                }
            }
        }
        form.card data-live="cluster" {
            div.fields.wide {
                @for field in &FIELDS[..5] { (shown(field)) }
                (shown(place))
            }
            details {
                summary { "More" }
                div.fields.wide { @for field in &FIELDS[6..] { (shown(field)) } }
            }
        }
        div #answers data-part aria-live="polite" {
            @match Plan::read(query) {
                Ok(_) => p { button.large type="button" data-do=(query.ask("!start")) { "Start the cluster" } },
                Err(refusal) => (crate::refused(&refusal)),
            }
        }
    }
}
