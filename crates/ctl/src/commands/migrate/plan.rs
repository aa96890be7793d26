//! Finds out what a migration would move, and what it would not.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use anyhow::Result;
use api_documents::{Node, NodeReport, definitions::OPERATOR_POLICY};
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{self, Name},
    differences,
    documents::{Checked, Definitions, Limits, Overview, Queue, read},
    header_bindings, holds,
    policies::{Kind, Policies},
    shovels::Direction,
    status::{CONNECTIONS, Client, QUEUES, ROWS_MAX},
};
use crate::{
    output::{self, Format, columns},
    terminal::visible,
};

const MIB: u64 = 1024 * 1024;
/// The most shovels of one node that share a connection.
const SHOVELS_PER_CONNECTION: usize = 2000;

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
        let (mut old, mut findings) = (self.old.exported()?, Findings::default());
        for (kind, policy) in self.old.translate(&mut old).iter().filter(|(_, policy)| self.includes(&policy.vhost)) {
            findings.add(
                "RabbitMQ skips it for queue types that lack one of its keys: each other type gets a copy of its own",
                in_vhost(if *kind == Kind::Operator { OPERATOR_POLICY } else { "policy" }, &policy.name, &policy.vhost),
            );
        }
        let new = self.new_definitions()?;
        let wanted = self.wanted(&old, &new);
        let missing = super::copied::to_copy(Direction::Forward, &wanted, &new, &new);
        self.check_definitions(&wanted, &missing, &new, &mut findings)?;
        check_exchanges(&wanted, &mut findings);
        let moved = self.check_queues(&old, &new, &missing, &mut findings)?;
        let clients = self.clients(&self.old.get(CONNECTIONS)?)?;

        check_listeners(&self.old.overview, &read("overview", &self.new.get("overview")?)?, &mut findings);
        let messages: u64 = moved.iter().filter_map(|queue| queue.messages).sum();
        let bytes: u64 = moved.iter().filter_map(|queue| queue.message_bytes).sum();
        let nodes: Vec<Node> = read("list of nodes", &self.new.get("nodes")?)?;
        check_disks(&nodes, bytes, &mut findings);
        self.check_limits(&moved, &clients, nodes.len(), &mut findings)?;
        let (counts, version) = (definitions::counts(&missing), &self.old.overview.rabbitmq_version);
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

    fn check_definitions(
        &self,
        wanted: &Definitions,
        missing: &Definitions,
        new: &Definitions,
        findings: &mut Findings,
    ) -> Result<()> {
        let checked: Checked =
            read("check of the definitions", &self.new.post_for("definitions-check", &missing.to_json())?)?;
        for refused in checked.refused {
            findings.add("Not copied: this cluster refuses it", format!("{}: {}", refused.item, refused.reason.trim()));
        }
        checked.warnings.into_iter().for_each(|warning| findings.add("Warnings of the import", warning));
        for item in definitions::differing(wanted, new) {
            let (section, (vhost, name)) = (item.section(), item.place());
            findings.add(
                "Not copied: this cluster has it with other settings or another password hash, and keeps those",
                vhost.map_or_else(|| format!("{section} '{name}'"), |vhost| in_vhost(section, name, vhost)),
            );
        }
        for link in missing.parameters.iter().filter(|one| matches!(&*one.component, "shovel" | "federation-upstream"))
        {
            findings.add(
                "Copied but stopped: `quorate ctl links start` starts it",
                in_vhost(&link.component, &link.name, &link.vhost),
            );
        }
        for policy in missing.policies.iter().filter(|one| one.rule.definition.get("max-priority") == Some(&json!(0))) {
            findings.add(
                "Added, so that queues that ignore priorities on RabbitMQ keep their order",
                in_vhost("policy", &policy.name, &policy.vhost),
            );
        }
        let own = wanted.permissions.iter().filter(|one| one.user == self.old.user);
        let permitted = own.filter(|one| !matches!(&*one.read, "" | "^$")).map(|one| &one.vhost);
        let used: BTreeSet<_> = wanted.queues.iter().map(|queue| &queue.vhost).collect();
        for vhost in used.difference(&permitted.collect()) {
            findings.add(
                format!("Cannot be read: user '{}' has no read permission there", self.old.user),
                format!("vhost '{vhost}'"),
            );
        }
        Ok(())
    }

    /// Returns the queues and streams that would be moved.
    fn check_queues(
        &self,
        old: &Definitions,
        new: &Definitions,
        missing: &Definitions,
        findings: &mut Findings,
    ) -> Result<Vec<Queue>> {
        let policies = Policies::of(new).with(missing);
        let streams = self.streams(old, new, self.old.offers_streams(&self.addresses(&self.shovels(new)?)))?;
        let delays = self.delay_queues(Direction::Forward, old)?;
        let here: Vec<Queue> = read("list of queues", &self.new.get(QUEUES)?)?;
        let filled: BTreeSet<Name> = here.iter().filter(|one| one.messages > Some(0)).map(Queue::key).collect();
        let mut moved = Vec::new();
        for queue in self.old.queues()?.iter().filter(|queue| self.includes(&queue.vhost)) {
            let mut add = |remark: &str| {
                findings.add(
                    remark,
                    in_vhost(if queue.is_stream() { "stream" } else { "queue" }, &queue.name, &queue.vhost),
                )
            };
            if let Some(why) = definitions::why_left(queue, &self.skipped) {
                add(&format!("Not moved: {why}"));
                continue;
            }
            moved.push(queue.clone());
            let name = queue.key();
            if !queue.is_stream() {
                differences::of_queue(queue, &policies, self.old.fifo(), delays.contains(&name))
                    .into_iter()
                    .for_each(add);
                continue;
            }
            if filled.contains(&name) && streams.is_fresh(&name) {
                add("Has messages in this cluster already: the whole stream would be appended to them");
            }
            differences::of_stream(queue, &policies, streams.uses_stream_protocol(&name)).into_iter().for_each(add);
        }
        Ok(moved)
    }

    /// Compares what the shovels need with RabbitMQ's limits for virtual hosts and for the migration's user.
    fn check_limits(&self, moved: &[Queue], clients: &[Client], nodes: usize, findings: &mut Findings) -> Result<()> {
        let mut by_vhost: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for queue in moved {
            by_vhost.entry(queue.vhost.clone()).or_default().push(queue);
        }
        let connections = |queues: &Vec<&Queue>| {
            let streams = queues.iter().filter(|queue| queue.is_stream()).count();
            queues.len().min(nodes + streams + queues.len() / SHOVELS_PER_CONNECTION)
        };
        let mut check = |limits: &Limits, owner: &str, key: &str, needed: usize| {
            let Some(limit) = limits.value.get(key).and_then(Value::as_u64) else { return };
            let owners = clients.iter().map(|client| if owner == "vhost" { &client.vhost } else { &client.user });
            let used = owners.filter(|name| name.as_ref() == Some(&limits.owner)).count();
            if u64::try_from(used + needed).is_ok_and(|sum| sum >= limit) {
                findings.add(
                    format!("Raise {key} on RabbitMQ: the shovels would leave no room for clients"),
                    format!("{owner} '{}' allows {limit}, and they need up to {needed}", limits.owner),
                );
            }
        };
        let limits_at = |path| read::<Vec<Limits>>(&format!("{path} of --from"), &self.old.get(path)?);
        for limits in &limits_at("vhost-limits")? {
            if let Some(queues) = by_vhost.get(&limits.owner) {
                check(limits, "vhost", "max-connections", connections(queues));
            }
        }
        for limits in limits_at("user-limits")?.iter().filter(|limits| limits.owner == self.old.user) {
            check(limits, "user", "max-connections", by_vhost.values().map(connections).sum());
            check(limits, "user", "max-channels", moved.len());
        }
        Ok(())
    }
}

