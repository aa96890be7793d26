//! Records how far each stream has been copied in each direction.
//!
//! A stream keeps the messages that were copied from it, so a later migration between the same clusters has to continue
//! behind them. The shovels are deleted by then. The record is a global parameter of this cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::UNIX_EPOCH,
};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{Name, by_name},
    documents::{Definitions, GlobalParameter, Link, Queue, read},
    shovels::{CLUSTER_ID, Direction, PREFIX, prefixed},
};
use crate::output::text;

pub(super) struct Streams {
    /// The name and the value of each stream's parameter.
    records: BTreeMap<Name, (String, Record)>,
    /// The streams that are copied from their beginning: one cluster lacks them, or they have no record.
    fresh: BTreeSet<Name>,
}

#[derive(Serialize, Deserialize)]
struct Record {
    /// It tells the copies of this stream from other messages.
    mark: String,
    /// The offset from which the stream is copied to this cluster: a number, or `first`.
    to: Value,
    /// The same for the way back.
    from: Value,
    #[serde(default)]
    stream_protocol: bool,
}

impl Migration<'_> {
    /// Returns the records for the streams in the definitions of both clusters. A copy keeps the protocol with which it
    /// has begun, since each has its own way to recognise copied messages.
    pub(super) fn streams(&self, old: &Definitions, new: &Definitions, has_stream_protocol: bool) -> Result<Streams> {
        let [there, here] = [old, new].map(|definitions| -> BTreeSet<Name> {
            let queues = definitions.queues.iter();
            queues.filter(|queue| queue.is_stream() && self.moves(queue)).map(Queue::key).collect()
        });
        // The other cluster may have a queue of the stream's name, which must not get the same copies again.
        let declared = [old, new].map(|definitions| by_name(&definitions.queues));
        let cluster = text(&read::<GlobalParameter>("id of --from", &self.old.get(CLUSTER_ID)?)?.value);
        let stored: BTreeMap<_, _> = new.global_parameters.iter().map(|record| (&record.name, &record.value)).collect();
        let mark = format!("{:x}", UNIX_EPOCH.elapsed()?.as_millis());
        let mut streams = Streams { records: BTreeMap::new(), fresh: BTreeSet::new() };
        for stream in there.union(&here) {
            let key = prefixed(PREFIX, &json!([stream.0, stream.1, cluster]).to_string());
            let record = match stored.get(&key) {
                Some(&value) if value.is_object() && declared.iter().all(|queues| queues.contains_key(stream)) => {
                    read(&format!("global parameter '{key}'"), value)?
                }
                _ => {
                    streams.fresh.insert(stream.clone());
                    Record {
                        mark: mark.clone(),
                        to: "first".into(),
                        from: "first".into(),
                        stream_protocol: has_stream_protocol,
                    }
                }
            };
            streams.records.insert(stream.clone(), (key, record));
        }
        Ok(streams)
    }
}

impl Streams {
    pub(super) fn is_fresh(&self, stream: &Name) -> bool {
        self.fresh.contains(stream)
    }

    pub(super) fn uses_stream_protocol(&self, stream: &Name) -> bool {
        self.records.get(stream).is_some_and(|(_, record)| record.stream_protocol)
    }

    /// Takes the offsets that the migration's shovels have reached.
    pub(super) fn advance(&mut self, links: &[Link]) {
        for link in links {
            let (Some(stream), Some(offset)) = (link.queue(), link.next_offset) else { continue };
            let record = self.records.get_mut(&stream).filter(|_| !self.fresh.contains(&stream));
            match (record, link.direction()) {
                (Some((_, record)), Some(Direction::Forward)) => record.to = offset.into(),
                (Some((_, record)), Some(Direction::Back)) => record.from = offset.into(),
                (None, _) | (_, None) => {}
            }
        }
    }

    /// Returns the settings of a stream's shovel. The marks keep the messages of one direction out of the other.
    pub(super) fn settings(&self, stream: &Name, direction: Direction) -> Option<Value> {
        let (_, record) = self.records.get(stream)?;
        let (protocol_key, offset, this, other) = match direction {
            Direction::Forward => ("src-protocol", &record.to, "to", "from"),
            Direction::Back => ("dest-protocol", &record.from, "from", "to"),
        };
        if record.stream_protocol {
            return Some(json!({protocol_key: "stream", "dest-queue": stream.1, "dest-mark": record.mark}));
        }
        let mark = |word| format!("{word}-{}", record.mark);
        Some(json!({
            "src-consumer-args": {"x-stream-offset": offset}, "dest-mark": mark(this), "src-skip-mark": mark(other),
        }))
    }

    /// Returns the definitions that store the records.
    pub(super) fn definitions(&self) -> Value {
        let parameters = self.records.values().map(|(name, record)| GlobalParameter::new(name.clone(), json!(record)));
        json!({"global_parameters": Vec::from_iter(parameters)})
    }
}
