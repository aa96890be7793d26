//! Finds out what a migration would move, and what it would not.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{self, Name, is_stream, name},
    status::{CONNECTIONS, QUEUES, ROWS_MAX},
};
use crate::{
    output::{self, Format, columns, items, text},
    terminal::visible,
};

const MIB: u64 = 1024 * 1024;

/// The protocols that are off by default: a part of their listeners' names, the settings, and what stays behind.
const OPTIONAL: &[(&str, &str, Option<&str>)] = &[
    ("mqtt", "listen.mqtt or listen.mqtts", Some("retained messages and wills")),
    ("stomp", "listen.stomp or listen.stomps", None),
];

/// The objects that each remark concerns.
#[derive(Default)]
struct Findings(BTreeMap<String, Vec<String>>);

impl Findings {
    fn add(&mut self, remark: impl Into<String>, object: impl Into<String>) {
        self.0.entry(remark.into()).or_default().push(object.into());
    }
}

impl Migration<'_> {
    pub(super) fn plan(&self, format: Format) -> Result<String> {
        let ((old, new), mut findings) = (self.definitions()?, Findings::default());
        let wanted = definitions::movable(&old, self.vhost);
        let missing = super::copied::to_copy(&wanted, &new);
        self.check_definitions(&wanted, &missing, &new, &mut findings)?;
        let moved = self.check_queues(&new, &mut findings)?;
        let clients = self.clients(&self.old.get(CONNECTIONS)?);

        check_listeners(&self.old.overview, &self.new.get("overview")?, &mut findings);
        let [messages, bytes] =
            ["messages", "message_bytes"].map(|field| moved.iter().filter_map(|queue| queue[field].as_u64()).sum());
        self.check_room(moved.len(), bytes, &mut findings)?;
        let (counts, version) = (definitions::counts(&missing), text(&self.old.overview["rabbitmq_version"]));
        let rows = findings.0.iter().flat_map(|(remark, objects)| {
            objects.iter().map(move |object| json!({"object": object, "remark": remark}))
        });
        Ok(match format {
            Format::Json => {
                let plan = json!({
                    "rabbitmq_version": version, "queues": moved.len(), "messages": messages, "bytes": bytes,
                    "clients": clients.len(), "definitions": Value::from_iter(counts), "findings": Value::from_iter(rows),
                });
                format!("{plan:#}\n")
            }
            Format::Csv | Format::Tabs => output::list(&Vec::from_iter(rows), &columns(&["object", "remark"]), format),
            Format::Table => {
                let counts: Vec<_> = counts.iter().map(|(section, count)| format!("{section} {count}")).collect();
                let mut text = format!("RabbitMQ {version}, connected clients: {}\n", clients.len());
                writeln!(
                    text,
                    "Definitions to add: {}",
                    if counts.is_empty() { "none".to_owned() } else { counts.join(", ") }
                )?;
                writeln!(
                    text,
                    "Queues and streams to move: {}, with {messages} messages ({} MiB in queues)",
                    moved.len(),
                    bytes.div_ceil(MIB)
                )?;
                for (remark, objects) in &findings.0 {
                    writeln!(text, "\n{}", visible(remark))?;
                    objects.iter().take(ROWS_MAX).try_for_each(|object| writeln!(text, "  {}", visible(object)))?;
                    if objects.len() > ROWS_MAX {
                        writeln!(text, "  and {} more; --format json lists all", objects.len() - ROWS_MAX)?;
                    }
                }
                text
            }
        })
    }

    fn check_definitions(&self, wanted: &Value, missing: &Value, new: &Value, findings: &mut Findings) -> Result<()> {
        let checked = self.new.post_for("definitions-check", missing)?;
        for refused in items(&checked["refused"]) {
            findings.add(
                "Not copied: this cluster refuses it",
                format!("{}: {}", text(&refused["item"]), text(&refused["reason"]).trim()),
            );
        }
        items(&checked["warnings"]).iter().for_each(|warning| findings.add("Warnings of the import", text(warning)));
        for (section, item) in definitions::differing(wanted, new) {
            findings.add(
                "Not copied: this cluster has it with other settings or another password hash, and keeps those",
                described(section, item),
            );
        }
        for link in items(&missing["parameters"])
            .iter()
            .filter(|one| one["component"] == "shovel" || one["component"] == "federation-upstream")
        {
            findings.add(
                "Copied but stopped: `quorate ctl links start` starts it",
                described(&text(&link["component"]), link),
            );
        }
        for exchange in items(&wanted["exchanges"])
            .iter()
            .filter(|one| one["type"] == "x-delayed-message" || one["type"] == "x-recent-history")
        {
            findings.add(
                "Not moved: messages that are still inside the exchange at `finish`",
                described("exchange", exchange),
            );
        }
        for exchange in items(&wanted["exchanges"]).iter().filter(|one| one["type"] == "x-consistent-hash") {
            findings.add(
                "Maps keys to other queues in this cluster: if order matters, drain its queues first",
                described("exchange", exchange),
            );
        }
        let permitted = items(&wanted["permissions"])
            .iter()
            .filter(|one| one["user"] == *self.old.user && one["read"] != "" && one["read"] != "^$")
            .map(|one| text(&one["vhost"]));
        let used: BTreeSet<_> = items(&wanted["queues"]).iter().map(|queue| text(&queue["vhost"])).collect();
        for vhost in used.difference(&permitted.collect()) {
            findings.add(
                format!("Cannot be read: user '{}' has no read permission there", self.old.user),
                format!("vhost '{vhost}'"),
            );
        }
        Ok(())
    }

    /// Returns the queues and streams that would be moved.
    fn check_queues(&self, new: &Value, findings: &mut Findings) -> Result<Vec<Value>> {
        let linked: BTreeSet<Name> =
            self.shovels(new).map(|one| (text(&one["vhost"]), text(&one["value"]["src-queue"]))).collect();
        let filled: BTreeSet<Name> =
            items(&self.new.get(QUEUES)?).iter().filter(|one| one["messages"].as_u64() > Some(0)).map(name).collect();
        let mut moved = Vec::new();
        for queue in items(&self.old.queues()?).iter().filter(|queue| self.includes(&queue["vhost"])) {
            let mut add = |remark: &str| {
                findings.add(remark, described(if is_stream(queue) { "stream" } else { "queue" }, queue))
            };
            let setting = |key: &str| {
                queue["arguments"].get(format!("x-{key}")).or_else(|| queue["effective_policy_definition"].get(key))
            };
            if let Some(why) = definitions::why_left(queue) {
                add(&format!("Not moved: {why}"));
                continue;
            }
            moved.push(queue.clone());
            if setting("message-ttl").is_some() {
                add(
                    "The TTL of its messages starts again when they are moved, so a delay by dead-lettering gets longer",
                );
            }
            if is_stream(queue) {
                add(
                    "Not moved: stored offsets and publishing ids. Messages are copied in AMQP 0-9-1, and get new offsets and times",
                );
                if filled.contains(&name(queue)) && !linked.contains(&name(queue)) {
                    add("Has messages in this cluster already: the whole stream would be appended to them");
                }
            } else if setting("single-active-consumer").is_some_and(|value| value == true) {
                add("Has a single active consumer: each cluster chooses its own, so move all its consumers at once");
            } else if setting("max-length").or_else(|| setting("max-length-bytes")).is_some()
                && setting("overflow").is_none_or(|value| value == "drop-head")
            {
                add("Drops messages if the backlogs of both clusters together exceed its length limit");
            }
        }
        Ok(moved)
    }

    fn check_room(&self, shovels: usize, bytes: u64, findings: &mut Findings) -> Result<()> {
        let room = |node: &Value, total: &str, used: &str| {
            Some(node[total].as_u64().filter(|total| *total > 0)?.saturating_sub(node[used].as_u64()?))
        };
        for node in items(&self.new.get("nodes")?) {
            if let Some(free) = room(node, "disk_free", "disk_free_limit").filter(|free| *free < bytes) {
                findings.add(
                    "Too little disk for the backlog",
                    format!("node '{}' has {} MiB free", text(&node["name"]), free / MIB),
                );
            }
        }
        for node in items(&self.old.get("nodes")?) {
            if let Some(free) =
                room(node, "fd_total", "fd_used").filter(|free| usize::try_from(*free).is_ok_and(|free| free < shovels))
            {
                let remark =
                    "Too few file descriptors for one connection for each queue: raise the limit, or use --vhost";
                findings.add(remark, format!("node '{}' has {free} free", text(&node["name"])));
            }
        }
        Ok(())
    }
}

