//! The Redis commands, and the state of a connection. Errors are plain strings that begin with a
//! Redis error code.

use crate::Gateway;
use crate::line::Line;
use crate::refusals::{ONE_DATABASE, refusal};
use crate::scan::{self, Scanner};
use crate::store::{Access, Action, Store};
use crate::syntax::{COMMANDS, is, usage};
use crate::width::Width;
use crate::wire::{Command, Outcome, Reply};
use std::sync::atomic::Ordering::Relaxed;

/// The Redis version that the gateway reports. Some client libraries choose their commands by this
/// version.
const AS_REDIS: &str = "7.0.0";

const MAX_NAME_BYTES: usize = 256;

pub(crate) struct Connection<'a> {
    gateway: &'a Gateway,
    id: usize,
    name: Option<Vec<u8>>,
    pub(crate) version: usize,
    pub(crate) is_logged_in: bool,
    pub(crate) has_quit: bool,
    /// Whether the client has sent `MULTI` to start a transaction. If so, the gateway must not
    /// execute its commands, because it cannot execute them atomically.
    is_after_multi: bool,
    /// Whether the last `SELECT` in the open transaction asks for a database other than 0.
    has_queued_other_database: bool,
    /// Whether the client has asked for a database other than 0, which does not exist. The gateway
    /// then refuses its commands on keys. Many clients ignore the error from `SELECT`, and their
    /// writes would otherwise overwrite the keys of database 0.
    wants_other_database: bool,
    line: Line,
    store: Option<Store<'a>>,
    scanner: Scanner,
}

