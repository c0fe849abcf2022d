//! Simulated clusters in the page.

use super::{ask_with, asked};
use dynamo_web::cluster::Clusters;

struct Town {
    clusters: Clusters,
    tick: String,
}

impl Town {
    fn start(settings: &str) -> Town {
        let clusters = Clusters::default();
        let started = ask_with(&clusters, &format!("!start?{settings}"));
        let page = ask_with(&clusters, &asked(&started, "data-go")[0]);
        let tick = asked(&page, "data-tick").remove(0);
        Town { clusters, tick }
    }

    fn act(&self, what: &str) -> String {
        ask_with(&self.clusters, &format!("{}&do={what}", self.tick.replace("tick", "!act")))
    }

    /// Lets simulated time pass until `text` is shown.
    #[track_caller]
    fn wait(&self, text: &str) -> String {
        for _ in 0..10_000 {
            let parts = ask_with(&self.clusters, &format!("{}&ms=50", self.tick));
            if parts.contains(text) {
                return parts;
            }
        }
        panic!("{text} does not come");
    }

    /// Lets simulated time pass until all of the user's requests have ended.
    fn wait_for_answers(&self) -> String {
        let mut shown = (0..10_000).map(|_| self.wait("id=\"replies\""));
        shown.find(|parts| !parts.contains("no answer yet")).expect("the answers")
    }

    /// Returns the operations of the requests that have ended, oldest first.
    fn operations(&self) -> Vec<String> {
        let file = ask_with(&self.clusters, &self.tick.replace("tick", "requests"));
        let cells = file.lines().flat_map(|line| line.split(','));
        cells.filter(|cell| ["get", "put", "delete"].contains(cell)).map(String::from).collect()
    }
}

#[test]
fn hints_go_home_when_their_owner_is_back() {
    let town = Town::start("nodes=5&n=3&r=2&w=2");
    town.act("speed&speed=10");
    town.act("fail&node=1");
    town.act("fail&node=2");
    town.act("load&count=200&gets=0");
    town.wait("data-loaded=\"false\"");
    assert!(!town.wait("id=\"summary\"").contains("data-hints=\"0\""));
    town.act("restart&node=1");
    town.act("restart&node=2");
    town.wait("data-hints=\"0\" data-agree");
    town.wait("data-agree=\"true\"");
    let file = town.tick.replace("tick", "requests");
    let requests = ask_with(&town.clusters, &file);
    assert!(requests.lines().count() > 200 && requests.contains("at-ms,took-ms,"), "{requests}");
}

#[test]
fn a_node_that_is_cut_off_or_paused_is_missed_and_comes_back() {
    for (away, back) in [("cut-off", "rejoin"), ("pause", "resume"), ("wipe", "restart")] {
        let town = Town::start("nodes=3&n=3&r=2&w=2");
        town.act("speed&speed=10");
        town.act(&format!("{away}&node=1"));
        town.act("ask&node=0&operation=put&key=cart&value=apples");
        town.wait("put cart = apples at n0");
        assert!(town.wait("id=\"summary\"").contains("data-agree=\"false\""), "{away}");
        town.act(&format!("{back}&node=1"));
        town.wait("data-agree=\"true\"");
        town.act("ask&node=1&operation=get&key=cart");
        assert!(town.wait("get cart at n1").contains("apples"), "{away}");
    }
}

#[test]
fn a_delete_reads_first_unless_the_key_was_just_read() {
    let town = Town::start("nodes=3&n=3&r=2&w=2");
    let ask = |operation: &str| {
        town.act(&format!("ask&node=0&operation={operation}&key=cart&value=apples"));
        town.wait_for_answers()
    };
    town.wait("data-agree=\"true\"");
    for operation in ["get", "put", "delete"] {
        ask(operation);
    }
    assert_eq!(ask("get").matches("there is no value").count(), 2, "the put is deleted");
    ask("delete");
    assert_eq!(town.operations(), ["get", "put", "get", "delete", "get", "delete"]);
}

#[test]
fn a_delete_is_not_sent_if_its_get_fails() {
    let town = Town::start("nodes=3&n=3&r=2&w=1");
    town.act("fail&node=1");
    town.act("fail&node=2");
    town.act("ask&node=0&operation=delete&key=cart");
    assert!(town.wait_for_answers().contains("not sent: the key could not be read first"));
    assert_eq!(town.operations(), ["get"]);
}

