//! The digest of one message, which is a leaf of the signed tree (`docs/reference/senders.md`).
//!
//! Client libraries hand out properties decoded, and forget the width of an integer and the order of a table. So the
//! digest is made of values, not of the bytes that were sent.

use std::collections::BTreeMap;

use amqp_codec::{BasicProperties, DecodeError};
use bytes::BufMut;
use sha2::{Digest, Sha256};
use types::{FieldValue, MessageRecord, ShortStr};

use crate::{headers, tree::Hash};

/// Returns the digest of a message and of the encoded headers of its sender. `out` is room to work in.
pub(crate) fn of(message: &MessageRecord, sender: &[u8], out: &mut Vec<u8>) -> Result<Hash, DecodeError> {
    let p = BasicProperties::decode(message.properties.clone())?;
    out.clear();
    // The inner nodes of the tree begin with 1.
    out.push(0);
    for part in [sender, message.exchange.as_bytes(), message.routing_key.as_bytes()] {
        text(out, part);
    }
    let texts = [
        &p.content_type,
        &p.content_encoding,
        &p.correlation_id,
        &p.reply_to,
        &p.expiration,
        &p.message_id,
        &p.type_,
        &p.user_id,
        &p.app_id,
        &p.cluster_id,
    ];
    for property in texts {
        match property {
            Some(property) => text(out, property.as_bytes()),
            None => out.push(b'V'),
        }
    }
    for property in [p.delivery_mode.map(u64::from), p.priority.map(u64::from), p.timestamp] {
        match property {
            Some(property) => number(out, b'l', property),
            None => out.push(b'V'),
        }
    }
    // The count of deliveries is added behind this.
    let is_covered = |name: &ShortStr| !headers::is_reserved(name.as_bytes()) && name != "x-delivery-count";
    table(out, p.headers.iter().flat_map(|headers| &headers.0).filter(|(name, _)| is_covered(name)));
    Ok(Sha256::new().chain_update(out).chain_update(&message.body).finalize().into())
}

fn value(out: &mut Vec<u8>, field: &FieldValue) {
    match field {
        FieldValue::Void => out.push(b'V'),
        FieldValue::Bool(is_true) => number(out, b't', (*is_true).into()),
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => text(out, bytes),
        FieldValue::Timestamp(seconds) => number(out, b'T', *seconds),
        FieldValue::F32(float) => number(out, b'd', f64::from(*float).to_bits()),
        FieldValue::F64(float) => number(out, b'd', float.to_bits()),
        FieldValue::Decimal(scale, digits) => {
            let (mut scale, mut digits) = (*scale, digits.cast_signed());
            while scale > 0 && digits % 10 == 0 {
                (scale, digits) = (scale - 1, digits / 10);
            }
            number(out, b'D', (u64::from(scale) << 32) | u64::from(digits.cast_unsigned()));
        }
        FieldValue::Array(items) => {
            count(out, b'A', items.len());
            items.iter().for_each(|item| value(out, item));
        }
        FieldValue::Table(fields) => table(out, fields.0.iter()),
        integer => number(out, b'l', integer.as_i64().unwrap_or_default().cast_unsigned()),
    }
}

/// Of several fields with one name the last counts.
fn table<'a>(out: &mut Vec<u8>, fields: impl Iterator<Item = &'a (ShortStr, FieldValue)>) {
    let mut sorted = BTreeMap::new();
    sorted.extend(fields.map(|(name, field)| (name.as_bytes(), field)));
    count(out, b'F', sorted.len());
    for (name, field) in sorted {
        text(out, name);
        value(out, field);
    }
}

fn text(out: &mut Vec<u8>, bytes: &[u8]) {
    count(out, b'S', bytes.len());
    out.put_slice(bytes);
}

fn count(out: &mut Vec<u8>, tag: u8, count: usize) {
    out.push(tag);
    out.put_u32(u32::try_from(count).expect("properties fit a frame"));
}

fn number(out: &mut Vec<u8>, tag: u8, bits: u64) {
    out.push(tag);
    out.put_u64(bits);
}
