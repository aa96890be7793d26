//! Ends the consumers of queues that the user may not read any more (ADR 0067).
//!
//! A queue is checked once for all consumers of the connection, and the connection yields between queues.

use std::collections::BTreeMap;

use metadata::BindingCursor;
use telemetry::audit;
use types::{QueueId, ShortStr};

use super::{Connection, Protocol};
use crate::{Failure, client::Client, services::mailbox::Address};

/// The consumers of one queue, each with its session and number.
type Readers = Vec<(Address, u32)>;

/// One connection's pass over the queues that it consumes from.
#[derive(Debug, Default)]
pub(super) struct Recheck {
    /// The queues that the pass has yet to check.
    queues: BTreeMap<QueueId, Readers>,
    /// Set if another pass has to follow. Starting again at once would let frequent changes starve the last queues.
    is_due: bool,
    /// Set while it waits for the next time slice.
    pub(super) is_paused: bool,
}

impl Connection {
    /// Ends the consumers of queues that the user may not read any more. With many queues, that takes several time slices.
    pub fn recheck(&mut self, protocol: &mut impl Protocol) {
        self.shared.recheck.is_due = true;
        if !self.shared.recheck.is_paused {
            self.continue_recheck(protocol);
        }
    }

    /// Checks queues until all are done or the time slice is over.
    pub(super) fn continue_recheck(&mut self, protocol: &mut impl Protocol) {
        self.shared.recheck.is_paused = false;
        while let Some((queue, readers)) = self.next_to_recheck() {
            if !self.may_read(queue, Client::recheck_readable) {
                self.revoke(protocol, readers);
            }
            if self.shared.time_slices.current.is_over() {
                self.shared.recheck.is_paused = true;
                return self.shared.schedule_slice();
            }
        }
    }

    /// Ends the consumers of a queue unless the user may read the topics of its new bindings.
    pub(super) fn check_new_bindings(
        &mut self,
        protocol: &mut impl Protocol,
        queue: QueueId,
        bindings: &[BindingCursor],
    ) {
        let check = |client: &mut Client, name: &ShortStr| {
            bindings.iter().try_for_each(|binding| client.recheck_binding(name, binding))
        };
        if !self.may_read(queue, check) {
            let readers = self.readers().remove(&queue).unwrap_or_default();
            self.revoke(protocol, readers);
        }
    }

    fn next_to_recheck(&mut self) -> Option<(QueueId, Readers)> {
        if self.shared.recheck.queues.is_empty() && self.shared.recheck.is_due {
            self.shared.recheck.is_due = false;
            self.shared.recheck.queues = self.readers();
        }
        self.shared.recheck.queues.pop_first()
    }

    fn readers(&self) -> BTreeMap<QueueId, Readers> {
        let mut readers = BTreeMap::<_, Readers>::new();
        for session in self.channels.values() {
            for (number, consumer) in session.consuming.consumers.iter() {
                readers.entry(consumer.queue).or_default().push((session.endpoint.address(), number));
            }
        }
        readers
    }

    /// Runs a check on the name of a queue, and audits a refusal. A deleted queue ends its consumers by itself.
    fn may_read(&mut self, queue: QueueId, check: impl FnOnce(&mut Client, &ShortStr) -> Result<(), Failure>) -> bool {
        let client = &mut self.shared.client;
        let name = client.services.metadata().read().queue_by_id(queue).map(|queue| queue.name.clone());
        let Some(name) = name else { return true };
        let Err(failure) = check(client, &name) else { return true };
        audit::access_refused(&client.who(), &failure.text);
        false
    }

    fn revoke(&mut self, protocol: &mut impl Protocol, readers: Readers) {
        for (to, number) in readers {
            self.with_channel(protocol, to, |session, cx| {
                let is_deleting = session.declaring.is_deleting();
                session.consuming.revoke(cx, &mut session.endpoint, number, is_deleting);
            });
        }
    }
}
