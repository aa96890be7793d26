//! Replays entries on the metadata machine, and encodes its replies and events for their digests.

use bytes::Bytes;
use metadata::{Binding, Change, Destination, Event, Machine, Reply};
use types::{ShortStr, Timestamp};

use crate::{
    digest::{self, Put, fields, put},
    log::{Entry, Replica},
};

impl Replica for Machine {
    const CRATE: &str = "metadata";

    fn replay(&mut self, entry: &Entry) -> u32 {
        let mut outcomes = Vec::new();
        for bytes in &entry.commands {
            let command = proto::metadata::decode_command(bytes.clone()).expect("a stored command can be read");
            outcomes.push(self.apply(&command, Timestamp(entry.proposed_at)));
        }
        digest::of(&outcomes)
    }

    /// Format 2 is not stored, but derived from the state.
    fn observe(&self) -> u32 {
        digest::of(&self.data_format().number())
    }

    fn save(&self) -> Vec<(u64, Bytes)> {
        proto::metadata::encode_snapshot(self)
    }

    fn load(segments: Vec<(u64, Bytes)>) -> Result<Self, String> {
        proto::metadata::decode_snapshot(segments).map_err(|error| error.to_string())
    }
}

impl Put for Reply {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Reply::Done(change) => put!(to; 0, change),
            Reply::Queue { queue, group, created } => put!(to; 1, queue, group, created),
            Reply::Deleted { existed, queues } => put!(to; 2, existed, queues),
            Reply::Admitted { node } => put!(to; 3, node),
            // Its words may improve. They change no state.
            Reply::Refused(refusal) => put!(to; 4, refusal.reply_code()),
        }
    }
}

impl Put for Change {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Change::Created => put!(to; 0),
            Change::Updated => put!(to; 1),
            Change::Deleted => put!(to; 2),
            Change::Unchanged => put!(to; 3),
        }
    }
}

/// Arguments are left to the snapshots.
impl Put for Event {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Event::VhostCreated { vhost } => put!(to; 0, vhost),
            Event::VhostChanged { vhost } => put!(to; 1, vhost),
            Event::VhostDeleted { vhost } => put!(to; 2, vhost),
            Event::UserChanged { user } => put!(to; 3, user),
            Event::UserDeleted { user } => put!(to; 4, user),
            Event::PermissionsChanged { user, vhost } => put!(to; 5, user, vhost),
            Event::ExchangeDeclared { vhost, name, kind, alternate, internal, history, .. } => {
                put!(to; 6, vhost, name, ShortStr::from_static(kind.as_str()), alternate, internal, history);
            }
            Event::ExchangeChanged { vhost, name, alternate } => put!(to; 7, vhost, name, alternate),
            Event::ExchangeDeleted { vhost, name } => put!(to; 8, vhost, name),
            Event::QueueDeclared { vhost, name, queue, group } => put!(to; 9, vhost, name, queue, group),
            Event::QueueSettingsChanged { queue, group } => put!(to; 10, queue, group),
            Event::QueueDeleted { vhost, name, queue, group } => put!(to; 11, vhost, name, queue, group),
            Event::Bound(binding) => put!(to; 12, binding),
            Event::Unbound(binding) => put!(to; 13, binding),
            Event::TopicPermissionsChanged { user, vhost } => put!(to; 14, user, vhost),
            Event::PolicyChanged { vhost, name, operator } => put!(to; 15, vhost, name, operator),
            Event::ParameterChanged { vhost, component, name } => put!(to; 16, vhost, component, name),
            Event::ClusterChanged => put!(to; 17),
            Event::MoveChanged { queue } => put!(to; 18, queue),
            Event::GlobalParameterChanged { name } => put!(to; 19, name),
        }
    }
}

fields! {
    Binding: vhost, source, destination, routing_key;
}

impl Put for Destination {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Destination::Queue(queue) => put!(to; 0, queue),
            Destination::Exchange(name) => put!(to; 1, name),
        }
    }
}
