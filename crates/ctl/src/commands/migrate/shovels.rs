//! Aligns the definitions and the shovels of a migration with the queues that there are.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{
    Migration, copied,
    definitions::{self, Name, is_stream, name},
    expiry::Expiring,
};
use crate::{
    client::{Error, part},
    output::{items, text},
    terminal,
};

pub(super) const CLUSTER_ID: &str = "global-parameters/internal_cluster_id";
/// On the way back each queue has a fanout exchange, through which messages keep their routing key.
pub(super) const EXCHANGE_PREFIX: &str = "quorate-migrate.";
/// Bounds the duplicates after a failure, and the memory of many shovels.
const PREFETCH: u16 = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Forward,
    Back,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// A queue's messages come while it has a consumer here.
    OnDemand,
    Drain,
    Back,
}

pub(super) struct Synced {
    /// The queues and streams that were given a shovel.
    pub(super) queues: BTreeSet<Name>,
    pub(super) has_changed: bool,
}

impl Direction {
    pub(super) const ALL: [Direction; 2] = [Direction::Forward, Direction::Back];

    /// Returns the start of the names of its shovels.
    pub(super) fn prefix(self) -> &'static str {
        match self {
            Direction::Forward => "migrate: ",
            Direction::Back => "migrate back: ",
        }
    }

    /// Returns the direction of a parameter or a link that belongs to a migration.
    pub(super) fn of(item: &Value) -> Option<Self> {
        let name = item["name"].as_str().filter(|_| item["component"] == "shovel" || item["kind"] == "shovel")?;
        Direction::ALL.into_iter().find(|direction| name.starts_with(direction.prefix()))
    }
}

impl Phase {
    pub(super) fn direction(self) -> Direction {
        if self == Phase::Back { Direction::Back } else { Direction::Forward }
    }
}

