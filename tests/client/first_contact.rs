//! Tests how commands behave when the first node that they contact does not answer, or answers
//! late.

use crate::support::{Cluster, Running, patient};
use dynamo_client::wire::caller::PING_TIMEOUT;
use rustix::process::Signal;

#[test]
fn get_and_put_wait_for_their_first_answer() {
    let cluster = Cluster::start(1, 1, 1, 1);
    for words in ["put k v", "get k"] {
        cluster.signal(0, Signal::STOP);
        let mut command = cluster.command(&format!("{words} --no-context --timeout-ms 60000"));
        let mut running = Running(command.spawn().unwrap());
        std::thread::sleep(3 * PING_TIMEOUT);
        cluster.signal(0, Signal::CONT);
        assert!(running.0.wait().unwrap().success(), "{words}");
    }
}

#[test]
fn only_an_admin_command_that_needs_no_plan_tries_the_next_node() {
    let mut cluster = Cluster::start_plan(&patient(3));
    cluster.kill(0);
    assert!(cluster.succeeds("admin status").contains("sees it"));
    for verb in ["plan", "leave n2"] {
        let said = cluster.exits(1, &format!("admin {verb} --timeout-ms 500"));
        assert!(said.contains("does not answer"), "{said}");
    }
}
