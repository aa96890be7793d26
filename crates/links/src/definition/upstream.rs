//! The parameters `federation-upstream` and `federation-upstream-set`.

use std::time::Duration;

use serde_json::{Map, Value};
use types::{FieldTable, FieldValue, ShortStr};

use super::{
    Checked, Keys,
    keys::{Read, is_empty},
};
use crate::{
    spec::{Edits, Endpoint, Federated, Limit, Protocol, Queue, Source, Spec, Target},
    tables,
};

/// A broker from which exchanges and queues are federated.
#[derive(Clone, Debug)]
pub(crate) struct Upstream {
    from: Endpoint,
    prefetch: u16,
    reconnect_delay: Duration,
    is_on_confirm: bool,
    trusts_user_id: bool,
    consumer_tag: ShortStr,
    exchange: Option<ShortStr>,
    queue: Option<ShortStr>,
    hops_max: i16,
    queue_arguments: FieldTable,
    keeps_queue: bool,
}

/// An upstream in a set, with the keys that replace its own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Member {
    pub(crate) upstream: ShortStr,
    pub(crate) overrides: Map<String, Value>,
}

impl Upstream {
    pub(crate) fn read(name: &str, value: &Value) -> Read<(Self, Checked)> {
        let mut keys = Keys::new(name, value)?;
        let queue_type = keys.choice("queue-type", &[("classic", "classic"), ("quorum", "quorum")])?;
        let mut queue_arguments = tables::of([
            ("x-internal-purpose", tables::text("federation")),
            ("x-queue-type", tables::text(queue_type)),
        ]);
        tables::set(
            &mut queue_arguments,
            "x-expires",
            keys.number("expires", i64::MAX)?.filter(|ms| *ms > 0).map(FieldValue::I64),
        );
        tables::set(&mut queue_arguments, "x-message-ttl", keys.number("message-ttl", i64::MAX)?.map(FieldValue::I64));
        let upstream = Upstream {
            from: keys.endpoint("uri", Protocol::Amqp091)?,
            prefetch: keys.prefetch("prefetch-count")?,
            reconnect_delay: Duration::from_secs(keys.number("reconnect-delay", u32::MAX)?.unwrap_or(5).max(1).into()),
            is_on_confirm: keys.is_on_confirm()?,
            trusts_user_id: keys.flag("trust-user-id")?,
            consumer_tag: keys
                .name("consumer-tag")?
                .unwrap_or_else(|| ShortStr::truncated(&format!("federation-link-{name}"))),
            exchange: keys.name("exchange")?,
            queue: keys.name("queue")?,
            hops_max: keys.number("max-hops", i16::MAX)?.unwrap_or(1).max(1),
            queue_arguments,
            keeps_queue: keys.choice("resource-cleanup-mode", &[("default", false), ("never", true)])?,
        };
        Ok((upstream, keys.finish(&["bind-nowait", "channel-use-mode", "ha-policy"])?))
    }

    /// Returns the link that copies messages to an exchange.
    pub(crate) fn for_exchange(&self, exchange: &metadata::Exchange) -> Spec {
        let source = Source::Federated(Federated {
            name: self.exchange.as_ref().unwrap_or(&exchange.name).clone(),
            downstream: exchange.clone(),
            hops_max: self.hops_max,
            queue_arguments: self.queue_arguments.clone(),
            keeps_queue: self.keeps_queue,
        });
        // A message whose binding was removed while it was on its way is not wanted any more, so it is not mandatory.
        self.link(&exchange.vhost, source, Target::Exchange { name: Some(exchange.name.clone()), key: None })
    }

    /// Returns the link that moves messages to a queue while its consumers wait.
    pub(crate) fn for_queue(&self, queue: &metadata::Queue) -> Spec {
        let source = Source::Queue(Queue {
            name: self.queue.as_ref().unwrap_or(&queue.name).clone(),
            is_predeclared: false,
            is_transient: !queue.durable,
            auto_delete: queue.auto_delete,
            arguments: queue.arguments.clone(),
        });
        let local = Queue { name: queue.name.clone(), is_predeclared: true, ..Queue::default() };
        Spec {
            consumer_arguments: tables::of([("x-priority", FieldValue::I64(-1))]),
            is_on_demand: true,

            is_mandatory: self.is_on_confirm,
            ..self.link(&queue.vhost, source, Target::Queue { queue: local, keeps_routing: false })
        }
    }

    fn link(&self, vhost: &ShortStr, source: Source, target: Target) -> Spec {
        Spec {
            from: self.from.clone(),
            source,
            consumer_tag: self.consumer_tag.clone(),
            consumer_arguments: FieldTable::default(),
            prefetch: self.prefetch,
            is_on_demand: false,
            source_expiry: None,
            kept_alive: None,
            length_limit: None,
            shares_connection: false,
            to: Endpoint::local(vhost),
            target,
            is_mandatory: false,
            reconnect_delay: Some(self.reconnect_delay),
            limit: Limit::Never,
            edits: Edits { clears_user_id: !self.trusts_user_id, ..Edits::default() },
        }
    }
}

pub(crate) fn read_set(name: &str, value: &Value) -> Read<Vec<Member>> {
    match value {
        Value::Array(items) => items.iter().map(|item| member(name, item)).collect(),
        _ if is_empty(value) => Ok(Vec::new()),
        _ => Err(format!("the value of {name} has to be a list of upstreams")),
    }
}

fn member(name: &str, value: &Value) -> Read<Member> {
    let mut keys = Keys::new(name, value)?;
    let upstream = keys.name("upstream")?.ok_or_else(|| keys.missing("upstream"))?;
    // The link has the rights of the user who has set the upstream, and that user has not chosen these.
    if keys.get("uri").is_some() || keys.flag("trust-user-id")? {
        return Err("uri and trust-user-id have to be set in the upstream, not in a set".to_owned());
    }
    let mut overrides = value.as_object().cloned().unwrap_or_default();
    overrides.retain(|key, value| key != "upstream" && !is_empty(value));
    let complete = overrides.clone().into_iter().chain([("uri".to_owned(), Value::from("amqp://"))]).collect();
    Upstream::read(name, &complete).map(|_| Member { upstream, overrides })
}
