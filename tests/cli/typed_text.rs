//! Sends random text, from a fixed seed, through each kind of output that the product has. The text
//! must come back as it was typed, and must never act as markup, a spreadsheet formula or a
//! terminal control sequence.

use crate::support::Cluster;
use dynamo_protocol::words::escaped;
use rand::{Rng as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::Value;

const PIECES: [&str; 16] = [
    "'",
    "\"",
    "<b>",
    "&amp;",
    "=1+1",
    "\n",
    "\r\n",
    "\\",
    "\\n",
    ",",
    " ",
    "José",
    "яблоки",
    "茶",
    "\u{1b}[31m",
    "\u{202e}",
];

/// Returns distinct texts of a few pieces each. Every fourth one begins like a formula.
fn texts(count: usize) -> Vec<String> {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(185);
    let mut texts = Vec::new();
    for number in 0..count {
        let pieces = (0..4).map(|_| PIECES[random.next_u64() as usize % PIECES.len()]);
        let start = if number % 4 == 0 { "=" } else { "t" };
        texts.push(format!("{start}{}{number}", String::from_iter(pieces)));
    }
    texts
}

#[test]
fn shown_text_is_one_line_that_keeps_its_letters_and_tells_texts_apart() {
    let shown = Vec::from_iter(texts(2_000).iter().map(|text| escaped(text.as_bytes())));
    for (text, shown) in texts(2_000).iter().zip(&shown) {
        assert!(!shown.contains(|letter: char| letter.is_control() || letter == '\u{202e}'));
        for word in ["José", "яблоки", "茶", "<b>", "'", "\""] {
            assert_eq!(shown.matches(word).count(), text.matches(word).count(), "{shown}");
        }
    }
    assert_ne!(escaped(b"\\n"), escaped(b"\n"));
}

#[test]
fn keys_and_values_come_back_from_the_commands() {
    let (cluster, texts) = (Cluster::start(1, 1, 1, 1), texts(12));
    let output = |words: &str, arguments: &[&str]| {
        let output = cluster.command(words).args(arguments).output().unwrap();
        assert!(output.status.success(), "{words} {arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for text in &texts {
        output("put", &[text, text]);
    }
    output("export all.jsonl", &[]);
    let exported = std::fs::read_to_string(cluster.folder().join("all.jsonl")).unwrap();
    let lines = Vec::from_iter(exported.lines().map(|line| line.parse::<Value>().unwrap()));
    for text in &texts {
        assert!(lines.iter().any(|line| line["key"] == **text && line["values"][0] == **text));
        output("delete", &[text]);
    }
    output("restore all.jsonl", &[]);
    for text in &texts {
        assert_eq!(output("get", &[text]), *text);
    }
}

#[cfg(feature = "verify")]
#[test]
fn the_live_cluster_shows_and_saves_values_as_text() {
    use dynamo_web::{Query, Work, cluster::Clusters};
    let clusters = Clusters::default();
    let ask = |query: Query| {
        let (limits, report) = (Default::default(), &mut |_: &_| true);
        dynamo_web::answer(&query.to_string(), &mut Work { limits, report, clusters: &clusters })
    };
    ask(Query::new("!start").with("nodes", 3).with("n", 3));
    let (of_cluster, texts) = (|page: &str| Query::new(page).with("id", 1), texts(12));
    for (number, text) in (1..).zip(&texts) {
        let put = of_cluster("!act").with("do", "ask").with("operation", "put").with("node", 0);
        ask(put.with("key", "cart").with("value", text));
        let mut pages = (0..10_000).map(|_| ask(of_cluster("tick").with("ms", 50)));
        let page =
            pages.find(|page| page.contains(&format!("data-finished=\"{number}\""))).unwrap();
        assert!(page.contains("stored") && !page.contains('\u{1b}'), "{page}");
        assert!(!text.contains('<') || !page.contains(text.as_str()), "{page}");
    }
    let saved = |format: &str| {
        let page = ask(of_cluster("requests").with("format", format));
        let file = page.split_once('>').unwrap().1.rsplit_once('<').unwrap().0;
        let file = file.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"");
        file.replace("&amp;", "&")
    };
    let rows: Vec<Value> = serde_json::from_str(&saved("json")).unwrap();
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row["value"].as_str().unwrap())), texts);
    let csv = saved("csv");
    let rows = csv::Reader::from_reader(csv.as_bytes()).into_records();
    let cells = Vec::from_iter(rows.map(|row| row.unwrap()[6].to_owned()));
    assert!(cells.iter().all(|cell| !cell.starts_with('=')));
    assert_eq!(Vec::from_iter(cells.iter().map(|cell| cell.trim_start_matches('\''))), texts);
}
