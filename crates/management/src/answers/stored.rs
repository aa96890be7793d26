//! Hashes the entries and messages in this node's store, for comparison with other replicas.

use std::collections::BTreeMap;

use broker_core::Broker;
use bytes::Bytes;
use origin::Stamped;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use types::{Blob, GroupId};

use crate::{sender, view::StoredQuestion};

/// One node's answer: entries by their indexes, or messages by their slots.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Hashes {
    pub(crate) items: BTreeMap<u64, Item>,
    pub(crate) next: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) hash: String,
    /// The description of a message; `null` for an entry, and for a record that cannot be decoded.
    pub(crate) about: Value,
}

/// Returns this node's answer; `null` when it cannot read its store.
pub(crate) async fn answer(broker: &Broker, question: StoredQuestion) -> Value {
    let Ok(page) = broker.stored_entries(GroupId(question.group), question.from).await else { return Value::Null };
    let hash = move || {
        let mut blobs = page.blobs.into_iter();
        let items = if question.messages {
            blobs.find(|(index, _)| *index == question.from).map(|(_, blob)| messages(blob)).unwrap_or_default()
        } else {
            blobs.map(|(index, blob)| (index, item(&blob, Value::Null))).collect()
        };
        json!(Hashes { items, next: page.next })
    };
    tokio::task::spawn_blocking(hash).await.unwrap_or_default()
}

pub(crate) fn messages(blob: Bytes) -> BTreeMap<u64, Item> {
    let blob = Blob::from_bytes(blob).unwrap_or_default();
    let described = (0..blob.slot_count()).filter_map(|slot| {
        let record = blob.kept_record(slot)?;
        let about = Stamped::decode(record.clone()).ok().map(|Stamped { message, stamp }| {
            let [exchange, routing_key] = [message.exchange, message.routing_key].map(|name| name.to_string());
            json!({"exchange": exchange, "routing_key": routing_key, "sender": sender::of_stamp(&stamp)})
        });
        Some((slot.into(), item(&record, about.into())))
    });
    described.collect()
}

pub(crate) fn item(bytes: &[u8], about: Value) -> Item {
    Item { hash: hex::encode(Sha256::digest(bytes)), about }
}
