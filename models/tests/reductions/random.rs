//! Seeded random scenarios, most of them small enough for the unreduced search.

use dynamo_fixtures::sample::draft::Draft;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Down;
use dynamo_models::scenario::{Fault, Property, Scenario};

fn parsed(draft: &Draft) -> Scenario {
    Scenario::parse(&draft.text(), "drawn").unwrap_or_else(|error| panic!("{error}"))
}

/// Returns `scenario` unless the model refuses it, for example because its setup is impossible.
fn if_possible(scenario: Scenario) -> Option<Scenario> {
    ClusterModel::new(&scenario).is_ok().then_some(scenario)
}

/// Draws a scenario with any basic settings, and up to two faults of any kind.
pub(super) fn scenario(seed: u64) -> Scenario {
    let draft = &mut Draft::new(seed);
    let n = 2 + draft.below(2);
    let nodes = n + draft.below(2);
    draft.quorums(nodes, n, false);
    draft.setting("quorum", "sloppy sloppy strict");
    draft.setting("read-repair", "async async off blocking");
    draft.setting("anti-entropy", if n == 2 { "on on off" } else { "on off off" });
    draft.setting("handoff", "on on on off");
    draft.setting("versioning", "dotted dotted dotted last-writer-wins vector-clock");
    let scripts = draft.word(
        "put:k put:k,get:k put:k|get:k put:k|put:k put:k|get:k,get:k put:k,put:k \
         put:k,get:k,delete:k put:k|get:k,put:k put:a,put:b",
    );
    draft.add_clients(&scripts.replace(':', " "), |draft, step| {
        if draft.chance(0.3) { step.into() } else { format!("{step}@{}", draft.below(nodes)) }
    });
    for _ in 0..draft.one_of(&[0, 1, 1, 1, 1, 2, 2]) {
        let fault = draft.one_of(Fault::ALL);
        draft.allow(fault.budget());
    }
    parsed(draft)
}

/// Draws a scenario with consistency levels, and with a lost zone or a restored backup.
pub(super) fn operated(seed: u64) -> Scenario {
    let draft = &mut Draft::new(seed);
    let (nodes, n) = draft.one_of(&[(2, 2), (3, 2), (3, 3)]);
    draft.quorums(nodes, n, false);
    draft.cluster.push(format!("zones={:?}", &["a", "b", "a"][..nodes.into()]));
    draft.setting("quorum", "sloppy strict");
    draft.setting("read-repair", "async off blocking");
    draft.setting("anti-entropy", if nodes == 2 { "on off" } else { "off" });
    let faults = draft.word(match seed % 3 {
        0 => "crashes=0 crashes=1 drops=1 timeouts=1 disk-losses=1",
        1 => "zone-cuts=1 zone-loss='a' zone-loss='b'",
        _ => "crashes=1 crashes=1 crashes=2 crashes=1,drops=1",
    });
    let restores = if seed % 3 == 2 { ", restored-disks='on'" } else { "" };
    draft.lines.push(format!("faults = {{ {faults}{restores} }}"));
    let scripts = draft.word("put put,get put|get put,put put|get,get put,get,delete");
    let levels = ["", "", " _=one", " _=all", " p_=1", " _=local-quorum", " _=each-quorum"];
    draft.add_clients(scripts, |draft, verb| {
        let level = draft.level(verb, &levels);
        format!("{verb} k@{}{level}", draft.below(nodes))
    });
    parsed(draft)
}

/// The faults that last for a while. Each has the name of its budget, and the setup steps that
/// begin and end it. A `#` stands for the node.
const OPEN_FAULTS: [(&str, &str, &str); 7] = [
    ("crashes", "crash #", "recover #"),
    ("crashes", "crash #", "recover #"),
    ("partitions", "partition #", "heal"),
    ("partitions", "partition #", "heal"),
    ("one-way-partitions", "one-way-partition #", "heal"),
    ("disk-losses", "lose-disk #", "recover #"),
    ("full-disks", "fill #", "make-room #"),
];

/// Draws a scenario with a setup, lasting faults, suspicions, small batches or buffered writes. The
/// seed chooses one of these, and chance adds others. Returns `None` if the setup is impossible.
pub(super) fn story(seed: u64) -> Option<Scenario> {
    let draft = &mut Draft::new(seed);
    let [has_setup, lasts, suspects, is_small, buffers] = [0, 1, 2, 3, 4]
        .map(|feature| seed % 5 == feature || draft.chance(if feature < 2 { 0.4 } else { 0.1 }));
    let (nodes, n) =
        draft.one_of(&[(2, 1), (2, 2), (3, 1), (3, 2), (3, 2), (3, 3), (4, 2), (4, 3)]);
    draft.quorums(nodes, n, false);
    draft.setting("quorum", "sloppy sloppy strict");
    draft.setting("read-repair", "async async off blocking");
    draft.setting("anti-entropy", "on off");
    draft.setting("versioning", "dotted dotted last-writer-wins");
    draft.setting("durability", if buffers { "buffered one-durable" } else { "durable" });
    draft.faults.extend([("suspicions", u8::from(suspects)), ("crashes", buffers.into())]);
    let (fault, begin, end) = draft.one_of(&OPEN_FAULTS);
    if has_setup || lasts || is_small {
        draft.allow(fault);
    }
    if draft.chance(0.4) {
        let fault = draft.one_of(Fault::ALL);
        draft.allow(fault.budget());
    }
    if has_setup {
        let late = format!("call 0 late {}", draft.below(nodes));
        let (call, node) = (draft.one_of(&["call 0", &late]), draft.below(nodes).to_string());
        let setup = draft.word("B C C,B B,C B,C,E C,B,E").split(',');
        let setup = setup.map(|step| step.replace('B', begin).replace('C', call).replace('E', end));
        draft.lines.push(format!("setup = {:?}", Vec::from_iter(setup)).replace('#', &node));
    }
    draft.lines.extend(is_small.then(|| "batches = 'small'".into()));
    draft.lines.extend(lasts.then(|| "faults.lasting = 'on'".into()));
    add_clients(draft, nodes, if is_small { "a b" } else { "k" });
    if_possible(parsed(draft))
}

