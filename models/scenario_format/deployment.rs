//! Parses a scenario, and replaces its cluster by the one in a real node's configuration file.

use super::table::Source;
use super::{MAX_NODES, Placement, Scenario, ScenarioError, Settings, node_names, parse, spelling};
use dynamo_protocol::settings::SETTINGS;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A real cluster, which replaces the cluster of a scenario.
pub struct Deployment {
    /// The cluster's settings. With `None`, the scenario keeps its own.
    pub settings: Option<Settings>,
    /// The names, weights and zones of all members (see [`Placement::of_members`]).
    pub placement: Placement,
}

impl Deployment {
    /// The number of nodes, capped at 255 because a scenario counts them in a `u8`.
    pub(super) fn nodes(&self) -> u8 {
        self.placement.ring.names.len().try_into().unwrap_or(u8::MAX)
    }

    /// The number of nodes to keep as a sample, if too many nodes can matter in `scenario`. Only
    /// the cluster of a node's file is sampled, because the user cannot make it smaller. A setup or
    /// an operator needs the nodes that it names, which a sample may lack.
    pub(super) fn sample_size(&self, scenario: &Scenario) -> Option<u8> {
        let names_nodes = scenario.membership.is_some() || !scenario.setup.is_empty();
        (self.settings.is_some() && !names_nodes).then_some(MAX_NODES)
    }

    /// Removes what this deployment replaces from a scenario's `root` table.
    fn clear(&self, root: &mut DeTable<'_>) {
        root.remove("ring");
        if !root.contains_key("cluster") {
            let empty = Spanned::new(0..0, DeValue::Table(DeTable::new()));
            root.insert(Spanned::new(0..0, "cluster".into()), empty);
        }
        let Some(DeValue::Table(cluster)) = root.get_mut("cluster").map(Spanned::get_mut) else {
            return;
        };
        let settings = if self.settings.is_some() { SETTINGS } else { &[] };
        for key in settings.iter().map(|setting| setting.key).chain(["nodes", "weights", "zones"]) {
            cluster.remove(key);
        }
    }
}

impl Scenario {
    /// Parses a scenario. `file` is the file name for error messages.
    pub fn parse(text: &str, file: &str) -> Result<Self, ScenarioError> {
        Scenario::parse_on(text, file, None)
    }

    /// Like [`Scenario::parse`], but `deployment` replaces the file's cluster if it is given. The
    /// rest of the file can then name the nodes and zones of the deployment.
    pub fn parse_on(
        text: &str,
        file: &str,
        deployment: Option<&Deployment>,
    ) -> Result<Self, ScenarioError> {
        let prepare = |source: Source<'_>, root: &mut DeTable<'_>| {
            // Resolve node names first, because normalising the values makes them lower case.
            spelling::normalise_keys(root);
            let names = match deployment {
                Some(deployment) => {
                    deployment.clear(root);
                    deployment.placement.ring.names.clone()
                }
                None => own_names(root).unwrap_or_default(),
            };
            if !names.is_empty() {
                node_names::resolve(source, root, &names)?;
            }
            spelling::normalise(root);
            Ok(())
        };
        parse::prepared_document(text, file, prepare, |root| {
            root.only(parse::ROOT_KEYS)?;
            parse::of_root(root, None, deployment)
        })
    }
}

/// Returns `names` of the file's table `[ring]`. The parser reports a wrong value later.
fn own_names(root: &DeTable<'_>) -> Option<Vec<String>> {
    let names = root.get("ring")?.get_ref().as_table()?.get("names")?.get_ref().as_array()?;
    names.iter().map(|name| name.get_ref().as_str().map(String::from)).collect()
}
