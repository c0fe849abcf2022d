//! Tests the offline version of the page: a single file that needs no server and no network.

use crate::chromium::{DESKTOP, Page};
use crate::tour;
use dynamo_harness::commands::{command, finish};
use dynamo_models::check::Check;
use dynamo_models::scenario::Scenario;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The test skips scenarios with more states than this, unless `WHOLE` is set, as in
/// `WHOLE=1 cargo test --test browser`.
const MOST_STATES: u64 = 2_000;

/// The maximum size of the generated HTML file, in bytes.
const MAX_BYTES: u64 = 5_000_000;

pub(crate) fn everything() {
    let _shared = crate::MACHINE.read();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dynamo.html");
    let (code, _, errors) = finish(command("web --output").arg(&file).current_dir(root));
    assert_eq!(code, Some(0), "{errors}");
    let size = fs::metadata(&file).unwrap().len();
    assert!(size < MAX_BYTES, "{size} bytes");
    let address = format!("file://{}", file.display());
    let open = || {
        let mut page = Page::open(&address, DESKTOP);
        page.go_offline();
        page
    };
    // A page uses only one thread for its searches, so run two pages in parallel.
    std::thread::scope(|scope| {
        scope.spawn(|| verdicts(&mut open(), root));
        let mut page = open();
        tour::promises(&mut page, &address);
        tour::cluster(&mut page, &address, "simulated");
        tour::parts(&mut page, &address);
        tour::editor(&mut page, &address);
    });
}

/// Checks that the WebAssembly checker finds the same verdicts, state counts and trace lengths as
/// the native checker. The native verdicts and lengths come from the suite's golden file.
fn verdicts(page: &mut Page, root: &Path) {
    let golden = fs::read_to_string(root.join("models/tests/golden/suite.txt")).unwrap();
    let golden: BTreeMap<&str, &str> =
        golden.lines().skip(1).filter_map(|line| line.split_once(": ")).collect();
    let is_asked =
        |counts: &str| states(counts) <= MOST_STATES || dynamo_fixtures::sample::is_whole();
    let asked: Vec<_> = golden.into_iter().filter(|(_, counts)| is_asked(counts)).collect();
    assert!(asked.len() >= 70, "the golden file is there");
    for (name, expected) in asked {
        let found = page.value(&format!(
            "engine.ask('verdicts?scenario={name}').then((answer) => {{ const found = parsed(answer); \
             return [found.querySelector('[data-states]').dataset.states, \
             ...[...found.querySelectorAll('[data-verdict=refuted]')].map((one) => \
             `${{one.dataset.property}} ${{one.querySelector('[data-steps]').dataset.steps}}`)].join('; '); }})"
        ));
        let sum = native_states(root, name);
        let refuted = expected.split_once("; ").map_or(String::new(), |(_, it)| format!("; {it}"));
        let expected = format!("{sum}{refuted}");
        assert_eq!(found, expected, "{name}");
    }
}

/// Returns how many states the native checker visits for the text of the scenario `name`. The page
/// checks that text like a user's file, which can have more placements than the built-in scenario.
fn native_states(root: &Path, name: &str) -> u64 {
    let file = Scenario::find(root.join("models/scenarios"), name).unwrap();
    let scenario = Scenario::parse(&fs::read_to_string(file).unwrap(), name).unwrap();
    Check::new(&scenario).run().unwrap().unique()
}

/// Returns the total number of unique states in `counts`, a line of expected results such as
/// `65/76/8 | -; no-lost-write 2`. The line describes two searches, separated by `|`. The first
/// number of each search is its number of unique states.
fn states(counts: &str) -> u64 {
    let passes = counts.split("; ").next().unwrap_or_default().split(" | ");
    passes.filter_map(|pass| pass.split('/').next()?.parse::<u64>().ok()).sum()
}
