//! Changes the bindings of consecutive topic filters in one commit.

use std::collections::{BTreeSet, VecDeque};

use broker_core::request::{Call, Rebinding};

use crate::{MqttConnection, job::Item, subscribe::Change};

/// The most filters in one commit. Every node takes a few milliseconds to apply them.
pub(crate) const FILTERS_MAX: usize = 512;

/// The filters of a commit.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// The number of items that were looked at. Those without a change are carried out one by one.
    pub(crate) len: usize,
    /// With the index of its item.
    pub(crate) changes: Vec<(usize, Change)>,
    pub(crate) rebindings: Vec<Rebinding>,
}

impl MqttConnection {
    /// Returns the batch of the first items. It ends before one that needs a queue.
    pub(crate) fn plan_batch(&self, items: &VecDeque<Item>) -> Batch {
        let mut batch = Batch::default();
        let mut keys = BTreeSet::new();
        let mut room = self.room_for_subscriptions();
        for item in items.iter().take(FILTERS_MAX) {
            let planned = match item {
                Item::Subscribe(filter, params) if room > 0 => {
                    room -= 1;
                    self.plan_subscribe(filter, *params)
                }
                Item::Unsubscribe(filter) => self.plan_unsubscribe(filter),
                _ => break,
            };
            // A filter that comes again depends on the outcome of its first time.
            if let Ok((calls, change)) = planned
                && !change.is_shared
                && keys.insert(change.key.clone())
            {
                let Some(rebinding) = rebinding_of(calls) else { break };
                batch.rebindings.push(rebinding);
                batch.changes.push((batch.len, change));
            }
            batch.len += 1;
        }
        batch
    }
}

fn rebinding_of(calls: Vec<Call>) -> Option<Rebinding> {
    let mut rebinding = Rebinding::default();
    for call in calls {
        match call {
            Call::Bind(binding) => rebinding.new = Some(binding),
            Call::Unbind(binding) => rebinding.old = Some(binding),
            _ => return None,
        }
    }
    Some(rebinding)
}
