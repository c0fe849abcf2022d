//! Two guests book rooms, and a clerk prints the list of bookings. Each booking has its own key, and
//! the key `bookings` lists them. The first version can list a booking that does not exist yet.
//!
//!     cargo run --release --example bookings

use dynamo::client::{Failed, Store};
use dynamo::{Application, Report};
use std::collections::BTreeSet;
use std::error::Error;

const CLUSTER: &str = r#"
    cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict" }
    faults = { crashes = 1 }"#;

/// The result of a client: the lines that it prints. Only the clerk prints lines, so a guest
/// returns an empty list.
type Lines = Result<Vec<String>, Failed>;

const MISSING: &str = "(missing)";

/// Returns the guests in the list. Two guests can write it at once, so this merges the siblings.
fn guests(store: &mut dyn Store) -> Result<BTreeSet<String>, Failed> {
    Ok(store.get("bookings")?.iter().flat_map(|list| list.split(',')).map(String::from).collect())
}

fn add_to_list(store: &mut dyn Store, guest: &str) -> Result<(), Failed> {
    let mut all = guests(store)?;
    all.insert(guest.into());
    store.put("bookings", &Vec::from_iter(all).join(","))
}

/// The bug: the list names the guest before the booking is stored.
fn book_list_first(store: &mut dyn Store, guest: &str, room: &str) -> Lines {
    add_to_list(store, guest)?;
    store.put(&format!("booking/{guest}"), room)?;
    Ok(Vec::new())
}

/// The fix: the list names the guest only after the put of the booking was acknowledged.
fn book_room_first(store: &mut dyn Store, guest: &str, room: &str) -> Lines {
    store.put(&format!("booking/{guest}"), room)?;
    add_to_list(store, guest)?;
    Ok(Vec::new())
}

fn print_rooms(store: &mut dyn Store) -> Lines {
    let mut rooms = Vec::new();
    for guest in guests(store)? {
        rooms.push(store.get(&format!("booking/{guest}"))?.pop().unwrap_or(MISSING.into()));
    }
    Ok(rooms)
}

fn check(book: fn(&mut dyn Store, &str, &str) -> Lines) -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(|store| book(store, "ada", "room 1"))
        .client(|store| book(store, "bob", "room 2"))
        .client(print_rooms)
        .always("each listed booking exists", |all| {
            all[2].iter().flatten().all(|room| room != MISSING)
        })
        .run()?;
    Ok(report)
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("With the list first:\n{}\n", check(book_list_first)?);
    println!("With the room first:\n{}", check(book_room_first)?);
    Ok(())
}

#[test]
fn a_list_that_is_written_first_names_a_missing_booking() {
    let report = check(book_list_first).unwrap().to_string();
    assert!(report.starts_with("each listed booking exists: refuted"), "{report}");
}

#[test]
fn a_list_that_is_written_last_names_only_bookings_that_exist() {
    check(book_room_first).unwrap().assert_holds();
}
