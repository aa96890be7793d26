//! Acts on the events and failures of a link's source.

use std::time::Duration;

use tokio::time::Instant;

use super::{Pump, room};
use crate::{
    end::{Delivery, Error, Event},
    run::resume::{Approach, Verdict, rewind},
    store::StreamIdentity,
};

impl Pump<'_> {
    pub(super) fn take_source_events(&mut self) {
        while let Some(reader) = self.source.get()
            && let Some(event) = reader.source.end.events.pop_front()
        {
            match event {
                Event::Delivery(delivery) => self.take_delivery(delivery),
                Event::Subscribed => {
                    reader.is_accepted = true;
                    reader.check.iter_mut().for_each(|check| check.subscribed(Instant::now()));
                }
                Event::Depth { messages, consumers } => reader.probed(messages, consumers, self.window.is_empty()),
                _ => {}
            }
        }
    }

    pub(super) fn source_failed(&mut self, error: Error) {
        self.window.source_lost();
        self.saver.forget_tags();
        if matches!(error, Error::Cancelled(_)) && self.source.get().is_some_and(|reader| reader.reads_stream()) {
            self.approach = Approach::FromStart;
        }
        self.is_offset_refused = self.source.get().is_some_and(|reader| reader.is_offset_refused(&error));
        if self.is_offset_refused {
            self.source.reopen(self.link, Duration::ZERO);
        } else {
            self.source.fail(self.link, error);
        }
    }

    /// Ends a subscription from which no message has entered the window.
    pub(super) fn resubscribe(&mut self, approach: Approach) {
        self.approach = approach;
        self.source.reopen(self.link, Duration::ZERO);
    }

    /// Keeps the identity of a remote stream in step with the last offset that was forwarded.
    pub(super) fn follow_stream(&mut self, last_offset: Option<u64>) {
        while let Some(&(offset, hash)) = self.fingerprints.front()
            && Some(offset) <= last_offset
        {
            self.saver.progress.stream = Some(StreamIdentity::LastMessage(hash));
            self.fingerprints.pop_front();
        }
        // Stored at once, since the link may restart before it can subscribe.
        if self.approach == Approach::FromStart && self.window.is_empty() {
            self.approach = Approach::default();
            rewind(self.link, &mut self.saver.progress);
            self.saver.save(self.link, 0);
        }
    }

    fn take_delivery(&mut self, mut delivery: Delivery) {
        let Some(reader) = self.source.get() else { return };
        let fingerprint = reader.fingerprint(self.link, &delivery);
        let found = reader.source.rewriter.apply(&mut delivery);
        let offset = found.offset.filter(|_| reader.source.is_stream != Some(false));
        reader.delivered(offset.is_some(), &mut self.saver.progress);
        if let Some((mut check, (offset, hash))) = reader.check.take().zip(offset.zip(fingerprint)) {
            match check.delivered(offset, hash, Instant::now()) {
                Verdict::Same => {
                    self.saver.progress.stream = Some(StreamIdentity::LastMessage(hash));
                    return self.ack(Some(delivery.tag));
                }
                Verdict::Undecided => {
                    reader.check = Some(check);
                    return self.ack(Some(delivery.tag));
                }
                Verdict::Resubscribe(approach) => return self.resubscribe(approach),
            }
        }
        // Messages beyond the limit return to the source when the link closes.
        if self.window.len() >= room(&self.saver) {
            return;
        }
        if let (None, Some(next)) = (delivery.id, &mut self.next_id) {
            delivery.id = Some(*next);
            next.position += 1;
        }
        self.fingerprints.extend(offset.zip(fingerprint));
        self.window.push(delivery, offset, found.has_skipped_mark && offset.is_some());
    }
}
