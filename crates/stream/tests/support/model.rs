//! One stream, written naively: plain lists that are searched from the start.

use stream::{
    ConsumerGroup, Entry, EntryKind, Key, Membership, Messages, Name, NameHash, Refusal, Retention, Role, StreamState,
};
use types::{ConsumerKey, Timestamp};

/// Messages that were appended together.
#[derive(Clone, Debug)]
pub struct Batch {
    pub index: u64,
    pub time: u64,
    /// Offset, slot and size of each.
    pub messages: Vec<(u64, u32, u32)>,
}

/// A stored offset, a publishing id, or without a value a reserved hash.
#[derive(Clone, Debug)]
pub struct Row {
    pub hash: NameHash,
    pub name: Option<(EntryKind, Name)>,
    pub value: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct Consumer {
    pub key: ConsumerKey,
    pub exclusive: bool,
    pub group: Option<NameHash>,
    /// Set for a member that has joined in the old form.
    pub claims: Option<u64>,
    pub epoch: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct Model {
    pub retention: Retention,
    pub segments: Vec<Vec<Batch>>,
    pub next_offset: u64,
    pub rows: Vec<Row>,
    /// The oldest first.
    pub consumers: Vec<Consumer>,
    /// The first membership by name of each group that has members.
    pub named_groups: Vec<(NameHash, Membership)>,
    pub last_epoch: u64,
}

fn weight(segment: &[Batch]) -> u64 {
    segment.iter().flat_map(|batch| &batch.messages).map(|message| u64::from(message.2) + 32).sum()
}

impl Model {
    pub fn new(retention: Retention) -> Self {
        Model {
            retention,
            segments: Vec::new(),
            next_offset: 0,
            rows: Vec::new(),
            consumers: Vec::new(),
            named_groups: Vec::new(),
            last_epoch: 0,
        }
    }

    pub fn batches(&self) -> impl DoubleEndedIterator<Item = &Batch> {
        self.segments.iter().flatten()
    }

    /// Appends messages, each a slot and a size.
    pub fn append(&mut self, index: u64, time: u64, messages: &[(u32, u32)]) {
        let messages: Vec<_> =
            (self.next_offset..).zip(messages).map(|(at, (slot, size))| (at, *slot, *size)).collect();
        self.next_offset += messages.len() as u64;
        if self.segments.last().is_none_or(|last| weight(last) >= self.retention.segment_bytes) {
            self.segments.push(Vec::new());
        }
        self.segments.last_mut().unwrap().push(Batch { index, time, messages });
        self.trim();
    }

    /// Appends what is above the publisher's id. `first_slot` is in the entry's blob.
    pub fn publish(&mut self, mut row: Row, (index, time): (u64, u64), first_slot: u32, messages: &Messages) {
        let last = self.row(row.hash).and_then(|row| row.value);
        let all: Vec<_> = (first_slot..).zip(&messages.sizes).zip(&messages.ids).collect();
        for batch in all.chunks(messages.batch_max as usize) {
            let new = batch.iter().filter(|(_, id)| last.is_none_or(|last| **id > last));
            let new: Vec<_> = new.map(|((slot, size), _)| (*slot, **size)).collect();
            if !new.is_empty() {
                self.append(index, time, &new);
            }
        }
        row.value = messages.ids.iter().copied().chain(last).max();
        self.write(row);
    }

    pub fn trim(&mut self) {
        let most = self.retention.bytes.unwrap_or(u64::MAX);
        while self.segments.len() > 1 && self.segments.iter().map(|segment| weight(segment)).sum::<u64>() > most {
            self.segments.remove(0);
        }
    }

    pub fn due_at(&self, batch: &Batch) -> Option<u64> {
        Some((batch.time + self.retention.age_ms?).next_multiple_of(1000))
    }

    pub fn expire(&mut self, now: u64) {
        let mut segments = self.segments.clone();
        for segment in &mut segments {
            segment.retain(|batch| self.due_at(batch).is_none_or(|due| due > now));
        }
        segments.retain(|segment| !segment.is_empty());
        self.segments = segments;
    }

    pub fn state(&self) -> StreamState {
        let offset = |batch: Option<&Batch>| batch.map_or(self.next_offset, |batch| batch.messages[0].0);
        StreamState {
            skipped_from: None,
            first_offset: offset(self.batches().next()),
            last_batch: offset(self.batches().next_back()),
            next_offset: self.next_offset,
            bytes: self.batches().flat_map(|batch| &batch.messages).map(|message| u64::from(message.2)).sum(),
            segments: self.segments.len() as u64,
            oldest: self.batches().next().map(|batch| Timestamp(batch.time)),
            newest: self.batches().next_back().map(|batch| Timestamp(batch.time)),
        }
    }

    pub fn row(&self, hash: NameHash) -> Option<&Row> {
        self.rows.iter().find(|row| row.hash == hash)
    }

    /// Replaces the row with that hash. A name that is known stays.
    pub fn write(&mut self, mut row: Row) {
        row.name = row.name.or_else(|| self.row(row.hash)?.name.clone());
        self.rows.retain(|other| other.hash != row.hash);
        self.rows.push(row);
    }

    /// Deletes an entry; by its hash only one without a name.
    pub fn delete(&mut self, hash: NameHash, is_by_name: bool) -> Result<(), Refusal> {
        let is_it = |row: &Row| row.hash == hash && row.value.is_some() && (is_by_name || row.name.is_none());
        let at = self.rows.iter().position(is_it).ok_or(Refusal::NoSuchEntry)?;
        self.rows.remove(at);
        Ok(())
    }

    pub fn entries(&self, kind: EntryKind) -> Vec<Entry> {
        let entry = |row: &Row| {
            let key = match &row.name {
                Some((of, _)) if *of != kind => return None,
                Some((_, name)) => Key::Name(name.clone()),
                None => Key::Hash(row.hash),
            };
            Some(Entry { key, value: row.value? })
        };
        let mut entries: Vec<Entry> = self.rows.iter().filter_map(entry).collect();
        entries.sort_by(|one, other| one.key.cmp(&other.key));
        entries
    }

    pub fn subscribe(&mut self, consumer: Consumer, membership: Option<&Membership>) -> Result<(), Refusal> {
        if self.consumers.iter().any(|other| other.key == consumer.key) {
            return Ok(());
        }
        if self.consumers.iter().any(|other| other.exclusive || consumer.exclusive) {
            return Err(Refusal::ExclusiveUse);
        }
        if let (Some(hash), Some(membership)) = (consumer.group, membership)
            && self.membership(hash).is_none()
        {
            self.named_groups.push((hash, membership.clone()));
        }
        self.consumers.push(consumer);
        self.elect();
        Ok(())
    }

    pub fn remove(&mut self, key: ConsumerKey) {
        self.consumers.retain(|consumer| consumer.key != key);
        self.named_groups.retain(|(hash, _)| self.consumers.iter().any(|consumer| consumer.group == Some(*hash)));
        self.elect();
    }

    pub fn change(&mut self, key: ConsumerKey, change: impl FnOnce(&mut Consumer)) {
        if let Some(consumer) = self.consumers.iter_mut().find(|consumer| consumer.key == key) {
            change(consumer);
        }
        self.elect();
    }

    pub fn members(&self, group: NameHash) -> Vec<&Consumer> {
        self.consumers.iter().filter(|consumer| consumer.group == Some(group)).collect()
    }

    pub fn role(&self, consumer: &Consumer) -> Role {
        match (consumer.group, consumer.epoch) {
            (None, _) => Role::Absent,
            (Some(_), None) => Role::Waiting,
            (Some(group), Some(epoch)) if self.due(group) == consumer.key => Role::Active { epoch },
            (Some(_), Some(epoch)) => Role::Revoked { epoch },
        }
    }

    pub fn groups(&self) -> Vec<ConsumerGroup> {
        let listed = |hash: NameHash| {
            let members = self.members(hash);
            let claimants: Vec<_> = members.iter().filter(|member| member.is_claiming()).collect();
            let sole = claimants.first().copied().filter(|_| claimants.len() == 1);
            ConsumerGroup {
                key: self.membership(hash).map_or(Key::Hash(hash), |first| Key::Name(first.name.clone())),
                members: members.iter().map(|member| member.key).collect(),
                active: members.iter().find(|member| member.epoch.is_some()).or(sole).map(|member| member.key),
            }
        };
        let mut groups: Vec<_> = self.consumers.iter().filter_map(|consumer| consumer.group).map(listed).collect();
        groups.sort_by(|one, other| one.key.cmp(&other.key));
        groups.dedup();
        groups
    }

    fn membership(&self, group: NameHash) -> Option<&Membership> {
        self.named_groups.iter().find(|(hash, _)| *hash == group).map(|(_, membership)| membership)
    }

    fn due(&self, group: NameHash) -> ConsumerKey {
        let members = self.members(group);
        members[self.membership(group).map_or(0, |first| first.partition as usize) % members.len()].key
    }

    fn elect(&mut self) {
        let is_elected = |consumer: &Consumer| {
            consumer.group.is_some_and(|group| {
                let is_free = self.members(group).iter().all(|member| member.epoch.is_none() && !member.is_claiming());
                is_free && consumer.claims.is_none() && self.due(group) == consumer.key
            })
        };
        if let Some(at) = self.consumers.iter().position(is_elected) {
            self.last_epoch += 1;
            self.consumers[at].epoch = Some(self.last_epoch);
        }
    }
}

impl Consumer {
    fn is_claiming(&self) -> bool {
        self.claims.is_some_and(|claims| !claims.is_multiple_of(2))
    }
}
