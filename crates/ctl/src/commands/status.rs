//! `quorate ctl status`: a summary of the node for people, or the API's overview for programs.

use anyhow::Result;
use api_documents::{Listener, Node, ObjectTotals, Overview, Problems, Severity, Upgrade};

use super::upgrade;
use crate::{
    bytes,
    client::{Client, Error, part},
    output::{Format, text},
    terminal::{self, visible},
};

pub(super) fn act(client: &Client, format: Format) -> Result<String> {
    let mut overview = client.get("overview")?;
    let upgrade = match client.get("upgrade") {
        Ok(upgrade) => Some(upgrade),
        // The user lacks the tag `monitoring`.
        Err(Error::Refused(_)) => None,
        Err(other) => return Err(other.into()),
    };
    let round = super::backup::stored_round(client)?;
    let problems = client.get("quorate/problems")?;
    if format != Format::Table {
        if let Some(fields) = overview.as_object_mut() {
            fields.extend(upgrade.map(|upgrade| ("upgrade".to_owned(), upgrade)));
            fields.insert("problems".to_owned(), problems);
            fields.extend(round.map(|round| ("stored_round".to_owned(), round)));
        }
        return Ok(serde_json::to_string_pretty(&overview)? + "\n");
    }
    let overview: Overview = serde_json::from_value(overview)?;
    let upgrade: Option<Upgrade> = upgrade.map(serde_json::from_value).transpose()?;
    let node = match client.get(&format!("nodes/{}", part(&overview.node))) {
        Ok(node) => serde_json::from_value(node)?,
        // A user without the tag `monitoring` sees only the overview.
        Err(Error::Refused(_)) => Node::default(),
        Err(other) => return Err(other.into()),
    };
    let age = round.and_then(|round| round["age_seconds"].as_u64());
    let round = age.map(|seconds| format!("{:<16}{} old\n", "Stored round", duration(seconds)));
    Ok(summary(&overview, &node, upgrade.as_ref())
        + &round.unwrap_or_default()
        + &problem_lines(serde_json::from_value(problems)?))
}

/// Lists the alarms. Standard error tells of other problems, since no alarm does not mean that publishers are served.
pub(super) fn alarms(client: &Client) -> Result<String> {
    let Overview { alarms, .. } = serde_json::from_value(client.get("overview")?)?;
    if !alarms.is_empty() {
        return Ok(alarms.join("\n") + "\n");
    }
    let Problems { problems, .. } = serde_json::from_value(client.get("quorate/problems")?)?;
    if let Some(first) = problems.first() {
        terminal::complain(&visible(&format!("Note: `quorate ctl status` lists problems. The first: {}", first.cause)));
    }
    Ok("no alarms\n".to_owned())
}

fn problem_lines(Problems { problems, omitted, unchecked_nodes }: Problems) -> String {
    let count = match (problems.len(), omitted) {
        (0, _) => "none".to_owned(),
        (listed, 0) => listed.to_string(),
        (listed, omitted) => format!("{}, of which {listed} are listed", listed + omitted),
    };
    let mut rows = vec![("Problems", count)];
    if !unchecked_nodes.is_empty() {
        rows.push(("Not checked", format!("no report yet from {}", unchecked_nodes.join(", "))));
    }
    for problem in problems {
        let title = if problem.severity == Severity::Error { "Error" } else { "Warning" };
        rows.extend([(title, problem.cause), ("  Next step", problem.next_step)]);
    }
    titled_lines(&rows)
}

