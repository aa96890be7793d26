//! The parameter of the shovel for one queue or stream.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::Name,
    documents::{Parameter, Queue, ShovelSettings, read},
    expiry::Expiring,
    old::Addresses,
    policies::Policies,
    shovels::{Clients, Direction, PREFIX, Phase, prefixed},
    streams::Streams,
};
use crate::{client::part, terminal::visible};

/// Bounds the duplicates after a failure, and the memory of many shovels.
const PREFETCH: u16 = 500;

/// The facts from which the shovels of a phase follow.
pub(super) struct Setting {
    pub(super) phase: Phase,
    pub(super) clients: Clients,
    pub(super) addresses: Addresses,
    pub(super) streams: Streams,
    pub(super) expiring: Expiring,
    /// The queues that no policy keeps from expiring on RabbitMQ, each with its time in milliseconds.
    pub(super) old_expiries: BTreeMap<Name, u64>,
    pub(super) delays: BTreeSet<Name>,
    /// The destination's policies.
    pub(super) policies: Policies,
}

impl Setting {
    /// Returns whether a queue's messages are safer with the consumers of the source than without any at the destination.
    fn defers(&self, target: &Queue) -> bool {
        let can_expire = self.phase == Phase::Back
            && (self.old_expiries.contains_key(&target.key()) || target.has_argument("x-expires"));
        self.clients == Clients::Remain && (can_expire || self.policies.has(target, "message-ttl"))
    }
}

impl Migration<'_> {
    /// Returns the parameter of the shovel for a queue or a stream, if it has one in this phase.
    pub(super) fn shovel(&self, setting: &Setting, source: &Queue, target: &Queue) -> Result<Option<Parameter>> {
        let key = source.key();
        let (vhost, queue) = &key;
        let direction = setting.phase.direction();
        if direction == Direction::Back && setting.delays.contains(&key) {
            return Ok(None);
        }
        let mut value = match setting.streams.settings(&key, direction) {
            Some(settings) if source.is_stream() => settings,
            _ => self.queue_settings(setting, source, target),
        };
        let mut addresses = &setting.addresses.stream;
        if !read::<ShovelSettings>("record of a stream", &value)?.uses_stream_protocol() {
            addresses = &setting.addresses.amqp;
            self.add_amqp_settings(&mut value, queue, direction);
        }
        ensure!(
            !addresses.is_empty(),
            "stream '{}' was copied by the stream protocol: give RabbitMQ's address with --stream",
            visible(queue)
        );
        let [local, remote] =
            if direction == Direction::Back { ["src-uri", "dest-uri"] } else { ["dest-uri", "src-uri"] };
        value[local] = format!("amqp:///{}", part(vhost)).into();
        value[remote] = self.old.uris(vhost, addresses).into();
        value["src-queue"] = source.name.clone().into();
        value["reconnect-delay"] = 2.into();
        Ok(Some(Parameter::new(vhost, "shovel", &prefixed(direction.prefix(), queue), value)))
    }

    fn queue_settings(&self, setting: &Setting, source: &Queue, target: &Queue) -> Value {
        // The consumers that have not moved yet go first. Any type but `stream` spares the shovel a try with an offset.
        let mut value = json!({"src-consumer-args": {"x-priority": -1}, "src-queue-args": {"x-queue-type": "classic"}});
        let is_back = setting.phase == Phase::Back;
        let is_deferred = setting.defers(target);
        if setting.phase == Phase::OnDemand || is_deferred || setting.delays.contains(&target.key()) {
            value["src-on-demand"] = true.into();
        }
        if is_back && (is_deferred || setting.expiring.includes(target)) {
            value["dest-keep-alive"] = target.name.clone().into();
        }
        if let Some(expires_ms) = setting.old_expiries.get(&source.key()).filter(|_| !is_back) {
            value["src-expires"] = (*expires_ms).into();
            if source.queue_type() == "quorum" {
                value["src-queue-args"]["x-queue-type"] = "quorum".into();
            }
        }
        for key in ["max-length", "max-length-bytes"] {
            if let Some(limit) = setting.policies.limit(target, key) {
                value[format!("dest-{key}")] = limit.into();
                if is_back {
                    value["dest-keep-alive"] = target.name.clone().into();
                }
            }
        }
        value
    }

    fn add_amqp_settings(&self, value: &mut Value, queue: &str, direction: Direction) {
        value["src-predeclared"] = true.into();
        value["src-prefetch-count"] = PREFETCH.into();
        value["share-connection"] = true.into();
        if direction == Direction::Back {
            // Through a fanout exchange, messages keep their routing key.
            value["dest-exchange"] = prefixed(PREFIX, queue).into();
        } else {
            value["dest-queue"] = queue.into();
            value["dest-predeclared"] = true.into();
            value["dest-keep-routing"] = true.into();
        }
    }
}
