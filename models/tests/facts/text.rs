//! Checks that the text of an explanation mentions only the nodes, values and requests that occur
//! in its facts.

use super::fields::Checked;
use super::run::Names;
use serde_json::Value;

pub(super) fn names_only_its_facts(cause: &Value) -> Checked {
    let mut known = Names::new();
    collect("", &cause["facts"], &mut known);
    let unknown = Vec::from_iter(
        names_in(cause["text"].as_str().ok_or("no text")?).filter(|it| !known.contains(*it)),
    );
    ensure!(unknown.is_empty(), "no fact has {unknown:?}");
    Ok(())
}

/// Returns the names of nodes, values and requests in `text`, such as `n1`, `v2` and `c0.3`.
fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '.');
    words.map(|it| it.trim_end_matches('.')).filter(|word| {
        let number =
            word.strip_prefix(['n', 'v']).or(word.strip_prefix('c').filter(|it| it.contains('.')));
        number.is_some_and(|it| it.parse::<f64>().is_ok())
    })
}

fn collect(field: &str, json: &Value, known: &mut Names) {
    match json {
        Value::Object(fields) => fields.iter().for_each(|(name, it)| collect(name, it, known)),
        Value::Array(items) => items.iter().for_each(|it| collect(field, it, known)),
        Value::Number(node)
            if !["step", "need", "counted", "limit", "client", "stem", "cycle"]
                .contains(&field) =>
        {
            known.insert(format!("n{node}"));
        }
        Value::String(command) if field == "command" => {
            known.extend(command.matches(char::is_numeric).map(|node| format!("n{node}")));
        }
        Value::String(text) => known.extend(names_in(text).map(String::from)),
        _ => {}
    }
}
