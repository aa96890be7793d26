//! Finds the streams that a client names, and checks its rights to them.

use auth::{Access, Kind};
use bytes::Bytes;
use telemetry::audit;
use types::{GroupId, QueueId, ShortStr};

use super::{Streams, dispatch::Obstacle};
use crate::{Client, failure::Failure};

/// A stream that metadata had when it was looked up.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) id: QueueId,
    pub(super) group: GroupId,
    pub(super) name: ShortStr,
}

impl Stream {
    /// Returns the stream of that name, if the client may use it so.
    pub(super) fn find(client: &mut Client, access: Access, name: &Bytes) -> Result<Self, Obstacle> {
        let name = ShortStr::from_bytes(name.clone()).map_err(|_| Obstacle::Missing)?;
        check(client, access, &name)?;
        let machine = client.services.metadata().read();
        machine.queue(client.vhost.as_bytes(), name.as_bytes()).and_then(Stream::of).ok_or(Obstacle::Missing)
    }

    pub(super) fn of(queue: &metadata::Queue) -> Option<Self> {
        queue.is_stream().then(|| Stream { id: queue.id, group: queue.address(), name: queue.name.clone() })
    }

    /// Checks the policy `require-origin`. The stream's name counts as the routing key.
    pub(super) fn check_origin(&self, client: &Client) -> Result<(), Failure> {
        let (machine, keys) = (client.services.metadata().read(), [self.name.as_bytes()]);
        client.services.senders().guard(&machine, client.variables(), &keys).check_queue(self.id)
    }
}

fn check(client: &mut Client, access: Access, name: &ShortStr) -> Result<(), Failure> {
    if access == Access::Read { client.check_readable(name) } else { client.check(access, Kind::Queue, name) }
}

impl Streams {
    /// Ends the publishers and subscriptions that changed permissions or policies, or an expired token, do not allow.
    pub(super) fn recheck(&mut self, client: &mut Client) {
        let version = client.tables_version().access;
        if std::mem::replace(&mut self.access_version, version) == version {
            return;
        }
        let writers = self.publishers.values().map(|one| (Access::Write, &one.stream));
        let mut refused = Vec::new();
        client.set_rechecking(true);
        for (access, stream) in writers.chain(self.subscriptions.values().map(|one| (Access::Read, &one.stream))) {
            let origin = if access == Access::Write { stream.check_origin(client) } else { Ok(()) };
            if let Err(failure) = check(client, access, &stream.name).and(origin) {
                audit::access_refused(&client.who(), &failure.text);
                refused.push(stream.id);
            }
        }
        client.set_rechecking(false);
        self.close_streams(|_, stream| refused.contains(&stream.id));
    }
}
