//! Tests the algebraic laws of merging shopping carts, and the encoding of a cart.

use dynamo_protocol::cart::{Contents, Merge, NotACart, Tag};
use dynamo_protocol::ids::{ClientId, RequestId, Value};
use dynamo_protocol::versions::Written;
use proptest::{collection::vec, prelude::*, sample::select};

fn sibling(value: Value) -> Written {
    Written { by: RequestId { client: ClientId(1), sequence: 1 }, value: Some(value) }
}

fn merged(carts: &[&Contents]) -> Contents {
    Contents::merged(&Vec::from_iter(carts.iter().map(|cart| sibling(cart.to_value())))).unwrap()
}

/// Generates carts from a few tags and a few items with special characters. The sets are small so
/// that different carts often contain the same add operation.
fn any_cart() -> impl Strategy<Value = Contents> {
    let item = select(&["", "milk", "a b", "#1", "%20", "%2523", "-é]"]);
    vec((any::<bool>(), select(Merge::ALL), item, 0..3_u64), 0..8).prop_map(|edits| {
        let mut cart = Contents::default();
        for (adds, merge, item, tag) in edits {
            if adds { cart.add(merge, item, Tag(tag)) } else { cart.remove(item) }
        }
        cart
    })
}

proptest! {
    #[test]
    fn a_merge_of_carts_ignores_order_grouping_and_repetition(a in any_cart(), b in any_cart(), c in any_cart()) {
        prop_assert_eq!(&merged(&[&a, &a]), &a);
        prop_assert_eq!(merged(&[&merged(&[&a, &b]), &c]), merged(&[&merged(&[&c, &b]), &a]));
    }
}

#[test]
fn the_stored_form_of_a_cart_is_stable() {
    let mut cart = Contents::default();
    cart.add(Merge::ObservedRemove, "milk", Tag(7));
    cart.remove("milk");
    cart.add(Merge::ObservedRemove, "milk", Tag(8));
    cart.add(Merge::Union, "100% rye #2", Tag(9));
    assert_eq!(cart.to_value(), "[+100%25%20rye%20%232 -milk#7 +milk#8]".into());
    assert_eq!(Vec::from_iter(cart.items()), ["100% rye #2", "milk"]);
}

#[test]
fn a_value_that_is_not_a_cart_is_refused() {
    for value in ["", "milk", "[milk]", "[-milk]", "[+milk#x]", "[ +milk]", "[+milk", "[é]"] {
        assert_eq!(Contents::merged([&sibling(value.into())]), Err(NotACart), "{value}");
    }
}
