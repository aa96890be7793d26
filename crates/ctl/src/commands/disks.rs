//! `quorate ctl disks`: shows damage and repairs, starts a scrub, and drops lost messages.

use std::{collections::BTreeMap, thread, time::Duration};

use anyhow::{Result, ensure};
use clap::Subcommand;
use serde_json::{Value, json};

use super::arguments::VHOST;
use crate::{
    client::{Client, Error, part},
    output::{self, Format, columns, items, text, titled},
    progress::{self, Progress},
    terminal::{self, visible},
};

const DISKS: &str = "cluster/disks";
/// Each poll asks all nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

const NODE_COLUMNS: [&str; 6] = ["node", "scrub", "last scrub", "damaged", "repaired", "unrepaired"];
const NODE_FIELDS: [&str; 9] = [
    "name",
    "damaged",
    "repaired",
    "unrepaired",
    "scrub.passes",
    "scrub.finished_at",
    "scrub.took_ms",
    "scrub.running.entries_checked",
    "scrub.running.entries",
];
const LOST_COLUMNS: [(&str, &str); 5] = [
    ("vhost", "vhost"),
    ("queue", "queue"),
    ("group", "group"),
    ("messages", "lost messages"),
    ("unanswered", "replicas that did not answer"),
];

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Disks {
    /// Shows each node's scrub, damage and repairs, and the queues that have lost messages
    Status,
    /// Starts to read all stored data, and repairs what is damaged from other replicas
    Scrub {
        /// Scrub only this node
        #[arg(long, value_name = "NODE")]
        on: Option<String>,
        /// MiB per second that each node reads, instead of storage.scrub_mb_per_second
        #[arg(long, value_name = "MIB", value_parser = crate::units::mebibytes)]
        rate: Option<u32>,
        /// Wait until the scrub has ended; fails if messages are lost or a node does not answer
        #[arg(long)]
        wait: bool,
    },
    /// Permanently deletes the messages of a queue or stream that no replica can read
    DropLost {
        /// The queue's name
        queue: String,
        /// Drop them even if a replica that may still have them does not answer
        #[arg(long)]
        force: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

/// Carries out one command through the API; returns the text to print.
pub(super) fn act(client: &Client, command: &Disks, format: Format) -> Result<String> {
    match command {
        Disks::Status => {
            let disks = client.get(DISKS)?;
            terminal::print(&shown(&disks, format));
            for problem in problems(&disks) {
                terminal::complain(&format!("warning: {problem}"));
            }
            Ok(String::new())
        }
        Disks::Scrub { on, rate, wait } => scrub(client, on.as_deref(), *rate, *wait, format),
        Disks::DropLost { queue, force, vhost } => {
            let answer = client.delete_for(&format!("queues/{}/{}/lost?force={force}", part(vhost), part(queue)))?;
            Ok(match format {
                Format::Table => format!("lost messages dropped: {}\n", answer["dropped"]),
                Format::Json => serde_json::to_string_pretty(&answer)? + "\n",
                Format::Csv | Format::Tabs => output::list(&[answer], &columns(&["dropped"]), format),
            })
        }
    }
}

fn scrub(client: &Client, node: Option<&str>, rate: Option<u32>, wait: bool, format: Format) -> Result<String> {
    // A 404 would not say what is unknown.
    if let Some(name) = node {
        let is_member = items(&client.get("cluster")?["nodes"]).iter().any(|node| node["name"] == name);
        ensure!(is_member, "there is no node '{}' in the cluster", visible(name));
    }
    let mut failures = Vec::new();
    match client.post_for("cluster/disks/scrub", &json!({"node": node, "mb_per_second": rate})) {
        // One node that is down does not keep the others from their scrubs.
        Err(Error::Failed { status: 400, reason }) if wait && node.is_none() => failures.push(reason),
        answer => drop(answer?),
    }
    if !wait {
        terminal::complain("the scrub has started; see 'quorate ctl disks status'");
        return Ok(String::new());
    }
    let disks = wait_for_scrub(client, node)?;
    terminal::print(&shown(&disks, format));
    failures.extend(problems(&disks));
    ensure!(failures.is_empty(), failures.join("\n"));
    Ok(String::new())
}

/// Returns the status once the nodes that answer have ended their passes.
fn wait_for_scrub(client: &Client, only: Option<&str>) -> Result<Value> {
    let (mut progress, mut passes) = (Progress::start(), Passes::default());
    loop {
        let disks = client.get(DISKS)?;
        if passes.have_ended(&disks, only) {
            return Ok(disks);
        }
        progress.update(passes.sum("bytes"), passes.sum("entries_checked"), passes.sum("entries"));
        thread::sleep(POLL_INTERVAL);
    }
}

/// The passes that are waited for: the latest `scrub` of each node while its pass ran.
#[derive(Debug, Default)]
struct Passes(BTreeMap<String, Value>);

impl Passes {
    fn have_ended(&mut self, disks: &Value, only: Option<&str>) -> bool {
        let mut have_ended = true;
        for node in items(&disks["nodes"]).iter().filter(|node| only.is_none_or(|name| node["name"] == name)) {
            let scrub = &node["scrub"];
            let known = self.0.entry(text(&node["name"])).or_insert_with(|| scrub.clone());
            // A node may start another pass at once, which is not waited for.
            if !scrub["running"].is_null() && scrub["passes"].as_u64() <= known["passes"].as_u64() {
                known.clone_from(scrub);
                have_ended = false;
            } else if known["running"].is_object() {
                known["running"]["entries_checked"] = known["running"]["entries"].clone();
            }
        }
        have_ended
    }

    fn sum(&self, field: &str) -> u64 {
        self.0.values().filter_map(|scrub| scrub["running"][field].as_u64()).sum()
    }
}

fn shown(disks: &Value, format: Format) -> String {
    let nodes = match format {
        Format::Json => return format!("{disks:#}\n"),
        Format::Csv | Format::Tabs => output::list(items(&disks["nodes"]), &columns(&NODE_FIELDS), format),
        Format::Table => {
            let silent = items(&disks["silent"]).iter().map(|name| json!({"node": name, "scrub": "no answer"}));
            let rows: Vec<Value> = items(&disks["nodes"]).iter().map(row).chain(silent).collect();
            let table = output::list(&rows, &columns(&NODE_COLUMNS), format);
            format!("Nodes (damage is counted in batches of messages, since the node started)\n{table}")
        }
    };
    let lost = items(&disks["lost"]);
    if lost.is_empty() {
        return nodes;
    }
    let title = if format == Format::Table { "\nMessages that no replica can read\n" } else { "" };
    nodes + title + &output::list(lost, &titled(&LOST_COLUMNS, format), format)
}

/// Describes a node for the table.
fn row(node: &Value) -> Value {
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let (scrub, running) = (&node["scrub"], &node["scrub"]["running"]);
    let state = if running.is_null() {
        "idle".to_owned()
    } else {
        let percent = number(&running["entries_checked"]).saturating_mul(100) / number(&running["entries"]).max(1);
        format!("{} %, {} read", percent.min(100), progress::size(number(&running["bytes"])))
    };
    let last = match scrub["finished_at"].as_u64() {
        Some(time) => format!("{}, took {} s", progress::utc(time), number(&scrub["took_ms"]).div_ceil(1000)),
        None => "none yet".to_owned(),
    };
    json!({
        "node": node["name"], "scrub": state, "last scrub": last,
        "damaged": node["damaged"], "repaired": node["repaired"], "unrepaired": node["unrepaired"],
    })
}

/// Returns what needs an operator, one line each.
fn problems(disks: &Value) -> Vec<String> {
    let mut problems = Vec::new();
    if !items(&disks["lost"]).is_empty() {
        problems.push(format!(
            "messages that no replica can read: {}. They return if a copy is found; to give them up, run \
             'quorate ctl disks drop-lost QUEUE'",
            disks["lost_messages"]
        ));
    }
    if !items(&disks["silent"]).is_empty() {
        problems.push(format!("no answer was received from {}", visible(&text(&disks["silent"]))));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, passes: u64, checked: Option<u64>) -> Value {
        let running = checked.map(|checked| json!({"bytes": 2048, "entries_checked": checked, "entries": 200}));
        let scrub = json!({"passes": passes, "finished_at": 86_400_000, "took_ms": 1500, "running": running});
        json!({"name": name, "damaged": 3, "repaired": 2, "unrepaired": 1, "scrub": scrub})
    }

    #[test]
    fn the_status_shows_progress_silent_nodes_and_lost_messages() {
        let lost = json!({"vhost": "/", "queue": "q\u{1b}[2J", "group": 1, "messages": 10, "unanswered": ["c"]});
        let nodes = [node("a", 1, Some(50)), node("b", 1, None)];
        let disks = json!({"nodes": nodes, "silent": ["c"], "lost": [lost], "lost_messages": 10});
        let table = shown(&disks, Format::Table);
        for cell in ["25 %, 2.0 KiB read", "idle", "1970-01-02T00:00:00Z, took 2 s", "no answer", "q\\u001b[2J"] {
            assert!(table.contains(cell), "{cell} is not in {table}");
        }
        assert!(shown(&disks, Format::Tabs).contains("\na\t3\t2\t1\t1\t86400000\t1500\t50\t200\n"));
        assert_eq!(serde_json::from_str::<Value>(&shown(&disks, Format::Json)).unwrap(), disks);
        assert!(matches!(&problems(&disks)[..], [lost, silent] if lost.contains(": 10.") && silent.ends_with(" c")));
        assert_eq!(problems(&json!({"nodes": nodes, "silent": [], "lost": []})), [""; 0]);
    }

    #[test]
    fn the_wait_ends_with_the_passes_that_were_started() {
        let disks = |a: Value, b: Value| json!({"nodes": [a, b]});
        let mut passes = Passes::default();
        assert!(!passes.have_ended(&disks(node("a", 1, Some(0)), node("b", 4, Some(0))), None));
        assert!(!passes.have_ended(&disks(node("a", 2, Some(5)), node("b", 4, Some(100))), None));
        assert_eq!([passes.sum("entries_checked"), passes.sum("entries")], [300, 400]);
        assert!(passes.have_ended(&disks(node("a", 2, Some(9)), node("b", 5, None)), None));
        assert!(Passes::default().have_ended(&disks(node("a", 1, None), node("b", 1, Some(0))), Some("a")));
    }
}
