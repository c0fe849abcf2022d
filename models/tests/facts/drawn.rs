//! Draws small scenarios with varied settings, faults and goals.

use dynamo_fixtures::sample::draft::Draft;
use dynamo_models::scenario::Scenario;

const FAULTS: &str = "crashes=0 crashes=1 crashes=1,lasting='on' crashes=1,restored-disks='on' \
    disk-losses=1 drops=1 drops=2 duplicates=1 timeouts=1 partitions=1 partitions=1,lasting='on' \
    one-way-partitions=1 suspicions=1 full-disks=1 repeated-puts=1 lost-answers=1 down=1 \
    down=1,drops=1 down=1,disk-losses=1 skewed-clocks='on' crashes=1,timeouts=1";

const PROPERTIES: &str = "read-your-writes monotonic-reads regular linearizable no-lost-write \
    durable-f no-resurrection converges can-converge no-false-failure available-writes \
    available-reads no-siblings";

const SCRIPTS: &str = "put,get put,get,get put,put,get put,get,put,get put,get,delete,get \
    put|get,get put,get|put get,put|get,put,get";

/// Returns the valid scenarios of the seeds 0, 1, 2 and so on, each with its text.
pub(super) fn scenarios() -> impl Iterator<Item = (String, Scenario)> {
    let texts = (0..10_000).map(|seed| text(&mut Draft::new(seed)));
    texts.filter_map(|text| Scenario::parse(&text, "drawn").ok().map(|scenario| (text, scenario)))
}

fn text(draft: &mut Draft) -> String {
    let nodes = draft.one_of(&[2, 3, 3, 3, 4]);
    let feature = draft.word("none none none zones reap expiry join leave");
    let members = nodes - u8::from(["join", "leave"].contains(&feature));
    let n = members.min(draft.one_of(&[1, 2, 2, 2, 3, 3]));
    draft.quorums(nodes, n, false);
    draft.cluster.push("partitions=16".into());
    draft.setting("quorum", "sloppy sloppy strict");
    draft.setting("versioning", "dotted dotted last-writer-wins vector-clock");
    draft.setting("read-repair", "off async blocking");
    draft.setting("durability", "durable durable buffered");
    draft.setting("handoff", "on on off");
    draft.setting("anti-entropy", "off off off on");
    draft.setting("reap", if feature == "reap" { "on" } else { "off" });
    let (last, operator) =
        (nodes - 1, "search = { keys = 'pinned', delays = 1 }\nmembership.operators");
    let lines = match feature {
        "zones" => "search.keys = 'pinned'".into(),
        "reap" => "search.delays = 1".into(),
        "expiry" => "expiry = { hints = 'on', tombstones = 'on' }\nsearch.delays = 1".into(),
        "join" => format!("{operator} = [['join {last}@0']]\nmembership.founders = {last}"),
        "leave" => format!("{operator} = [['leave {}@0']]", draft.below(nodes)),
        _ => String::new(),
    };
    let faults = draft.word(FAULTS);
    draft.lines.push(format!("{lines}\nfaults = {{ {faults} }}"));
    let mut levels: &[&str] = &["", "", "", "", "", " _=all", " _=one"];
    if feature == "zones" {
        draft
            .cluster
            .push(format!("zones={:?}", &["east", "west", "east", "west"][..nodes.into()]));
        levels = &[" _=all", " _=one", " _=local-quorum", " _=each-quorum"];
    }
    let deletes = ["reap", "expiry"].contains(&feature);
    let scripts = draft.word(if deletes { "put,get,delete,get" } else { SCRIPTS });
    draft.add_clients(scripts, |draft, verb| {
        format!("{verb} k@{}{}", draft.below(members), draft.level(verb, levels))
    });
    for property in PROPERTIES.split_whitespace() {
        if draft.below(3) == 0 {
            draft.lines.push(format!("expect.{property} = '?'"));
        }
    }
    // The outcome names the first put, and the last request of a client that ends with a get.
    let client = usize::from(!draft.clients[0].last().unwrap().starts_with("get"));
    let get = format!("c{client}.{}", draft.clients[client].len());
    let answer = draft.one_of(&["= none", "= v1", "!= v1", "= failed"]);
    let put = if scripts.starts_with("put") { "c0.1" } else { "c0.2" };
    let result = draft.word("stored stored failed");
    draft.lines.push(format!("outcomes = {{ '{put} = {result}, {get} {answer}' = '?' }}"));
    draft.text()
}
