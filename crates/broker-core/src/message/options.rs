//! Turns the options of a message into those of its queues, and decides how it is edited before it is stored.

use bytes::Bytes;
use message::{Edits, Options, View};
use queue::{Delay, EnqueueOptions};
use types::ShortStr;

use super::route::{Asks, Route};
use crate::{failure::Failure, reply_to};

/// The options of a message that is being published.
#[derive(Debug)]
pub(crate) struct MessageOptions {
    options: EnqueueOptions,
    /// Its routing keys beside the first: those in `CC`, then those in `BCC`.
    pub(crate) more_keys: Vec<Bytes>,
    /// Who sent it, as it says; the session checks that.
    pub(crate) user_id: Option<ShortStr>,
    /// Set if it has a `JMSXGroupID`.
    pub(crate) has_group: bool,
    edits: Edits,
}

impl MessageOptions {
    /// Reads a message's options. `reply_name` is the name of the session's direct reply-to consumer.
    pub(crate) fn read(message: View<'_>, reply_name: Option<&ShortStr>) -> Result<MessageOptions, Failure> {
        let asked = message.options().map_err(|invalid| Failure::precondition(invalid.to_string()))?;
        let mut edits = Edits { strips_bcc: asked.has_bcc, ..Edits::default() };
        if asked.reply_to.as_ref().is_some_and(|reply_to| *reply_to == reply_to::QUEUE) {
            let name = reply_name.ok_or_else(|| Failure::precondition("fast reply consumer does not exist"))?;
            edits.reply_to = Some(name.clone());
        }
        let options = for_queues(&asked);
        let Options { more_keys, user_id, has_group, .. } = asked;
        Ok(MessageOptions { options, more_keys, user_id, has_group, edits })
    }

    /// Returns how long the message says that it lives. Unit: milliseconds.
    pub(crate) fn ttl_ms(&self) -> Option<u64> {
        self.options.ttl_ms
    }

    /// Returns what the message asks of its queues, and what is stored in place of the properties that came.
    pub(crate) fn finish(mut self, message: View<'_>, route: &Route) -> (Asks, Option<Bytes>) {
        self.edits.passed_delay_ms = if route.is_delayed() { message.delay_ms() } else { None };
        self.edits.strips_bcc &= !route.is_only_held;
        (Asks { options: self.options, delay: delay(self.edits.passed_delay_ms) }, self.edits.apply(message))
    }
}

/// Returns what a message with these options asks of every queue.
pub(crate) fn for_queues(options: &Options) -> EnqueueOptions {
    let delay = options.delivery_time.map_or(Delay::None, Delay::Until);
    EnqueueOptions { priority: options.priority, ttl_ms: options.ttl_ms, delay, ..EnqueueOptions::default() }
}

/// Returns the delay for the queues behind an exchange that delays. Unit: milliseconds.
pub(crate) fn delay(delay_ms: Option<u64>) -> Delay {
    delay_ms.map_or(Delay::None, Delay::For)
}