impl<'a> Connection<'a> {
    pub(crate) fn new(gateway: &'a Gateway, line: Line) -> Connection<'a> {
        Connection {
            gateway,
            id: gateway.counts.accepted.fetch_add(1, Relaxed) + 1,
            name: None,
            version: 2,
            is_logged_in: gateway.settings.password.is_none(),
            has_quit: false,
            is_after_multi: false,
            has_queued_other_database: false,
            wants_other_database: false,
            line,
            store: None,
            scanner: Scanner::default(),
        }
    }

    pub(crate) fn obey(&mut self, words: &[Vec<u8>]) -> Reply {
        self.gateway.counts.commands.fetch_add(1, Relaxed);
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let name = dynamo_protocol::words::escaped(
            &words[0][..words[0].len().min(32)].to_ascii_lowercase(),
        );
        reply(self.command(&name, &words[1..]))
    }

    /// Whether the command may run concurrently with others, in [`Connection::obey_together`].
    pub(crate) fn can_overlap(&self, words: &[Vec<u8>]) -> bool {
        self.is_logged_in && !self.is_after_multi && action(words).is_some()
    }

    /// Returns how many pipelined commands may now run concurrently.
    pub(crate) fn width(&self) -> usize {
        self.store.as_ref().map_or(Width::default().0, |store| store.width.0)
    }

    /// Runs several single-key commands concurrently, and returns their replies in order.
    pub(crate) fn obey_together(&mut self, commands: &[Command]) -> Vec<Reply> {
        self.gateway.counts.commands.fetch_add(commands.len(), Relaxed);
        let access = |words| action(words).map(|action| Access::new(&words[1], action));
        let accesses = Vec::from_iter(commands.iter().map(Vec::as_slice).filter_map(access));
        match self.store() {
            Ok(store) => store.run(&accesses).into_iter().map(reply).collect(),
            Err(why) => commands.iter().map(|_| reply(Err(why.clone()))).collect(),
        }
    }

    fn command(&mut self, name: &str, arguments: &[&[u8]]) -> Outcome {
        match (name, arguments) {
            ("quit", _) => {
                self.has_quit = true;
                Ok(Reply::OK)
            }
            ("reset", []) => Ok(self.reset()),
            ("auth", [password]) => self.log_in(b"default", password),
            ("auth", [user, password]) => self.log_in(user, password),
            ("hello", _) => self.hello(arguments),
            _ if !self.is_logged_in => Err(NO_AUTH.into()),
            _ if self.is_after_multi => self.after_multi(name, arguments),
            ("multi", []) => {
                (self.is_after_multi, self.has_queued_other_database) = (true, false);
                Ok(Reply::OK)
            }
            ("exec" | "discard", _) => Err(format!("ERR {} without MULTI", name.to_uppercase())),
            ("mget", [_, ..]) => self.store()?.each(arguments, Action::Get).map(Reply::List),
            ("exists", [_, ..]) => self.store()?.count(arguments, Action::Exists),
            ("type", [_]) => {
                let found = self.store()?.count(arguments, Action::Exists)?;
                Ok(Reply::Status(if matches!(found, Reply::Number(0)) { "none" } else { "string" }))
            }
            ("ttl" | "pttl" | "expiretime" | "pexpiretime", [_]) => {
                let found = self.store()?.count(arguments, Action::Exists)?;
                Ok(Reply::Number(if matches!(found, Reply::Number(0)) { -2 } else { -1 }))
            }
            ("persist", [_]) => self.check_database().map(|()| Reply::Number(0)),
            ("del" | "unlink", [_, ..]) => self.store()?.count(arguments, Action::Delete),
            ("scan", [cursor, options @ ..]) => {
                self.check_database()?;
                self.scanner.scan(self.gateway, cursor, options)
            }
            ("dynamo.get", [key]) => self.store()?.siblings(key),
            ("dynamo.set", [key, context, value]) => self.store()?.put(key, context, Some(value)),
            ("dynamo.del", [key, context]) => self.store()?.put(key, context, None),
            ("ping", []) => Ok(Reply::Status("PONG")),
            ("ping" | "echo", [text]) => Ok(Reply::Bytes(text.to_vec())),
            ("select", [database]) => {
                self.wants_other_database = *database != b"0";
                self.check_database().map(|()| Reply::OK)
            }
            ("info", _) => Ok(self.info()),
            ("client", [what, name]) if is(what, "setname") => self.rename(name),
            ("client", [what]) if is(what, "getname") => {
                Ok(self.name.clone().map_or(Reply::Nil, Reply::Bytes))
            }
            ("client", [what]) if is(what, "id") => Ok(Reply::Number(self.id as i64)),
            ("client", [what, _, _]) if is(what, "setinfo") => Ok(Reply::OK),
            ("client", [what, mode]) if is(what, "reply") && is(mode, "on") => Ok(Reply::OK),
            ("client", [what, _]) if is(what, "reply") => {
                // The client wants to turn replies off, which is not supported. Close the
                // connection: the client does not expect this error, and would match all later
                // replies to the wrong commands.
                self.has_quit = true;
                Err("ERR this store answers every command; the connection is closed".into())
            }
            ("command", []) => Ok(Reply::List(Vec::new())),
            ("command", [what]) if is(what, "count") => Ok(Reply::Number(COMMANDS.len() as i64)),
            ("command", [what, names @ ..]) if is(what, "docs") => Ok(documents(names)),
            ("config", [what, patterns @ ..]) if is(what, "get") => Ok(config(patterns)),
            _ => Err(refusal(name, arguments)),
        }
    }

    /// Implements `RESET`: ends any transaction, and logs the client out. Also resets the
    /// connection's name, protocol version and database, and forgets the contexts of its reads.
    fn reset(&mut self) -> Reply {
        (self.name, self.version, self.is_after_multi) = (None, 2, false);
        self.wants_other_database = false;
        self.is_logged_in = self.gateway.settings.password.is_none();
        self.store.iter_mut().for_each(Store::forget_contexts);
        Reply::Status("RESET")
    }

    /// Handles a command after `MULTI`. Transactions are not supported, so each command is answered
    /// with `QUEUED` and dropped, and `EXEC` fails.
    ///
    /// Do not return the error earlier. Many clients would then never send `EXEC`, and the
    /// connection would stay in the transaction.
    fn after_multi(&mut self, name: &str, arguments: &[&[u8]]) -> Outcome {
        match (name, arguments) {
            ("select", [database]) => self.has_queued_other_database = *database != b"0",
            ("exec", _) => self.wants_other_database |= self.has_queued_other_database,
            _ => {}
        }
        self.is_after_multi = !matches!(name, "exec" | "discard");
        match name {
            "exec" => Err("EXECABORT Transaction discarded: this store has no transactions, and nothing is applied".into()),
            "discard" => Ok(Reply::OK),
            "multi" => Err("ERR MULTI calls can not be nested".into()),
            _ => Ok(Reply::Status("QUEUED")),
        }
    }

    fn check_database(&self) -> Outcome<()> {
        if self.wants_other_database {
            Err(format!(
                "ERR {ONE_DATABASE}, but this connection has asked for another; use SELECT 0"
            ))
        } else {
            Ok(())
        }
    }

    /// Returns the Dynamo client that serves this connection. It is created on first use, so that
    /// an unauthenticated connection needs no extra socket.
    fn store(&mut self) -> Outcome<&mut Store<'a>> {
        self.check_database()?;
        match &mut self.store {
            Some(store) => Ok(store),
            none => Ok(none.insert(Store::new(self.gateway, self.id, self.line.clone())?)),
        }
    }