/// Compares the listeners in the overviews of both clusters.
fn check_listeners(old: &Value, new: &Value, findings: &mut Findings) {
    for (protocol, settings, left) in OPTIONAL {
        let listens = |overview: &Value| {
            items(&overview["listeners"]).iter().any(|one| text(&one["protocol"]).contains(protocol))
        };
        if listens(old) {
            if let Some(left) = left {
                findings.add(format!("Not moved: {left}"), protocol.to_uppercase());
            }
            if !listens(new) {
                findings.add(format!("Cannot connect until {settings} is set"), protocol.to_uppercase());
            }
        }
    }
}

fn described(kind: &str, item: &Value) -> String {
    let name = text(item.get("name").unwrap_or_else(|| &item["user"]));
    item["vhost"]
        .as_str()
        .map_or_else(|| format!("{kind} '{name}'"), |vhost| format!("{kind} '{name}' in vhost '{vhost}'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_protocols_need_a_listener_and_mqtt_leaves_its_retained_messages() {
        let remarks = |protocols: [&str; 2]| {
            let [old, new] = protocols.map(|protocol| json!({"listeners": [{"protocol": protocol}]}));
            let mut findings = Findings::default();
            check_listeners(&old, &new, &mut findings);
            Vec::from_iter(findings.0.into_keys())
        };
        assert!(remarks(["amqp", "amqp"]).is_empty());
        assert!(remarks(["stomp", "stomp"]).is_empty());
        assert!(remarks(["stomp", "amqp"])[0].starts_with("Cannot connect until listen.stomp"));
        assert_eq!(remarks(["mqtt", "mqtt/ssl"]), ["Not moved: retained messages and wills"]);
        assert!(remarks(["http/web-mqtt", "amqp"])[0].starts_with("Cannot connect until listen.mqtt"));
    }
}
