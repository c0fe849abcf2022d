//! Reads the JSON fields of a fact. It is an error if a field names a node, a step or a request
//! that does not occur in the run.

use super::run::{Names, Nodes, Request, Run};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::Replicas;
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) type Checked<T = ()> = Result<T, String>;

/// For each replica, whether it is a fallback.
pub(super) type Roles = BTreeMap<NodeId, bool>;

pub(super) fn list(json: &Value) -> Checked<&[Value]> {
    json.as_array().map(Vec::as_slice).ok_or_else(|| format!("{json} is not a list"))
}

pub(super) fn word(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

pub(super) fn roles(replicas: &Replicas) -> Roles {
    let primaries = replicas.primaries.iter().map(|it| (*it, false));
    primaries.chain(replicas.fallbacks.iter().map(|it| (*it, true))).collect()
}

impl Run {
    /// Returns the field `step` of `json`. Steps count from 1. The number that follows the last
    /// step is also valid, and means the final state of the run.
    pub(super) fn step_in(&self, json: &Value) -> Checked<usize> {
        let step = json["step"].as_u64().unwrap_or(0) as usize;
        ensure!((1..=self.trace.steps.len() + 1).contains(&step), "there is no step {step}");
        Ok(step)
    }

    pub(super) fn node(&self, json: &Value) -> Checked<NodeId> {
        self.nodes().find(|it| *json == it.0).ok_or_else(|| format!("{json} is not a node"))
    }

    pub(super) fn node_set(&self, json: &Value) -> Checked<Nodes> {
        list(json)?.iter().map(|it| self.node(it)).collect()
    }

    pub(super) fn replicas(&self, json: &Value) -> Checked<Roles> {
        let role = |it: &Value| Ok((self.node(&it["node"])?, it["is-fallback"] == true));
        let roles = list(json)?.iter().map(role).collect::<Checked<Roles>>()?;
        ensure!(roles.len() == list(json)?.len(), "a replica is listed twice");
        Ok(roles)
    }

    pub(super) fn request(&self, json: &Value) -> Checked<&Request> {
        let last = format!("c{}.1", self.trace.model.plan().clients());
        let request = self.requests.get(json["name"].as_str().unwrap_or(&last));
        let request = request.ok_or_else(|| format!("{json} is not in the run"))?;
        ensure!(json["op"] == request.op, "{} is a {}", request.name, request.op);
        Ok(request)
    }

    pub(super) fn write(&self, json: &Value) -> Checked<&Request> {
        let write = self.requests.get(word(&json["request"])).filter(|it| it.op != "get");
        let write = write.ok_or_else(|| format!("{json} is not a write of the run"))?;
        let is_right = json["value"].as_str() == write.value.as_deref();
        ensure!(is_right, "{} is a {} of {:?}", write.name, write.op, write.value);
        Ok(write)
    }

    pub(super) fn writes(&self, json: &Value) -> Checked<Vec<&Request>> {
        list(json)?.iter().map(|it| self.write(it)).collect()
    }

    pub(super) fn names(&self, json: &Value) -> Checked<Names> {
        Ok(self.writes(json)?.iter().map(|it| it.name.clone()).collect())
    }
}