#[test]
fn nodes_join_and_leave_while_clients_go_on() {
    let town = Town::start("nodes=3&n=3&r=2&w=2");
    town.act("speed&speed=10");
    town.act("load&count=300");
    town.act("join");
    town.wait("aria-label=\"n3 is up");
    town.wait("data-agree=\"true\"");
    town.act("remove&node=0");
    town.wait("aria-label=\"n0 does not take part");
    town.act("ask&node=3&operation=put&key=cart&value=apples");
    let answer = town.wait("put cart = apples at n3");
    assert!(answer.contains("stored by n"), "{answer}");
    town.wait("data-agree=\"true\"");
    let quiet = Town::start("nodes=3&n=3&r=2&w=2&gossip=off");
    assert!(quiet.act("join").contains("gossip, which is off"));
}

#[test]
fn what_is_impossible_is_refused() {
    let town = Town::start("nodes=3&n=3&r=2&w=2");
    for (what, why) in [
        ("fail&node=9", "no node n9"),
        ("fail", "Choose a node"),
        ("load&count=0", "use 1 to"),
        ("load&gets=101", "use 0 to 100"),
        ("ask&node=0", "Write a key"),
        ("dance", "There is no action"),
    ] {
        assert!(town.act(what).contains(why), "{what}: {}", town.act(what));
    }
    let real = ask_with(&town.clusters, "!start?on=real");
    assert!(real.contains("real nodes need `dynamo web`"), "{real}");
    let gone = ask_with(&town.clusters, "tick?id=77");
    assert!(gone.contains("This cluster has stopped"), "{gone}");
}

#[test]
fn a_fourth_cluster_is_refused_and_the_first_keeps_running() {
    let town = Town::start("nodes=3&n=3&r=2&w=2");
    let starts = [(); 3].map(|()| ask_with(&town.clusters, "!start?nodes=4&n=3&r=1&w=1"));
    assert_eq!(starts.map(|page| page.contains("3 clusters are running")), [false, false, true]);
    assert!(!ask_with(&town.clusters, &town.tick).contains("has stopped"));
}

#[test]
fn an_empty_number_starts_no_cluster() {
    let clusters = Clusters::default();
    for field in ["nodes", "n", "r", "w"] {
        let started = ask_with(&clusters, &format!("!start?{field}="));
        assert_eq!(asked(&started, "data-field"), [field], "{started}");
        let form = ask_with(&clusters, &format!("cluster?{field}="));
        assert!(form.contains(r#"value="""#) && !form.contains("Start the cluster"), "{form}");
    }
}

#[test]
fn the_table_counts_the_requests_by_hand_that_succeed() {
    let town = Town::start("nodes=3&n=3&r=2&w=2&quorum=strict");
    let ask = |operation: &str| {
        town.act(&format!("ask&node=0&operation={operation}&key=cart&value=apples"));
        town.wait_for_answers();
    };
    town.wait("data-agree=\"true\"");
    ["put", "get", "get"].into_iter().for_each(ask);
    town.act("fail&node=1");
    town.act("fail&node=2");
    ask("put");
    let shown = town.wait("4 requests finished");
    for row in ["<th>Gets</th><td>2</td>", "<th>Puts</th><td>1</td>"] {
        assert!(shown.contains(row), "{shown}");
    }
}

#[test]
fn only_a_write_that_was_sent_may_still_take_effect() {
    let town = Town::start("nodes=3&n=3&r=2&w=2");
    town.act("pause&node=0");
    town.act("ask&node=0&operation=put&key=cart&value=apples");
    town.act("ask&node=0&operation=get&key=cart");
    let shown = town.act("fail&node=0");
    for reply in [
        "apples at n0</code> → n0 went down; the put may still take effect</p>",
        "get cart at n0</code> → n0 went down</p>",
    ] {
        assert!(shown.contains(reply), "{shown}");
    }
    assert!(
        town.act("ask&node=0&operation=put&key=cart&value=pears").contains("Not sent: n0 is down")
    );
    assert_eq!(town.operations(), ["put", "get"]);
}
