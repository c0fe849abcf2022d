//! Tests the page of `dynamo web` (with and without a server) and the Explorer in a real browser.
//! The tests are ignored if Chromium is missing.
//!
//! Two slow tests run only if `THOROUGH` is set, as in `.ci/thorough`: the test of the largest
//! cluster, and the test without a server. The latter compiles the checker again, and needs the
//! Rust target `wasm32-unknown-unknown`.

mod ask;
mod chromium;
mod explorer;
mod faithful;
mod links;
mod live;
mod offline;
mod room;
mod screens;
mod served;
mod tour;

use libtest_mimic::{Arguments, Trial};
use std::path::Path;
use std::process::Command;
use std::sync::RwLock;

/// Lets one test run alone, because it measures how long the page is unresponsive. That test takes
/// the write lock, and all others take the read lock.
static MACHINE: RwLock<()> = RwLock::new(());

fn main() {
    let arguments = Arguments::from_args();
    let has_browser = chromium::installed().is_some();
    let is_thorough = dynamo_fixtures::sample::is_thorough();
    let can_be_offline = is_thorough && has_browser && has_target();
    if !has_browser {
        eprintln!("There is no Chromium on PATH: the tests of the page are ignored.");
    } else if is_thorough && !can_be_offline {
        eprintln!(
            "The target is missing (rustup target add wasm32-unknown-unknown): the page without a server is not tested."
        );
    }
    let trial = |name: &str, test: fn(), can_run: bool| {
        let run = move || {
            test();
            Ok(())
        };
        Trial::test(name, run).with_ignored_flag(!can_run)
    };
    let trials = vec![
        trial("the_page_without_a_server", offline::everything, can_be_offline),
        trial("a_reader_breaks_a_promise_and_a_cluster_of_real_nodes", served::tour, has_browser),
        trial("the_explorer_shows_the_verdicts_of_the_cluster", explorer::cluster, has_browser),
        trial("the_explorer_shows_the_verdicts_of_the_actors", explorer::actors, has_browser),
        trial("an_edited_story_is_checked_again", served::editor, has_browser),
        trial("the_homework_gets_the_verdicts_of_check", ask::homework, has_browser),
        trial("a_long_search_shows_its_first_verdict_and_stops", ask::stop, has_browser),
        trial("the_player_explains_a_run_on_one_screen", screens::player, has_browser),
        trial("the_explorer_explains_a_run_on_one_screen", screens::explorer, has_browser),
        trial("the_explorer_shows_all_replicas_and_next_actions", screens::replicas, has_browser),
        trial("the_explorer_searches_on_from_a_branch", explorer::what_if, has_browser),
        trial("the_explorer_notices_another_server", faithful::replaced_server, has_browser),
        trial("an_old_tab_gets_no_answer_of_another_server", faithful::old_tab, has_browser),
        trial("siblings_are_merged_once_at_a_node_that_serves", faithful::merges, has_browser),
        trial("files_and_links_keep_their_question", faithful::ways_on_and_back, has_browser),
        trial("a_saved_run_lends_no_verdict", faithful::changed_run, has_browser),
        trial("the_explorer_shows_a_state_whole", faithful::room_of_the_explorer, has_browser),
        trial("the_live_cluster_keeps_typed_text", faithful::typed_text, has_browser),
        trial("no_cluster_ends_unasked", faithful::no_cluster_ends_unasked, has_browser),
        trial("the_page_answers_its_own_question", faithful::own_question, has_browser),
        trial("a_search_that_is_cut_short_names_a_command", links::long_search, has_browser),
        trial("a_saved_scenario_keeps_its_change_and_bound", links::saved_change, has_browser),
        trial("traces_of_format_2_play_to_their_end", links::old_traces, has_browser),
        trial("requests_by_hand_are_shown_and_counted", live::by_hand, has_browser),
        trial("real_nodes_tell_failed_puts_apart", live::failed_puts, has_browser),
        trial("the_explorer_fits_its_diagram_into_the_window", room::diagrams, has_browser),
        trial("the_explorer_shows_the_stages_of_all_nodes", room::stages, has_browser),
        trial("the_explorer_shows_a_late_answer_whole", room::late_answer, has_browser),
        trial("the_explorer_shows_keys_in_other_scripts", room::other_scripts, has_browser),
        trial("the_explorer_says_that_a_run_has_ended", room::end_of_a_run, has_browser),
        trial("other_sites_cannot_ask", served::other_sites, true),
        trial(
            "sixty_nodes_and_ten_thousand_requests_do_not_stop_the_page",
            served::large,
            has_browser && is_thorough,
        ),
    ];
    libtest_mimic::run(&arguments, trials).exit();
}

/// Whether the Rust compiler can build WebAssembly.
fn has_target() -> bool {
    let mut rustc = Command::new("rustc");
    rustc.args(["--print", "target-libdir", "--target", "wasm32-unknown-unknown"]);
    rustc
        .output()
        .is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_dir())
}
