//! Ends of channels and connections: what is not sent goes back to its queue, consumers end, exclusive queues are
//! deleted.

use std::sync::Arc;

use queue::Command;
use types::GroupId;

use super::{
    Connection, Protocol,
    order::Session,
    pending::PendingChunk,
    shared::{Context, Shared},
};
use crate::{
    changes, metrics,
    services::{Mailbox, Turnover, mailbox::Mail},
};

impl Session {
    /// Closes a draining channel if it owes its client no answer, error or returned message any more.
    ///
    /// It does not wait for confirms, as in RabbitMQ: without one a publisher knows that the outcome is unknown. But a
    /// mandatory message without a confirm counts as routed unless it is returned.
    pub(super) fn close_if_drained(&mut self, cx: &mut Context<'_, impl Protocol>) {
        if !self.endpoint.is_draining || !self.endpoint.is_open || !self.is_idle() {
            return;
        }
        if self.endpoint.outbox.has_publishes() {
            self.flush(cx.shared);
        }
        let may_return = |chunk: &PendingChunk| chunk.mandatory().next().is_some() && !chunk.has_confirms();
        let missing = self.publishing.missing_queues.values().map(|missing| &missing.chunk);
        let owes_return = self.endpoint.pending.values().chain(missing).any(|chunk| may_return(chunk));
        if !owes_return && self.leave_in_steps(cx.shared) {
            cx.protocol.drained(self.endpoint.number);
        }
    }

    /// Notes that the client hears nothing more. What it has sent before is still done.
    pub(crate) fn hang_up(&mut self) {
        self.endpoint.is_open = false;
    }

    /// Returns the deliveries of a client that is gone, while its last publishes still wait. A client id has to last until those are done.
    pub(super) fn stop_consuming(&mut self, shared: &mut Shared) {
        if self.state_queue.is_none() && self.declaring.operations.is_empty() && !self.endpoint.holding.is_empty() {
            self.leave_groups(shared);
            self.touch(&mut shared.touched);
        }
    }

    /// Ends the session in all its groups, with the last chunk of each.
    pub(crate) fn end(&mut self, shared: &mut Shared) {
        let count = self.waiting_publishes();
        if count > 0 {
            let connection = shared.client.serial();
            tracing::warn!(
                connection,
                count,
                "dropped unconfirmed messages that still waited when their connection ended"
            );
        }
        self.forget_backlog(shared);
        self.abandon_commit(shared);
        self.consuming.abandon_get(shared, &mut self.endpoint, self.declaring.operations.first());
        self.declaring.operations.clear();
        self.leave_groups(shared);
        self.flush(shared);
        shared.client.services.registry().close(self.endpoint.session);
        // Nobody hears the answers any more.
        let missing = self.publishing.missing_queues.values().map(|missing| &missing.chunk);
        let chunks = self.endpoint.pending.values().chain(missing);
        shared.client.in_flight_bytes -= chunks.map(|chunk| chunk.bytes).sum::<usize>();
        self.endpoint.pending.clear();
        self.publishing.missing_queues.clear();
        metrics::channel_closed();
        shared.client.services.activities().turn_over(Turnover::ChannelClosed);
        if self.has_published() {
            shared.client.services.activities().publisher_removed(shared.client.protocol.counted_as);
        }
    }

    fn leave_groups(&mut self, shared: &mut Shared) {
        self.consuming.end_where(shared, &mut self.endpoint, |_| true);
        self.leave_state_queue(shared);
        for group in std::mem::take(&mut self.endpoint.holding) {
            self.close_in(shared, group);
        }
    }

    /// Ends the session in one group, whose consumers have ended.
    pub(super) fn close_in(&mut self, shared: &mut Shared, group: GroupId) {
        self.endpoint.excuse(shared, group);
        self.endpoint.chunk(shared, group).push(Command::CloseSession);
    }

    /// Submits what was gathered.
    pub(crate) fn flush(&mut self, shared: &mut Shared) {
        self.publishing.seal();
        self.endpoint.submit(shared);
    }
}

impl Connection {
    /// Ends the channels that are closed and have nothing left to do.
    pub(super) fn end_lingering(&mut self) {
        let over: Vec<_> = self.lingering.extract_if(.., |channel| channel.may_end(&mut self.shared)).collect();
        for mut channel in over {
            channel.end(&mut self.shared);
        }
    }

    /// Closes the connection after its sessions. Deletes its exclusive queues, and then calls [`Protocol::released`].
    pub fn close(&mut self, protocol: &mut impl Protocol) {
        if std::mem::replace(&mut self.is_closed, true) {
            return;
        }
        self.shared.client.close();
        self.was_busy_at_close = !self.channels.values().chain(&self.lingering).all(|session| session.is_idle());
        if !self.has_exclusive_queues() && !self.is_declaring() {
            protocol.released();
            return;
        }
        self.delete_exclusive(|mailbox| mailbox.push(Mail::Released));
    }

    fn delete_exclusive(&self, done: impl FnOnce(&Mailbox) + Send + 'static) {
        let metadata = &self.shared.client.services.backend().metadata;
        // It keeps the broker alive, which hears of the deletion, also when the session is over before.
        let mailbox = Arc::clone(&self.shared.client.mailbox);
        changes::delete_exclusive(metadata, self.shared.client.id, move || done(&mailbox));
    }

    fn has_exclusive_queues(&self) -> bool {
        self.shared.client.services.metadata().read().queues_of_connection(self.shared.client.id).next().is_some()
    }

    /// Whether queues may come yet that go with the connection.
    fn is_declaring(&self) -> bool {
        let mut channels = self.channels.values().chain(&self.lingering);
        channels.any(|channel| channel.declaring.operations.declares_exclusive())
    }
}

impl Drop for Connection {
    /// The task is over, in whatever way: the sessions end in their groups, and exclusive queues are deleted.
    fn drop(&mut self) {
        let is_declaring = self.is_declaring();
        for channel in self.channels.values_mut().chain(&mut self.lingering) {
            channel.end(&mut self.shared);
        }
        // Also when it was closed in good order: what was under way then may have declared some since.
        let may_have_some = !self.is_closed || self.was_busy_at_close;
        if is_declaring || (may_have_some && self.has_exclusive_queues()) {
            self.delete_exclusive(|_| {});
        }
    }
}
