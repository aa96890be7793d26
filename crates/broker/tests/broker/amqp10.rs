//! AMQP 1.0, frame by frame.

mod consume;
mod credit;
mod management;
mod names;
mod peer;
mod publish;
mod subscriptions;
mod transactions;

use std::sync::Arc;

use amqp10_codec::{Map, Source, Symbol, Target, Value};
use broker_core::Broker;
use bytes::{BufMut, Bytes, BytesMut};
use capabilities::DataFormat;
use message::amqp10::{SectionKind, put, put_list, put_map, put_section};
use metadata::{Command, PutGlobalParameter};

pub(crate) use self::peer::Peer;
use crate::{
    client::{Client, short},
    fake::Fake,
};

/// Starts a broker that records senders, with the empty queue `q` and a client of each protocol.
pub(crate) async fn start() -> (Arc<Fake>, Arc<Broker>, Client, Peer) {
    start_in(DataFormat::LATEST).await
}

async fn start_in(format: DataFormat) -> (Arc<Fake>, Arc<Broker>, Client, Peer) {
    let (fake, broker) = Fake::start_in(format);
    let name = types::ShortStr::from_bytes([metadata::senders::KEY_PREFIX, b"test"].concat().into()).unwrap();
    fake.change(Command::PutGlobalParameter(PutGlobalParameter {
        name,
        value: serde_json::to_string(&origin::Key::new([7; 32], 1)).unwrap(),
    }));
    let mut client = Client::connect(&broker).await;
    client.send(1, amqp_codec::methods::queue::Declare { queue: short("q"), durable: true, ..Default::default() });
    client.expect::<amqp_codec::methods::queue::DeclareOk>().await;
    let peer = Peer::connect(&broker).await;
    (fake, broker, client, peer)
}

pub(crate) fn source(address: &str) -> Source {
    Source { address: Some(address.to_owned()), ..Source::default() }
}

pub(crate) fn target(address: &str) -> Target {
    Target { address: Some(address.to_owned()), ..Target::default() }
}

pub(crate) fn symbols(names: &[&str]) -> Vec<Symbol> {
    names.iter().map(|name| Symbol::from(*name)).collect()
}

/// Returns a filter set with one filter.
fn filter(descriptor: &str, value: Value<'_>) -> Map {
    let mut out = BytesMut::new();
    out.put_u8(0);
    put(&mut out, Value::Symbol(descriptor.as_bytes()));
    put(&mut out, value);
    Map::of_symbols([("filter", Value::read(&mut &out[..]).unwrap())])
}

fn selector(text: &str) -> Map {
    filter("apache.org:selector-filter:string", Value::String(text.as_bytes()))
}

/// Returns a message with one data section.
pub(crate) fn data(body: &str) -> Bytes {
    with_properties(&[], body)
}

/// Returns a message with the first fields of the properties.
pub(crate) fn with_properties(fields: &[Value<'_>], body: &str) -> Bytes {
    let mut out = BytesMut::new();
    if !fields.is_empty() {
        put_list(put_section(&mut out, SectionKind::Properties), fields.len(), |out| {
            fields.iter().for_each(|field| put(out, *field));
        });
    }
    put(put_section(&mut out, SectionKind::Data), Value::Binary(body.as_bytes()));
    out.freeze()
}

/// Returns a message to the anonymous terminus.
pub(crate) fn addressed(to: &str) -> Bytes {
    with_properties(&[Value::Null, Value::Null, Value::String(to.as_bytes())], "m")
}

/// Returns a message whose body is a number, which is also its application property `n`.
fn numbered(n: i32) -> Bytes {
    let mut out = BytesMut::new();
    put_map(put_section(&mut out, SectionKind::ApplicationProperties), 1, |out| {
        put(out, Value::String(b"n"));
        put(out, Value::Int(n));
    });
    out.put_slice(&data(&n.to_string()));
    out.freeze()
}

/// Returns the number of ready messages in `q`.
async fn ready(client: &mut Client) -> u32 {
    client.send(1, amqp_codec::methods::queue::Declare { queue: short("q"), passive: true, ..Default::default() });
    client.expect::<amqp_codec::methods::queue::DeclareOk>().await.message_count
}
