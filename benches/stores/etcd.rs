//! Starts an etcd cluster of three servers.

use super::servers::Servers;
use dynamo_harness::wait_until;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

const PORTS: [u16; 3] = [17440, 17442, 17444];

fn clients() -> [SocketAddr; 3] {
    PORTS.map(|port| ([127, 0, 0, 1], port).into())
}

pub(crate) fn start() -> Option<Servers> {
    let mut servers =
        Servers::new(&format!("--etcd {}", clients().map(|address| address.to_string()).join(",")));
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let all = PORTS.map(|port| format!("e{port}={}", url(port + 1))).join(",");
    for port in PORTS {
        let folder = servers.folder.path().join(port.to_string()).display().to_string();
        let (own, peers) = (url(port), url(port + 1));
        let arguments = [
            ["--name", &format!("e{port}")],
            ["--data-dir", &folder],
            ["--listen-client-urls", &own],
            ["--advertise-client-urls", &own],
            ["--listen-peer-urls", &peers],
            ["--initial-advertise-peer-urls", &peers],
            ["--initial-cluster", &all],
            ["--initial-cluster-state", "new"],
        ];
        let arguments: Vec<String> = arguments.concat().into_iter().map(String::from).collect();
        servers.start(Path::new("etcd"), &arguments)?;
    }
    let is_healthy = || {
        let mut line = TcpStream::connect(clients()[0]).ok()?;
        line.set_read_timeout(Some(Duration::from_secs(1))).ok()?;
        line.write_all(b"GET /health HTTP/1.0\r\n\r\n").ok()?;
        let mut text = String::new();
        line.read_to_string(&mut text).ok()?;
        Some(text.contains("true"))
    };
    wait_until("etcd", || is_healthy() == Some(true));
    Some(servers)
}
