//! Redis: a master and two replicas, each with an append-only file that is synced at each write.

use super::servers::Servers;
use dynamo_harness::wait_until;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

const PORT: u16 = 17430;

fn master() -> SocketAddr {
    ([127, 0, 0, 1], PORT).into()
}

pub(crate) fn start() -> Option<Servers> {
    let mut servers = Servers::new(&format!("--redis {} --wait 1", master()));
    for index in 0..3 {
        let folder = servers.folder.path().join(index.to_string());
        std::fs::create_dir(&folder).expect("a folder");
        let port = (PORT + index).to_string();
        let mut arguments = vec!["--port", &port, "--appendonly", "yes", "--appendfsync", "always"];
        arguments.extend(["--save", "", "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0"]);
        let (folder, first) = (folder.display().to_string(), PORT.to_string());
        arguments.extend(["--dir", &folder]);
        if index > 0 {
            arguments.extend(["--replicaof", "127.0.0.1", &first]);
        }
        let arguments: Vec<String> = arguments.into_iter().map(String::from).collect();
        servers.start(Path::new("redis-server"), &arguments)?;
    }
    // A replica can be "online" a second before it gets writes, so wait for one write.
    let has_replicas = || {
        let mut line = TcpStream::connect(master()).ok()?;
        line.write_all(b"SET ready 1\r\nWAIT 2 500\r\n").ok()?;
        let replicas = BufReader::new(line).lines().nth(1)?.ok()?;
        Some(replicas == ":2")
    };
    wait_until("Redis", || has_replicas() == Some(true));
    Some(servers)
}
