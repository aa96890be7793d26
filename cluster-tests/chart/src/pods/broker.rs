//! What a node says of the cluster, by its HTTP API.

use std::{collections::BTreeSet, net::Ipv4Addr, time::Duration};

use anyhow::{Context, Result};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;
use ureq::Agent;

const TIMEOUT: Duration = Duration::from_secs(3);

/// A client for the HTTP API of nodes.
#[derive(Clone, Debug)]
pub(crate) struct Broker {
    agent: Agent,
    authorization: String,
}

impl Broker {
    pub(crate) fn new(user: &str, password: &str) -> Self {
        Self::with_header(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))))
    }

    pub(super) fn with_token(token: &str) -> Self {
        Self::with_header(format!("Bearer {token}"))
    }

    fn with_header(authorization: String) -> Self {
        let agent = Agent::config_builder().proxy(None).timeout_global(Some(TIMEOUT)).build().into();
        Broker { agent, authorization }
    }

    pub(crate) fn get(&self, node: Ipv4Addr, path: &str) -> Result<Value> {
        let request = self.agent.get(format!("http://{node}:15672{path}"));
        let text = request.header("authorization", &self.authorization).call()?.body_mut().read_to_string()?;
        serde_json::from_str(&text).with_context(|| format!("{path} of {node} is no JSON"))
    }

    pub(crate) fn post(&self, node: Ipv4Addr, path: &str, body: &Value) -> Result<Value> {
        let request = self.agent.post(format!("http://{node}:15672{path}")).content_type("application/json");
        let mut answer = request.header("authorization", &self.authorization).send(body.to_string())?;
        Ok(serde_json::from_str(&answer.body_mut().read_to_string()?)?)
    }

    /// The cluster as a node sees it.
    pub(super) fn cluster(&self, node: Ipv4Addr) -> Result<Value> {
        self.get(node, "/quorate/v1/cluster")
    }

    /// The members that a node knows, each with the id that no other node ever has.
    pub(super) fn members(&self, node: Ipv4Addr) -> Result<BTreeSet<String>> {
        let cluster = self.cluster(node)?;
        let nodes = cluster["nodes"].as_array().context("nodes are not told")?;
        Ok(nodes.iter().map(|node| format!("{} {}", node["name"].as_str().unwrap_or_default(), node["id"])).collect())
    }

    /// Whether the cluster has that many members, all are up, and no change is under way.
    pub(crate) fn is_settled(&self, node: Ipv4Addr, members: usize) -> Result<bool> {
        let cluster = self.cluster(node)?;
        let nodes = cluster["nodes"].as_array().context("nodes are not told")?;
        let is_up = |node: &Value| node["state"] == "up" && node["live"] == true && node["replicas"].as_u64() > Some(0);
        Ok(nodes.len() == members && nodes.iter().all(is_up) && cluster["waiting"].is_null())
    }

    /// The name of the node that leads a queue; `None` while it is elected.
    pub(crate) fn leader(&self, node: Ipv4Addr, queue: &str) -> Result<Option<String>> {
        let view = self.get(node, &format!("/quorate/v1/queues/%2F/{queue}"))?;
        Ok(view["leader"].as_str().map(str::to_owned))
    }
}
