//! The parameter `shovel`.

use std::time::Duration;

use message::BasicProperties;
use serde_json::Value;
use types::ShortStr;

use super::{Checked, Keys, keys::Read};
use crate::{
    run::stream_copy::Pair,
    spec::{Edits, LengthLimit, Limit, Protocol, Queue, Source, Spec, Target},
};

/// RabbitMQ's keys that have no effect, or none with some protocols or kinds of ends.
const KNOWN: [&str; 21] = [
    "src-address",
    "src-queue",
    "src-queue-args",
    "src-predeclared",
    "src-exchange",
    "src-exchange-key",
    "dest-address",
    "dest-queue",
    "dest-queue-args",
    "dest-predeclared",
    "dest-exchange",
    "dest-exchange-key",
    "dest-application-properties",
    "dest-message-annotations",
    "dest-properties",
    "dest-keep-routing",
    "application-properties",
    "message-annotations",
    "properties",
    "internal",
    "internal_owner",
];

pub(crate) fn read(name: &str, value: &Value) -> Read<(Spec, Checked)> {
    let mut keys = Keys::new(name, value)?;
    let protocols = (keys.choice("src-protocol", &Protocol::ALL)?, keys.choice("dest-protocol", &Protocol::ALL)?);
    let prefetch = keys.or_older("src-prefetch-count");
    let delay_s = keys.number("reconnect-delay", u32::MAX)?.unwrap_or(5);
    let mut spec = Spec {
        from: keys.endpoint("src-uri", protocols.0)?,
        to: keys.endpoint("dest-uri", protocols.1)?,
        source: source(&mut keys, protocols.0)?,
        target: target(&mut keys, protocols.1)?,
        consumer_tag: keys.name("src-consumer-name")?.unwrap_or_else(|| ShortStr::truncated(&format!("shovel-{name}"))),
        consumer_arguments: keys.table("src-consumer-args")?,
        prefetch: keys.prefetch(prefetch)?,
        is_on_demand: keys.flag("src-on-demand")?,
        source_expiry: keys.number("src-expires", u64::MAX)?.map(Duration::from_millis),
        kept_alive: keys.name("dest-keep-alive")?,
        length_limit: length_limit(&mut keys)?,
        is_mandatory: keys.is_on_confirm()?,
        reconnect_delay: (delay_s > 0).then(|| Duration::from_secs(delay_s.into())),
        shares_connection: keys.flag("share-connection")?,
        limit: limit(&mut keys)?,
        edits: edits(&mut keys)?,
    };
    if matches!(spec.limit, Limit::Count(_)) && value["ack-mode"] == "no-ack" {
        return Err("Cannot specify 'no-ack' and numerical 'delete-after'".to_owned());
    }
    if spec.length_limit.is_some() && spec.kept_alive.is_none() {
        let Target::Queue { queue, .. } = &spec.target else {
            return Err("dest-max-length and dest-max-length-bytes need dest-queue or dest-keep-alive".to_owned());
        };
        spec.kept_alive = Some(queue.name.clone());
    }
    check_combinations(&spec)?;
    Pair::of(&spec)?;
    Ok((spec, keys.finish(&KNOWN)?))
}

fn check_combinations(spec: &Spec) -> Result<(), &'static str> {
    let has_local_queue = spec.to.local_vhost().is_some() && matches!(spec.target, Target::Queue { .. });
    if !has_local_queue && matches!(spec.target, Target::Queue { keeps_routing: true, .. }) {
        return Err("dest-keep-routing needs a dest-queue in this cluster");
    }
    let has_remote_queue = spec.to.local_vhost().is_none() && spec.kept_alive.is_some();
    if spec.is_on_demand && !has_local_queue && !has_remote_queue {
        return Err("src-on-demand needs a dest-queue in this cluster, or dest-keep-alive in another");
    }
    if spec.from.protocol == Protocol::Amqp10 && spec.limit == Limit::QueueLength {
        return Err("src-delete-after cannot be queue-length with amqp10, which does not tell that length");
    }
    if spec.from.protocol == Protocol::Amqp10
        && spec.consumer_arguments.0.iter().any(|(name, _)| name != "x-stream-offset")
    {
        return Err("with amqp10, src-consumer-args may have only x-stream-offset");
    }
    if spec.to.protocol == Protocol::Amqp10 && spec.kept_alive.is_some() {
        return Err("dest-keep-alive is not possible with amqp10");
    }
    if spec.edits.skipped_mark.is_some() && spec.consumer_arguments.get("x-stream-offset").is_none() {
        return Err("src-skip-mark needs a stream, and x-stream-offset in src-consumer-args");
    }
    Ok(())
}

