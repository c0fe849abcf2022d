use dynamo_client::{Client, Quorum};
use dynamo_models::application::{Application, Failed, Store};
use dynamo_models::check::Report;
use std::collections::BTreeSet;
use std::error::Error;

const CLUSTER: &str = r#"
    cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict" }
    faults = { crashes = 1 }"#;

fn count(store: &mut dyn Store) -> Result<u32, Failed> {
    let siblings = store.get("n")?;
    Ok(siblings.iter().map(|value| value.parse().unwrap()).max().unwrap_or(0))
}

fn increment(store: &mut dyn Store) -> Result<u32, Failed> {
    let next = count(store)? + 1;
    store.put("n", &next.to_string())?;
    Ok(next)
}

pub fn main() -> Result<(), Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(increment)
        .client(increment)
        .then(count)
        .always("both count", |results| !matches!(results, [Ok(_), Ok(_), Ok(0 | 1)]))
        .run()?;
    println!("{report}");
    Ok(())
}

fn items(store: &mut dyn Store) -> Result<BTreeSet<String>, Failed> {
    Ok(store.get("cart")?.iter().flat_map(|cart| cart.split(',')).map(String::from).collect())
}

fn add(store: &mut dyn Store, item: &str) -> Result<BTreeSet<String>, Failed> {
    let mut cart = items(store)?;
    cart.insert(item.into());
    store.put("cart", &Vec::from_iter(cart.clone()).join(","))?;
    Ok(cart)
}

fn cart() -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(|store| add(store, "milk"))
        .client(|store| add(store, "tea"))
        .then(items)
        .always("both stay", |results| !matches!(results, [Ok(_), Ok(_), Ok(all)] if all.len() < 2))
        .run()?;
    Ok(report)
}

fn retry() -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(|store| increment(store).or_else(|_| increment(store)))
        .then(count)
        .always("it counts once", |results| results[1] != Ok(2))
        .run()?;
    Ok(report)
}

fn claim(store: &mut dyn Store, me: &str) -> Result<bool, Failed> {
    if !store.get("ada")?.is_empty() {
        return Ok(false);
    }
    store.put("ada", me)?;
    Ok(store.get("ada")? == [me])
}

fn name() -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(|store| claim(store, "a"))
        .client(|store| claim(store, "b"))
        .always("one winner", |won| won != [Ok(true), Ok(true)])
        .sometimes("no winner", |won| won == [Ok(false), Ok(false)])
        .run()?;
    Ok(report)
}

fn over_udp(address: &str) -> Result<bool, Box<dyn Error>> {
    let mut client = Client::connect(&[address.parse()?])?.with_quorum(Quorum::Strict);
    let has_won = claim(&mut client.store(), "a")?;
    Ok(has_won)
}

#[test]
fn the_applications_of_the_manual_have_their_verdicts() {
    let statuses =
        |report: Report| String::from_iter(report.findings().map(|it| format!("{:?} ", it.status)));
    main().unwrap();
    assert_eq!(statuses(retry().unwrap()), "Refuted ");
    assert_eq!(statuses(cart().unwrap()), "Holds ");
    assert_eq!(statuses(name().unwrap()), "Holds Reached ");
    let cluster = dynamo_harness::Cluster::start(3, 3, 2, 2);
    let wins = || over_udp(&cluster.address(0).to_string()).unwrap();
    assert_eq!([wins(), wins()], [true, false]);
}
