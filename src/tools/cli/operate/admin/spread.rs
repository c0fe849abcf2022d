//! Waits, after a layout change has finished at one node, until all members know the new layout.
//! Until then, some members may still serve requests with the old N, R and W.

use super::Admin;
use super::plan::LOOK_EVERY;
use crate::tell;
use anyhow::{Result, bail};
use dynamo_transport::status::{Members, Status};
use dynamo_udp::client::book::{Addresses, ask_until};
use std::thread::sleep;
use std::time::Instant;

impl Admin {
    /// Waits until each member that was not declared down has the layout `version`. `status` and
    /// `members` come from a node that already has this layout. Does not wait for members that do
    /// not answer, and returns their names. Fails if a member still has an older layout at the
    /// `deadline`.
    pub(super) fn await_members(
        &self,
        (status, members): (&Status, &Members),
        version: u64,
        deadline: Instant,
    ) -> Result<Vec<String>> {
        let (known, addresses) = (&members.membership, Addresses::told_by(self.node, status));
        let mut open = Vec::from_iter(known.current().members().iter().map(|it| it.id));
        open.retain(|node| *node != members.me.id && !known.is_absent(*node));
        let (mut caller, mut silent) = (self.sealing.caller(self.node)?, Vec::new());
        let mut has_told = false;
        let slow = Instant::now() + self.timeout;
        loop {
            let asked = Vec::from_iter(open.iter().flat_map(|node| addresses.of(*node)));
            let answers = ask_until(&mut caller, &asked, self.timeout, |_| None);
            for node in std::mem::take(&mut open) {
                match answers
                    .values()
                    .find(|it| (it.cluster.id, it.node) == (known.cluster(), node))
                {
                    Some(its) if its.version >= version => {}
                    Some(_) => open.push(node),
                    None => silent.push(members.name_of(node)),
                }
            }
            if open.is_empty() {
                return Ok(silent);
            }
            let names = Vec::from_iter(open.iter().map(|node| members.name_of(*node))).join(" ");
            if Instant::now() > deadline {
                bail!(
                    "layout {version} is settled at {}, but has not reached {names} yet; check the network \
                     between the members, and wait with `dynamo status --wait 600`",
                    members.me.name
                );
            }
            if !has_told && Instant::now() > slow {
                tell(format_args!("settled, waiting for {names}"));
                has_told = true;
            }
            sleep(LOOK_EVERY);
        }
    }
}