    fn log_in(&mut self, user: &[u8], password: &[u8]) -> Outcome {
        let right =
            self.gateway.settings.password.as_ref().ok_or("ERR this gateway has no password")?;
        // Compare hashes instead of the passwords, because comparing BLAKE3 hashes takes constant
        // time.
        if blake3::hash(password) != blake3::hash(right.as_bytes()) || user != b"default" {
            self.gateway.counts.wrong_passwords.fetch_add(1, Relaxed);
            self.has_quit = !self.is_logged_in;
            return Err("WRONGPASS invalid username-password pair or user is disabled.".into());
        }
        self.is_logged_in = true;
        Ok(Reply::OK)
    }

    fn rename(&mut self, name: &[u8]) -> Outcome {
        if name.len() > MAX_NAME_BYTES {
            return Err(format!("ERR the name is longer than {MAX_NAME_BYTES} bytes"));
        }
        self.name = Some(name.into());
        Ok(Reply::OK)
    }

    fn hello(&mut self, arguments: &[&[u8]]) -> Outcome {
        let (version, mut options) = match arguments {
            [] => (self.version, arguments),
            [b"2", options @ ..] => (2, options),
            [b"3", options @ ..] => (3, options),
            _ => return Err("NOPROTO unsupported protocol version".into()),
        };
        while !options.is_empty() {
            (_, options) = match options {
                [what, user, password, rest @ ..] if is(what, "auth") => {
                    (self.log_in(user, password)?, rest)
                }
                [what, name, rest @ ..] if is(what, "setname") => (self.rename(name)?, rest),
                _ => return Err(usage("hello")),
            };
        }
        if !self.is_logged_in {
            return Err(NO_AUTH.into());
        }
        self.version = version;
        Ok(Reply::Map(vec![
            ("server", Reply::text("dynamo")),
            ("version", Reply::text(AS_REDIS)),
            ("proto", Reply::Number(version as i64)),
            ("id", Reply::Number(self.id as i64)),
            ("mode", Reply::text("standalone")),
            ("role", Reply::text("master")),
            ("modules", Reply::List(Vec::new())),
        ]))
    }

    fn info(&self) -> Reply {
        let (counts, version) = (&self.gateway.counts, env!("CARGO_PKG_VERSION"));
        let figures = [
            ("connected_clients", &counts.connected),
            ("total_connections_received", &counts.accepted),
            ("rejected_connections", &counts.rejected),
            ("dropped_connections", &counts.dropped),
            ("acl_access_denied_auth", &counts.wrong_passwords),
            ("total_commands_processed", &counts.commands),
        ];
        let figures =
            figures.map(|(name, count)| format!("{name}:{}\r\n", count.load(Relaxed))).concat();
        Reply::text(format!(
            "# Server\r\nredis_version:{AS_REDIS}\r\ndynamo_version:{version}\r\nredis_mode:standalone\r\nrole:master\r\n\
             loading:0\r\n\r\n# Stats\r\n{figures}"
        ))
    }
}

const NO_AUTH: &str = "NOAUTH Authentication required.";

/// Returns the action of a `GET`, `SET`, `EXISTS`, `DEL` or `UNLINK` with exactly one key, and
/// `None` for any other command.
fn action(words: &[Vec<u8>]) -> Option<Action<'_>> {
    match words {
        [name, _, value] if is(name, "set") => Some(Action::Set(value)),
        [name, _, value, option] if is(name, "set") && is(option, "keepttl") => {
            Some(Action::Set(value))
        }
        [name, _] if is(name, "get") => Some(Action::Get),
        [name, _] if is(name, "exists") => Some(Action::Exists),
        [name, _] if is(name, "del") || is(name, "unlink") => Some(Action::Delete),
        _ => None,
    }
}

fn reply(outcome: Outcome) -> Reply {
    outcome.unwrap_or_else(|why| Reply::Error(why.replace(['\r', '\n'], " ")))
}

fn documents(names: &[&[u8]]) -> Reply {
    let asked = COMMANDS
        .iter()
        .filter(|(name, ..)| names.is_empty() || names.iter().any(|it| is(it, name)));
    let document = |&(name, _, summary)| {
        let fields = [("summary", summary), ("since", "0.1.0"), ("group", "generic")];
        (name, Reply::Map(fields.map(|(field, text)| (field, Reply::text(text))).into()))
    };
    Reply::Map(asked.map(document).collect())
}

fn config(patterns: &[&[u8]]) -> Reply {
    let all = [("save", ""), ("appendonly", "yes"), ("databases", "1")].into_iter();
    let asked =
        all.filter(|(name, _)| patterns.iter().any(|it| scan::matches(it, name.as_bytes())));
    Reply::Map(asked.map(|(name, value)| (name, Reply::text(value))).collect())
}
