//! Recognizes deliveries that a later delivery of the same message has overtaken.
//!
//! A delivery can stay in flight during a partition. Meanwhile the queue gives up on its consumer, and another gets the
//! message with a higher delivery count and settles it. When the partition ends, the first delivery arrives, and its
//! channel is closed. No broker can prevent that, so I5 and I7 do not see such a delivery. In return, its connection must
//! be lost before it commits anything more.

use std::collections::HashMap;

use super::{Checker, Finding, Findings};
use crate::history::{Event, Id, Op, Phase};

/// Client and connection.
type Channel = (u32, u32);

/// A delivery that a client has seen.
#[derive(Debug)]
struct Delivery {
    count: u64,
    channel: Channel,
    at: u64,
}

#[derive(Debug, Default)]
struct Connection {
    connected_at: u64,
    overtaken: Vec<Id>,
    /// Set when a fence has begun after an overtaken delivery.
    is_fencing: bool,
}

/// Passes all events but the overtaken deliveries to other checkers.
pub(super) struct Overtaken {
    checkers: Vec<Box<dyn Checker>>,
    deliveries: HashMap<(u16, Id), Vec<Delivery>>,
    connections: HashMap<Channel, Connection>,
    findings: Findings,
}

impl Overtaken {
    pub(super) fn new(checkers: Vec<Box<dyn Checker>>) -> Self {
        Overtaken { checkers, deliveries: HashMap::new(), connections: HashMap::new(), findings: Findings::default() }
    }

    /// Records a delivery, and returns whether it was overtaken.
    fn deliver(&mut self, channel: Channel, message: (u16, Id), event: &Event) -> bool {
        let (count, seen) = (event.delivery_count, self.deliveries.entry(message).or_default());
        let is_new = seen.iter().all(|other| other.count != count);
        let connection = self.connections.get_mut(&channel).filter(|connection| {
            let mut later = seen.iter().filter(|other| other.count > count).peekable();
            is_new
                && later.peek().is_some()
                && later.all(|other| other.channel != channel && other.at > connection.connected_at)
        });
        seen.push(Delivery { count, channel, at: event.t });
        let Some(connection) = connection else { return false };
        connection.overtaken.push(message.1);
        true
    }

    fn went_on(&mut self, channel: Channel) {
        for id in self.connections.remove(&channel).unwrap_or_default().overtaken {
            let example = || format!("{id:?} at client {}", channel.0);
            self.findings.add("I6", "a consumer got an outdated delivery and kept its connection", example);
        }
    }
}

impl Checker for Overtaken {
    fn see(&mut self, event: &Event) {
        let channel = (event.proc, event.conn_epoch);
        match (event.op, event.phase, event.queue.zip(event.id)) {
            (Op::Deliver, _, Some(message)) if self.deliver(channel, message, event) => return,
            (Op::Connect, Phase::Ok, _) => {
                self.connections.insert(channel, Connection { connected_at: event.t, ..Connection::default() });
            }
            (Op::Fence, Phase::Invoke, _) => {
                if let Some(connection) = self.connections.get_mut(&channel) {
                    connection.is_fencing = !connection.overtaken.is_empty();
                }
            }
            (Op::Fence, Phase::Ok, _) if self.connections.get(&channel).is_some_and(|one| one.is_fencing) => {
                self.went_on(channel);
            }
            (Op::Disconnect, Phase::Info, _) => drop(self.connections.remove(&channel)),
            _ => {}
        }
        self.checkers.iter_mut().for_each(|checker| checker.see(event));
    }

    fn finish(mut self: Box<Self>) -> Vec<Finding> {
        let mut channels: Vec<_> = self.connections.keys().copied().collect();
        channels.sort_unstable();
        for channel in channels {
            self.went_on(channel);
        }
        self.checkers.into_iter().flat_map(|checker| checker.finish()).chain(self.findings.list()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            acked::Acked,
            redelivered::Redelivered,
            tests::{ack, again, check, fence, invariants, lost},
        },
        *,
    };

    fn connect(consumer: u32) -> Event {
        Event { op: Op::Connect, ..fence(consumer) }
    }

    fn counted(consumer: u32, delivery_count: u64) -> Event {
        Event { delivery_count, ..again(consumer, 1) }
    }

    fn begin(consumer: u32) -> Event {
        Event { phase: Phase::Invoke, ..fence(consumer) }
    }

    /// Checks a history in whose middle client 6 gets the message for the third time and commits its acknowledgement.
    fn around_a_commit(before: &[Event], after: &[Event]) -> Vec<&'static str> {
        let checker = Overtaken::new(vec![Box::new(Redelivered::default()), Box::new(Acked::default())]);
        invariants(&check(checker, &[before, &[counted(6, 2), ack(6, 1), begin(6), fence(6)], after].concat()))
    }

    #[test]
    fn an_earlier_delivery_may_arrive_late_on_a_connection_that_is_then_lost() {
        let after = [counted(5, 1), fence(5), begin(5), lost(5)];
        assert!(around_a_commit(&[connect(5), begin(5)], &after).is_empty());
    }

    #[test]
    fn that_connection_must_not_go_on() {
        assert_eq!(around_a_commit(&[connect(5)], &[counted(5, 1)]), ["I6"]);
        assert_eq!(around_a_commit(&[connect(5)], &[counted(5, 1), begin(5), fence(5), lost(5)]), ["I6"]);
    }

    #[test]
    fn a_queue_that_went_back_in_time_is_still_found() {
        assert_eq!(around_a_commit(&[], &[connect(5), counted(5, 1), lost(5)]), ["I5", "I7"]);
        assert_eq!(around_a_commit(&[connect(5), counted(7, 1)], &[counted(5, 1), lost(5)]), ["I5", "I7"]);
        assert_eq!(around_a_commit(&[connect(5)], &[counted(5, 3), lost(5)]), ["I7"]);
    }
}
