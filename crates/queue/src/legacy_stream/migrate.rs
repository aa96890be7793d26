//! Moves a group's streams from data format 2 to the stream machine.

use std::{collections::BTreeMap, sync::Arc};

use stream::{
    Answer, NameHash, Query,
    legacy::{Consumer, Import},
};
use types::QueueId;

use super::{Mark, group_of};
use crate::{Machine, Outcome, live::Releaser, machine::NEVER, queue::Queue};

/// The marks of one stream, each with its value if it has one.
type Marks = Vec<(NameHash, Option<u64>)>;

impl Machine {
    /// Moves all streams to the stream machine. Messages keep their offsets and references.
    pub(crate) fn migrate_streams(&mut self, out: &mut Outcome) {
        let mut marks = self.marks_by_stream();
        self.sources.forget_marks();
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        self.queues.rewrite(|id, queue| {
            let Some(import) = import_of(queue, marks.remove(&id).unwrap_or_default()) else {
                return Some(Arc::clone(queue));
            };
            self.deadlines.change(id, queue.registered, NEVER);
            queue.sessions().into_iter().for_each(|session| self.sessions.remove(session, id));
            import.consumers.iter().for_each(|consumer| self.sessions.insert(consumer.key.session, id));
            if let Some(letters) = &queue.letters {
                // Only a damaged snapshot gives a stream dead letters.
                letters.for_each_reference(|slots| releaser.release(slots.index, slots.count));
            }
            self.streams.import(id, import);
            None
        });
        releaser.finish();
    }

    /// Answers a query as the stream would after the switch. A query for entries walks the marks of the whole group.
    pub(crate) fn query_legacy_stream(&self, id: QueueId, query: &Query) -> Answer {
        let needs_marks = matches!(query, Query::Entry { .. } | Query::Entries { .. });
        let marks = if needs_marks { self.marks_by_stream().remove(&id).unwrap_or_default() } else { Marks::new() };
        let mut streams = stream::Machine::default();
        if let Some(import) = self.queues.get(&id).and_then(|queue| import_of(queue, marks)) {
            streams.import(id, import);
        }
        streams.query(id, query)
    }

    /// Returns whether anything of data format 2 is left: a stream that is a queue, or a mark.
    pub(crate) fn has_legacy_streams(&self) -> bool {
        self.queues.values().any(|queue| queue.config.retention().is_some()) || self.sources.owners().next().is_some()
    }

    fn marks_by_stream(&self) -> BTreeMap<QueueId, Marks> {
        let mut marks: BTreeMap<QueueId, Marks> = BTreeMap::new();
        for (row, source) in self.sources.iter() {
            if let Some(mark) = Mark::of_row(row).filter(|mark| mark.owner() == row) {
                marks.entry(QueueId(source.up_to)).or_default().push((mark.name_hash(), self.mark(mark)));
            }
        }
        marks
    }
}

/// Returns `None` for a queue that is not a stream.
fn import_of(queue: &Queue, entries: Marks) -> Option<Import> {
    let retention = queue.config.retention()?;
    let mut attached: Vec<_> = queue.consumers.iter().filter(|consumer| consumer.attached).collect();
    attached.sort_by_key(|consumer| consumer.order);
    let consumers = attached.into_iter().map(|consumer| Consumer {
        key: consumer.key,
        exclusive: consumer.options.exclusive,
        group: group_of(consumer.options.priority),
        claims: consumer.credit,
    });
    Some(Import {
        retention,
        index: queue.stream.as_deref().cloned().unwrap_or_default(),
        next_offset: queue.next_position,
        expired: queue.counters.expired,
        entries,
        consumers: consumers.collect(),
    })
}
