//! `quorate ctl status`: a summary of the node for people, or the API's overview for programs.

use anyhow::Result;
use serde_json::Value;

use crate::{
    bytes,
    client::{Client, Error, part},
    output::{Format, look_up, text},
    terminal::visible,
};

pub(super) fn act(client: &Client, format: Format) -> Result<String> {
    let overview = client.get("overview")?;
    if format != Format::Table {
        return Ok(serde_json::to_string_pretty(&overview)? + "\n");
    }
    let node = match client.get(&format!("nodes/{}", part(&text(&overview["node"])))) {
        Ok(node) => node,
        // A user without the tag `monitoring` sees only the overview.
        Err(Error::Refused(_)) => Value::Null,
        Err(other) => return Err(other.into()),
    };
    Ok(summary(&overview, &node))
}

fn summary(overview: &Value, node: &Value) -> String {
    let field = |path: &str| text(look_up(overview, path));
    let count = |path: &str| look_up(overview, path).as_u64().unwrap_or_default();
    let mut rows = vec![
        ("Node", field("node")),
        ("Cluster", field("cluster_name")),
        ("Version", format!("{} {}", field("product_name"), field("product_version"))),
    ];
    if let Some(version) = overview["quorate_version"].as_str() {
        let commit = overview["quorate_commit"].as_str().map(|commit| format!(" ({commit})"));
        rows.push(("Build", format!("{version}{}", commit.unwrap_or_default())));
    }
    if let Some(uptime_ms) = node["uptime"].as_u64() {
        let amount = |key: &str| bytes::shown(&node[key]);
        rows.extend([
            ("State", text(&node["state"])),
            ("Uptime", duration(uptime_ms / 1000)),
            ("Data directory", text(&node["data_dir"])),
            ("Memory", format!("{} used, alarm above {}", amount("mem_used"), amount("mem_limit"))),
            ("Disk", format!("{} free, alarm below {}", amount("disk_free"), amount("disk_free_limit"))),
        ]);
    }
    for listener in overview["listeners"].as_array().into_iter().flatten() {
        if listener["node"] == overview["node"] {
            let [protocol, address, port] = ["protocol", "ip_address", "port"].map(|key| text(&listener[key]));
            rows.push(("Listener", format!("{protocol} on {address}, port {port}")));
        }
    }
    let totals = ["connections", "channels", "queues", "consumers"];
    let totals = totals.map(|kind| format!("{} {kind}", count(&format!("object_totals.{kind}"))));
    let alarms = field("alarms");
    rows.extend([
        ("Cluster totals", totals.join(", ")),
        ("Messages", messages(overview)),
        ("Alarms", if alarms.is_empty() { "none".to_owned() } else { alarms }),
    ]);
    let lines: Vec<String> = rows.iter().map(|(title, value)| format!("{title:<16}{}\n", visible(value))).collect();
    lines.concat()
}

/// Describes the messages of the cluster. Those that streams retain are not ready; older nodes do not report them apart.
pub(super) fn messages(overview: &Value) -> String {
    let all = &overview["queue_totals"];
    let backlog = overview.get("backlog").unwrap_or(all);
    let count = |totals: &Value, field: &str| totals[field].as_u64().unwrap_or_default();
    let (ready, unacknowledged) = (count(backlog, "messages_ready"), count(backlog, "messages_unacknowledged"));
    match count(all, "messages_ready").saturating_sub(ready) {
        0 => format!("{ready} ready, {unacknowledged} unacknowledged"),
        retained => format!("{ready} ready, {unacknowledged} unacknowledged, {retained} retained in streams"),
    }
}

fn duration(seconds: u64) -> String {
    format!("{} d {:02}:{:02}:{:02}", seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn messages_of_streams_are_not_ready() {
        let overview = json!({"queue_totals": {"messages_ready": 105}, "backlog": {"messages_ready": 5}});
        assert_eq!(messages(&overview), "5 ready, 0 unacknowledged, 100 retained in streams");
    }

    #[test]
    fn the_summary_is_about_the_node_that_answers() {
        let listener =
            |node: &str, port: u16| json!({"node": node, "protocol": "amqp", "ip_address": "::", "port": port});
        let overview = json!({"node": "a", "alarms": [], "listeners": [listener("a", 1), listener("b", 2)]});
        let shown = summary(&overview, &json!({"uptime": 90_061_000, "mem_used": 1024, "mem_limit": 2048}));
        for line in [
            "Uptime          1 d 01:01:01\n",
            "Memory          1.0 KiB used, alarm above 2.0 KiB\n",
            "Listener        amqp on ::, port 1\n",
            "Alarms          none\n",
        ] {
            assert!(shown.contains(line), "{line:?} is not in {shown}");
        }
        assert!(!shown.contains("port 2"), "{shown}");
        assert!(!summary(&overview, &Value::Null).contains("Memory"));
    }
}
