//! Finds the injected bugs that `--why` need not check. A *wrong choice* is a value in `[policy]`
//! that turns on a known bug. It is *idle* if it changes no step of any node during a search of the
//! scenario.
//!
//! To save time, each step is repeated with many idle choices at once. The choices are tried one by
//! one only if that gives a different result. Two choices could cancel each other out in the
//! combined step, so an idle choice is reported as skipped, and never as harmless.

use crate::cluster_model::{ClusterModel, Disk, Variant};
use crate::scenario::Choice;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::inspect::with_config;
use dynamo_protocol::node::Node;
use std::sync::{Arc, Mutex, MutexGuard};

pub(super) struct IdleChoices {
    variant: Variant,
    config: Arc<Config>,
    /// The nodes' configuration in the extra search in which a node waits for its layout after a
    /// lost disk, which needs gossip. `None` without such a search, or if `config` gossips too.
    gossiping: Option<Arc<Config>>,
    /// The choices that are still idle, in groups that can be turned on together. A group has at
    /// most one choice for each policy key, and comes with a configuration that makes all its
    /// choices.
    groups: Mutex<Vec<(Vec<Choice>, Arc<Config>)>>,
}

impl IdleChoices {
    pub(super) fn new(model: &ClusterModel, choices: &[Choice]) -> IdleChoices {
        let config = model.config().clone();
        let groups = Mutex::new(grouped(&config, choices));
        let restarting = model.checking_disks().map(|model| model.config().clone());
        let gossiping = restarting.filter(|other| other.gossips() && !config.gossips());
        IdleChoices { variant: model.variant().clone(), config, gossiping, groups }
    }

    pub(super) fn all(&self) -> Vec<Choice> {
        self.groups().iter().flat_map(|it| it.0.clone()).collect()
    }

    /// Lets `node` handle `input` as usual. Also repeats the step with the idle choices turned on,
    /// and removes from `groups` each choice that changes the node's state or effects.
    pub(super) fn handle(&self, node: &mut Node<Disk>, input: &Input) -> Effects {
        let before = node.clone();
        let effects = self.variant.handle(node, input.clone());
        let gossiping = self.gossiping.as_ref().filter(|_| node.layouts().is_some());
        let is_same = |mut config: Arc<Config>| {
            if let Some(gossiping) = gossiping {
                config = Arc::new(Config::clone(gossiping).with_policy(*config.policy()));
            }
            let mut other = with_config(before.clone(), config);
            self.variant.handle(&mut other, input.clone()) == effects && other == *node
        };
        for (choices, together) in self.groups().iter_mut().filter(|it| !it.0.is_empty()) {
            if is_same(together.clone()) {
                continue;
            }
            // Keep a choice only if it changes nothing alone, and nothing together with the choices
            // kept so far. The remaining group then passes this step, so the same step never needs
            // this slow loop again.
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
