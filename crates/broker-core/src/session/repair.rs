//! Operations that read a message while its body is being repaired: they pause and ask again, until it is there or lost.
//!
//! Only their own channel waits. The group answers at once, and goes on with its other work.

use std::{sync::Arc, time::Duration};

use telemetry::TaskKind;

use super::{Connection, Protocol, declaring::Step, order::Session, shared::Context};
use crate::services::mailbox::Mail;

impl Connection {
    /// Returns whether a channel's get waits for the body of its message.
    pub(crate) fn awaits_repair(&self, channel: u16) -> bool {
        let step = self.channels.get(&channel).and_then(|session| session.declaring.operations.first());
        matches!(step, Some(Step::Reread(..)))
    }
}

impl Session {
    /// Has an operation repeat its command after a pause.
    pub(super) fn await_repair(&self, cx: &Context<'_, impl Protocol>, operation: u64, pause: Duration) {
        let (mailbox, to) = (Arc::clone(&cx.shared.client.mailbox), self.endpoint.address());
        telemetry::spawn(TaskKind::Background, "wait for a repair", async move {
            tokio::time::sleep(pause).await;
            mailbox.push(Mail::AskAgain { to, operation });
        });
    }

    /// Repeats the command, unless the channel is closing and the operation only reads.
    pub(super) fn ask_again(&mut self, cx: &mut Context<'_, impl Protocol>, operation: u64) {
        let is_write = matches!(self.declaring.operations.first(), Some(Step::Annotate(..)));
        if is_write || self.endpoint.takes_deliveries() {
            self.answer_lost(cx, operation);
        } else if let Some((_, step)) = self.declaring.operations.take(operation) {
            self.consuming.abandon_get(cx.shared, &mut self.endpoint, Some(&step));
        }
        self.advance(cx);
    }
}
