//! `quorate ctl audit verify`: reports stored messages that a replica cannot read, or whose copies differ.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use clap::Subcommand;
use serde_json::{Value, json};

use crate::{
    client::Client,
    output::{self, Format, columns, items, text},
    terminal,
};

const COLUMNS: [&str; 7] =
    ["nodes", "group", "entry", "message.exchange", "message.routing_key", "message.sender.user", "kind"];

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Audit {
    /// Compares all stored messages between their replicas; fails if one is altered or damaged, or a node does not answer
    Verify,
}

/// The sum of all pages of an audit.
#[derive(Debug, Default)]
struct Report {
    compared: u64,
    alone: u64,
    /// Messages whose readable copies differ.
    altered: Vec<Value>,
    /// Entries that a replica cannot read.
    damaged: Vec<Value>,
    silent: BTreeSet<String>,
}

pub(super) fn verify(client: &Client, format: Format) -> Result<String> {
    let (mut report, mut next) = (Report::default(), Some(String::new()));
    while let Some(query) = next {
        let page = client.get(&format!("quorate/audit?{query}"))?;
        report.add(&page);
        next = page["next"].as_str().map(str::to_owned);
    }
    let problems = report.problems();
    if problems.is_empty() {
        return Ok(report.shown(format));
    }
    if report.has_findings() {
        terminal::print(&report.shown(format));
    }
    bail!(problems.join("\n"))
}

impl Report {
    fn add(&mut self, page: &Value) {
        self.compared += page["compared"].as_u64().unwrap_or(0);
        self.alone += page["alone"].as_u64().unwrap_or(0);
        self.altered.extend_from_slice(items(&page["altered"]));
        for mut entry in items(&page["damaged"]).iter().cloned() {
            entry["kind"] = json!("unreadable");
            self.damaged.push(entry);
        }
        self.silent.extend(items(&page["silent"]).iter().map(text));
    }

    fn has_findings(&self) -> bool {
        !self.altered.is_empty() || !self.damaged.is_empty()
    }

    fn shown(&self, format: Format) -> String {
        if format != Format::Table {
            return output::list(&[&self.altered[..], &self.damaged].concat(), &columns(&COLUMNS), format);
        }
        if !self.has_findings() {
            let Report { compared, alone, .. } = self;
            return format!(
                "{compared} batches of messages are the same on their replicas; {alone} had no second copy\n"
            );
        }
        let mut shown = String::new();
        if !self.altered.is_empty() {
            shown += &output::list(&self.altered, &columns(&COLUMNS), format);
        }
        if !self.damaged.is_empty() {
            shown += &self.damage_table();
        }
        shown
    }

    /// Counts the damaged entries by node and group, since one bad file can hold thousands.
    fn damage_table(&self) -> String {
        let mut counts = BTreeMap::<_, u64>::new();
        for entry in &self.damaged {
            for node in items(&entry["nodes"]) {
                *counts.entry((text(node), entry["group"].as_u64())).or_default() += 1;
            }
        }
        let row = |((node, group), count)| json!({"node": node, "group": group, "unreadable batches": count});
        let rows: Vec<Value> = counts.into_iter().map(row).collect();
        output::list(&rows, &columns(&["node", "group", "unreadable batches"]), Format::Table)
    }

    /// Returns what is wrong and what to do about it, one line for each kind of finding.
    fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !self.damaged.is_empty() {
            problems.push(format!(
                "{} batches of messages are unreadable on the nodes above, and are being repaired from other replicas: \
                 see 'quorate ctl disks status', and keep the data of every node",
                self.damaged.len()
            ));
        }
        let without_copy = self.damaged.iter().filter(|entry| entry["readable"] == 0).count();
        if without_copy > 0 {
            problems.push(format!(
                "{without_copy} of them have no readable copy on the nodes that answered: unless one is found, their \
                 messages are reported as lost"
            ));
        }
        let undecodable = self.altered.iter().filter(|finding| finding["kind"] == "undecodable").count();
        if undecodable > 0 {
            // After any other finding, the node may hold the only good copy of something else.
            let is_all = undecodable == self.altered.len() && self.damaged.is_empty() && self.silent.is_empty();
            let is_one_node =
                self.altered.iter().all(|finding| finding["nodes"] == json!([self.altered[0]["nodes"][0]]));
            let advice = if is_all && is_one_node {
                "stop that node, and let it rejoin with an empty data directory"
            } else {
                "take no node's data away until the audit shows that the others have a good copy of everything"
            };
            problems.push(format!(
                "stored messages cannot be decoded on the nodes marked 'undecodable', but can on another replica: {advice}"
            ));
        }
        if undecodable < self.altered.len() {
            problems.push(
                "stored messages differ between replicas, and nothing shows which copy is the original: the nodes above \
                 are only outside the majority. Check the messages with their sender before you replace a node's data"
                    .to_owned(),
            );
        }
        if !self.silent.is_empty() {
            let silent = Vec::from_iter(self.silent.iter().cloned()).join(", ");
            problems.push(format!("the messages on {silent} were not compared: no answer was received"));
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EMPTY_A_NODE: &str = "empty data directory";

    fn report(page: &Value) -> Report {
        let mut report = Report::default();
        report.add(page);
        report
    }

    fn advice(page: &Value) -> String {
        report(page).problems().join("\n")
    }

    fn damaged(entry: u64, readable: u64) -> Value {
        json!({"nodes": ["a", "c"], "group": 1, "entry": entry, "readable": readable})
    }

    #[test]
    fn damage_is_counted_for_people_and_listed_for_programs() {
        let report = report(&json!({"damaged": (0..3000).map(|entry| damaged(entry, 1)).collect::<Value>()}));
        let table = report.shown(Format::Table);
        assert!(table.lines().count() < 10 && table.matches("3000").count() == 2, "{table}");
        assert_eq!(report.shown(Format::Tabs).lines().nth(3000), Some("a, c\t1\t2999\t\t\t\tunreadable"));
    }

    #[test]
    fn damage_is_left_to_the_repair() {
        let some = advice(&json!({"damaged": [damaged(1, 1)]}));
        assert!(some.contains("ctl disks status") && !some.contains(EMPTY_A_NODE) && !some.contains("lost"), "{some}");
        let all = advice(&json!({"damaged": [damaged(1, 1), damaged(2, 0)]}));
        assert!(all.contains("1 of them have no readable copy") && !all.contains(EMPTY_A_NODE), "{all}");
    }

    #[test]
    fn a_node_is_to_be_emptied_only_on_evidence_against_it_alone() {
        let finding = |node: &str, kind: &str| json!({"nodes": [node], "kind": kind});
        let undecodable = finding("b", "undecodable");
        assert!(advice(&json!({"altered": [undecodable]})).contains(EMPTY_A_NODE));
        for page in [
            json!({"altered": [undecodable], "damaged": [damaged(1, 1)]}),
            json!({"altered": [undecodable], "silent": ["a"]}),
            json!({"altered": [undecodable, finding("a", "undecodable")]}),
            json!({"altered": [undecodable, finding("b", "differs")]}),
        ] {
            assert!(!advice(&page).contains(EMPTY_A_NODE), "{page}");
        }
        // Older nodes give no kind.
        let differs = advice(&json!({"altered": [{"nodes": ["b"]}]}));
        assert!(differs.contains("nothing shows which") && !differs.contains(EMPTY_A_NODE), "{differs}");
    }
}
