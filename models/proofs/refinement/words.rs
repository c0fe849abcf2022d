//! Describes a violated guard of a proved model in plain English, for error messages.
//!
//! Each line of `guards.txt` gives the rule of one guard. The line starts with `ACTION.GUARD`, or
//! only with `GUARD` if that guard means the same in several actions.

/// Returns the rule that `guard` of `action` enforces, as an English clause that can follow
/// "because".
pub(super) fn rule(action: &str, guard: &str) -> Option<&'static str> {
    let find = |name: &str| {
        let mut lines = include_str!("guards.txt").lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(" | "))
    };
    find(&format!("{action}.{guard}")).or_else(|| find(guard))
}

/// Returns a readable name for a parameter of an action, such as `owner` for the node `h`. One
/// table is enough, because all models use each letter with the same meaning.
pub(super) fn role<'a>(parameter: &'a str, sort: &'a str) -> &'a str {
    match (parameter, sort) {
        ("h", "node") => "owner",
        ("m", "node") => "source",
        ("e", "dot") => "last dot",
        ("a" | "b", "copy") => "input",
        ("k", "layout") => "earlier layout",
        ("p", "writers") => "old quorum",
        ("q", _) | (_, "readers") => "quorum",
        _ if parameter.len() > 1 => parameter,
        _ => sort,
    }
}

#[cfg(test)]
mod tests {
    use crate::{AGREEMENT, CHANGES, HANDOVER, Model, REAPING};

    #[test]
    fn each_guard_of_a_node_has_words() {
        let models: [&Model; 5] = [Model::dynamo(), &CHANGES, &HANDOVER, &AGREEMENT, &REAPING];
        for action in models.into_iter().flat_map(Model::transitions) {
            let is_of_observer = ["repaired", "whole"].contains(&action.name.as_str());
            for guard in action.guards.iter().filter(|guard| !guard.is_assumed && !is_of_observer) {
                let (action, guard) = (&action.name, &guard.claim.name);
                assert!(super::rule(action, guard).is_some(), "guards.txt lacks {action}.{guard}");
            }
        }
    }
}
