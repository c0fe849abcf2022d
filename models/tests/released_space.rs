//! Tests backward compatibility. The models must still implement the deprecated trait
//! `explore::Space`, and a search through it must give the same results as one through its
//! successor, `search::Space`.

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

#[test]
#[allow(unused_imports, reason = "these imports must not make the calls ambiguous")]
fn a_module_can_import_both_traits() {
    use dynamo_engine::Space as _;
    use dynamo_models::explore::Space as _;
    let (_, scenario) = crate::suite_up_to(1_000).swap_remove(0);
    let model = ClusterModel::new(&scenario).unwrap();
    let (packed, marks) = (model.packed(), &mut Default::default());
    let (first, action) = (packed.initial(), packed.actions(&packed.initial())[0]);
    assert_ne!(
        packed.fingerprint(&packed.step(&first, &action, marks)),
        packed.fingerprint(&first)
    );
    assert_eq!(packed.wanted(), model.wanted());
}
