//! The models keep the released trait `explore::Space`, and it gives the engine's results.

#![expect(deprecated, reason = "it tests a released interface")]

use dynamo_models::cluster_model::{Abstraction, ClusterModel};
use dynamo_models::explore::{self, explore_frontier};
use dynamo_models::scenario::Property;
use dynamo_models::search::{self, Limits};
use dynamo_models::stateright::ActorCluster;

fn agree<S, T, A>(space: &S)
where
    S: explore::Space<State = T, Action = A> + search::Space<State = T, Action = A>,
{
    let (asked, limits) = ([Property::NoLostWrite, Property::Converges], Limits::default());
    let old = explore_frontier(space, &asked, limits, &mut |_| true).map(drop);
    let new = search::of(space, &asked, limits, &mut |_| true).minimal_faults().map(drop);
    assert!(old.trace(Property::Converges).is_some());
    assert_eq!((old.progress.unique, old.refuted), (new.progress.unique, new.refuted));
}

#[test]
fn both_traits_give_the_same_search() {
    let scenario = crate::plain::scenario("n=2 r=1 w=1", &["put k@0"], "[faults]\ncrashes=1");
    let model = ClusterModel::new(&scenario).unwrap();
    agree(&model);
    agree(&model.packed());
    agree(&ActorCluster::new(model));
    let _compiles: fn(&Abstraction) = agree;
}