fn source(keys: &mut Keys<'_>, protocol: Protocol) -> Read<Source> {
    if protocol == Protocol::Amqp10 {
        return keys.required_text("src-address").map(Source::Address);
    }
    match (keys.name("src-queue")?, keys.name("src-exchange")?) {
        (Some(name), None) => queue(keys, name, "src-predeclared", "src-queue-args").map(Source::Queue),
        (None, Some(name)) => Ok(Source::Exchange { name, key: keys.name("src-exchange-key")?.unwrap_or_default() }),
        (Some(_), Some(_)) => Err("Cannot specify 'src-exchange' and 'src-queue'".to_owned()),
        (None, None) => Err("Must specify 'src-exchange' or 'src-queue'".to_owned()),
    }
}

fn target(keys: &mut Keys<'_>, protocol: Protocol) -> Read<Target> {
    if protocol == Protocol::Amqp10 {
        return keys.required_text("dest-address").map(Target::Address);
    }
    let Some(name) = keys.name("dest-queue")? else {
        return Ok(Target::Exchange {
            name: keys.name_or_empty("dest-exchange")?,
            key: keys.name_or_empty("dest-exchange-key")?,
        });
    };
    if keys.get("dest-exchange").is_some() {
        return Err("Cannot specify 'dest-exchange' and 'dest-queue'".to_owned());
    }
    let queue = queue(keys, name, "dest-predeclared", "dest-queue-args")?;
    Ok(Target::Queue { queue, keeps_routing: keys.flag("dest-keep-routing")? })
}

fn queue(keys: &mut Keys<'_>, name: ShortStr, predeclared: &'static str, arguments: &'static str) -> Read<Queue> {
    Ok(Queue { name, is_predeclared: keys.flag(predeclared)?, arguments: keys.table(arguments)?, ..Queue::default() })
}

fn limit(keys: &mut Keys<'_>) -> Read<Limit> {
    let key = keys.or_older("src-delete-after");
    match keys.number(key, u64::MAX) {
        Ok(Some(count)) => Ok(Limit::Count(count)),
        _ => keys
            .choice(key, &[("never", Limit::Never), ("queue-length", Limit::QueueLength)])
            .map_err(|why| why + ", or a number"),
    }
}

fn length_limit(keys: &mut Keys<'_>) -> Read<Option<LengthLimit>> {
    let messages = keys.number("dest-max-length", u64::MAX)?;
    let bytes = keys.number("dest-max-length-bytes", u64::MAX)?;
    Ok((messages.is_some() || bytes.is_some()).then_some(LengthLimit { messages, bytes }))
}

fn edits(keys: &mut Keys<'_>) -> Read<Edits> {
    let [headers, timestamp, overwritten] =
        ["dest-add-forward-headers", "dest-add-timestamp-header", "dest-publish-properties"]
            .map(|key| keys.or_older(key));
    Ok(Edits {
        adds_forward_headers: keys.flag(headers)?,
        adds_timestamp: keys.flag(timestamp)?,
        clears_user_id: false,
        properties: keys.get(overwritten).map(|value| properties(Keys::new(overwritten, value)?)).transpose()?,
        mark: keys.name("dest-mark")?,
        skipped_mark: keys.name("src-skip-mark")?,
    })
}

fn properties(mut keys: Keys<'_>) -> Read<Box<BasicProperties>> {
    let properties = BasicProperties {
        content_type: keys.name("content_type")?,
        content_encoding: keys.name("content_encoding")?,
        headers: Some(keys.table("headers")?).filter(|headers| !headers.is_empty()),
        delivery_mode: keys.number("delivery_mode", u8::MAX)?,
        priority: keys.number("priority", u8::MAX)?,
        correlation_id: keys.name("correlation_id")?,
        reply_to: keys.name("reply_to")?,
        expiration: keys.name("expiration")?,
        message_id: keys.name("message_id")?,
        timestamp: keys.number("timestamp", u64::MAX)?,
        type_: keys.name("type")?,
        user_id: keys.name("user_id")?,
        app_id: keys.name("app_id")?,
        cluster_id: keys.name("cluster_id")?,
    };
    keys.finish(&[]).map(|_| Box::new(properties))
}
