//! A client for a node's HTTP API, as far as the runs use it.

pub(crate) mod disks;
pub(crate) mod groups;
pub(crate) mod tenants;

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde_json::{Value, json};
use ureq::Agent;

use crate::secure;

/// How long an answer may take: a node that is busy answers later than one that is well, one that is stopped never.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node may take to carry out an order before it tells what it waits for.
const ORDER_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a restarted node may leave out a queue's counts, and the pause between two requests for them.
const COUNT_TIMEOUT: Duration = Duration::from_secs(30);
const COUNT_POLL: Duration = Duration::from_millis(50);
/// guest:guest in base64.
const AUTHORIZATION: &str = "Basic Z3Vlc3Q6Z3Vlc3Q=";

/// A client for one node's HTTP API.
#[derive(Clone, Debug)]
pub struct Api {
    agent: Agent,
    /// The agent for orders, whose answers take longer.
    patient: Agent,
    /// `http://host:port`, or the same with TLS.
    node: String,
}

/// A replica of a group, as the node that has it sees it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Replica {
    /// The group.
    pub group: u32,
    /// The last log index that it has applied.
    pub applied: u64,
    /// A hash of the replica's state.
    pub digest: String,
}

/// How many messages of a queue wait and how many consumers hold, as one node counts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Depth {
    /// Messages that wait.
    pub ready: u64,
    /// Messages that consumers hold.
    pub unacked: u64,
}

impl Api {
    /// Makes a client for the API at `host:port`.
    pub fn new(node: &str) -> Self {
        let (scheme, tls) = secure::http();
        let config =
            |timeout| Agent::config_builder().proxy(None).timeout_global(Some(timeout)).tls_config(tls.clone()).build();
        let agent = |timeout| Agent::from(config(timeout));
        Api { agent: agent(TIMEOUT), patient: agent(ORDER_TIMEOUT), node: format!("{scheme}://{node}") }
    }

    fn get(&self, path: &str) -> Result<Value> {
        let request = self.agent.get(format!("{}{path}", self.node)).header("authorization", AUTHORIZATION);
        let text = request.call()?.body_mut().read_to_string()?;
        serde_json::from_str(&text).with_context(|| format!("{path} of {} is no JSON", self.node))
    }

    /// Creates or replaces a definition.
    ///
    /// # Errors
    /// When the node refuses it, or does not answer.
    pub fn put(&self, path: &str, body: &Value) -> Result<()> {
        let request = self.patient.put(format!("{}{path}", self.node)).header("authorization", AUTHORIZATION);
        request.header("content-type", "application/json").send(body.to_string()).with_context(|| path.to_owned())?;
        Ok(())
    }

