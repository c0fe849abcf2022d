//! Shopping carts on real nodes.

use crate::support::{Cluster, wait_until};
use dynamo_udp::client::{Cart, CartError, Client, Key, Merge};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;

const SHOPPERS: usize = 4;

/// The number of cart changes in each phase of the test: before a node is killed, while it is down,
/// and after its restart.
const CHANGES: usize = 60;

fn read(client: &mut Client, merge: Merge) -> Cart {
    let mut cart = None;
    wait_until("a cart", || {
        cart = client.get_cart(&Key::from("cart"), merge).ok();
        cart.is_some()
    });
    cart.unwrap()
}

/// Puts `cart`, and retries until the put is acknowledged.
fn store(client: &mut Client, cart: &Cart) {
    wait_until("a stored cart", || client.put_cart(cart).is_ok());
}

fn items(cart: &Cart) -> BTreeSet<String> {
    cart.items().into_iter().map(String::from).collect()
}

/// The items that a shopper has added and removed.
#[derive(Default)]
struct Changes {
    added: BTreeSet<String>,
    removed: BTreeSet<String>,
}

/// Runs one client that keeps adding new items to the cart. In every third change it removes an
/// item of the cart, which any client may have added.
fn shop(mut client: Client, name: usize, count: &AtomicUsize, stop: &AtomicBool) -> Changes {
    let mut changes = Changes::default();
    for number in (0..).take_while(|_| !stop.load(Relaxed)) {
        let mut cart = read(&mut client, Merge::ObservedRemove);
        match items(&cart).into_iter().nth(name).filter(|_| number % 3 == 2) {
            Some(item) => {
                cart.remove(&item);
                changes.removed.insert(item);
            }
            None => {
                let item = format!("item {number} of {name}");
                cart.add(&item);
                changes.added.insert(item);
            }
        }
        store(&mut client, &cart);
        count.fetch_add(1, Relaxed);
    }
    changes
}

/// Stops the shoppers when it is dropped, so that a failed wait does not hang the test.
struct Closing<'a>(&'a AtomicBool);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
fn shoppers_lose_no_item_and_get_none_back_while_a_node_is_killed() {
    let mut cluster = Cluster::start(4, 3, 2, 2);
    let mut client = cluster.client(0);
    let empty = read(&mut client, Merge::ObservedRemove);
    let owner = client.put_cart(&empty).unwrap().primaries[0];
    let owner = (0..4).find(|&node| cluster.client(node).ping().unwrap() == Some(owner)).unwrap();
    let (count, stop) = (&AtomicUsize::new(0), &AtomicBool::new(false));
    let changes: Vec<Changes> = thread::scope(|scope| {
        let closing = Closing(stop);
        let shopper = |name| {
            // Each client contacts a different node first, so that one client uses the node that
            // will be killed.
            let mut nodes = cluster.addresses();
            nodes.rotate_left(name);
            scope.spawn(move || shop(Client::connect(&nodes).unwrap(), name, count, stop))
        };
        let shoppers = Vec::from_iter((0..SHOPPERS).map(shopper));
        let let_them_shop = || {
            let enough = count.load(Relaxed) + CHANGES;
            wait_until("more changes", || count.load(Relaxed) >= enough);
        };
        let_them_shop();
        cluster.kill(owner);
        let_them_shop();
        cluster.restart(owner);
        let_them_shop();
        drop(closing);
        shoppers.into_iter().map(|shopper| shopper.join().unwrap()).collect()
    });
    let removed = BTreeSet::from_iter(changes.iter().flat_map(|it| it.removed.clone()));
    let added = BTreeSet::from_iter(changes.iter().flat_map(|it| it.added.clone()));
    assert!(!removed.is_empty() && added.len() > removed.len());
    // A sloppy get can be stale until the fallbacks have handed off their hints.
    for node in 0..4 {
        wait_until("exactly the items that were added and not removed", || {
            items(&read(&mut cluster.client(node), Merge::ObservedRemove)) == &added - &removed
        });
    }
}

/// Repeats the model scenarios `cart-union` and `cart-observed-remove` on real nodes. One client
/// removes an item while another adds a different item.
#[test]
fn only_the_union_brings_a_removed_item_back() {
    for (merge, expected) in [(Merge::Union, "eggs milk"), (Merge::ObservedRemove, "eggs")] {
        let cluster = Cluster::start(2, 2, 1, 2);
        let client = &mut cluster.client(0);
        let mut cart = read(client, merge);
        cart.add("milk");
        store(client, &cart);
        let (mut one, mut other) = (read(client, merge), read(client, merge));
        one.remove("milk");
        other.add("eggs");
        store(client, &one);
        store(client, &other);
        assert_eq!(Vec::from_iter(read(client, merge).items()).join(" "), expected);
    }
}

/// A put with an unknown outcome can take effect late, even after the client has repeated the put
/// and then removed the item. The late put must not bring the item back.
#[test]
fn a_late_put_of_the_same_cart_brings_nothing_back_but_a_new_add_does() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let client = &mut cluster.client(0);
    let empty = read(client, Merge::ObservedRemove);
    let (mut first, mut second) = (empty.clone(), empty);
    first.add("milk");
    second.add("milk");
    store(client, &first);
    let mut cart = read(client, Merge::ObservedRemove);
    cart.remove("milk");
    store(client, &cart);
    store(client, &first);
    assert!(read(client, Merge::ObservedRemove).items().is_empty());
    store(client, &second);
    assert!(read(client, Merge::ObservedRemove).items().contains("milk"));
}

#[test]
fn a_key_with_another_value_is_not_a_cart() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let (mut client, key) = (cluster.client(0), Key::from("cart"));
    client.put(&key, "apples".into(), None).unwrap();
    assert!(matches!(client.get_cart(&key, Merge::Union), Err(CartError::NotACart(_))));
}
