//! The subcommands that run nodes or send requests to them. Every build has these, including
//! production builds.

pub(super) mod admin;
pub(super) mod bench;
pub(super) mod bulk;
pub(super) mod cluster;
mod connect;
pub(super) mod get;
pub(super) mod import;
mod levels;
mod motion;
pub(super) mod node;
pub(super) mod put;
mod replicas;
pub(super) mod resp;
pub(super) mod ring;
pub(super) mod secrets;
pub(super) mod status;

use super::{fail, is_closed_output, say, say_bytes, table, tell, write};
use dynamo_protocol::ring::Replication;
use dynamo_protocol::settings::Settings;
use std::path::Path;

fn percent(share: f64) -> String {
    format!("{:.2} %", 100.0 * share)
}

/// Describes the cluster's guarantees, and names the command that explains them. `founding`
/// contains the settings from the configuration `file`. `now` contains the current N, R and W,
/// which override those settings.
fn promises(founding: &Settings, now: Replication, nodes: usize, file: &Path) -> String {
    if let Some(name) = crate::program::variant() {
        return format!("the nodes run the variant {name}, for which nothing is promised");
    }
    let flags = if now == Replication::of(founding) {
        String::new()
    } else {
        format!(" --nodes {nodes} --n {} --r {} --w {}", now.n, now.r, now.w)
    };
    let promises = now.over(founding).promises(nodes as u32);
    format!(
        "{promises}\nto see why: dynamo promises --config {}{flags}",
        dynamo_text_files::quoted(file)
    )
}

/// Prepares the process for many clients, each with its own thread. Raises the limit on open files,
/// and reduces the memory that each thread uses.
fn allow_many_clients() {
    allow_many_files();
    // Turn off transparent huge pages. Each thread has its own heap and uses little of it. With
    // huge pages, the kernel would zero the whole heap and keep it in memory, over 1 MB for each
    // thread. Ignore a failure, because it only costs that memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// Raises the limit on open files to the maximum. The default is often only 1,024, and each client
/// needs several file descriptors.
fn allow_many_files() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}
