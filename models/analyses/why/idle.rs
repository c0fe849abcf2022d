//! Finds the wrong choices that are *idle*: they change no step of a node in a search of the scenario.
//!
//! Each step is repeated with all idle choices at once, and with each alone only if that differs. One
//! choice could hide another in that way, so an idle choice is reported as skipped, never as harmless.

use crate::cluster_model::{ClusterModel, Disk, Variant};
use crate::scenario::Choice;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::internal::with_config;
use dynamo_protocol::node::Node;
use std::sync::{Arc, Mutex, MutexGuard};

pub(super) struct IdleChoices {
    variant: Variant,
    config: Arc<Config>,
    /// Each group has at most one choice for a decision, and a configuration with all its choices.
    groups: Mutex<Vec<(Vec<Choice>, Arc<Config>)>>,
}

impl IdleChoices {
    pub(super) fn new(model: &ClusterModel, choices: &[Choice]) -> IdleChoices {
        let config = model.config().clone();
        let groups = Mutex::new(grouped(&config, choices));
        IdleChoices { variant: model.variant().clone(), config, groups }
    }

    pub(super) fn all(&self) -> Vec<Choice> {
        self.groups().iter().flat_map(|it| it.0.clone()).collect()
    }

    /// Takes the step, and drops each choice that would change it.
    pub(super) fn handle(&self, node: &mut Node<Disk>, input: &Input) -> Effects {
        let before = node.clone();
        let effects = self.variant.handle(node, input.clone());
        let is_same = |config: Arc<Config>| {
            let mut other = with_config(before.clone(), config);
            self.variant.handle(&mut other, input.clone()) == effects && other == *node
        };
        for (choices, together) in self.groups().iter_mut().filter(|it| !it.0.is_empty()) {
            if is_same(together.clone()) {
                continue;
            }
            // A choice that matters only beside an earlier one is dropped too, so no step is tried twice.
            for choice in std::mem::take(choices) {
                let is_idle = is_same(making(&self.config, [&choice]))
                    && is_same(making(&self.config, choices.iter().chain([&choice])));
                choices.extend(is_idle.then_some(choice));
            }
            *together = making(&self.config, &*choices);
        }
        effects
    }

    fn groups(&self) -> MutexGuard<'_, Vec<(Vec<Choice>, Arc<Config>)>> {
        self.groups.lock().expect("no step panics")
    }
}

fn grouped(config: &Config, choices: &[Choice]) -> Vec<(Vec<Choice>, Arc<Config>)> {
    let mut groups: Vec<Vec<Choice>> = Vec::new();
    for choice in choices.iter().cloned() {
        match groups.iter_mut().find(|group| group.iter().all(|it| it.key != choice.key)) {
            Some(group) => group.push(choice),
            None => groups.push(vec![choice]),
        }
    }
    groups.iter().map(|it| (it.clone(), making(config, it))).collect()
}

fn making<'a>(config: &Config, choices: impl IntoIterator<Item = &'a Choice>) -> Arc<Config> {
    let mut policy = *config.policy();
    for choice in choices {
        policy.choose(&choice.key, &choice.value);
    }
    Arc::new(config.clone().with_policy(policy))
}
