//! Reads a process's parent, session, start time and command line on Linux.

use super::callers::Stat;
use std::fs;

impl Stat {
    pub(super) fn command_line(id: u32) -> Option<impl PartialEq> {
        fs::read(format!("/proc/{id}/cmdline")).ok()
    }

    pub(super) fn of(id: u32) -> Option<Stat> {
        #[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
        if fs::metadata("/proc/self").is_err() {
            return Stat::by_pidfd(id);
        }
        Stat::parse(&fs::read_to_string(format!("/proc/{id}/stat")).ok()?)
    }

    /// Reads the process's details through a pidfd, for systems without `/proc`. This needs Linux
    /// 6.13. It cannot detect a zombie process, so a zombie's saved contexts stay until its parent
    /// reaps it.
    #[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
    fn by_pidfd(id: u32) -> Option<Stat> {
        use nix::unistd::{Pid, getsid};
        use pidfd_util::{PidFd, PidFdExt};

        let id = id.try_into().ok()?;
        let process = PidFd::from_pid(id).ok()?;
        Some(Stat {
            parent: process.get_ppid().ok()?.try_into().ok()?,
            session: getsid(Some(Pid::from_raw(id))).ok()?.as_raw().try_into().ok()?,
            started: process.get_id().ok()?,
            has_ended: false,
        })
    }

    /// Parses a line as proc(5) describes it. The second field is the program's name in
    /// parentheses, which may itself contain spaces and parentheses.
    fn parse(line: &str) -> Option<Stat> {
        let (_, rest) = line.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        let number = |field: usize| fields.get(field - 3)?.parse::<u64>().ok();
        Some(Stat {
            parent: number(4)?.try_into().ok()?,
            session: number(6)?.try_into().ok()?,
            started: number(22)?,
            has_ended: matches!(*fields.first()?, "Z" | "X"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_names_may_contain_spaces_and_parentheses() {
        let line = "77 (a) S 1 (b)) S 76 77 70 34816 77 0 1 2 3 4 5 6 7 8 20 0 1 0 4321 9 9";
        let stat = Stat::parse(line).unwrap();
        assert_eq!(
            (stat.parent, stat.session, stat.started, stat.has_ended),
            (76, 70, 4321, false)
        );
        assert!(Stat::parse("77 (a) Z 76 77").is_none());
    }
}
