//! The machine's invariants, checked from scratch: for tests after each entry, and for machines that come from a
//! snapshot.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, binary_heap::PeekMut},
};

use crate::{Machine, Overflow, format::Rule, lanes::Lanes, queue::Queue, sessions::Sessions};

impl Machine {
    /// Checks all invariants; for tests and sampled checks, as it walks the whole state.
    ///
    /// - Each message of a queue is in one place: ready, delayed, or held by one consumer. What ever came in is there,
    ///   or was settled, discarded, purged, expired, dropped or given up.
    /// - An entry's live count is the number of messages that refer to it.
    /// - No consumer holds more messages than its prefetch. Exactly the consumers with capacity are in a ring, and no
    ///   message waits in a queue that has a consumer for it.
    /// - No queue exists that has ended. The time at which a queue next has something to do is registered.
    /// - The index of sessions names exactly the queues where a session has consumers or messages.
    ///
    /// # Errors
    /// The first invariant that does not hold, in words.
    pub fn check(&self) -> Result<(), String> {
        self.check_queues()?;
        self.streams.check().map_err(|broken| broken.to_string())?;
        self.check_deadlines()?;
        self.check_live()
    }

    /// Checks all invariants of [`Machine::check`] but the deadlines and the live counts.
    pub(crate) fn check_queues(&self) -> Result<(), String> {
        let mut sessions = Sessions::default();
        for (id, queue) in self.queues.iter() {
            check_queue(queue).map_err(|problem| format!("queue {id}: {problem}"))?;
            for session in queue.sessions() {
                sessions.insert(session, *id);
            }
        }
        for (id, stream) in self.streams.iter() {
            if self.queues.contains_key(&id) {
                return Err(format!("queue {id} is also a stream"));
            }
            stream.consumers().for_each(|consumer| sessions.insert(consumer.session, id));
        }
        if self.has(Rule::StreamMachine) && self.has_legacy_streams() {
            return Err("streams of data format 2 are left after the switch".to_owned());
        }
        if let Some(id) = self.ended.iter().find(|id| self.queues.contains_key(id) || self.is_stream(**id)) {
            return Err(format!("queue {id} is over, but here"));
        }
        if let Some((id, _)) = self.parts.keys().find(|(id, _)| !self.has_queue(*id)) {
            return Err(format!("queue {id} has prepared changes, but is not here"));
        }
        // The queue or the session's consumers may be gone already, which does no harm.
        self.closing.keys().for_each(|(id, session)| sessions.remove(*session, *id));
        if sessions == self.sessions { Ok(()) } else { Err("sessions are not those of the consumers".to_owned()) }
    }

    fn check_live(&self) -> Result<(), String> {
        let mut references: BTreeMap<u64, u64> = BTreeMap::new();
        let mut messages = 0;
        self.for_each_reference(|slots| {
            *references.entry(slots.index).or_default() += u64::from(slots.count);
            messages += u64::from(slots.count);
        });
        let counted = self.live.iter().map(|(index, count)| (index, u64::from(count)));
        if !counted.eq(references.iter().map(|(index, count)| (*index, *count))) {
            return Err("live counts are not the references of queues".to_owned());
        }
        if messages != self.live_messages() {
            return Err(format!("{} messages are counted as live, {messages} are", self.live_messages()));
        }
        match references.last_key_value() {
            Some((last, _)) if *last >= self.next_index => Err(format!("entry {last} is live, but did not come yet")),
            Some(_) | None => Ok(()),
        }
    }
}

