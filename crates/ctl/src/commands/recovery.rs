//! `quorate ctl cluster recover`: shows what a forced recovery would keep, and orders it.

use anyhow::{Result, bail};
use serde_json::{Value, json};

use crate::{
    client::{Client, Error},
    output::{self, Format},
    progress::utc,
};

const PATH: &str = "cluster/recovery";
/// The most queues that the text names for one group.
const NAMED_MAX: usize = 20;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// The nodes that are lost for good. Nothing is done if another one is down [default: all that are down]
    #[arg(value_name = "NODE")]
    lost: Vec<String>,
    /// Carry the recovery out. Messages that only the lost nodes have are lost, and those nodes can never return
    #[arg(long, visible_alias = "yes")]
    i_accept_data_loss: bool,
    /// Restart the metadata group too if it has no majority. The lost nodes must not be running anywhere
    #[arg(long)]
    metadata: bool,
}

pub(super) fn act(client: &Client, options: &Options, format: Format) -> Result<String> {
    let mut plan = match client.get(PATH) {
        Err(Error::NotFound(_)) => bail!("the node's version cannot recover groups: upgrade the remaining nodes"),
        plan => plan?,
    };
    if options.i_accept_data_loss {
        let lost = if options.lost.is_empty() { plan["lost"].take() } else { json!(options.lost) };
        plan = client.post_for(PATH, &json!({"lost": lost, "metadata": options.metadata}))?;
    }
    if format == Format::Json {
        return Ok(serde_json::to_string_pretty(&plan)? + "\n");
    }
    Ok(describe(&plan, options.i_accept_data_loss))
}

fn describe(plan: &Value, is_done: bool) -> String {
    let lost: Vec<String> = output::items(&plan["lost"]).iter().map(output::text).collect();
    if plan["needed"] != true {
        let forget =
            |name: &String| format!("Node {name} is down. If it is lost for good: quorate ctl cluster forget {name}\n");
        return format!(
            "Every group has a majority: there is nothing to recover.\n{}",
            String::from_iter(lost.iter().map(forget))
        );
    }
    let groups = output::items(&plan["groups"]);
    let mut text = format!("Nodes that are down: {}\n\n", lost.join(", "));
    text.extend(groups.iter().map(describe_group));
    if is_done {
        return text
            + "The nodes are shut out, and these groups restart. `quorate ctl cluster status` shows the copying of replicas.\n";
    }
    let flag = if groups.iter().any(|group| group["id"] == 0) { " --metadata" } else { "" };
    if let Some(behind @ 1..) = plan["metadata_behind"].as_u64() {
        text += &format!(
            "This plan lacks the last {behind} log entries of the metadata, so more queues may be affected.\n"
        );
    }
    if let Some(why) = plan["outdated"].as_str() {
        text += &format!("WARNING: {why}. A recovery from it undoes all later changes.\n");
    }
    if plan["interrupted"] == true {
        text += "An interrupted recovery has shut nodes out for good. Finish it:\n";
    } else {
        text += "Nothing has changed. If these nodes can be started with their disks, do that: nothing is lost then.\n";
        text += "Otherwise make sure that they are not running, and give them up for good:\n";
    }
    text + &format!("  quorate ctl cluster recover {}{flag} --i-accept-data-loss\n", lost.join(" "))
}

fn describe_group(group: &Value) -> String {
    let (id, survivor) = (&group["id"], output::text(&group["survivor"]));
    let mut lines = Vec::new();
    if group["survivor"].is_null() {
        lines.push(format!("Group {id} has NO surviving replica: its queues start empty"));
    } else if *id == 0 {
        lines.push(format!("Group 0, the metadata, restarts from {survivor}"));
        lines.push(describe_loss(group));
    } else {
        let time = group["state_at"].as_u64().map(|ms| format!(" at {}", utc(ms))).unwrap_or_default();
        lines.push(format!("Group {id} restarts from {survivor}, which had {} messages{time}", group["messages"]));
        if let Some(later @ 1..) = group["entries_unapplied"].as_u64() {
            lines.push(format!("also kept: {later} later log entries, whose messages are not counted"));
        }
        lines.push(describe_loss(group));
    }
    if group["entries_without_bodies"] != 0 {
        lines.push(format!("log entries whose messages it cannot read: {}", group["entries_without_bodies"]));
    }
    let named = output::items(&group["queues"]).iter().take(NAMED_MAX);
    let is_cut = group["queue_count"] != named.len();
    // As JSON strings, so that no name can pass for a line of the plan.
    lines.extend(named.map(|queue| format!("queue {} in vhost {}", queue["name"], queue["vhost"])));
    if is_cut {
        lines.push(format!("{} queues in all; --format json lists more", group["queue_count"]));
    }
    lines.join("\n  ") + "\n\n"
}

fn describe_loss(group: &Value) -> String {
    match group["entries_behind"].as_u64() {
        Some(behind @ 1..) => format!("LOST: at least {behind} later log entries"),
        _ => "may be lost: what was confirmed after it last heard the other replicas".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_names_each_survivor_its_queues_the_loss_and_the_next_command() {
        let group = |id, survivor: Option<&str>, behind| {
            json!({
                "id": id, "survivor": survivor, "messages": 7, "entries_behind": behind, "entries_without_bodies": 0,
                "queue_count": 1, "queues": [{"vhost": "/", "name": "a\nb"}],
            })
        };
        let groups = [group(0, Some("a"), 0), group(2, Some("b"), 9), group(3, None, 0)];
        let text = describe(&json!({"needed": true, "lost": ["c", "d"], "groups": groups}), false);
        for part in [
            "Group 2 restarts from b, which had 7 messages\n  LOST: at least 9 later log entries\n  queue \"a\\nb\" in vhost \"/\"\n\n",
            "Group 3 has NO surviving replica",
            "quorate ctl cluster recover c d --metadata --i-accept-data-loss\n",
        ] {
            assert!(text.contains(part), "{text}");
        }
        let healthy = describe(&json!({"needed": false, "lost": ["c"], "groups": []}), true);
        assert!(healthy.ends_with("quorate ctl cluster forget c\n"), "{healthy}");
    }
}
