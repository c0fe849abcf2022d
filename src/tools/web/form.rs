//! Renders form fields, and the form in which a user describes a cluster to the checker.

use crate::{Query, Refusal};
use dynamo_latency::NAMES;
use dynamo_models::analyses::promises::words::MOST_FAULTS;
use dynamo_models::scenario::{Cluster, MAX_NODES};
use dynamo_protocol::settings::SETTINGS;
use maud::{Markup, html};

/// A form field: its name, its label, its control, and its default value.
pub(crate) struct Field<'a>(
    pub(crate) &'a str,
    pub(crate) &'a str,
    pub(crate) Control<'a>,
    pub(crate) &'a str,
);

pub(crate) enum Control<'a> {
    Number(u32, u32),
    /// A drop-down list. Each option is a pair of a name and its explanation.
    Choice(&'a [(&'a str, &'a str)]),
    /// A text of at most this many characters.
    Text(u32),
}
use Control::{Choice, Number, Text};

impl Field<'_> {
    /// Renders the field with its label, and an empty element for an error message.
    pub(crate) fn show(&self, value: &str) -> Markup {
        let Field(name, label, control, _) = self;
        let problem = format!("{name}-problem");
        html! {
            div.field data-name=(name) {
                label for=(name) { (label) }
                @match control {
                    Number(least, most) => {
                        input type="number" id=(name) name=(name) min=(least) max=(most) value=(value)
                            inputmode="numeric" required aria-describedby=(problem);
                    }
                    Text(most) => { input id=(name) name=(name) maxlength=(most) value=(value); }
                    Choice(names) => {
                        select id=(name) name=(name) aria-describedby=(problem) {
                            @for (name, about) in *names {
                                option value=(name) title=(about) selected[*name == value] { (name) }
                            }
                        }
                        @if let Some((_, about)) = names.iter().find(|(name, about)| *name == value && !about.is_empty()) {
                            p.about.small { (about) }
                        }
                    }
                }
                p.problem id=(problem) {}
            }
        }
    }

    /// Reads this number field from `query`, or uses its default. Fails if the number is out of
    /// range.
    pub(crate) fn number(&self, query: &Query) -> Result<u32, Refusal> {
        let Field(name, _, Number(least, most), usual) = self else { unreachable!("no number") };
        let value = query.number(name)?.or(usual.parse().ok()).unwrap_or_default();
        let fitting = u32::try_from(value).ok().filter(|value| (least..=most).contains(&value));
        let why = || format!("{value} is not possible here: use {least} to {most}.");
        fitting.ok_or_else(|| Refusal::of(name, why()))
    }
}

/// The cluster settings that the form shows, with their labels. The form omits the settings that
/// affect no guarantee.
const FIELDS: &[(&str, &str)] = &[
    ("n", "N: copies of a key"),
    ("r", "R: copies that a read waits for"),
    ("w", "W: copies that a write waits for"),
    ("quorum", "Quorums"),
    ("read-repair", "Read repair"),
    ("versioning", "Versions"),
    ("handoff", "Hints go home"),
    ("anti-entropy", "Anti-entropy"),
    ("durability", "Disk"),
];

/// Renders the form field for the setting `key`. The field shows the value in `query`, even if that
/// value is invalid. If `query` has no such value, the field shows that of `cluster`.
pub(crate) fn setting(key: &str, cluster: &Cluster, query: &Query) -> Markup {
    let Some(setting) = SETTINGS.iter().find(|setting| setting.key == key) else { return html! {} };
    let label = FIELDS.iter().find(|(known, _)| *known == key).map_or(key, |(_, label)| label);
    let mut entries = cluster.settings.entries();
    let entry = entries.find(|(known, _)| known.key == key);
    let value = entry.map_or_else(String::new, |(_, value)| value.to_string());
    let control = match setting.names {
        [] => Number(1, MAX_NODES.into()),
        names => Choice(names),
    };
    Field(key, label, control, "").show(query.typed(key).unwrap_or(&value))
}

/// Renders the form fields for the cluster's settings, the number of faults and the message delays.
pub(crate) fn fields(cluster: &Cluster, query: &Query, faults: u8, delays: &str) -> Markup {
    let known: Vec<String> = (0..=MOST_FAULTS).map(|faults| faults.to_string()).collect();
    let known: Vec<(&str, &str)> = known.iter().map(|faults| (faults.as_str(), "")).collect();
    let most = "Faults in one run, at most";
    let measured = NAMES.map(|name| (name, measured_at(name)));
    let how_likely = "Delays, for \u{201c}how likely\u{201d}";
    html! {
        (Field("nodes", "Nodes", Number(1, MAX_NODES.into()), "").show(query.typed("nodes").unwrap_or(&cluster.nodes.to_string())))
        @for (key, _) in FIELDS { (setting(key, cluster, query)) }
        (Field("faults", most, Choice(&known), "").show(&faults.to_string()))
        (Field("delays", how_likely, Choice(&measured), "").show(delays))
    }
}

/// Describes the system in which the delay distribution `name` was measured.
fn measured_at(name: &str) -> &'static str {
    match name {
        "lnkd-ssd" => "LinkedIn's store, solid-state disks.",
        "lnkd-disk" => "LinkedIn's store, spinning disks.",
        "ymmr" => "Yammer's store, as printed in the paper on PBS.",
        "ymmr-code" => "Yammer's store, as in the program behind that paper.",
        "wan" => "LinkedIn's disks, and all copies but one far away.",
        _ => "",
    }
}
