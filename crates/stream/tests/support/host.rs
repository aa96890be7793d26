//! A host for one machine: it applies one change per log entry, counts references, and checks all invariants.

use std::collections::BTreeMap;

use stream::{Answer, Command, Context, Machine, Name, Query, References, Reply, Role};
use types::{ConsumerKey, NodeId, QueueId, SessionId, Timestamp};

/// The slots of each entry that belong to an earlier chunk, and those of the chunk itself.
pub const SLOTS_BEFORE: u32 = 3;
pub const SLOTS: u32 = 8;

pub fn name(text: &str) -> Name {
    Name::new(text.as_bytes()).unwrap()
}

pub fn session(serial: u64) -> SessionId {
    SessionId { node: NodeId(1), serial }
}

/// The number of references to each live entry.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    open: u64,
    pub live: BTreeMap<u64, u32>,
}

impl References for Counts {
    fn acquire(&mut self, count: u32) -> bool {
        *self.live.entry(self.open).or_default() += count;
        true
    }

    fn release(&mut self, index: u64, count: u32) {
        let left = self.live[&index].checked_sub(count).unwrap();
        self.live.insert(index, left);
        if left == 0 {
            self.live.remove(&index);
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Host {
    pub machine: Machine,
    pub counts: Counts,
    pub index: u64,
    pub now: u64,
}

impl Host {
    /// Applies one entry.
    pub fn entry<R>(&mut self, session: SessionId, work: impl FnOnce(&mut Machine, &mut Context<'_>) -> R) -> R {
        self.index += 1;
        self.counts.open = self.index;
        let mut cx = Context {
            now: Timestamp(self.now),
            latest: Timestamp(self.now),
            index: self.index,
            session,
            slots_before: u64::from(SLOTS_BEFORE),
            slots: SLOTS,
            references: &mut self.counts,
        };
        let result = work(&mut self.machine, &mut cx);
        self.machine.check().unwrap();
        result
    }

    pub fn apply(&mut self, session: SessionId, command: &Command) -> Reply {
        self.entry(session, |machine, cx| machine.apply(command, cx))
    }

    /// Replaces the machine by one from its snapshot.
    pub fn restart(&mut self) {
        self.machine = Machine::restore(self.machine.snapshot(), Timestamp(self.now)).unwrap();
    }

    pub fn role(&self, stream: QueueId, consumer: ConsumerKey) -> Role {
        match self.machine.query(stream, &Query::Role { consumer, known: None }) {
            Answer::Role(role) => role,
            other => panic!("{other:?}"),
        }
    }
}
