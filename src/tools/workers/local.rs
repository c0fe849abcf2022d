//! Runs several workers on this machine. The first process starts a copy of itself for each further
//! worker. It binds all listening sockets beforehand, and passes each child one socket as standard
//! input. No other process can therefore take a port before the child has started.

use super::{Hosts, Timely, WorkersKey};
use anyhow::{Context as _, bail};
use std::ffi::OsStr;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::{AsFd, OwnedFd};
use std::process::{Child, Command, Stdio};
use std::{env, io};

/// The environment variable that tells a child the addresses of all workers.
const ADDRESSES: &str = "DYNAMO_WORKERS";

/// The child processes of the other workers. Dropping this kills them.
#[derive(Default)]
pub struct Children(Vec<Child>);

impl Children {
    /// Starts workers 1 to `size - 1` as child processes, with this process's arguments plus
    /// `more`. This process then connects to them as worker 0.
    pub fn start(size: usize, more: &[&OsStr]) -> anyhow::Result<(Timely, Children)> {
        let listeners = (0..size).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let mut listeners = listeners.collect::<io::Result<Vec<_>>>().context("cannot listen")?;
        let addresses = listeners.iter().map(|it| Ok(it.local_addr()?.to_string()));
        let hosts = Hosts(addresses.collect::<io::Result<_>>()?);
        let mut children = Children::default();
        for (index, listener) in (1..).zip(listeners.split_off(1)) {
            let mut words = env::args_os().skip(1);
            let mut child = Command::new(env::current_exe()?);
            child.args(words.next()).arg(format!("--worker={index}")).args(more).args(words);
            child.env(ADDRESSES, hosts.0.join(" ")).stdin(OwnedFd::from(listener));
            children.0.push(child.stdout(Stdio::null()).spawn().context("cannot start a worker")?);
        }
        let mut may_wait = |whom: &str| {
            if children.0.iter_mut().any(has_ended) {
                bail!("a worker has ended before {whom} was connected")
            } else {
                Ok(())
            }
        };
        Ok((hosts.connect(0, WorkersKey::default(), &listeners[0], &mut may_wait)?, children))
    }

    /// Connects this child process to the other workers, as worker `index`.
    pub fn join(index: usize) -> anyhow::Result<Timely> {
        let addresses = env::var(ADDRESSES).ok().context("--worker needs --workers with a file")?;
        let listener = TcpListener::from(io::stdin().as_fd().try_clone_to_owned()?);
        let parent = std::os::unix::process::parent_id();
        let mut may_wait = |_: &str| {
            if std::os::unix::process::parent_id() == parent {
                Ok(())
            } else {
                bail!("worker 0 has ended")
            }
        };
        Hosts(addresses.split(' ').map(String::from).collect()).connect(
            index,
            WorkersKey::default(),
            &listener,
            &mut may_wait,
        )
    }

    /// Waits for the children to exit, and returns their exit codes. Each exits by itself if any
    /// worker is lost.
    pub fn wait(mut self) -> Vec<i32> {
        self.0.iter_mut().filter_map(|child| child.wait().ok()?.code()).collect()
    }
}

fn has_ended(child: &mut Child) -> bool {
    !matches!(child.try_wait(), Ok(None))
}

impl Drop for Children {
    fn drop(&mut self) {
        self.0.iter_mut().for_each(|child| _ = child.kill().and_then(|()| child.wait()));
    }
}