/// Draws a scenario of any of the kinds above, in which one or two nodes are down from the start.
/// Returns `None` if that is impossible.
pub(super) fn with_down(seed: u64) -> Option<Scenario> {
    let draft = &mut Draft::new(!seed);
    let mut first = match seed % 3 {
        0 => scenario(seed / 3),
        1 => operated(seed / 3),
        _ => story(seed / 3)?,
    };
    for _ in 0..draft.one_of(&[1, 1, 2]) {
        Down::add_one(&mut first).ok()?;
    }
    let mut choices = Down::other_choices(&first);
    choices.push(first);
    if_possible(draft.one_of(&Vec::from_iter(&choices)).clone())
}

/// Adds one or two clients, whose requests use the space-separated `keys`.
fn add_clients(draft: &mut Draft, nodes: u8, keys: &str) {
    let all = "put put,get put|get put|put put,put put|get,get put,get,get put,get,delete put,put,get put|get,put";
    for (client, script) in draft.word(all).split('|').enumerate() {
        draft.add_clients(script, |draft, verb| {
            let mut step = format!("{verb} {}", draft.word(keys));
            if draft.chance(0.8) {
                step += &format!("@{}", draft.below(nodes));
            }
            if draft.chance(0.2) {
                step += &draft.level(verb, &[" _=all", " p_=1"]);
            }
            step
        });
        if client > 0 && draft.chance(0.4) {
            draft.clients[client][0] += " after c0.1";
        }
    }
}

/// Draws a scenario that the coarse abstraction accepts. Most requests go to a fixed node, so that
/// only a few runs can refute a property, and an abstraction that omits them is noticed.
pub(super) fn ordinary(seed: u64) -> Option<Scenario> {
    let draft = &mut Draft::new(seed);
    let (nodes, n) =
        draft.one_of(&[(2, 1), (2, 2), (3, 1), (3, 2), (3, 2), (3, 3), (4, 2), (4, 3), (5, 3)]);
    let schedule = draft.word("concurrent concurrent sequential");
    draft.lines.push(format!("schedule = '{schedule}'"));
    draft.quorums(nodes, n, true);
    draft.setting("quorum", "sloppy sloppy strict");
    draft.setting("read-repair", "async off");
    draft.setting("anti-entropy", "on on off");
    draft.setting("handoff", "on on on off");
    let keys = if draft.chance(0.1) { "a b" } else { "k" };
    add_clients(draft, nodes, keys);
    if draft.chance(0.3) {
        draft.add_clients("put", |draft, _| format!("put {}@{}", &keys[..1], draft.below(nodes)));
    }
    if draft.chance(0.6) {
        let instead = draft.one_of(&["", " strict", " sloppy"]);
        for level in [" r=all", " w=all", " pr=1", " pw=1"] {
            draft
                .clients
                .iter_mut()
                .flatten()
                .for_each(|step| *step = step.replace(level, instead));
        }
    }
    let usual = ["crashes", "drops", "timeouts", "disk-losses", "partitions"];
    for _ in 0..draft.one_of(&[0, 1, 1, 1, 1, 2, 2]) {
        let fault =
            draft.one_of(&[&usual[..], &usual, &["suspicions", "one-way-partitions"]].concat());
        draft.allow(fault);
    }
    let down = draft.chance(0.2).then(|| format!("faults.down = [{}]", draft.below(nodes)));
    draft.lines.extend(down);
    let mut scenario = Scenario::parse(&draft.text(), "an ordinary scenario").ok()?;
    scenario.expect.push((Property::NoSiblings, None));
    if_possible(scenario)
}

/// Draws a layout change on three nodes, with one placement of its key.
pub(super) fn change(seed: u64) -> Option<Scenario> {
    let draft = &mut Draft::new(seed);
    let n = 1 + draft.below(2);
    let membership = draft.one_of(&[
        "founders = 2, operators = [['join 2@0']]",
        "founders = 2, operators = [['join 2@1']]",
        "founders = 3, operators = [['leave 2@0']]",
        "founders = 3, operators = [['leave 0@0']]",
        "founders = 2, operators = [['replace 1 2@0']]",
        "founders = 2, operators = [['join 2@0'], ['abort@1']]",
        "founders = 3, operators = [['leave 2@0', 'down 1@0']]",
        "founders = 3, operators = [['replication 2 1 2@0']]",
        "founders = 3, operators = [['replication 1 1 1@1']]",
        "founders = 2, operators = [['join 2 replication 3 2 2@0']]",
    ]);
    draft.lines.push(format!("membership = {{ {membership} }}\nsearch.keys = 'pinned'"));
    draft.cluster.push("partitions=16".into());
    draft.quorums(3, n, true);
    draft.setting("quorum", "sloppy strict");
    draft.setting("read-repair", "async off");
    draft.setting("anti-entropy", "on off");
    let key = draft.word("a b c d e f");
    add_clients(draft, 3, key);
    if draft.chance(0.6) {
        let fault = draft.word("crashes drops timeouts partitions suspicions disk-losses");
        draft.allow(fault);
    }
    if_possible(Scenario::parse(&draft.text(), "a change").ok()?)
}
