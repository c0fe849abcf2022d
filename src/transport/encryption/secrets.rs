//! The secrets of a cluster, and their file format. Each line holds one secret: its role, then 64
//! hexadecimal digits.

use anyhow::{Context as _, Result, bail, ensure};
use std::fmt;
use std::path::Path;

/// The maximum number of valid secrets for one role: the old and the new one during a rotation.
pub const MAX_LIVE: usize = 2;

/// The permissions that a secret gives to its holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// May read, write, list keys, and ask for the status.
    Client,
    /// May do everything that a client may. May also act as a node, change the layout, and import.
    Member,
}

#[derive(Clone, Copy)]
pub struct Secret {
    pub role: Role,
    /// Identifies the secret in datagrams, so that a receiver need not try every secret.
    pub(super) id: [u8; 4],
    pub(super) bytes: [u8; 32],
}

impl Secret {
    /// Creates a secret. `bytes` must come from a cryptographically secure generator.
    pub fn new(role: Role, bytes: [u8; 32]) -> Secret {
        let [a, b, c, d, ..] = blake3::derive_key("dynamo 2026-12 id of a secret", &bytes);
        Secret { role, id: [a, b, c, d], bytes }
    }

    /// Formats this secret as a line of a secrets file.
    pub fn line(&self) -> String {
        let role = if self.role == Role::Member { "member" } else { "client" };
        format!("{role} {}\n", blake3::Hash::from(self.bytes).to_hex())
    }
}

/// Prints only the role, so that the secret never appears in a log.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "secret of a {:?}", self.role)
    }
}

/// A non-empty list of secrets, oldest first.
#[derive(Clone, Debug)]
pub struct Secrets(Vec<Secret>);

impl Secrets {
    pub fn new(all: Vec<Secret>) -> Result<Secrets> {
        ensure!(!all.is_empty(), "it has no secret");
        for secret in &all {
            let live = all.iter().filter(|other| other.role == secret.role).count();
            ensure!(live <= MAX_LIVE, "it has more than {MAX_LIVE} secrets of one role");
            let equal = all.iter().filter(|other| other.id == secret.id).count();
            ensure!(equal == 1, "it has the same secret twice");
        }
        Ok(Secrets(all))
    }

    /// Reads a file of `dynamo secrets`. Refuses one that all users of the machine can read or change.
    pub fn read(file: &Path) -> Result<Secrets> {
        let secrets =
            Secrets::parse(&dynamo_text_files::read_lines(file, dynamo_text_files::MAX_BYTES)?);
        let secrets = secrets
            .with_context(|| format!("{} is not a file of `dynamo secrets`", file.display()))?;
        dynamo_text_files::private::check_secrets(file)?;
        Ok(secrets)
    }

    /// Parses the text of a secrets file. Errors never quote the text, so they cannot leak a
    /// secret.
    pub fn parse(text: &str) -> Result<Secrets> {
        let mut all = Vec::new();
        for (line, number) in text.lines().zip(1..) {
            let line = line.split('#').next().unwrap_or_default();
            let (role, digits) = match Vec::from_iter(line.split_whitespace())[..] {
                [] => continue,
                ["member", digits] => (Role::Member, digits),
                ["client", digits] => (Role::Client, digits),
                _ => bail!("line {number} is not `member` or `client` and a secret"),
            };
            let Ok(bytes) = blake3::Hash::from_hex(digits) else {
                bail!("the secret in line {number} does not have 64 hexadecimal digits")
            };
            all.push(Secret::new(role, bytes.into()));
        }
        Secrets::new(all)
    }

    pub fn of(&self, role: Role) -> impl DoubleEndedIterator<Item = Secret> + '_ {
        self.0.iter().copied().filter(move |secret| secret.role == role)
    }

    /// Returns `Member` if the list has a member secret, and `Client` otherwise.
    pub fn role(&self) -> Role {
        self.0.iter().map(|secret| secret.role).fold(Role::Client, Role::max)
    }

    pub(super) fn find(&self, id: [u8; 4]) -> Option<Secret> {
        self.0.iter().copied().find(|secret| secret.id == id)
    }
}
