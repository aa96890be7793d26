//! Keeps a link whose messages cannot pass from stopping the others on a shared connection (ADR 0073).

use std::time::Duration;

use tracing::warn;

use super::{Pump, Side};

impl Pump<'_> {
    /// Returns the link's messages to the source, if they cannot pass and keep its connection from being read.
    pub(super) fn make_way(&mut self) {
        // An alarm of this cluster blocks the other links too.
        let has_remote_alarm = self.alarm.is_some() && self.link.spec.to.local_vhost().is_none();
        let is_stuck = self.window.obstacle().is_some()
            || self.destination.error.is_some()
            || has_remote_alarm
            || self.headroom.is_full();
        if !is_stuck || self.has_room() {
            return;
        }
        let Some(reader) = self.source.get() else { return };
        if !reader.end().holds_up_others() {
            return;
        }
        if !reader.reads_stream() {
            // The queue may count a failed delivery. Taken one at a time, these messages are not returned again.
            self.singly_until = Some(self.forwarded + u64::from(self.link.spec.prefetch));
            self.window.forget_obstacle();
        }
        warn!(
            vhost = self.link.id.vhost,
            link = self.link.id.to_string(),
            "returning the messages of a blocked shovel, since they fill a shared connection"
        );
        self.window.source_lost();
        self.saver.forget_tags();
        self.source.reopen(self.link, Duration::ZERO);
    }

    /// Ends the consumer with a prefetch of one when the returned messages have passed. The next has the full prefetch.
    pub(super) fn restore_prefetch(&mut self) {
        if self.singly_until.is_none_or(|until| self.forwarded < until) {
            return;
        }
        self.singly_until = None;
        if let Some(reader) = self.source.get() {
            reader.cancel();
        }
    }
}
