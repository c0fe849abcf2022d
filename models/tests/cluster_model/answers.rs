//! Every answer of a node reaches its client, even if one step answers several clients.

use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::Scenario;
use dynamo_protocol::door::Effect;
use std::collections::HashSet;

/// Explores a scenario until one step gives `wanted` answers. Asserts after each step that every
/// answer has reached its client.
fn walk(cluster: &str, membership: &str, clients: &[&str], wanted: usize) {
    let mut text =
        format!("format = 1\ntitle = \"t\"\n[cluster]\n{cluster}\n[membership]\n{membership}\n");
    for step in clients {
        text += &format!("[[client]]\nsteps = [{step:?}]\n");
    }
    text += "[expect]\nregular = \"holds\"\n";
    let scenario = Scenario::parse(&text, "test.toml").unwrap_or_else(|error| panic!("{error}"));
    let model = ClusterModel::new(&scenario).expect("a model");
    let open = |state: &State| state.run.clients.iter().filter(|c| c.waiting.is_some()).count();
    let mut left = vec![model.initial()];
    let mut seen: HashSet<State> = left.iter().cloned().collect();
    while let Some(state) = left.pop() {
        for action in model.actions(&state) {
            let mut answers = 0;
            let after = model.explain(&state, &action, &mut |_, effects| {
                let is_answer = |effect: &&Effect| matches!(effect, Effect::Reply { .. });
                answers += effects.0.iter().filter(is_answer).count();
            });
            let asks = matches!(action, Action::Call { .. } | Action::FinalRead { .. });
            let gives_up = matches!(action, Action::GiveUp { .. });
            let before = open(&state) + usize::from(asks) - usize::from(gives_up);
            assert_eq!(open(&after), before - answers, "{action}");
            if answers == wanted {
                return;
            }
            if seen.insert(after.clone()) {
                left.push(after);
            }
        }
    }
    panic!("there is no such step in {} states", seen.len());
}

#[test]
fn a_step_that_answers_two_clients_answers_both() {
    let cluster = "nodes = 2\nn = 1\nr = 1\nw = 1\nquorum = \"strict\"\nread-repair = \"off\"\n\
                   anti-entropy = \"off\"\npartitions = 64";
    let membership = "founders = 2\noperators = [[\"leave 0@1\"]]\ngossips = [\"1-0\"]";
    // Both gets wait for n0, and then n1 becomes the key's owner. One step then answers both gets.
    walk(cluster, membership, &["get a@1", "get a@1"], 2);
}
