//! Reads a process's parent, session, start time and command line on macOS.

use super::callers::Stat;
use sysinfo::{
    Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind,
};

impl Stat {
    pub(super) fn command_line(id: u32) -> Option<impl PartialEq> {
        ask(id, |process| Some(process.cmd().to_vec()))
    }

    pub(super) fn of(id: u32) -> Option<Stat> {
        ask(id, |process| {
            Some(Stat {
                parent: process.parent()?.as_u32(),
                session: process.session_id()?.as_u32(),
                started: process.start_time(),
                has_ended: process.status() == ProcessStatus::Zombie,
            })
        })
    }
}

fn ask<T>(id: u32, read: impl FnOnce(&Process) -> Option<T>) -> Option<T> {
    let (mut system, id) = (System::new(), Pid::from_u32(id));
    let wanted = ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always);
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, wanted);
    read(system.process(id)?)
}