fn check_queue(queue: &Queue) -> Result<(), String> {
    queue.lanes.check()?;
    queue.consumers.check()?;
    queue.consumers.check_active(queue.config.single_active_consumer)?;
    check_conservation(queue)?;
    check_positions(queue)?;
    match &queue.index {
        Some(index) => index.check(queue)?,
        None if queue.config.grouping.is_some() => return Err("it has groups, but no index".to_owned()),
        None => {}
    }
    if let Some(last) = queue.stream.as_ref().and_then(|stream| stream.runs().next_back())
        && (last.end() != queue.next_position || queue.config.retention().is_none())
    {
        return Err("its stream does not end at the next offset".to_owned());
    }
    if queue.config.retention().is_some() && queue.ready() + queue.stats().unacked + queue.stats().delayed > 0 {
        return Err("a stream has messages as a queue has".to_owned());
    }
    let owners = queue.keyed.iter().flat_map(|keyed| keyed.clients.owners());
    if !owners.chain(queue.leases.iter().flat_map(|leases| leases.waiting.keys())).all(|key| queue.is_attached(key)) {
        return Err("a client id or a lease belongs to no attached consumer".to_owned());
    }
    if queue.end.is_some() {
        return Err("it has come to its end, but is here".to_owned());
    }
    queue.letters.as_ref().map_or(Ok(()), |letters| letters.check())?;
    if queue.is_over() && queue.config.overflow == Overflow::DropHead && queue.behind.is_none() {
        return Err("more messages wait than may".to_owned());
    }
    if queue.wants_attention() || queue.marked {
        return Err("messages wait although a consumer has capacity".to_owned());
    }
    Ok(())
}

fn check_conservation(queue: &Queue) -> Result<(), String> {
    let stats = queue.stats();
    let (mut unacked, mut unacked_bytes) = (0, 0);
    for message in queue.unacked_messages() {
        unacked += 1;
        unacked_bytes += u64::from(message.size);
    }
    let counted = stats.unacked + queue.returning() + queue.purging() + queue.settling();
    if (unacked, unacked_bytes) != (counted, stats.unacked_bytes) {
        return Err(format!("{counted} messages are counted as unacked, {unacked} are"));
    }
    let gone = [stats.settled, stats.discarded, stats.purged, stats.expired, stats.dropped, stats.given_up];
    let parts = [stats.ready - queue.retained(), stats.unacked, stats.delayed].into_iter().chain(gone);
    let sum = parts.clone().try_fold(0, u64::checked_add);
    if sum != Some(stats.enqueued) {
        return Err(format!("{} messages came in, but there are {:?}", stats.enqueued, parts.collect::<Vec<_>>()));
    }
    Ok(())
}

/// Checks that no two messages have the same position, and that new messages get later ones.
fn check_positions(queue: &Queue) -> Result<(), String> {
    // A purged message that was never ready has no position.
    let held =
        queue.unacked_messages().map(|message| message.position).filter(|position| *position != crate::queue::TAIL);
    let mut positions: Vec<(u64, u64)> = held.map(|position| (position, 1)).collect();
    let delayed = queue.delayed.iter().flat_map(|delayed| delayed.iter()).filter(|(_, _, is_new)| !is_new);
    positions.extend(delayed.map(|(_, message, _)| (message.position, 1)));
    positions.sort_unstable();
    // The lanes are in order already, and may be long: they are merged, not copied.
    let mut sources: Vec<Box<dyn Iterator<Item = (u64, u64)>>> = vec![Box::new(positions.into_iter())];
    for lane in queue.all_lanes().flat_map(Lanes::descending) {
        sources.push(Box::new(lane.loose.iter().map(|message| (message.position, 1))));
        sources.push(Box::new(lane.backlog.runs().map(|piece| (piece.position, u64::from(piece.count)))));
    }
    let mut heads: BinaryHeap<_> =
        sources.iter_mut().enumerate().filter_map(|(at, source)| Some(Reverse((source.next()?, at)))).collect();
    let mut end = 0;
    while let Some(mut head) = heads.peek_mut() {
        let Reverse(((position, count), at)) = *head;
        if position < end {
            return Err("a message is in two places".to_owned());
        }
        end = position + count;
        match sources[at].next() {
            Some(next) => *head = Reverse((next, at)),
            None => drop(PeekMut::pop(head)),
        }
    }
    if end > queue.next_position {
        return Err("a message is at a position that is still to come".to_owned());
    }
    Ok(())
}