fn summary(overview: &Overview, node: &Node, upgrade: Option<&Upgrade>) -> String {
    let mut rows = vec![
        ("Node", overview.node.clone()),
        ("Cluster", text(&overview.cluster_name)),
        ("Version", format!("{} {}", overview.product_name, overview.product_version)),
    ];
    if let Some(version) = &overview.quorate_version {
        let commit = overview.quorate_commit.as_ref().map(|commit| format!(" ({commit})"));
        rows.push(("Build", format!("{version}{}", commit.unwrap_or_default())));
    }
    if let Some(upgrade) = upgrade {
        rows.extend([
            ("Node versions", upgrade::versions(upgrade)),
            ("Data format", upgrade.data_format.to_string()),
            ("Upgrade", upgrade::state(upgrade)),
        ]);
    }
    if let Some(report) = &node.report
        && let Some(uptime_ms) = report.uptime
    {
        rows.extend([
            ("State", node.state.clone()),
            ("Uptime", duration(uptime_ms / 1000)),
            ("Data directory", report.data_dir.clone()),
            ("Memory", format!("{} used, alarm above {}", amount(report.mem_used), amount(report.mem_limit))),
            ("Disk", format!("{} free, alarm below {}", amount(report.disk_free), amount(report.disk_free_limit))),
        ]);
    }
    for Listener { node, protocol, ip_address, port, .. } in &overview.listeners {
        if *node == overview.node {
            rows.push(("Listener", format!("{protocol} on {ip_address}, port {port}")));
        }
    }
    rows.extend([
        ("Cluster totals", totals(overview)),
        ("Messages", messages(overview)),
        ("Alarms", if overview.alarms.is_empty() { "none".to_owned() } else { overview.alarms.join(", ") }),
    ]);
    titled_lines(&rows)
}

/// Formats one line for each title and its value.
pub(super) fn titled_lines(rows: &[(&str, String)]) -> String {
    let lines: Vec<String> = rows.iter().map(|(title, value)| format!("{title:<16}{}\n", visible(value))).collect();
    lines.concat()
}

/// Formats a size; empty if it is not known.
pub(super) fn amount(size: Option<u64>) -> String {
    bytes::shown(&size.into())
}

/// Describes the numbers of objects in the cluster.
pub(super) fn totals(overview: &Overview) -> String {
    let ObjectTotals { connections, channels, queues, consumers, .. } = overview.object_totals;
    format!("{connections} connections, {channels} channels, {queues} queues, {consumers} consumers")
}

/// Describes the messages of the cluster. Those that streams retain are not ready.
pub(super) fn messages(overview: &Overview) -> String {
    let backlog = overview.backlog.as_ref().unwrap_or(&overview.queue_totals);
    let (Some(ready), Some(unacknowledged)) = (backlog.messages_ready, backlog.messages_unacknowledged) else {
        return "not counted yet".to_owned();
    };
    match overview.queue_totals.messages_ready.unwrap_or(ready).saturating_sub(ready) {
        0 => format!("{ready} ready, {unacknowledged} unacknowledged"),
        retained => format!("{ready} ready, {unacknowledged} unacknowledged, {retained} retained in streams"),
    }
}

pub(super) fn duration(seconds: u64) -> String {
    format!("{} d {:02}:{:02}:{:02}", seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use api_documents::MessageCounts;
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn unknown_counts_are_not_shown_as_zero() {
        assert_eq!(messages(&Overview::default()), "not counted yet");
    }

    #[test]
    fn messages_of_streams_are_not_ready() {
        let ready = |count| MessageCounts::default().with(count, 0);
        let overview = Overview { queue_totals: ready(105), backlog: Some(ready(5)), ..Overview::default() };
        assert_eq!(messages(&overview), "5 ready, 0 unacknowledged, 100 retained in streams");
    }

    #[test]
    fn the_summary_is_about_the_node_that_answers() {
        let listener =
            |node: &str, port: u16| json!({"node": node, "protocol": "amqp", "ip_address": "::", "port": port});
        let overview = json!({"node": "a", "alarms": [], "listeners": [listener("a", 1), listener("b", 2)]});
        let overview: Overview = from_value(overview).unwrap();
        let node: Node = from_value(json!({"uptime": 90_061_000, "mem_used": 1024, "mem_limit": 2048})).unwrap();
        let shown = summary(&overview, &node, None);
        for line in [
            "Uptime          1 d 01:01:01\n",
            "Memory          1.0 KiB used, alarm above 2.0 KiB\n",
            "Listener        amqp on ::, port 1\n",
            "Alarms          none\n",
        ] {
            assert!(shown.contains(line), "{line:?} is not in {shown}");
        }
        assert!(!shown.contains("port 2"), "{shown}");
        assert!(!summary(&overview, &Node::default(), None).contains("Memory"));
    }
}
