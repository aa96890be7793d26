//! Reads the messages of a replica from the store, past the entry cache, so that replicas can be compared. What it cannot
//! read is repaired.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use types::{Blob, GroupId, MessageRef};

use crate::{
    api::{BoxFuture, StoredEntries},
    blocking,
    bodies::{Body, Stored},
    host::Host,
    machine::Machine,
    queues::{effects::Blobs, shard::ShardMachine, trim::LiveSlots},
    raft::group::Group,
};

/// Most entries of a page, and the bytes after which it ends: a disk reads so much in well under a second.
const ENTRIES_MAX: usize = 2048;
const BYTES_MAX: usize = 16 * 1024 * 1024;

impl Host {
    pub(super) fn read_record(&self, id: GroupId, message: MessageRef) -> BoxFuture<Option<Bytes>> {
        let group = self.shards.read().get(&id).cloned();
        let local = (id == GroupId::local(self.node)).then(|| Arc::clone(&self.local_bodies));
        let is_in_memory = self.store.is_in_memory();
        Box::pin(async move {
            let blob = if let Some(local) = local {
                let read = blocking::read(is_in_memory, move || local.read(message.index)).await.ok()?;
                let Stored::Blob(blob) = Stored::of(read) else { return None };
                blob
            } else {
                let group = group?;
                group.bodies.written().await?;
                let read = blocking::read(is_in_memory, move || group.bodies.read(message.index)).await.ok()?;
                let Body::Found(blob) = read else { return None };
                blob
            };
            blob.kept_record(message.slot)
        })
    }

    pub(super) fn read_stored(&self, id: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        let group = self.shards.read().get(&id).cloned();
        let is_in_memory = self.store.is_in_memory();
        Box::pin(async move {
            let Some(group) = group else { return Ok(StoredEntries::default()) };
            // An entry is applied before this node has written it, if the others are faster.
            let end = group.machine.lock().queues().next_index();
            group.bodies.written().await.ok_or("the store has failed")?;
            blocking::read(is_in_memory, move || read(&group, from, end)).await.map_err(|error| error.to_string())?
        })
    }
}

fn read(group: &Group<ShardMachine>, from: u64, end: u64) -> Result<StoredEntries, String> {
    let (bodies, live) = (&group.bodies, group.machine.lock().live());
    let (mut page, mut bytes) = (StoredEntries::default(), 0);
    for index in live.into_iter().filter(|index| (from..end).contains(index)) {
        if page.blobs.len() >= ENTRIES_MAX || bytes >= BYTES_MAX {
            page.next = Some(index);
            break;
        }
        let blob = match bodies.read_stored(index) {
            Stored::Blob(blob) => blob.as_bytes().clone(),
            Stored::Absent | Stored::Damaged(_) => Bytes::new(),
            Stored::Unknown(error) => return Err(error),
        };
        bytes += blob.len();
        page.blobs.push((index, blob));
    }
    // Some were consumed meanwhile, and are rightly gone.
    let queues = group.machine.lock().queues().clone();
    page.blobs.retain(|(index, _)| queues.reference_count(*index) > 0);
    // A trimmed blob lacks records, too. One that lacks a record which is needed counts as lost.
    let (needed, _) = LiveSlots::find(&queues, page.blobs.iter().map(|(index, _)| *index));
    for ((index, bytes), needed) in page.blobs.iter_mut().zip(needed) {
        if !needed.are_in(&Blob::from_bytes(bytes.clone()).unwrap_or_default()) {
            *bytes = Bytes::new();
            bodies.suspect([*index], Duration::ZERO);
        }
    }
    Ok(page)
}
