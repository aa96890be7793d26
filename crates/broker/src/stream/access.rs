//! Finds the streams that a client names, and checks its rights to them.

use auth::{Access, Kind};
use bytes::Bytes;
use telemetry::audit;
use types::{GroupId, QueueId, ShortStr};

use super::{StreamSession, dispatch::Stop};
use crate::{
    connection::{Context, Shared},
    failure::Failure,
};

/// A stream that metadata had when it was looked up.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) id: QueueId,
    pub(super) group: GroupId,
    pub(super) name: ShortStr,
}

impl Stream {
    /// Returns the stream of that name, if the client may use it so.
    pub(super) fn find(shared: &mut Shared, access: Access, name: &Bytes) -> Result<Self, Stop> {
        let name = ShortStr::from_bytes(name.clone()).map_err(|_| Stop::Missing)?;
        shared.check(access, Kind::Queue, &name)?;
        let machine = shared.services.metadata().read();
        machine.queue(shared.vhost.as_bytes(), name.as_bytes()).and_then(Stream::of).ok_or(Stop::Missing)
    }

    pub(super) fn of(queue: &metadata::Queue) -> Option<Self> {
        queue.is_stream().then(|| Stream { id: queue.id, group: queue.group, name: queue.name.clone() })
    }

    /// Checks the policy `require-origin`. The stream's name counts as the routing key.
    pub(super) fn check_origin(&self, shared: &Shared) -> Result<(), Failure> {
        let (machine, keys) = (shared.services.metadata().read(), [self.name.as_bytes()]);
        shared.services.senders().guard(&machine, shared.variables(), &keys).check_queue(self.id)
    }
}

impl StreamSession {
    /// Ends the publishers and subscriptions that changed permissions or policies, or an expired token, do not allow.
    pub(super) fn recheck(&mut self, cx: &mut Context<'_>) {
        let version = cx.shared.tables_version().access;
        if std::mem::replace(&mut self.access_version, version) == version {
            return;
        }
        let writers = self.publishers.values().map(|one| (Access::Write, &one.stream));
        let mut refused = Vec::new();
        cx.shared.set_rechecking(true);
        for (access, stream) in writers.chain(self.subscriptions.values().map(|one| (Access::Read, &one.stream))) {
            let origin = if access == Access::Write { stream.check_origin(cx.shared) } else { Ok(()) };
            if let Err(failure) = cx.shared.check(access, Kind::Queue, &stream.name).and(origin) {
                audit::access_refused(&cx.shared.who(), &failure.text);
                refused.push(stream.id);
            }
        }
        cx.shared.set_rechecking(false);
        self.end_where(cx, |_, stream| refused.contains(&stream.id));
    }
}
