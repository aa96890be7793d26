//! `quorate ctl cluster`: shows members and groups, adds and removes nodes, moves leaders.

use anyhow::{Result, bail};
use clap::Subcommand;
use serde_json::{Value, json};

use super::{moves, recovery};
use crate::{
    client::{Client, part},
    output::{self, Format, columns, titled},
};

/// The columns of the nodes and of the groups: their fields, and their titles in a table.
const NODE_COLUMNS: [(&str, &str); 7] = [
    ("id", "id"),
    ("name", "node"),
    ("state", "state"),
    ("live", "reachable"),
    ("replicas", "replicas"),
    ("leads", "leads groups"),
    ("address", "peer address"),
];
const GROUP_COLUMNS: [(&str, &str); 4] =
    [("id", "group"), ("leader", "leader"), ("members", "replicas on"), ("wanted", "planned replicas on")];

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Shows nodes, Raft groups, and any membership change in progress
    Status,
    /// Prints the cluster secret, which a node on another machine needs to join
    Secret,
    /// Shows the progress of a joining node, which was started with an empty data directory and cluster.seeds
    Join {
        /// The node's name
        name: String,
    },
    /// Moves a node's replicas to other nodes, then removes it from the cluster
    Decommission {
        /// The node's name
        name: String,
        /// Remove the node even if that leaves Raft groups with too few replicas
        #[arg(long)]
        force: bool,
    },
    /// Removes a permanently lost node; its replicas are recreated on other nodes where possible
    Forget {
        /// The node's name
        name: String,
    },
    /// Shows the Raft groups without a majority and what survives of them; when confirmed, restarts them from their best replicas
    Recover(recovery::Options),
    /// Prepares a node for maintenance: transfers leadership to other nodes and disconnects its clients
    Drain {
        /// The node's name
        name: String,
    },
    /// Undoes drain, or cancels a decommission in progress
    Undrain {
        /// The node's name
        name: String,
    },
    /// Spreads the leaders evenly over the nodes, and proposes moves of queues by their measured load
    Rebalance {
        /// Also order the moves that are shown
        #[arg(long)]
        apply: bool,
    },
    /// Lists the Raft groups that hold queues, with their load, or adds some
    Shards {
        /// Add Raft groups until there are this many of one size; they cannot be removed
        count: Option<u32>,
        /// Their size: 1, 3 (the default), 5 or 7
        #[arg(long, value_name = "N", requires = "count")]
        replicas: Option<u32>,
    },
    /// Lists the queues that are moving to another Raft group
    Moves,
    /// Makes a node the leader of a Raft group
    TransferLeader {
        /// The number of the Raft group
        group: u32,
        /// The node's name
        name: String,
    },
}

/// Carries out one command through the API; returns the text to print.
pub(super) fn act(client: &Client, command: &Cluster, format: Format) -> Result<String> {
    let order = |node: &str, what: &str, body: Value| {
        answer(&client.post_for(&format!("cluster/nodes/{}/{what}", part(node)), &body)?)
    };
    let list =
        |path: &str, fields: &[&str]| Ok(output::list(output::items(&client.get(path)?), &columns(fields), format));
    match command {
        Cluster::Status => status(&client.get("cluster")?, format),
        Cluster::Secret => secret(&client.get("cluster/secret")?, format),
        Cluster::Join { name } => joining(&client.get("cluster")?, name),
        Cluster::Decommission { name, force } => order(name, "decommission", json!({ "force": force })),
        Cluster::Forget { name } => order(name, "forget", json!({})),
        Cluster::Recover(options) => recovery::act(client, options, format),
        Cluster::Drain { name } => order(name, "drain", json!({})),
        Cluster::Undrain { name } => order(name, "undrain", json!({})),
        Cluster::Rebalance { apply } => moves::rebalance(client, *apply, format),
        Cluster::Shards { count: None, .. } => list(
            "cluster/shards",
            &["id", "replicas", "leader", "members", "queues", "message_rate", "bytes", "retired"],
        ),
        Cluster::Shards { count: Some(count), replicas } => {
            answer(&client.put_for("cluster/shards", &json!({"count": count, "replicas": replicas}))?)
        }
        Cluster::Moves => list("cluster/moves", &["vhost", "name", "from", "to", "phase", "failures", "error"]),
        Cluster::TransferLeader { group, name } => {
            answer(&client.put_for(&format!("cluster/groups/{group}/leader"), &json!({ "node": name }))?)
        }
    }
}

fn answer(document: &Value) -> Result<String> {
    Ok(output::text(&document["answer"]) + "\n")
}

/// Prints the secret alone, so that it can be redirected into a file.
fn secret(document: &Value, format: Format) -> Result<String> {
    if format == Format::Json {
        return Ok(serde_json::to_string_pretty(document)? + "\n");
    }
    Ok(output::text(&document["secret"]) + "\n")
}