impl Migration<'_> {
    /// Returns the direction of the migration that is running.
    pub(super) fn direction(&self) -> Result<Direction> {
        let links = self.new.get("quorate/links?columns=vhost,kind,name,state")?;
        let running = items(&links).iter().filter(|link| self.includes(&link["vhost"]) && link["state"] != "stopped");
        match Vec::from_iter(running.filter_map(Direction::of).collect::<BTreeSet<_>>())[..] {
            [direction] => Ok(direction),
            [] => bail!("no migration is running: `quorate ctl migrate start` begins one"),
            _ => bail!("virtual hosts are being moved in both directions: name one with --vhost"),
        }
    }

    /// Copies the definitions that are missing, and gives each queue its shovel for a phase.
    pub(super) fn sync(&self, phase: Phase) -> Result<Synced> {
        let (old, new) = self.definitions()?;
        let mut streams = self.streams(&old, &new)?;
        let mut present: BTreeMap<Name, &Value> =
            self.shovels(&new).map(|shovel| (name(shovel), &shovel["value"])).collect();
        let remote =
            |value: &Value| [&value["src-uri"], &value["dest-uri"]].into_iter().flat_map(items).map(text).collect();
        let in_use: Vec<String> = present.values().copied().next().map(remote).unwrap_or_default();
        if in_use.is_empty() {
            self.old.report_guess();
        }
        // A shovel that gets another address forgets its offset.
        if present.iter().any(|((vhost, _), value)| remote(value) != self.old.uris(vhost, &in_use)) {
            streams.advance(&self.new.get("quorate/links")?);
        }
        // This comes before the missing streams are declared, since nothing shows afterwards that they were missing.
        let is_outdated = |(vhost, _): &Name, value: &mut &Value| {
            value["dest-mark"].is_string() && streams.is_fresh(&(vhost.clone(), text(&value["src-queue"])))
        };
        let mut outdated = present.clone();
        outdated.retain(is_outdated);
        for shovel in outdated.keys() {
            self.delete_shovel(shovel)?;
            present.remove(shovel);
        }
        self.new.post_for("definitions", &streams.definitions())?;
        let expiring = Expiring::of([&old, &new]);
        let queues =
            if phase == Phase::Back { self.copy_back(&new, &old)? } else { self.copy_forward(&old, &new, &expiring)? };
        let wanted = queues.iter().map(|queue| {
            let of_stream = streams.settings(&name(queue), phase.direction()).filter(|_| is_stream(queue));
            let mut shovel = shovel(phase, &name(queue), &self.old.uris(&text(&queue["vhost"]), &in_use), of_stream);
            if phase == Phase::Back && expiring.includes(queue) {
                shovel["value"]["dest-keep-alive"] = queue["name"].clone();
            }
            shovel
        });
        let wanted: BTreeMap<Name, Value> = wanted.map(|shovel| (name(&shovel), shovel)).collect();
        for (shovel @ (vhost, name), value) in present.iter().filter(|(name, _)| !wanted.contains_key(name)) {
            // A stream's shovel keeps its offset, in case the direction changes again.
            if value["dest-mark"].is_string() && !name.starts_with(phase.direction().prefix()) {
                self.new.post_for(&format!("quorate/links/shovel/{}/{}/stop", part(vhost), part(name)), &json!({}))?;
            } else {
                self.delete_shovel(shovel)?;
            }
        }
        let has_changed = wanted.iter().any(|(name, shovel)| present.get(name) != Some(&&shovel["value"]));
        self.new.post_for("definitions?links=started", &json!({"parameters": Vec::from_iter(wanted.into_values())}))?;
        Ok(Synced { queues: queues.iter().map(name).collect(), has_changed })
    }

    pub(super) fn remove_shovels(&self) -> Result<()> {
        let (old, new) = self.definitions()?;
        let mut streams = self.streams(&old, &new)?;
        streams.advance(&self.new.get("quorate/links")?);
        self.new.post_for("definitions", &streams.definitions())?;
        self.release_holds(&new)?;
        self.shovels(&new).try_for_each(|shovel| self.delete_shovel(&name(shovel)))?;
        self.forget_copied(&new)?;
        let exchanges = items(&old["exchanges"]).iter().filter(|exchange| self.includes(&exchange["vhost"])).map(name);
        for (vhost, name) in exchanges.filter(|(_, name)| name.starts_with(EXCHANGE_PREFIX)) {
            self.old.delete(&format!("exchanges/{}/{}", part(&vhost), part(&name)))?;
        }
        Ok(())
    }

    fn delete_shovel(&self, (vhost, name): &Name) -> Result<()> {
        Ok(self.new.delete(&format!("parameters/shovel/{}/{}", part(vhost), part(name)), None)?)
    }

    pub(super) fn shovels<'a>(&self, definitions: &'a Value) -> impl Iterator<Item = &'a Value> {
        items(&definitions["parameters"])
            .iter()
            .filter(|item| self.includes(&item["vhost"]) && Direction::of(item).is_some())
    }

    /// Returns the queues whose messages are to be moved. One that this cluster has refused is among them, so that its
    /// shovel fails and the migration cannot finish without it.
    fn copy_forward(&self, old: &Value, new: &Value, expiring: &Expiring) -> Result<Vec<Value>> {
        let wanted = definitions::movable(old, self.vhost);
        let mut missing = copied::to_copy(&wanted, new);
        if let Some(parameters) = missing["parameters"].as_array_mut() {
            parameters.extend(expiring.holds(items(&wanted["queues"])));
        }
        // The old cluster's own links would take messages from systems that it still serves.
        match self.new.post_for("definitions?links=stopped", &missing) {
            Err(Error::Failed { status: 400, reason }) => terminal::complain(&format!("Warning: {reason}")),
            imported => drop(imported?),
        }
        self.record_copied(&wanted)?;
        Ok(items(&wanted["queues"]).to_vec())
    }

    /// Does the same for the queues, exchanges and bindings of the virtual hosts that RabbitMQ has.
    fn copy_back(&self, new: &Value, old: &Value) -> Result<Vec<Value>> {
        let (all, vhosts) = (definitions::movable(new, self.vhost), items(&old["vhosts"]));
        let vhosts: BTreeSet<_> = vhosts.iter().map(|vhost| text(&vhost["name"])).collect();
        let with_queues: BTreeSet<_> = items(&all["queues"]).iter().map(|queue| text(&queue["vhost"])).collect();
        if let Some(vhost) = with_queues.difference(&vhosts).next() {
            bail!("RabbitMQ has no virtual host '{vhost}': create it there, or name another with --vhost");
        }
        let [queues, mut exchanges, mut bindings] = ["queues", "exchanges", "bindings"].map(|section| {
            Vec::from_iter(items(&all[section]).iter().filter(|item| vhosts.contains(&text(&item["vhost"]))).cloned())
        });
        for (vhost, queue) in queues.iter().map(name) {
            let exchange = prefixed(EXCHANGE_PREFIX, &queue);
            exchanges.push(json!({
                "vhost": vhost, "name": exchange, "type": "fanout", "durable": true, "auto_delete": false,
                "internal": false, "arguments": {},
            }));
            bindings.push(json!({
                "vhost": vhost, "source": exchange, "destination": queue, "destination_type": "queue",
                "routing_key": "", "arguments": {},
            }));
        }
        self.old.import(&definitions::missing(
            &json!({"queues": queues, "exchanges": exchanges, "bindings": bindings}),
            old,
        ))?;
        Ok(queues)
    }
}

