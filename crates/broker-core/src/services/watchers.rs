//! The consumers of one queue on this node, which are notified when the queue is deleted or bound.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
};

use metadata::BindingCursor;
use parking_lot::Mutex;
use types::ConsumerKey;

/// The consumers of one queue.
#[derive(Debug, Default)]
pub(super) struct Watchers {
    pub(super) consumers: BTreeSet<ConsumerKey>,
    /// The last batch of bindings, which all of them were sent.
    posted: Weak<NewBindings>,
}

/// A batch of new bindings that several connections share. It grows until the first of them reads it, so that a burst of
/// bindings does not cost a mail for each binding and connection.
#[derive(Debug)]
pub(crate) struct NewBindings(Mutex<Batch>);

#[derive(Debug)]
struct Batch {
    bindings: Vec<BindingCursor>,
    is_read: bool,
}

/// The size of a batch, which a connection checks without yielding.
const BATCH_MAX: usize = 512;

impl Watchers {
    pub(super) fn add(&mut self, consumer: ConsumerKey) {
        self.consumers.insert(consumer);
        self.posted = Weak::new();
    }

    /// Adds a binding to the last batch, or returns a new batch that has to be sent to the consumers.
    pub(super) fn note_binding(&mut self, binding: BindingCursor) -> Option<Arc<NewBindings>> {
        if let Some(posted) = self.posted.upgrade() {
            let mut batch = posted.0.lock();
            if !batch.is_read && batch.bindings.len() < BATCH_MAX {
                batch.bindings.push(binding);
                return None;
            }
        }
        let new = Arc::new(NewBindings(Mutex::new(Batch { bindings: vec![binding], is_read: false })));
        self.posted = Arc::downgrade(&new);
        Some(new)
    }
}

impl NewBindings {
    /// Returns the bindings. Later ones come in another batch.
    pub(crate) fn read(&self) -> Vec<BindingCursor> {
        let mut batch = self.0.lock();
        batch.is_read = true;
        batch.bindings.clone()
    }
}

#[cfg(test)]
mod tests {
    use metadata::{Binding, Destination};
    use types::{FieldTable, NodeId, QueueId, SessionId, ShortStr};

    use super::*;

    fn binding() -> BindingCursor {
        BindingCursor::at(&Binding {
            vhost: ShortStr::from_static("/"),
            source: ShortStr::from_static("x"),
            destination: Destination::Queue(QueueId(1)),
            routing_key: ShortStr::EMPTY,
            arguments: FieldTable::default(),
        })
    }

    #[test]
    fn bindings_share_a_batch_until_it_is_full_or_read_or_a_consumer_joins() {
        let mut watchers = Watchers::default();
        let batches: Vec<_> = (0..BATCH_MAX + 2).filter_map(|_| watchers.note_binding(binding())).collect();
        assert_eq!(batches.iter().map(|batch| batch.read().len()).collect::<Vec<_>>(), [BATCH_MAX, 2]);

        let unread = watchers.note_binding(binding()).unwrap();
        watchers.add(ConsumerKey { session: SessionId { node: NodeId(1), serial: 1 }, number: 1 });
        assert!(watchers.note_binding(binding()).is_some());
        assert_eq!(unread.read().len(), 1);
    }
}
