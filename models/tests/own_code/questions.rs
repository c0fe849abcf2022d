//! Checks ten small applications, such as counters and carts, whose correct verdicts are easy to
//! derive by hand. Two of them take seconds, and run only with `THOROUGH=1`.

use dynamo_fixtures::sample::is_thorough;
use dynamo_models::application::{Application, Failed, Store};
use dynamo_models::check::Status::{self, Holds, Refuted};
use std::collections::BTreeSet;

type Count = Result<usize, Failed>;

fn on<'a>(cluster: &str, faults: &str) -> Application<'a, Count> {
    Application::on(&format!("cluster = {{ n = 3, {cluster} }}\nfaults = {{ {faults} }}")).unwrap()
}

const STRICT: &str = "nodes = 3, r = 2, w = 2, quorum = 'strict'";

#[track_caller]
fn demand(application: Application<'_, Count>, is_good: fn(&[Count]) -> bool, wanted: Status) {
    let report = application.always("good", is_good).run().unwrap();
    println!("{report}\n{} states", report.unique());
    assert_eq!(report.finding("good").unwrap().status, wanted);
    assert!(!report.to_string().contains(", but"));
}

fn count(store: &mut dyn Store) -> Count {
    Ok(store.get("n")?.iter().map(|sibling| sibling.parse().unwrap()).max().unwrap_or(0))
}

fn increment(store: &mut dyn Store) -> Count {
    let next = count(store)? + 1;
    store.put("n", &next.to_string()).map(|()| next)
}

fn ends_at_two(all: &[Count]) -> bool {
    all.iter().any(Result::is_err) || all[2] == Ok(2)
}

#[test]
fn racing_increments_both_read_zero() {
    demand(on(STRICT, "").client(increment).client(increment).then(count), ends_at_two, Refuted);
}

#[test]
fn increments_in_turn_each_meet_the_last_put() {
    demand(
        on(STRICT, "crashes = 1").client(increment).then(increment).then(count),
        ends_at_two,
        Holds,
    );
}

#[test]
fn a_lost_disk_takes_the_only_copy_of_an_increment() {
    if is_thorough() {
        let weak = on("nodes = 3, r = 3, w = 1", "disk-losses = 1");
        demand(weak.client(increment).then(increment).then(count), ends_at_two, Refuted);
    }
}

fn carts(merge: fn(Vec<String>) -> BTreeSet<char>, wanted: Status) {
    let add = |store: &mut dyn Store, item| {
        let mut cart = merge(store.get("cart")?);
        cart.insert(item);
        store.put("cart", &String::from_iter(&cart)).map(|()| cart.len())
    };
    let application = on(STRICT, "crashes = 1")
        .client(|store| add(store, 'm'))
        .client(|store| add(store, 't'))
        .then(|store| Ok(merge(store.get("cart")?).len()));
    demand(application, ends_at_two, wanted);
}

#[test]
fn a_cart_that_keeps_the_longest_sibling_loses_an_item() {
    carts(
        |siblings| {
            siblings.into_iter().max_by_key(String::len).unwrap_or_default().chars().collect()
        },
        Refuted,
    );
}

#[test]
fn a_cart_that_merges_by_union_keeps_both_items() {
    carts(|siblings| siblings.concat().chars().collect(), Holds);
}

fn is_at_most_one(all: &[Count]) -> bool {
    !matches!(all, [_, Ok(2..)])
}

#[test]
fn an_increment_that_starts_again_counts_twice() {
    let again = |store: &mut dyn Store| increment(store).or_else(|_| increment(store));
    demand(on(STRICT, "timeouts = 1").client(again).then(count), is_at_most_one, Refuted);
}

#[test]
fn a_repeated_put_counts_once() {
    let again = |store: &mut dyn Store| {
        let next = (count(store)? + 1).to_string();
        store.put("n", &next).or_else(|_| store.put("n", &next)).map(|()| 1)
    };
    let application = on(STRICT, "timeouts = 1").client(again).then(count);
    let report = application.always("good", is_at_most_one).run().unwrap();
    // The verdict must be flagged as vacuous. Both puts write the same value, so even a store that
    // loses or repeats puts cannot make the counter reach 2.
    assert!(report.to_string().starts_with("good: holds, but no answers at all"), "{report}");
}

fn names(application: Application<'_, Count>, wanted: Status) {
    let claim = |store: &mut dyn Store, me: &str| {
        if !store.get("ada")?.is_empty() {
            return Ok(0);
        }
        store.put("ada", me)?;
        Ok(usize::from(store.get("ada")? == [me]))
    };
    let both =
        application.client(move |store| claim(store, "a")).client(move |store| claim(store, "b"));
    demand(both, |wins| wins != [Ok(1), Ok(1)], wanted);
}

#[test]
fn a_name_that_is_read_back_has_one_winner() {
    names(on(STRICT, "crashes = 1"), Holds);
}

#[test]
fn under_last_writer_wins_each_reads_itself_back() {
    names(on(&format!("{STRICT}, versioning = 'last-writer-wins'"), ""), Refuted);
}

#[test]
fn each_side_of_a_partition_has_a_sloppy_quorum() {
    if is_thorough() {
        names(on("nodes = 4, r = 2, w = 2", "partitions = 1"), Refuted);
    }
}
