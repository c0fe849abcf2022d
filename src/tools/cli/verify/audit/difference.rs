//! Describes a step in which a real node behaved differently from the re-executed protocol core.

use crate::verify::columns;
use dynamo_protocol::store::RecordKey;
use dynamo_testbed::audit::{short, time};
use dynamo_udp::journal::replay::{Difference, Mismatch};
use dynamo_udp::journal::words;

/// Describes the step in which node `name` differed from the protocol core. After a heading, each
/// line has a label and a text.
pub(super) fn told(name: &str, difference: &Difference) -> String {
    let Difference { step, .. } = difference;
    let mut lines = vec![format!("{name}, input {}, {} UTC", step.number, time(step.time_us))];
    lines.extend(facts(difference).into_iter().flat_map(|(title, texts)| {
        let line = move |(i, text): (usize, String)| {
            let title = if i == 0 { title } else { "" };
            columns::paragraph(&format!("  {title:16}"), &text)
        };
        texts.into_iter().enumerate().map(line)
    }));
    lines.join("\n")
}

pub(super) fn facts(difference: &Difference) -> Vec<(&'static str, Vec<String>)> {
    let Difference { what, step, pending, reads } = difference;
    let record = |(name, content): &(RecordKey, _)| short(words::of_record(name, content));
    let open = |ids: &Vec<_>| match ids.len() {
        0 => "no request".to_owned(),
        1..4 => ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        many => format!("{many} requests"),
    };
    let wrong = match what {
        Mismatch::Outcome => "the node sent, answered or wrote something else than the core".into(),
        Mismatch::Questions => "the node asked its store something else than the core".into(),
        Mismatch::Memory => "the node's memory after this step is not that of the core".into(),
        Mismatch::Store { name, known, answer } => format!(
            "the store answered {}, but last it held {}",
            short(words::of_record(name, answer)),
            short(words::of_record(name, known))
        ),
        Mismatch::OldStore { durable, found } => format!(
            "the store ends with commit {found}, but commit {durable} was on disk before the node answered"
        ),
    };
    let effects = step.effects.0.iter().filter_map(words::of_effect).map(short);
    let writes = step.writes.iter().map(|write| format!("writes {}", record(write)));
    let pending = format!("{} before, {} after", open(&pending[0]), open(&pending[1]));
    let all = [
        ("input", vec![short(words::of_input(&step.input))]),
        ("wrong", vec![wrong]),
        ("store answered", reads.iter().map(record).collect()),
        ("core", writes.chain(effects).collect()),
        ("under way", vec![pending]),
    ];
    all.into_iter().filter(|(_, texts)| !texts.is_empty()).collect()
}