fn check_exchanges(wanted: &Definitions, findings: &mut Findings) {
    for (vhost, name) in header_bindings::uncertain(wanted) {
        findings.add(
            "Has bindings with values that are not texts, whose types are not exported. A copy may match other \
             messages, and its client may be unable to unbind it: let the clients bind again",
            in_vhost("exchange", &name, &vhost),
        );
    }
    let policies = Policies::of(wanted);
    for exchange in &wanted.exchanges {
        let mut add = |remark| findings.add(remark, in_vhost("exchange", &exchange.name, &exchange.vhost));
        match exchange.kind.as_str() {
            "x-delayed-message" => add("`finish` waits until its delayed messages are due, unless --skip names it"),
            "x-recent-history" => add("Not moved: messages that are still inside the exchange at `finish`"),
            "x-consistent-hash" | "x-modulus-hash" => {
                add("Maps keys to other queues in this cluster: if order matters, drain its queues first")
            }
            _ => {}
        }
        if exchange.auto_delete && !holds::can_be_held(exchange, &policies) {
            add("Is deleted on RabbitMQ with its last binding: move its publishers together with its consumers");
        }
    }
}

fn check_disks(nodes: &[Node], bytes: u64, findings: &mut Findings) {
    for node in nodes {
        let Some(NodeReport { disk_free: Some(free @ 1..), disk_free_limit: Some(limit), .. }) = node.report else {
            continue;
        };
        let room = free.saturating_sub(limit);
        if room < bytes {
            findings
                .add("Too little disk for the backlog", format!("node '{}' has {} MiB free", node.name, room / MIB));
        }
    }
}

/// Compares the listeners in the overviews of both clusters.
fn check_listeners(old: &Overview, new: &Overview, findings: &mut Findings) {
    for (protocol, settings, left) in OPTIONAL {
        let listens = |overview: &Overview| overview.listeners.iter().any(|one| one.protocol.contains(protocol));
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

fn in_vhost(kind: &str, name: &str, vhost: &str) -> String {
    format!("{kind} '{name}' in vhost '{vhost}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_protocols_need_a_listener_and_mqtt_leaves_its_retained_messages() {
        let remarks = |protocols: [&str; 2]| {
            let [old, new] =
                protocols.map(|protocol| read("overview", &json!({"listeners": [{"protocol": protocol}]})).unwrap());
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
