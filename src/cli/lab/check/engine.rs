//! The searches that `--engine` chooses from.

use clap::ValueEnum;
use dynamo_models::check::{
    How, Judgement, Method, Report, can_judge_depth_first, check_depth_first, check_watched,
};
use dynamo_models::explore::Progress;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::stateright::{self, Order};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(in crate::cli::lab) enum Engine {
    /// Ours: breadth-first, the cheapest search first
    #[default]
    Dynamo,
    /// Ours: depth-first, in a fraction of the memory, one thread per scenario
    DynamoDfs,
    /// Stateright's breadth-first checker, one thread per scenario
    StaterightBfs,
    /// Stateright's depth-first checker, one thread per scenario
    StaterightDfs,
}

impl Engine {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().into()).unwrap_or_default()
    }

    pub(in crate::cli::lab) fn is_stateright(self) -> bool {
        matches!(self, Engine::StaterightBfs | Engine::StaterightDfs)
    }

    /// Whether the counterexample of a property is known to be a shortest one.
    pub(super) fn is_shortest(self, report: &Report, property: Property) -> bool {
        self == Engine::Dynamo && report.method(property) == Some(Method::Exhaustive)
    }

    pub(super) fn can_judge(self, property: Property) -> bool {
        match self {
            Engine::Dynamo => true,
            Engine::DynamoDfs => can_judge_depth_first(property),
            Engine::StaterightBfs | Engine::StaterightDfs => stateright::can_judge(property),
        }
    }

    pub(super) fn check(
        self,
        scenario: &Scenario,
        how: &How,
        report: &mut dyn FnMut(&Progress) -> bool,
        found: &mut dyn FnMut(&Judgement, Method),
    ) -> anyhow::Result<Report> {
        let mut by =
            |order| stateright::check(scenario, how.reductions, order, how.limits, &mut *report);
        Ok(match self {
            Engine::Dynamo => {
                check_watched(scenario, how, Some(&std::env::temp_dir()), report, found)
            }
            Engine::DynamoDfs => check_depth_first(scenario, how, report),
            Engine::StaterightBfs => by(Order::BreadthFirst),
            Engine::StaterightDfs => by(Order::DepthFirst),
        }?)
    }
}
