//! Evaluates the properties of shopping carts, `no-lost-item` and `no-returned-item`.
//!
//! Clients merge and change a cart with [`Contents`], as the client library does. To check the
//! properties, the model merges all copies and hints into one cart, and compares that cart with the
//! history of puts. The comparison does not rely on the tags inside the cart. Instead, a remove
//! *cancels* an add of the same item if the remove's put overwrote the add's put. A delete cancels
//! all adds that it overwrote.

use crate::rules::ClusterModel;
use crate::rules::history::cart_in;
use crate::state::State;
use dynamo_properties::bounded_history::{Ghost, Puts};
use dynamo_protocol::cart::Contents;
use dynamo_scenario::Edit;

impl ClusterModel {
    /// Finds a violation of `no-lost-item`: an item was added to a cart and acknowledged, but is
    /// missing now. It is not a violation if a remove or a delete has overwritten the add and has
    /// taken effect. That remove or delete need not be acknowledged. Returns the number of the put
    /// that added the item.
    pub(crate) fn lost_item(&self, state: &State) -> Option<usize> {
        let ghost = &state.run.ghost;
        let effective =
            ghost.covered_by(self.held(state).with(ghost.acknowledged).with(ghost.reaped));
        let mut adds = self.standing(ghost, ghost.acknowledged, effective);
        adds.find(|&(add, item)| !self.cart_of(state, add).items().contains(item)).map(|it| it.0)
    }

    /// Finds a violation of `no-returned-item`: a removed item is in the cart again. An item counts
    /// as removed if acknowledged removes or deletes have overwritten all its adds. Every add that
    /// took effect counts here, even an unacknowledged one. Returns the number of a put that added
    /// the item.
    pub(crate) fn returned_item(&self, state: &State) -> Option<usize> {
        let ghost = &state.run.ghost;
        let effective = ghost.covered_by(self.held(state));
        let is_back = |&(add, item): &(usize, &str)| {
            let of_key = effective.shared(self.plan().puts_of(self.key_of(add)));
            self.cart_of(state, add).items().contains(item)
                && self.standing(ghost, of_key, ghost.acknowledged).all(|(_, other)| other != item)
        };
        self.standing(ghost, effective, Puts::default()).find(is_back).map(|it| it.0)
    }

    /// Returns the puts in `puts` that add an item to a cart and are not cancelled, each with its
    /// item. A write in `later` cancels an add if it overwrote the add, and either removed the item
    /// or deleted the cart. A remove that is concurrent with the add does not cancel it.
    fn standing(
        &self,
        ghost: &Ghost,
        puts: Puts,
        later: Puts,
    ) -> impl Iterator<Item = (usize, &str)> {
        puts.iter().filter_map(move |add| {
            let Some(Edit::Add(item)) = &self.plan().step_of(add).edit else { return None };
            let cancels = |put: usize| {
                let step = self.plan().step_of(put);
                let removes = matches!(&step.edit, Some(Edit::Remove(other)) if other == item);
                (removes || step.op.is_delete()) && ghost.overwrote(put).has(add)
            };
            (!later.iter().any(cancels)).then_some((add, item.as_str()))
        })
    }

    /// Returns the current cart under the key that `put` writes, merged from all copies and hints.
    pub(crate) fn cart_of(&self, state: &State, put: usize) -> Contents {
        let object = self.merged(&self.disks(state), self.key_of(put));
        cart_in(object.iter().flat_map(|object| object.siblings()))
    }

    fn key_of(&self, put: usize) -> usize {
        self.plan().key(self.plan().step_of(put))
    }
}
