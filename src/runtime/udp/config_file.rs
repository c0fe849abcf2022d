//! Reads a node's configuration file in two stages: first parses the text, and then resolves the
//! host names in it. The stages are separate because DNS answers can change, so a failed lookup
//! must not be reported as an invalid file.

use super::config::NodeConfig;
use super::host_names::{self, HostNames, UNRESOLVED};
use dynamo_client::names::{Names, Unresolved, own_address};
use dynamo_server::file::{self, BadFile};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A configuration whose host names may not be resolved yet.
pub struct ConfigFile {
    /// The parsed configuration. Each host name that is not resolved yet appears as `0.0.0.0:0`.
    pub config: NodeConfig,
    names: HostNames,
    path: PathBuf,
}

fn bad(file: &Path, problem: impl ToString) -> BadFile {
    BadFile { place: file.display().to_string(), problem: problem.to_string() }
}

impl NodeConfig {
    /// Reads and checks a configuration file, and resolves its host names.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read(file: &Path) -> Result<NodeConfig, BadFile> {
        NodeConfig::read_allowing(file, false)
    }

    /// Like `read`. With `remote`, acts as if the file had `allow-remote = true`.
    #[inline]
    pub(crate) fn read_allowing(file: &Path, remote: bool) -> Result<NodeConfig, BadFile> {
        ConfigFile::read(file, remote)?.resolve_and_finish()
    }
}

impl ConfigFile {
    /// Reads and parses the file, without any DNS lookup. With `remote`, acts as if the file had
    /// `allow-remote = true`.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read(file: &Path, remote: bool) -> Result<ConfigFile, BadFile> {
        let text = dynamo_text_files::read_lines(file, dynamo_text_files::MAX_BYTES)
            .map_err(|error| bad(file, format!("{}; check --config", error.root_cause())))?;
        let fits = |config: &NodeConfig| config.cluster.check(&config.founders());
        let (text, names) = host_names::take(&with_plain_ids(&text));
        let mut config = file::parse(file, &text, fits)?;
        let mut seen = BTreeSet::new();
        for (name, host) in &names.members {
            // Check only the founders for duplicate addresses. A joining node may reuse the address
            // of a founder that is dead or has left.
            if config.nodes.iter().any(|it| it.name == *name) && !seen.insert(host.to_string()) {
                return Err(bad(file, format!("two nodes have the address {host}")));
            }
            config.hosts.entry(name.clone()).or_insert_with(|| host.to_string());
        }
        config.allow_remote |= remote;
        // Resolve paths against the configuration file's folder. If they were relative to the
        // working directory, a node started elsewhere would find an empty data folder.
        config.data = file.with_file_name("").join(&config.data);
        config.journal = config.journal.map(|journal| file.with_file_name("").join(journal));
        config.secrets = config.secrets.map(|secrets| file.with_file_name("").join(secrets));
        if names.listen.is_none() {
            config.check().map_err(|error| bad(file, error))?;
        }
        Ok(ConfigFile { config, names, path: file.into() })
    }

    /// Resolves only the address of the metrics server. The node can then already answer liveness
    /// probes (`/livez`) while the other lookups are still running.
    pub fn resolve_metrics(&mut self) -> Result<(), Unresolved> {
        if let Some(host) = self.names.metrics.take() {
            self.config.metrics = Some(host.address()?);
        }
        Ok(())
    }

    /// Resolves all host names. Fails if the `metrics` or the `listen` address does not resolve. A
    /// member whose name does not resolve is not an error.
    pub fn resolve(&mut self) -> Result<(), Unresolved> {
        self.resolve_metrics()?;
        if let Some(host) = self.names.listen.take() {
            self.config.listen = Some(host.address()?);
        }
        self.resolve_members();
        Ok(())
    }

    /// Resolves the members' host names in parallel. If a founder's name resolves to an address
    /// that another founder already has, it stays unresolved: one of the two DNS records must be
    /// stale. `hosts.rs` keeps looking up both names while the node runs.
    fn resolve_members(&mut self) {
        let mut members = std::mem::take(&mut self.names.members);
        members.sort_by_key(|(name, _)| name != self.config.name());
        let names = Names::watch(&Vec::from_iter(members.iter().map(|(_, host)| host.clone())));
        names.wait(Duration::MAX);
        let me = self.config.name().to_owned();
        let NodeConfig { nodes, joiner, .. } = &mut self.config;
        for ((name, _), found) in members.iter().zip(names.of_each()) {
            let address = if *name == me { own_address(&found) } else { found.first().copied() };
            let address = address.unwrap_or(UNRESOLVED);
            if let Some(joiner) = joiner.as_mut().filter(|it| it.name == *name) {
                joiner.address = address;
            } else if nodes.iter().all(|it| it.address != address)
                && let Some(founder) = nodes.iter_mut().find(|it| it.name == *name)
            {
                founder.address = address;
            }
        }
    }

    /// Checks the configuration with its resolved addresses.
    pub fn finish(self) -> Result<NodeConfig, BadFile> {
        self.config.check().map_err(|error| bad(&self.path, error))?;
        Ok(self.config)
    }

    fn resolve_and_finish(mut self) -> Result<NodeConfig, BadFile> {
        self.resolve().map_err(|error| bad(&self.path, error))?;
        self.finish()
    }
}

/// Rewrites `id = n7` to `id = 7` in the text of a configuration file. Operators may copy the first
/// form from `dynamo admin status`.
fn with_plain_ids(text: &str) -> String {
    let plain = |line: &str| {
        let (name, value) = line.split_once('=')?;
        let quotes = ['"', '\''];
        let digits = value.trim_start().trim_start_matches(quotes).strip_prefix('n')?;
        let end = digits.find(|char: char| !char.is_ascii_digit()).unwrap_or(digits.len());
        let rest = digits[end..].trim_start_matches(quotes);
        (name.trim() == "id" && end > 0).then(|| format!("{name}= {}{rest}", &digits[..end]))
    };
    let lines = text.split('\n').map(|line| plain(line).unwrap_or_else(|| line.into()));
    lines.collect::<Vec<String>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_may_be_written_as_it_is_printed() {
        let file = "[joiner]\r\nid = n27 # mine\n  id='n3'\nname = \"n4\"\nid = 5";
        let plain = "[joiner]\r\nid = 27 # mine\n  id= 3\nname = \"n4\"\nid = 5";
        assert_eq!(with_plain_ids(file), plain);
    }
}
