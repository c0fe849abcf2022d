//! Tests the replies, the table and the saved requests of a live cluster.

use crate::chromium::Page;
use crate::faithful::{WINDOW, send, shows};
use crate::served::Served;
use crate::tour::change;

fn start(served: &Served, settings: &str) -> Page {
    let mut page = Page::open(&format!("{}#cluster?{settings}", served.address), WINDOW);
    page.click("button", "Start the cluster");
    page.wait("one('#summary')?.dataset.agree === 'true'");
    page
}

pub(crate) fn by_hand() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = start(&served, "nodes=3&n=3&r=2&w=2");
    assert_eq!(page.value("one('nav [aria-current]', document)?.textContent"), "Cluster");
    page.fill("speed", "10");
    for value in ["a", "b", "c"].map(|letter| letter.repeat(200)) {
        send(&mut page, "put", &value, &format!("{value} at n0 → stored"));
    }
    send(&mut page, "get", "", "b and c");
    assert_eq!(page.text("one('#replies button').innerText"), "Replace all");
    assert_eq!(page.value("one('#replies').scrollWidth > one('#replies').clientWidth"), false);
    page.wait(&shows("#load", "4 requests finished"));
    let counts = "all('#numbers tbody th + td').map((cell) => cell.textContent).join()";
    assert_eq!(page.text(counts), "1,3");

    page.click("button", "Stop this cluster");
    page.wait("one('[data-live=cluster]')");
    page.fill("n", "");
    page.wait(&shows("#n-problem", "Write a whole number"));
    assert_eq!(page.value(&shows("main", "Start the cluster")), false);
}

/// Returns the result of each saved request with this operation, oldest first.
fn results(page: &mut Page, operation: &str) -> Vec<String> {
    let saved = page.saved("#load a");
    let rows = saved.lines().map(|row| Vec::from_iter(row.split(',')));
    rows.filter(|cells| cells[2] == operation).map(|cells| cells[4].to_owned()).collect()
}

/// Each put needs all three nodes. A coordinator waits 4 seconds for them, which is longer than the
/// client library waits by default.
pub(crate) fn failed_puts() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = start(&served, "nodes=3&n=3&r=1&w=3&quorum=strict&timeout=4&on=real");
    send(&mut page, "put", "a", "= a at n0 → stored");
    change(&mut page, 2, "Pause", "paused");
    send(
        &mut page,
        "put",
        "b",
        "= b at n0 → only 2 of 3 nodes answered; the put may still take effect",
    );
    page.fill("node", "2");
    send(&mut page, "put", "c", "= c at n2 → not sent");

    change(&mut page, 1, "Kill it", "down");
    page.fill("node", "1");
    page.click("form button", "Send");
    page.wait(&shows(".notice", "Not sent: n1 is down"));

    // A node refuses puts once it has missed the heartbeats of too many owners.
    page.click("[data-node='0']", "");
    page.wait(&shows("#details", "It takes n1, n2 for failed"));
    page.fill("node", "0");
    send(&mut page, "put", "d", "= d at n0 → refused");

    page.fill("count", "1");
    page.fill("parallel", "1");
    page.fill("gets", "0");
    page.click("button", "Send them");
    page.wait(&shows("#load", "6 requests finished"));
    assert_eq!(
        results(&mut page, "put"),
        ["puts-stored", "quorum-unavailable", "not-sent", "refused", "refused"]
    );
}
