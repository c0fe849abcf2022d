//! Translates between the deprecated trait [`Space`] and `dynamo_engine::Space`, in both
//! directions.

use super::{Agreement, Space};
use crate::cluster_model::{self as model, Violated};
use crate::scenario::{Fault, FaultCounts, Property};
use crate::search::{self, Duty, Goal, Known, Marks, Spent};
#[cfg(feature = "stateright")]
use crate::{actor_model::ActorCluster, actor_state::ActorState};
use dynamo_engine as engine;

/// Implements the methods that both `Space` traits have in common. Each calls the method of the
/// same name in the trait `$To`, on the value `$to(self)` of the type `$From`.
macro_rules! forward {
    ($From:ty as $To:path, $to:expr) => {
        forward! { $From as $To, $to;
            initial() -> Self::State;
            actions(state: &Self::State) -> Vec<Self::Action>;
            step(state: &Self::State, action: &Self::Action, marks: &mut Marks) -> Self::State;
            step_into(after: &mut Self::State, state: &Self::State, action: &Self::Action, marks: &mut Marks);
            successors(state: &Self::State, marks: &mut Marks, meet: &mut impl FnMut(&Self::Action, &mut Self::State));
            fingerprint(state: &Self::State) -> u128;
            judge(before: &Self::State, after: &mut Self::State);
            wanted() -> Marks;
            is_broken(marks: Marks) -> bool;
            is_fault(action: &Self::Action) -> bool;
            duty(state: &Self::State, action: &Self::Action) -> Option<Duty>;
            held_back(state: &Self::State) -> Vec<Duty>;
            kind(action: &Self::Action) -> u8;
            bytes() -> u64;
        }
    };
    ($From:ty as $To:path, $to:expr; $($name:ident($($arg:ident: $Arg:ty),*) $(-> $Out:ty)?;)*) => {$(
        #[inline]
        fn $name(&self, $($arg: $Arg),*) $(-> $Out)? {
            <$From as $To>::$name($to(self), $($arg),*)
        }
    )*};
}

/// Wraps an implementation of the deprecated `Space` trait, so that the engine can search it.
pub(crate) struct Adapter<'a, S>(pub(crate) &'a S);

#[deny(clippy::missing_trait_methods)]
impl<S: Space> engine::Space for Adapter<'_, S> {
    type State = S::State;
    type Action = S::Action;
    forward!(S as Space, |it: &Self| it.0);

    fn violated(&self, state: &S::State) -> engine::Violated {
        self.0.violated(state).into()
    }

    fn violated_ahead(
        &self,
        state: &S::State,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.0.violated_ahead(state, &search::names(open), known).into()
    }

    fn spent(&self, state: &S::State) -> Spent {
        search::spent(self.0.spent(state))
    }

    fn goal(&self, state: &S::State) -> Goal {
        match self.0.agreement(state) {
            Agreement::Apart => Goal::Missed,
            Agreement::OnNothing => Goal::Vacuous,
            Agreement::OnSomething => Goal::Met,
        }
    }
}

/// Implements the deprecated `Space` trait for a type that implements the engine's trait. It is for
/// the types that had the deprecated trait in earlier releases.
macro_rules! released {
    ($Space:ty, $State:ty, $Action:ty) => {
        #[deny(clippy::missing_trait_methods)]
        impl Space for $Space {
            type State = $State;
            type Action = $Action;
            forward!(Self as engine::Space, std::convert::identity);

            fn violated(&self, state: &Self::State) -> Violated {
                Violated(engine::Space::violated(self, state).0 as u32)
            }

            fn violated_ahead(
                &self,
                state: &Self::State,
                open: &[Property],
                known: &mut Known,
            ) -> Violated {
                Violated(
                    engine::Space::violated_ahead(self, state, &search::numbers(open), known).0
                        as u32,
                )
            }

            fn spent(&self, state: &Self::State) -> FaultCounts {
                let (mut faults, spent) =
                    (FaultCounts::default(), engine::Space::spent(self, state));
                Fault::ALL.iter().zip(spent.0).for_each(|(&fault, count)| faults[fault] = count);
                faults
            }

            fn agreement(&self, state: &Self::State) -> Agreement {
                match engine::Space::goal(self, state) {
                    Goal::Missed => Agreement::Apart,
                    Goal::Vacuous => Agreement::OnNothing,
                    Goal::Met => Agreement::OnSomething,
                }
            }
        }
    };
}

released!(model::ClusterModel, model::State, model::Action);
released!(model::Packed, model::PackedState, model::PackedAction);
released!(model::Abstraction, model::AbstractState, model::AbstractStep);
#[cfg(feature = "stateright")]
released!(ActorCluster, ActorState, model::Action);

// Offer `initial` and `step` as inherent methods of `ActorCluster`. `actions` is left out, because
// an inherent method of that name would hide `actions` of Stateright's `Model` trait.
#[cfg(feature = "stateright")]
model::inherent_space! { ActorCluster, ActorState, model::Action;
    initial() -> ActorState;
    step(state: &ActorState, action: &model::Action, marks: &mut Marks) -> ActorState;
}
