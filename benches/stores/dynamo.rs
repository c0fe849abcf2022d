//! Starts three nodes of this project's store.

use super::servers::Servers;
use dynamo_harness::commands::{command, finish};
use dynamo_harness::wait_until;
use dynamo_udp::local::Plan;
use std::path::PathBuf;

pub(crate) fn start(is_sealed: bool, has_journals: bool) -> Option<Servers> {
    // `DYNAMO` selects another build of the nodes, for comparisons.
    let program = std::env::var_os("DYNAMO").map(PathBuf::from);
    let program = program.unwrap_or_else(|| env!("CARGO_BIN_EXE_dynamo").into());
    let secrets = if is_sealed { "--secrets member.secrets" } else { "" };
    let flags = format!("{secrets} --node 127.0.0.1:17420,127.0.0.1:17421,127.0.0.1:17422");
    let mut servers = Servers::new(&flags);
    let folder = servers.folder.path().to_owned();
    finish(command("secrets .").current_dir(&folder));
    let journal = has_journals.then(|| folder.join("journals"));
    let plan = Plan { nodes: 3, port: 17420, journal, ..Plan::default() };
    for mut config in plan.configs(&folder).expect("a plan") {
        config.secrets = is_sealed.then(|| "member.secrets".into());
        let file = folder.join(format!("{}.toml", config.name()));
        std::fs::write(&file, toml::to_string(&config).expect("a configuration")).expect("a file");
        let arguments = ["node", "--bootstrap", "--config", file.to_str().expect("a plain path")];
        servers.start(&program, &arguments.map(String::from))?;
    }
    let mut status = command(&format!("status {flags}"));
    wait_until("the nodes", || finish(status.current_dir(&folder)).0 == Some(0));
    Some(servers)
}
