//! Records, views and conversions through the public interface. `cluster-tests/conformance/python/conversions` compares the
//! mapping with RabbitMQ's.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod conversions;
mod deliveries;
mod mqtt;
mod properties;
mod records;
mod stomp;
mod views;

use bytes::{Bytes, BytesMut};
use message::{BasicProperties, Format, Stored};
use types::{BlobBuilder, FieldTable, FieldValue, RecordParts, ShortStr};

/// Returns a message as it is read after it was published to the exchange `x` with the routing key `k`.
fn published(format: Format, properties: &[u8], body: &[u8]) -> Stored {
    let mut blob = BlobBuilder::default();
    let parts = RecordParts { exchange: b"x", routing_key: b"k", properties, body: &[Bytes::copy_from_slice(body)] };
    blob.push_with_meta(&parts, &format.meta(b""));
    Stored::decode(blob.finish().record(0).unwrap()).unwrap()
}

/// Converts a message of AMQP 1.0 that the user `ann` has published.
fn to_amqp091(sections: &[u8]) -> (BasicProperties, Bytes) {
    let message = published(Format::Amqp10, b"", sections).to_amqp091(&ShortStr::EMPTY, b"ann");
    (BasicProperties::decode(message.properties).unwrap(), message.body)
}

fn to_amqp10(properties: &BasicProperties, body: &[u8]) -> Bytes {
    let mut sections = BytesMut::new();
    published(Format::Amqp091, &properties.to_bytes(), body).put_amqp10(&mut sections).unwrap();
    sections.freeze()
}

fn short(text: &'static str) -> Option<ShortStr> {
    Some(ShortStr::from_static(text))
}

fn text(text: &str) -> FieldValue {
    FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes()))
}

fn with_headers<const N: usize>(headers: [(&'static str, FieldValue); N]) -> BasicProperties {
    let headers = FieldTable(headers.map(|(name, value)| (ShortStr::from_static(name), value)).into());
    BasicProperties { headers: Some(headers), ..BasicProperties::default() }
}
