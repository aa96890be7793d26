//! Everything that the machine knows of data format 2, which stored hashes instead of names (ADR 0050).
//!
//! The host [imports](Machine::import) its streams when its group adopts format 3. Commands in the old form may arrive
//! after that, and the host turns them into the calls here.

mod claims;
mod entries;
mod hash;

use types::{ConsumerKey, QueueId};

pub use self::hash::NameHash;
pub(crate) use self::{claims::Claims, entries::HashedEntries, hash::Aliases};
use crate::{Context, Index, Key, Machine, Messages, Reply, Retention, Stream, consumers::Consumers, machine::reply};

/// A stream as data format 2 has kept it.
#[derive(Clone, Debug)]
pub struct Import {
    /// The limits.
    pub retention: Retention,
    /// The messages. The host has counted their references.
    pub index: Index,
    /// The offset that the next message gets.
    pub next_offset: u64,
    /// The number of messages that were dropped for their age.
    pub expired: u64,
    /// The stored offsets and publishing ids; `None` for a hash that is only reserved.
    pub entries: Vec<(NameHash, Option<u64>)>,
    /// The consumers, the oldest first.
    pub consumers: Vec<Consumer>,
}

/// A consumer as data format 2 has attached it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consumer {
    /// The consumer's session and number.
    pub key: ConsumerKey,
    /// The consumer demands to be the stream's only one.
    pub exclusive: bool,
    /// The consumer's group, if any.
    pub group: Option<NameHash>,
    /// The number of times that it has claimed its group's role or given it up. It is odd during a claim.
    pub claims: u64,
}

impl Machine {
    /// Adds a stream of data format 2. There must be none with that id.
    pub fn import(&mut self, id: QueueId, import: Import) {
        let Import { retention, index, next_offset, expired, entries, consumers } = import;
        let mut stream = Stream { index, next_offset, expired, ..Stream::new(id, retention) };
        for (hash, value) in entries {
            match value {
                Some(value) => stream.entries_mut().set_by_hash(hash, value),
                None => stream.entries_mut().reserve(hash),
            }
        }
        for consumer in consumers {
            if stream.consumers.add(consumer.key, consumer.exclusive) == Ok(true) {
                stream.consumers.join_by_hash(consumer);
            }
        }
        self.insert(id, stream);
    }

    /// Notes that a hash belongs to a stream. The old form of storing an offset does not name the stream.
    pub fn reserve_hash(&mut self, id: QueueId, hash: NameHash, cx: &mut Context<'_>) {
        self.change(id, cx, |stream, _| stream.entries_mut().reserve(hash));
    }

    /// Sets the entry with this hash, whether it has a name or not. Changes nothing if no stream knows the hash.
    pub fn store_by_hash(&mut self, hash: NameHash, value: u64, cx: &mut Context<'_>) {
        if let Some(id) = self.owner_of(hash) {
            self.change(id, cx, |stream, _| stream.entries_mut().set_by_hash(hash, value));
        }
    }

    /// Clears the value under a hash, which stays reserved.
    ///
    /// An entry with a name stays as it is. If this is the first half of storing an offset, the second half overwrites
    /// it. If it is a deletion, the write that gave the entry its name was concurrent, and counts as later.
    pub fn clear_by_hash(&mut self, hash: NameHash, cx: &mut Context<'_>) {
        if let Some(id) = self.owner_of(hash) {
            self.change(id, cx, |stream, _| stream.entries_mut().hashed.clear(hash));
        }
    }

    /// Does what [`Command::Append`](crate::Command::Append) does, for the publisher with this hash.
    pub fn append_by_hash(&mut self, id: QueueId, hash: NameHash, messages: &Messages, cx: &mut Context<'_>) -> Reply {
        reply(self.change(id, cx, |stream, cx| {
            let last_id = stream.entries.get_by_hash(hash);
            if let Some(id) = stream.append_after(last_id, messages, cx)? {
                stream.entries_mut().set_by_hash(hash, id);
            }
            Ok(Reply::Done)
        }))
    }

    /// Does what [`Command::Subscribe`](crate::Command::Subscribe) does. In a group, the consumer claims the role itself.
    pub fn subscribe_by_hash(&mut self, id: QueueId, consumer: Consumer, cx: &mut Context<'_>) -> Reply {
        reply(self.change(id, cx, |stream, _| {
            if stream.consumers.add(consumer.key, consumer.exclusive)? {
                stream.consumers.join_by_hash(consumer);
            }
            Ok(Reply::Subscribed { next_offset: stream.next_offset })
        }))
    }

    /// Raises the number of a member's claims. Changes nothing for a member that has joined by name.
    pub fn claim(&mut self, id: QueueId, consumer: ConsumerKey, claims: u64, cx: &mut Context<'_>) {
        self.change(id, cx, |stream, _| {
            stream.consumers.change_group(consumer, |group| group.claims.raise(consumer, claims));
        });
    }

    /// Walks the streams. The old form only arrives until all nodes have heard of the switch, so it gets no index.
    fn owner_of(&self, hash: NameHash) -> Option<QueueId> {
        self.iter().find(|(_, stream)| stream.entries.knows(hash)).map(|(id, _)| id)
    }
}

impl Stream {
    /// Returns the members of the group with this hash, the oldest first, each with its claims. A member that has joined
    /// by name shows a claim while it holds the role, so that the others wait for it.
    pub fn claims_by_hash(&self, hash: NameHash) -> Vec<(ConsumerKey, u64)> {
        let Some(group) = self.consumers.groups.get(&self.consumers.key_of(hash)) else { return Vec::new() };
        let holds = |member: ConsumerKey| u64::from(group.grant.is_some_and(|grant| grant.holder == member));
        group
            .members
            .values()
            .map(|member| (*member, group.claims.of(*member).unwrap_or_else(|| holds(*member))))
            .collect()
    }
}

impl Consumers {
    /// Puts a consumer that was just added into its group, if it has one.
    fn join_by_hash(&mut self, consumer: Consumer) {
        let Some(hash) = consumer.group else { return };
        let key = self.key_of(hash);
        self.seat(consumer.key, &key).claims.insert(consumer.key, consumer.claims);
        self.change_group(consumer.key, |_| ());
    }

    fn key_of(&self, hash: NameHash) -> Key {
        self.aliases.name_of(hash).cloned().map_or(Key::Hash(hash), Key::Name)
    }
}
