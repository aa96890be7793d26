//! `quorate ctl queues move` and `quorate ctl cluster rebalance`: moves queues between groups.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::{
    client::{Client, Error, part},
    moves,
    output::{self, Format, columns, items, text, titled},
    terminal,
};

const MOVE_COLUMNS: [&str; 7] = ["vhost", "name", "from", "to", "reason", "message_rate", "bytes"];
const NODE_COLUMNS: [(&str, &str); 7] = [
    ("name", "node"),
    ("before.queues", "queues led"),
    ("after.queues", "after"),
    ("before.message_rate", "messages/s"),
    ("after.message_rate", "after"),
    ("before.bytes", "bytes stored"),
    ("after.bytes", "after"),
];

/// Where a queue is to move.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Destination {
    /// Move it to this Raft group, which must not have fewer replicas
    #[arg(long, value_name = "ID")]
    group: Option<u32>,
    /// Move it to any Raft group with this many replicas: 1, 3, 5 or 7; even numbers are rounded up
    #[arg(long, value_name = "N")]
    replicas: Option<u32>,
    /// Cancel its move
    #[arg(long)]
    cancel: bool,
}

/// Orders or cancels the move of the queue at `path`.
pub(super) fn order(client: &Client, path: &str, to: &Destination, wait: bool) -> Result<String> {
    // This request reports a missing queue by its name.
    let from = client.get(&format!("{path}?disable_stats=true"))?["group"].take();
    let group = if to.cancel {
        client.delete(&format!("{path}/move"), None)?;
        from.clone()
    } else {
        if let Some(warning) = check(items(&client.get("cluster/shards")?), &from, to.group)? {
            terminal::complain(&warning);
        }
        client.post_for(&format!("{path}/move"), &json!({"group": to.group, "replicas": to.replicas}))?["group"].take()
    };
    if wait && let Some(queue) = moves::wait(client, path, None)? {
        ensure!(queue["group"] == group, "another order replaced this one: the queue is in group {}", queue["group"]);
    }
    Ok(if group == from {
        "the queue stays in its group\n".to_owned()
    } else {
        format!("the queue {} from group {from} to group {group}\n", if wait { "has moved" } else { "is moving" })
    })
}

/// Refuses a group with fewer replicas, whose id may be mistyped. Returns a warning if the move cannot begin yet.
fn check(shards: &[Value], from: &Value, to: Option<u32>) -> Result<Option<String>> {
    let [from, to] = [from, &json!(to)].map(|id| shards.iter().find(|shard| shard["id"] == *id));
    if let Some((from, to)) = from.zip(to) {
        let (id, size) = (&to["id"], &to["replicas"]);
        ensure!(
            size.as_u64() >= from["replicas"].as_u64(),
            "group {id} has fewer replicas than the queue: use --replicas {size} to reduce them"
        );
    }
    let leaderless = from.into_iter().chain(to).find(|shard| shard["leader"].is_null());
    Ok(leaderless
        .map(|shard| format!("warning: group {} has no leader, and the move waits until it has one", shard["id"])))
}

/// Spreads the leaders and prints the proposed moves. With `apply`, it then orders exactly those.
pub(super) fn rebalance(client: &Client, apply: bool, format: Format) -> Result<String> {
    terminal::print(&(text(&client.post_for("cluster/rebalance", &json!({}))?["answer"]) + "\n"));
    let proposal = client.get("cluster/rebalance")?;
    if proposal["measured"] == false {
        let why = "the node has not measured the load yet; try again in a few seconds";
        ensure!(!apply, why);
        terminal::complain(&format!("warning: {why}"));
    }
    terminal::print(&shown(&proposal, format));
    let moves = items(&proposal["moves"]);
    if apply {
        terminal::complain(&format!("moves ordered: {}; see 'quorate ctl cluster moves'", order_all(client, moves)?));
    } else if !moves.is_empty() {
        terminal::complain("no queue was moved; add --apply to move them");
    }
    if proposal["partial"] == true {
        terminal::complain("more moves are needed than fit into one proposal; run the command again after these");
    }
    Ok(String::new())
}

/// Returns the number of moves that were ordered. Queues that were deleted in the meantime are skipped.
fn order_all(client: &Client, moves: &[Value]) -> Result<usize> {
    let mut ordered = 0;
    for step in moves {
        let [vhost, name] = ["vhost", "name"].map(|field| step[field].as_str().unwrap_or_default());
        match client.post_for(&format!("queues/{}/{}/move", part(vhost), part(name)), &json!({"group": step["to"]})) {
            Err(Error::NotFound(_)) => continue,
            answer => answer.with_context(|| format!("stopped at queue {name:?}, after ordering {ordered} moves"))?,
        };
        ordered += 1;
    }
    Ok(ordered)
}

fn shown(proposal: &Value, format: Format) -> String {
    let moves = items(&proposal["moves"]);
    if moves.is_empty() {
        return String::new();
    }
    let moves = output::list(moves, &columns(&MOVE_COLUMNS), format);
    if format != Format::Table {
        return moves;
    }
    let nodes = output::list(items(&proposal["nodes"]), &titled(&NODE_COLUMNS, format), format);
    format!("\nProposed moves\n{moves}\nLoad of the nodes\n{nodes}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_adds_to_the_output_only_when_it_has_moves() {
        let nodes = json!([{"name": "a", "before": {"queues": 90}, "after": {"queues": 45}}]);
        assert_eq!(shown(&json!({"moves": [], "nodes": nodes}), Format::Table), "");
        let step =
            json!({"vhost": "/", "name": "q", "from": 1, "to": 2, "reason": "bytes", "message_rate": 0, "bytes": 7});
        let proposal = json!({"moves": [step], "nodes": nodes});
        assert!(shown(&proposal, Format::Tabs).ends_with("/\tq\t1\t2\tbytes\t0\t7\n"));
        assert!(["queues led", "90", "45"].iter().all(|part| shown(&proposal, Format::Table).contains(part)));
    }

    #[test]
    fn a_smaller_group_is_refused_and_one_without_a_leader_is_warned_about() {
        let shards = [json!({"id": 1, "replicas": 3, "leader": "a"}), json!({"id": 2, "replicas": 1, "leader": null})];
        assert!(check(&shards, &json!(1), Some(2)).unwrap_err().to_string().contains("--replicas 1"));
        assert!(check(&shards, &json!(2), Some(1)).unwrap().unwrap().contains("group 2 has no leader"));
        assert_eq!(check(&shards, &json!(1), None).unwrap(), None);
    }
}
