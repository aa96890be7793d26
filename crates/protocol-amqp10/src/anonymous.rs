//! Routing errors of the anonymous terminus, which have to name the delivery (Anonymous Terminus 1.0, section 2.2.2).
//!
//! Only the core can tell that a queue or an exchange is missing, since this node's metadata may lag. It does not know
//! delivery tags, so those of the messages that are likely to fail wait here.

use std::collections::BTreeMap;

use amqp10_codec::{DeliveryTag, Error, Map, Value};
use types::{SeqRange, ShortStr};

/// The key of the latest message that was sent settled. Other messages count from 1.
const SETTLED: u64 = 0;

/// The messages in flight whose `to` names a queue or an exchange that this node does not know, each with that name.
#[derive(Debug, Default)]
pub(crate) struct UnknownTargets(BTreeMap<u64, (ShortStr, DeliveryTag)>);

impl UnknownTargets {
    pub(crate) fn insert(&mut self, seq: Option<u64>, name: ShortStr, tag: DeliveryTag) {
        self.0.insert(seq.unwrap_or(SETTLED), (name, tag));
    }

    pub(crate) fn get(&self, seq: Option<u64>) -> Option<&(ShortStr, DeliveryTag)> {
        self.0.get(&seq.unwrap_or(SETTLED))
    }

    /// Forgets messages that have an outcome.
    #[inline]
    pub(crate) fn remove(&mut self, seqs: SeqRange) {
        while let Some((&seq, _)) = self.0.range(seqs.first..=seqs.last).next() {
            self.0.remove(&seq);
        }
    }
}

/// Adds the tag of the delivery that has caused an error.
pub(crate) fn with_tag(error: Error, tag: &DeliveryTag) -> Error {
    Error { info: Map::of_symbols([("delivery-tag", Value::Binary(tag.as_bytes()))]), ..error }
}