/// Returns the parameter of the shovel for a queue or a stream. Only its remote end has a list of URIs.
fn shovel(phase: Phase, (vhost, name): &Name, remote: &[String], of_stream: Option<Value>) -> Value {
    let local = format!("amqp:///{}", part(vhost));
    let mut value = if phase == Phase::Back {
        json!({"src-uri": local, "dest-uri": remote, "dest-exchange": prefixed(EXCHANGE_PREFIX, name)})
    } else {
        json!({
            "src-uri": remote, "src-on-demand": phase == Phase::OnDemand && of_stream.is_none(),
            "dest-uri": local, "dest-queue": name, "dest-predeclared": true, "dest-keep-routing": true,
        })
    };
    let common =
        json!({"src-queue": name, "src-predeclared": true, "src-prefetch-count": PREFETCH, "reconnect-delay": 2});
    let of_kind = of_stream.unwrap_or_else(|| {
        // The consumers that have not moved yet go first. Any type but `stream` spares the shovel a try with an offset.
        json!({"src-consumer-args": {"x-priority": -1}, "src-queue-args": {"x-queue-type": "classic"}})
    });
    [common, of_kind].iter().filter_map(Value::as_object).flatten().for_each(|(key, field)| value[key] = field.clone());
    json!({"vhost": vhost, "component": "shovel", "name": prefixed(phase.direction().prefix(), name), "value": value})
}

/// Returns a name of at most 255 bytes that no other queue gets.
pub(super) fn prefixed(prefix: &str, queue: &str) -> String {
    if prefix.len() + queue.len() <= 255 {
        format!("{prefix}{queue}")
    } else {
        format!("{prefix}{queue:.40} {:x}", Sha256::digest(queue))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_stay_apart_and_fit() {
        let [one, other] = ["a", "b"].map(|last| prefixed(EXCHANGE_PREFIX, &("𝄞".repeat(63) + last)));
        assert!(one != other && one.len() <= 255);
    }

    #[test]
    fn a_streams_shovel_is_the_same_until_the_end() {
        let stream = ("/".to_owned(), "s".to_owned());
        let [start, finish, back] =
            [Phase::OnDemand, Phase::Drain, Phase::Back].map(|phase| shovel(phase, &stream, &[], Some(json!({}))));
        assert_eq!(start, finish);
        assert_eq!([&start, &back].map(Direction::of), Direction::ALL.map(Some));
    }
}
