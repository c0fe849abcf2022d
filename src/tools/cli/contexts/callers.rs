//! Finds the ancestor processes of this command within its terminal session.

use serde::{Deserialize, Serialize};
use std::fs;

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Identifies a running process by its id and its start time. The id alone is not enough, because
/// process ids are reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Process {
    id: u32,
    /// Distinguishes processes with the same id: the start time, or a serial number from the
    /// kernel. It is 0 if the operating system provides neither.
    started: u64,
}

pub(super) struct Stat {
    pub(super) parent: u32,
    pub(super) session: u32,
    pub(super) started: u64,
    pub(super) has_ended: bool,
}

/// Returns the ancestors of this process: its parent, the parent's parent, and so on. The list ends
/// at the first process of the session (a terminal, a cron job or an SSH connection). It is empty
/// if the parent is invisible, as with `docker exec`.
pub(super) fn callers() -> Vec<Process> {
    let mut id = std::os::unix::process::parent_id();
    let Some(me) = Stat::of(std::process::id()) else {
        return vec![Process { id, started: 0 }];
    };
    let mut callers = Vec::new();
    while let Some(stat) = Stat::of(id)
        && (callers.is_empty() || stat.session == me.session)
    {
        callers.push(Process { id, started: stat.started });
        id = stat.parent;
    }
    callers
}

/// Returns the calling script or shell and its subshells. These are the first processes in
/// `callers` that all have the same command line, because a subshell has the command line of its
/// shell.
pub(super) fn script(callers: &[Process]) -> &[Process] {
    let program = |process: &Process| Stat::command_line(process.id);
    let nearest = callers.first().and_then(program);
    if nearest.is_none() {
        // Without command lines, subshells cannot be recognised. Return only the parent, because
        // the older ancestors may be different scripts, whose contexts this command must not use.
        return &callers[..callers.len().min(1)];
    }
    let same = callers.iter().take_while(|caller| program(caller) == nearest).count();
    &callers[..same]
}

/// Returns the current process. A saved context may belong to this process, because the shell or
/// script that read the key may have replaced itself with this command (`exec`).
pub(super) fn myself() -> Process {
    let id = std::process::id();
    Process { id, started: Stat::of(id).map_or(0, |stat| stat.started) }
}

/// Returns a short hash that identifies this machine, its current boot and the container. A process
/// id is only meaningful while all three stay the same.
pub(super) fn machine() -> String {
    let boot = fs::read(BOOT_ID).unwrap_or_default();
    let container = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    let name = [&boot, container.as_os_str().as_encoded_bytes()].concat();
    blake3::hash(&name).to_hex()[..8].into()
}

/// Whether the boot id is available, so that [`machine`] is unique to this machine. If it is not,
/// another machine that shares the state folder may compute the same hash.
pub(super) fn is_machine_known() -> bool {
    fs::metadata(BOOT_ID).is_ok()
}

impl Process {
    /// Whether the process still runs. Without a start time this cannot be checked, so the result
    /// is true.
    pub(super) fn runs(self) -> bool {
        let is_same = |stat: Stat| stat.started == self.started && !stat.has_ended;
        self.started == 0 || Stat::of(self.id).is_some_and(is_same)
    }

    /// Returns the text that identifies this process in file names.
    pub(super) fn name(self) -> String {
        format!("{}-{}", self.id, self.started)
    }

    /// Parses a [`Process::name`]. Returns `None` if the text is not such a name. Also returns
    /// `None` if the start time is 0, because it is then impossible to tell whether the process
    /// still runs.
    pub(super) fn named(name: &str) -> Option<Process> {
        let (id, started) = name.split_once('-')?;
        let process = Process { id: id.parse().ok()?, started: started.parse().ok()? };
        (process.started != 0).then_some(process)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_with_unknown_command_lines_are_not_one_script() {
        let unknown = [u32::MAX, u32::MAX - 1].map(|id| Process { id, started: 1 });
        assert_eq!(script(&unknown), &unknown[..1]);
    }

    #[test]
    fn a_reused_process_id_is_another_process() {
        let caller = callers()[0];
        assert!(caller.runs());
        assert_eq!(Process::named(&caller.name()), Some(caller));
        assert!(!Process { started: caller.started + 1, ..caller }.runs());
    }
}
