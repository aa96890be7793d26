//! The requests that concern groups, and the moves of queues between them. All queues are in the default virtual host.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{AUTHORIZATION, Api, number_of};

/// A Raft group.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Group {
    pub(crate) id: u32,
    leader: Option<String>,
    members: Vec<String>,
}

impl Group {
    pub(crate) fn leader(&self) -> Option<usize> {
        self.leader.as_deref().and_then(number_of)
    }

    pub(crate) fn members(&self) -> Vec<usize> {
        self.members.iter().filter_map(|name| number_of(name)).collect()
    }
}

/// A queue's group and size.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct Queue {
    pub(crate) group: u32,
    pub(crate) message_bytes: u64,
}

/// A queue, and the group to which it is to move.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Move {
    pub(crate) name: String,
    pub(crate) to: u32,
}

impl Api {
    pub(crate) fn shards(&self) -> Result<Vec<Group>> {
        Ok(serde_json::from_value(self.get("/api/cluster/shards")?)?)
    }

    pub(crate) fn metadata_group(&self) -> Result<Group> {
        Ok(Group::deserialize(&self.get("/quorate/v1/cluster")?["groups"][0])?)
    }

    /// Returns all groups, including that of the metadata.
    pub(crate) fn groups(&self) -> Result<Vec<Group>> {
        Ok(Vec::deserialize(&self.get("/quorate/v1/cluster")?["groups"])?)
    }

    /// Makes a node the preferred leader of a group, and waits a while for it to take over.
    pub(crate) fn transfer_leader(&self, group: u32, number: usize) -> Result<()> {
        self.put(&format!("/api/cluster/groups/{group}/leader"), &json!({"node": format!("node{number}")}))
    }

    /// Returns the change of members or replicas that the cluster waits for, as a text.
    pub(crate) fn pending_change(&self) -> Result<String> {
        Ok(self.get("/quorate/v1/cluster")?["waiting"].as_str().unwrap_or("nothing").to_owned())
    }

    pub(crate) fn queues(&self) -> Result<Vec<Queue>> {
        Ok(serde_json::from_value(self.get("/api/queues/%2F")?)?)
    }

    pub(crate) fn group_of(&self, queue: &str) -> Result<u32> {
        let view = self.get(&format!("/api/queues/%2F/{queue}"))?;
        u32::deserialize(&view["group"]).with_context(|| format!("queue {queue} has no group"))
    }

    /// Orders a move, without waiting for it.
    pub(crate) fn order_move(&self, Move { name, to }: &Move) -> Result<()> {
        self.post(&format!("/api/queues/%2F/{name}/move"), &json!({"group": to}))
    }

    pub(crate) fn pending_moves(&self) -> Result<Vec<Value>> {
        Ok(serde_json::from_value(self.get("/api/cluster/moves")?)?)
    }

    /// Returns the moves that would balance the cluster.
    pub(crate) fn proposed_moves(&self) -> Result<Vec<Move>> {
        Ok(Vec::deserialize(&self.get("/api/cluster/rebalance")?["moves"])?)
    }

    /// Orders a node to leave. `force` is needed if fewer than three nodes remain.
    pub(crate) fn decommission(&self, number: usize, force: bool) -> Result<()> {
        self.post(&format!("/api/cluster/nodes/node{number}/decommission"), &json!({"force": force}))
    }

    /// Returns the number of members that are not leaving.
    pub(crate) fn staying(&self) -> Result<usize> {
        let cluster = self.get("/quorate/v1/cluster")?;
        Ok(cluster["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] != "leaving").count())
    }

    /// Gives nodes up for good, and restarts the groups that have no majority without them.
    pub(crate) fn recover(&self, lost: &[usize]) -> Result<()> {
        let names: Vec<String> = lost.iter().map(|number| format!("node{number}")).collect();
        self.post("/api/cluster/recovery", &json!({"lost": names, "metadata": true}))
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> Result<()> {
        let request = self.patient.post(format!("{}{path}", self.node)).header("authorization", AUTHORIZATION);
        let request = request.header("content-type", "application/json").config().http_status_as_error(false).build();
        let mut response = request.send(body.to_string()).with_context(|| path.to_owned())?;
        let text = response.body_mut().read_to_string()?;
        ensure!(response.status().is_success(), "{path}: {} {text}", response.status());
        Ok(())
    }
}
