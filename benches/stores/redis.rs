//! Redis: a master and two replicas, each with an append-only file that is synced at each write.

use super::lines::{self, Speech};
use super::servers::{Servers, wait_for};
use super::{Measured, Turn, VALUE};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

const PORT: u16 = 17430;

fn master() -> SocketAddr {
    ([127, 0, 0, 1], PORT).into()
}

pub(crate) fn start() -> Option<Servers> {
    let mut servers = Servers::new();
    for place in 0..3 {
        let folder = servers.folder.path().join(place.to_string());
        std::fs::create_dir(&folder).expect("a folder");
        let port = (PORT + place).to_string();
        let mut arguments = vec!["--port", &port, "--appendonly", "yes", "--appendfsync", "always"];
        arguments.extend(["--save", "", "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0"]);
        let (folder, first) = (folder.display().to_string(), PORT.to_string());
        arguments.extend(["--dir", &folder]);
        if place > 0 {
            arguments.extend(["--replicaof", "127.0.0.1", &first]);
        }
        let arguments: Vec<String> = arguments.into_iter().map(String::from).collect();
        servers.start(Path::new("redis-server"), &arguments)?;
    }
    wait_for("Redis", || {
        let mut line = TcpStream::connect(master()).ok()?;
        line.write_all(b"INFO replication\r\n").ok()?;
        let (mut text, mut buffer) = (String::new(), [0; 4096]);
        while !text.contains("repl_backlog_size") {
            let length = line.read(&mut buffer).ok().filter(|length| *length > 0)?;
            text += &String::from_utf8_lossy(&buffer[..length]);
        }
        (text.matches("state=online").count() == 2).then_some(())
    });
    Some(servers)
}

pub(crate) fn run(_: &Servers, turn: &Turn) -> Measured {
    lines::run(&Redis, &[master()], turn)
}

struct Redis;

impl Speech for Redis {
    fn greeting(&self) -> Vec<u8> {
        Vec::new()
    }

    fn request(&self, is_put: bool, key: &str, _: u32) -> Vec<u8> {
        let value = std::str::from_utf8(&VALUE).expect("text");
        match is_put {
            true => format!("SET {key} {value}\r\nWAIT 1 0\r\n"),
            false => format!("GET {key}\r\n"),
        }
        .into_bytes()
    }

    fn hear(&self, is_put: bool, input: &mut Vec<u8>, _: &mut Vec<u8>) -> bool {
        let is_whole = match is_put {
            true => {
                input.ends_with(b"\r\n") && input.iter().filter(|byte| **byte == b'\n').count() == 2
            }
            false => input.len() == b"$100\r\n".len() + VALUE.len() + 2,
        };
        if is_whole {
            assert!(input.starts_with(if is_put { b"+OK\r\n:" } else { b"$100\r" }), "{input:?}");
            input.clear();
        }
        is_whole
    }
}
