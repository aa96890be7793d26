//! Declares queues, counts their messages, and deletes them. Discards MQTT sessions.

use amqp_codec::{
    Method,
    methods::{basic, queue},
};
use anyhow::{Context as _, Result};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    args::{Protocol, QueueType},
    client::{CHANNEL, CONNECT_TIME_MAX, Client, ConnectOptions, unexpected},
    mqtt::Session,
    uri::UriList,
};

/// Opens a connection for declaring, and its channel, to the first broker of the list that accepts it.
///
/// # Errors
/// When no broker accepts it: returns the first broker's error.
pub(crate) async fn connect(uris: &UriList) -> Result<Client> {
    let mut client = connect_to_any(uris, Protocol::Amqp091, &Session::default()).await?;
    client.open_channel().await?;
    Ok(client)
}

/// As [`connect`], over MQTT.
pub(crate) async fn connect_mqtt(uris: &UriList, session: &Session) -> Result<Client> {
    connect_to_any(uris, Protocol::Mqtt, session).await
}

/// Discards the MQTT session of a client id, with its queues.
///
/// # Errors
/// As [`connect`].
pub(crate) async fn discard_session(uris: &UriList, client_id: String) -> Result<()> {
    connect_mqtt(uris, &Session { client_id, ..Session::default() }).await?.close().await;
    Ok(())
}

async fn connect_to_any(uris: &UriList, protocol: Protocol, session: &Session) -> Result<Client> {
    let options = ConnectOptions { protocol, heartbeat_s: 0, time_max: CONNECT_TIME_MAX };
    let mut first_error = None;
    for broker in uris.brokers() {
        match Client::connect_with(broker, "perf control", options, session).await {
            Ok(client) => return Ok(client),
            Err(error) => {
                first_error.get_or_insert(error);
            }
        }
    }
    Err(first_error.context("no URI was given")?)
}

/// Declares a durable queue and waits for the answer.
///
/// # Errors
/// When the broker refuses; the channel is then closed.
pub(crate) async fn declare(client: &mut Client, name: &str, queue_type: QueueType) -> Result<()> {
    declare_ok(client, name, &durable(name, queue_type)?).await.map(drop)
}

/// Does as [`declare`], for a queue that remembers this many message ids.
pub(crate) async fn declare_deduplicating(
    client: &mut Client,
    name: &str,
    queue_type: QueueType,
    keys: u32,
) -> Result<()> {
    let mut declare = durable(name, queue_type)?;
    for (argument, value) in [
        ("x-message-deduplication", FieldValue::Bool(true)),
        ("x-deduplication-key", FieldValue::LongStr(Bytes::from_static(b"message_id"))),
        ("x-cache-size", FieldValue::I64(keys.into())),
    ] {
        declare.arguments.push(ShortStr::from_static(argument), value);
    }
    declare_ok(client, name, &declare).await.map(drop)
}

/// Does as [`declare`], for a queue with ordered message groups.
pub(crate) async fn declare_ordered(client: &mut Client, name: &str, queue_type: QueueType) -> Result<()> {
    let mut declare = durable(name, queue_type)?;
    declare.arguments.push(ShortStr::from_static("x-message-groups"), FieldValue::LongStr("ordered".into()));
    declare_ok(client, name, &declare).await.map(drop)
}

/// The method that declares a durable queue of a type.
///
/// # Errors
/// When the name is too long.
pub(crate) fn durable(name: &str, queue_type: QueueType) -> Result<queue::Declare> {
    let mut arguments = FieldTable::default();
    if let Some(queue_type) = queue_type.argument() {
        let value = FieldValue::LongStr(Bytes::from_static(queue_type.as_bytes()));
        arguments.push(ShortStr::from_static("x-queue-type"), value);
    }
    Ok(queue::Declare { durable: true, passive: false, arguments, ..passive(name)? })
}

/// The method that declares an exclusive queue, which ends with its connection.
///
/// # Errors
/// When the name is too long.
pub(crate) fn exclusive(name: &str) -> Result<queue::Declare> {
    Ok(queue::Declare { exclusive: true, passive: false, ..passive(name)? })
}

/// How many messages are ready in a queue.
///
/// # Errors
/// When there is no such queue.
pub(crate) async fn ready_messages(client: &mut Client, name: &str) -> Result<u64> {
    let ok = declare_ok(client, name, &passive(name)?).await?;
    Ok(u64::from(ok.message_count))
}

/// Deletes a queue; one that does not exist is no error.
///
/// # Errors
/// When the broker refuses.
pub(crate) async fn delete(client: &mut Client, name: &str) -> Result<()> {
    match client.call(CHANNEL, &delete_method(name)?).await.with_context(|| format!("cannot delete queue '{name}'"))? {
        Method::QueueDeleteOk(_) => Ok(()),
        other => Err(unexpected(&other)),
    }
}

/// The method that deletes a queue.
///
/// # Errors
/// When the name is too long.
pub(crate) fn delete_method(name: &str) -> Result<queue::Delete> {
    Ok(queue::Delete { queue: ShortStr::copy_from(name)?, if_unused: false, if_empty: false, no_wait: false })
}

/// The method that consumes from a queue, with acknowledgements.
pub(crate) fn consume(queue: ShortStr, arguments: FieldTable) -> basic::Consume {
    let consumer_tag = ShortStr::EMPTY;
    basic::Consume { queue, consumer_tag, no_local: false, no_ack: false, exclusive: false, no_wait: false, arguments }
}

/// A table with one argument.
pub(crate) fn table(name: &'static str, value: &'static str) -> FieldTable {
    FieldTable(vec![(ShortStr::from_static(name), FieldValue::LongStr(value.into()))])
}

fn passive(name: &str) -> Result<queue::Declare> {
    Ok(queue::Declare {
        queue: ShortStr::copy_from(name)?,
        passive: true,
        durable: false,
        exclusive: false,
        auto_delete: false,
        no_wait: false,
        arguments: FieldTable::default(),
    })
}

async fn declare_ok(client: &mut Client, name: &str, method: &queue::Declare) -> Result<queue::DeclareOk> {
    let verb = if method.passive { "find" } else { "declare" };
    match client.call(CHANNEL, method).await.with_context(|| format!("cannot {verb} queue '{name}'"))? {
        Method::QueueDeclareOk(ok) => Ok(ok),
        other => Err(unexpected(&other)),
    }
}