fn status(cluster: &Value, format: Format) -> Result<String> {
    if format == Format::Json {
        return Ok(serde_json::to_string_pretty(cluster)? + "\n");
    }
    let items = |key: &str| cluster[key].as_array().cloned().unwrap_or_default();
    let mut nodes = titled(&NODE_COLUMNS, format);
    if items("nodes").iter().any(|node| !node["zone"].is_null()) {
        nodes.extend(columns(&["zone"]));
    }
    let groups = titled(&GROUP_COLUMNS, format);
    let waiting = match &cluster["waiting"] {
        Value::Null => "no change in progress".to_owned(),
        why => format!("in progress: {}", output::text(why)),
    };
    let (nodes, groups) =
        (output::list(&items("nodes"), &nodes, format), output::list(&items("groups"), &groups, format));
    let (nodes_title, groups_title) = if format == Format::Table {
        ("Nodes\n", "\nRaft groups (0 holds the metadata, the others hold the queues)\n")
    } else {
        ("", "")
    };
    let is_down = |group: &&Value| group["leader"].is_null() && output::items(&group["members"]).len() == 1;
    let describe = |group: &Value| {
        format!("group {} is unavailable: its only replica is on {}\n", group["id"], output::text(&group["members"][0]))
    };
    let down: String = output::items(&cluster["groups"]).iter().filter(is_down).map(describe).collect();
    Ok(format!(
        "{nodes_title}{nodes}{groups_title}{groups}{waiting}\n{down}{}",
        lost_majority(&cluster["lost_majority"])
    ))
}

/// Describes groups that have lost their majority: which they are, which nodes do not answer, and what fails until
/// these are back. Empty while every group has a majority.
fn lost_majority(lost: &Value) -> String {
    if lost.is_null() {
        return String::new();
    }
    let names = |key: &str| {
        let items = lost[key].as_array().into_iter().flatten();
        items.map(output::text).collect::<Vec<_>>().join(", ")
    };
    let (groups, missing, refused) = (names("groups"), names("missing"), output::text(&lost["refused"]));
    format!(
        "MAJORITY LOST in groups {groups}\n  nodes that do not answer: {missing}\n  unavailable until they are back: {refused}\n  if they are lost for good: quorate ctl cluster recover\n"
    )
}

/// Says how far a node has joined. It changes nothing: nodes join by themselves.
fn joining(cluster: &Value, name: &str) -> Result<String> {
    let node = cluster["nodes"].as_array().into_iter().flatten().find(|node| node["name"] == name);
    let Some(node) = node else {
        bail!(
            "no node '{name}' has asked to join: start it with this name, an empty data directory, and cluster.seeds set to the addresses of members"
        );
    };
    Ok(match (node["state"].as_str(), cluster["waiting"].as_str()) {
        (Some("joining"), _) => format!("node {name} is joining; waiting: it is copying the metadata\n"),
        (_, None) => format!("node {name} is a member, with {} replicas\n", node["replicas"]),
        (_, Some(why)) => format!("node {name} is a member, with {} replicas; waiting: {why}\n", node["replicas"]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(state: &str, waiting: Value) -> Value {
        json!({
            "node": "a",
            "nodes": [{"id": 4, "name": "d", "address": "h:1", "live": true, "state": state, "replicas": 3, "leads": [1, 2]}],
            "groups": [{"id": 1, "leader": "d", "members": ["a", "d"], "wanted": ["a", "d"]}],
            "waiting": waiting,
        })
    }

    #[test]
    fn the_status_shows_nodes_groups_and_what_is_under_way() {
        let shown = status(&cluster("up", json!("group 1 moves")), Format::Tabs).unwrap();
        assert!(shown.contains("4\td\tup\ttrue\t3\t") && shown.ends_with("in progress: group 1 moves\n"), "{shown}");
        let table = status(&cluster("up", Value::Null), Format::Table).unwrap();
        assert!(table.starts_with("Nodes\n") && table.contains("planned replicas on"), "{table}");
        let json = status(&cluster("up", Value::Null), Format::Json).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), cluster("up", Value::Null));
    }

    #[test]
    fn the_status_shows_zones_where_there_are_any() {
        let mut cluster = cluster("up", Value::Null);
        let shown = |cluster: &Value| status(cluster, Format::Tabs).unwrap();
        assert!(!shown(&cluster).contains("zone"), "{}", shown(&cluster));
        cluster["nodes"][0]["zone"] = json!("west-1");
        assert!(
            shown(&cluster).contains("\taddress\tzone\n") && shown(&cluster).contains("\th:1\twest-1\n"),
            "{}",
            shown(&cluster)
        );
    }

    #[test]
    fn a_lost_majority_is_told_with_who_is_missing_and_what_is_refused() {
        let mut cluster = cluster("up", Value::Null);
        cluster["lost_majority"] = json!({"groups": [0, 1], "missing": ["b", "c"], "refused": "everything"});
        let shown = status(&cluster, Format::Tabs).unwrap();
        let expected = "no change in progress\nMAJORITY LOST in groups 0, 1\n  nodes that do not answer: b, c\n  unavailable until they are back: everything\n  if they are lost for good: quorate ctl cluster recover\n";
        assert!(shown.ends_with(expected), "{shown}");
    }

    #[test]
    fn a_single_replica_that_is_down_is_named() {
        let mut cluster = cluster("up", Value::Null);
        cluster["groups"] = json!([{"id": 9, "leader": null, "members": ["d"]}]);
        assert!(
            status(&cluster, Format::Tabs).unwrap().ends_with("group 9 is unavailable: its only replica is on d\n")
        );
    }

    #[test]
    fn joining_is_told_in_words() {
        let told = |state, waiting| joining(&cluster(state, waiting), "d").unwrap();
        assert!(told("joining", Value::Null).contains("copying the metadata"));
        assert_eq!(told("up", Value::Null), "node d is a member, with 3 replicas\n");
        assert!(told("up", json!("group 1 moves")).ends_with("waiting: group 1 moves\n"));
        assert!(joining(&cluster("up", Value::Null), "e").unwrap_err().to_string().contains("cluster.seeds"));
    }
}