    /// Exports the cluster's definitions.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn definitions(&self) -> Result<Value> {
        self.get("/api/definitions")
    }

    /// Takes a backup, and returns its archive.
    pub(crate) fn backup(&self) -> Result<Vec<u8>> {
        let request = self.patient.post(format!("{}/api/quorate/backup?rate=0", self.node));
        let mut response =
            request.header("authorization", AUTHORIZATION).send_empty().context("cannot start a backup")?;
        response.body_mut().with_config().read_to_vec().context("cannot download a backup")
    }

    /// Returns the public keys that sign deliveries, as a JSON Web Key Set.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn signing_keys(&self) -> Result<Value> {
        self.get("/.well-known/jwks.json")
    }

    /// Makes a request as another user.
    ///
    /// # Errors
    /// When the node refuses the password, or does not answer.
    pub fn log_in(&self, user: &str, password: &str) -> Result<()> {
        let authorization = format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
        self.patient.get(format!("{}/api/whoami", self.node)).header("authorization", authorization).call()?;
        Ok(())
    }

    /// Returns the format of the node's data directory; zero if its version does not report it.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn data_format(&self) -> Result<u64> {
        self.metric("quorate_storage_data_format")
    }

    /// Returns the state of the cluster's upgrade.
    pub(crate) fn upgrade(&self) -> Result<Value> {
        self.get("/api/upgrade")
    }

    /// Returns the secret that a new node needs.
    pub(crate) fn secret(&self) -> Result<String> {
        Ok(self.get("/api/cluster/secret")?["secret"].as_str().context("the secret is not told")?.to_owned())
    }

    /// Stores a hold, which keeps the cluster at its data format.
    pub(crate) fn hold_upgrade(&self) -> Result<()> {
        self.put("/api/upgrade/hold", &json!({}))
    }

    /// Switches the cluster to the newest data format, despite any hold.
    pub(crate) fn finish_upgrade(&self) -> Result<()> {
        self.post("/api/upgrade/finish", &json!({}))
    }

    /// Asks the node whether clients can use it; `false` if it does not answer.
    pub fn is_ready(&self) -> bool {
        self.get("/health/ready").is_ok()
    }

    /// Returns the numbers of the nodes to which this node has links, itself among them.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn linked(&self) -> Result<Vec<usize>> {
        self.nodes_that(|node| node["live"] == true)
    }

    /// Returns the numbers of the members of the cluster, as this node knows them.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn members(&self) -> Result<Vec<usize>> {
        self.nodes_that(|_| true)
    }

    fn nodes_that(&self, are: impl Fn(&Value) -> bool) -> Result<Vec<usize>> {
        let cluster = self.get("/quorate/v1/cluster")?;
        let nodes = cluster["nodes"].as_array().context("nodes are not told")?;
        Ok(nodes.iter().filter(|node| are(node)).filter_map(|node| number_of(node["name"].as_str()?)).collect())
    }

    /// Asks whether the cluster has `members` members, all of them are up and have replicas, and no change is under
    /// way.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn is_settled(&self, members: usize) -> Result<bool> {
        let cluster = self.get("/quorate/v1/cluster")?;
        let nodes = cluster["nodes"].as_array().context("nodes are not told")?;
        let is_up = |node: &Value| node["state"] == "up" && node["live"] == true && node["replicas"].as_u64() > Some(0);
        Ok(nodes.len() == members && nodes.iter().all(is_up) && cluster["waiting"].is_null())
    }

    /// Gives an order for a node, such as `decommission` or `drain`, and waits for the answer.
    ///
    /// # Errors
    /// When the order is refused, or no majority answers.
    pub fn order(&self, number: usize, order: &str) -> Result<()> {
        let path = format!("{}/api/cluster/nodes/node{number}/{order}", self.node);
        self.patient.post(path).header("authorization", AUTHORIZATION).send_empty()?;
        Ok(())
    }

    /// Returns the number of the node that leads a queue's group, as this node knows it; `None` if it knows none.
    ///
    /// # Errors
    /// When the node does not answer or knows no such queue.
    pub fn leader(&self, queue: &str) -> Result<Option<usize>> {
        let view = self.get(&format!("/quorate/v1/queues/%2F/{queue}"))?;
        Ok(view["leader"].as_str().and_then(number_of))
    }

    /// Returns a queue's depth as this node's replica has it. Waits until a restarted node knows it.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn depth(&self, queue: &str) -> Result<Depth> {
        let (path, deadline) = (format!("/api/queues/%2F/{queue}"), Instant::now() + COUNT_TIMEOUT);
        let mut view = self.get(&path)?;
        while view["messages_ready"].is_null() && Instant::now() < deadline {
            thread::sleep(COUNT_POLL);
            view = self.get(&path)?;
        }
        let figure = |name: &str| view[name].as_u64().with_context(|| format!("{name} is not told"));
        Ok(Depth { ready: figure("messages_ready")?, unacked: figure("messages_unacknowledged")? })
    }

    /// Returns the value of a counter without labels, counted since the node started; zero before it first counts.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn metric(&self, name: &str) -> Result<u64> {
        Ok(figure(&self.scrape()?, name).unwrap_or_default())
    }

    /// Returns the value of a gauge without labels. A missing one is an error, so that it cannot pass for zero.
    pub(crate) fn gauge(&self, name: &str) -> Result<u64> {
        figure(&self.scrape()?, name).with_context(|| format!("{} does not report {name}", self.node))
    }

    fn scrape(&self) -> Result<String> {
        let request = self.agent.get(format!("{}/metrics", self.node));
        Ok(request.call()?.body_mut().read_to_string()?)
    }

    /// Returns all replicas that the node has.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn replicas(&self) -> Result<Vec<Replica>> {
        Ok(serde_json::from_value(self.get("/api/quorate/replicas")?)?)
    }
}

/// The value of a metric without labels.
fn figure(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}

fn number_of(name: &str) -> Option<usize> {
    name.strip_prefix("node")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_found() {
        let text = "# TYPE quorate_a_total counter\nquorate_a_total_more 1\nquorate_a_total 7\n";
        assert_eq!([figure(text, "quorate_a_total"), figure(text, "quorate_b")], [Some(7), None]);
    }

    #[test]
    fn nodes_are_numbered_by_their_names() {
        assert_eq!([number_of("node3"), number_of("rabbit@node3")], [Some(3), None]);
    }
}
