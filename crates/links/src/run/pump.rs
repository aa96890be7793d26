//! The loop that takes a link's messages from its source to its destination. Each end fails and comes back by itself.

mod handover;
mod headroom;
mod renewal;
mod report;
mod sharing;
mod source;

use std::{collections::VecDeque, time::Duration};

use broker_core::{TimeSlice, request::ForwardId};
use metrics::Counter;
use tokio::time::{Instant, sleep_until, timeout};

use self::headroom::Headroom;
use super::{
    Control, Link, Order,
    memory::Account,
    reader::{BindingWatch, Reader},
    resume::Approach,
    saver::Saver,
    slot::{Side, Slot},
};
use crate::{
    Kind,
    end::{End, Error, Event, Outcome},
    spec::{Limit, Source, Target},
    window::Window,
};

const TICK: Duration = Duration::from_secs(1);
/// The pauses before a message is sent again that the destination has not taken.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// The time for which a link that stops waits for its last confirms.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Pump<'a> {
    link: &'a Link,
    control: &'a Control,
    source: Slot<Reader>,
    destination: Slot<End>,
    window: Window,
    headroom: Headroom,
    saver: Saver,
    bindings: BindingWatch,
    /// Set while the source is known not to be a stream, because it has refused an offset.
    is_offset_refused: bool,
    approach: Approach,
    /// The offset and the hash of each message of a remote stream in the window.
    fingerprints: VecDeque<(u64, u64)>,
    /// The id for the next message that has none. With ids, a message that one queue behind an exchange has rejected
    /// is not repeated in the others.
    next_id: Option<ForwardId>,
    /// The reason why the destination blocks publishers.
    alarm: Option<String>,
    /// Set if the queue that the link keeps alive had a consumer at the last answer.
    has_destination_consumer: bool,
    /// The value of `forwarded` up to which the prefetch is one, after the link has returned its messages.
    singly_until: Option<u64>,
    retry_at: Option<Instant>,
    retry_delay: Duration,
    tick_at: Instant,
    memory: Account<'a>,
    forwarded: u64,
    forwarded_metric: Counter,
}

impl<'a> Pump<'a> {
    pub(super) fn new(link: &'a Link, control: &'a Control) -> Self {
        Pump {
            link,
            control,
            source: Slot::new(link),
            destination: Slot::new(link),
            window: Window::new(),
            headroom: Headroom::default(),
            saver: Saver::new(link),
            bindings: BindingWatch::new(link),
            is_offset_refused: false,
            approach: Approach::default(),
            fingerprints: VecDeque::new(),
            next_id: matches!(link.spec.target, Target::Exchange { .. })
                .then(|| ForwardId { source: rand::random(), position: 0 }),
            alarm: None,
            has_destination_consumer: false,
            singly_until: None,
            retry_at: None,
            retry_delay: RETRY_DELAY_MIN,
            tick_at: Instant::now() + TICK,
            memory: link.node.memory.account(&link.id.vhost),
            forwarded: 0,
            forwarded_metric: crate::metrics::forwarded(link.id.kind),
        }
    }

    /// Runs until it is ordered to end, gives up, or has reached its limit. Returns whether it has reached that.
    pub(super) async fn run(mut self) -> bool {
        let mut slice = TimeSlice::default();
        while self.control.order() == Order::Run && !self.is_complete() && !self.has_given_up() {
            self.step().await;
            self.follow_demand();
            self.send();
            self.report();
            if slice.is_over() {
                slice.pass().await;
            }
        }
        let is_complete = self.is_complete();
        self.source.get().into_iter().for_each(Reader::cancel);
        let last_confirms = async {
            while self.window.in_flight() > 0 || !self.saver.is_idle() {
                self.saver.save(self.link, 0);
                self.step().await;
            }
        };
        timeout(STOP_TIMEOUT, last_confirms).await.ok();
        self.hand_over().await;
        tokio::join!(self.source.close(), self.destination.close());
        is_complete
    }

    /// Waits for one thing to happen, and acts on it.
    async fn step(&mut self) {
        let (has_room, due_at) = (self.has_room(), self.retry_at.map_or(self.tick_at, |at| at.min(self.tick_at)));
        let has_bindings = self.link.id.kind == Kind::Exchange && self.source.get().is_some();
        // All branches are cancel safe.
        tokio::select! {
            result = self.source.progress(has_room) => {
                self.take_source_events();
                result.unwrap_or_else(|error| self.source_failed(error));
            }
            result = self.destination.progress(true) => {
                self.take_destination_events();
                result.unwrap_or_else(|error| self.destination_failed(error));
            }
            tag = self.saver.saved() => self.ack(tag),
            () = self.bindings.changed(), if has_bindings => {
                self.source.get().into_iter().for_each(|reader| self.bindings.update(self.link, &mut reader.source));
            }
            () = self.control.changed() => {}
            () = sleep_until(due_at) => {}
        }
        self.settle();
        self.on_time(Instant::now());
    }

    fn take_destination_events(&mut self) {
        let mut last_return = None;
        for event in self.destination.get().into_iter().flat_map(|end| end.events.drain(..)) {
            match event {
                Event::Confirm(numbers, outcome) => self.window.confirmed(&numbers, &outcome),
                Event::Returned { exchange, routing_key } => {
                    let route = (exchange, routing_key);
                    if last_return.as_ref() != Some(&route) {
                        self.window.returned(&route.0, &route.1);
                        last_return = Some(route);
                    }
                }
                Event::Depth { messages, consumers } => {
                    self.has_destination_consumer = consumers > 0;
                    if let Some(limit) = self.link.spec.length_limit {
                        self.headroom.answered(limit, messages);
                    }
                }
                Event::Blocked(reason) => self.alarm = reason,
                _ => {}
            }
        }
    }

    fn destination_failed(&mut self, error: Error) {
        let refusal = if let Error::Refused { text, .. } = &error { Some(&**text) } else { None };
        let has_suspects = refusal.is_some() && self.window.in_flight() > 1;
        self.window.destination_lost(refusal);
        self.headroom = Headroom::default();
        (self.alarm, self.retry_at, self.has_destination_consumer) = (None, None, false);
        if has_suspects {
            self.destination.reopen(self.link, Duration::ZERO);
        } else {
            self.destination.fail(self.link, error);
        }
    }

    /// Acknowledges the messages that are confirmed.
    fn settle(&mut self) {
        let done = self.window.take_done();
        if done.forwarded > 0 {
            self.forwarded += done.forwarded;
            self.forwarded_metric.increment(done.forwarded);
            (self.source.failures, self.destination.failures, self.retry_delay) = (0, 0, RETRY_DELAY_MIN);
        }
        self.saver.progress.remaining =
            self.saver.progress.remaining.map(|remaining| remaining.saturating_sub(done.consumed));
        if let Some(offset) = done.last_offset {
            self.saver.advance(offset, done.tag, done.consumed);
        } else if done.tag.is_some() {
            self.saver.forget_tags();
            self.ack(done.tag);
        }
        self.follow_stream(done.last_offset);
        self.saver.save(self.link, self.link.spec.prefetch.min(1000).div_ceil(2).into());
    }

    fn ack(&mut self, tag: Option<u64>) {
        if let (Some(reader), Some(tag)) = (self.source.get(), tag) {
            reader.end().requests().ack(tag);
        }
    }

    fn on_time(&mut self, now: Instant) {
        if self.retry_at.take_if(|at| *at <= now).is_some() {
            self.window.retry();
            let declares = matches!(&self.link.spec.target, Target::Queue { queue, .. } if !queue.is_predeclared);
            // A new end declares the queue again, and has the user's current tags.
            match self.window.obstacle().map(|obstacle| obstacle.outcome.clone()) {
                Some(Outcome::Unroutable) if declares => self.destination_failed(Error::lost("the queue was deleted")),
                Some(Outcome::Refused(why)) => self.destination_failed(Error::Lost(why)),
                _ => {}
            }
        }
        if self.tick_at <= now {
            self.tick_at = now + TICK;
            self.source.get().into_iter().for_each(|reader| reader.probe(self.link));
            self.inspect_destination();
            self.saver.save(self.link, 0);
            self.window.trim();
            self.make_way();
            self.restore_prefetch();
            if let Some(approach) = self.source.get().and_then(|reader| reader.check.as_ref()?.overdue(now)) {
                self.resubscribe(approach);
            }
        }
    }

    /// Starts or ends the consumer. It starts only when messages can pass, so that none is delivered in vain.
    fn follow_demand(&mut self) {
        if self.renew_source() || self.awaits_room() {
            return;
        }
        let (spec, is_below_limit) = (&self.link.spec, self.window.len() < room(&self.saver));
        let Some(reader) = self.source.get() else { return };
        if let (Source::Exchange { name, key }, false) = (&spec.source, reader.is_subscribed) {
            self.saver.progress.binding = Some((name.to_string(), key.to_string()));
        }
        let has_demand = || match spec.to.local_vhost() {
            Some(_) => self.control.update_demand(self.link.node.broker.groups()),
            None => self.has_destination_consumer,
        };
        let is_wanted = is_below_limit && (!spec.is_on_demand || has_demand());
        // Cancelling would delete an auto-delete queue with the messages in flight, so a limit alone does not.
        if reader.is_subscribed && !is_wanted && spec.is_on_demand {
            reader.cancel();
        } else if !reader.is_subscribed && is_wanted && self.window.is_empty() && self.destination.get().is_some() {
            if self.is_offset_refused {
                reader.source.is_stream = Some(false);
            }
            let prefetch = if self.singly_until.is_some() { 1 } else { spec.prefetch };
            reader.subscribe(self.link, &mut self.saver.progress, std::mem::take(&mut self.approach), prefetch);
            self.saver.save(self.link, 0);
        }
    }

    /// Returns true if a new consumer would only take messages to hold them. Each time that the shovel then stopped, they
    /// would come closer to their delivery limit.
    fn awaits_room(&mut self) -> bool {
        if self.link.spec.length_limit.is_none() || self.headroom.had_room() == Some(true) {
            return false;
        }
        self.source.get().is_some_and(|reader| !reader.is_subscribed && reader.source.length > 0)
    }

    /// Declares the destination queue passively, which keeps it from expiring and returns its length.
    fn inspect_destination(&mut self) {
        let (Some(queue), Some(end)) = (&self.link.spec.kept_alive, self.destination.get()) else { return };
        if self.alarm.is_some() {
            return;
        }
        if self.link.spec.length_limit.is_none() || self.headroom.ask(self.window.in_flight()) {
            end.requests().call(crate::setup::inspect(queue));
        }
    }

    fn send(&mut self) {
        let Some(requests) = self.destination.get().map(End::requests) else { return };
        while requests.can_publish() {
            let bytes = self.link.spec.length_limit.and_then(|_| self.window.next_body_bytes());
            if bytes.is_some_and(|bytes| !self.headroom.admits(bytes)) {
                if !self.headroom.is_full() {
                    self.inspect_destination();
                }
                break;
            }
            let Some(delivery) = self.window.next_to_send() else { break };
            requests.publish(&delivery.stored, delivery.id);
            self.headroom.sent(bytes.unwrap_or(0));
        }
        if self.window.awaits_retry() && self.retry_at.is_none() {
            self.retry_at = Some(Instant::now() + self.retry_delay);
            self.retry_delay = (self.retry_delay * 2).min(RETRY_DELAY_MAX);
        }
    }

    /// Returns whether there is memory for more messages. A link that holds none may always receive.
    fn has_room(&mut self) -> bool {
        self.memory.update(self.window.bytes())
    }

    /// Some of the messages that `queue-length` has counted may have expired, so an empty queue ends the link too. But
    /// another consumer may be this link's earlier run, whose messages have yet to return.
    fn is_complete(&mut self) -> bool {
        let is_alone = |reader: &Reader| reader.consumers <= 1 || reader.reads_stream();
        let is_drained = self.source.get().is_some_and(|reader| reader.is_drained() && is_alone(reader));
        room(&self.saver) == 0 || (self.link.spec.limit == Limit::QueueLength && is_drained)
    }

    fn has_given_up(&self) -> bool {
        self.link.spec.reconnect_delay.is_none() && (self.source.error.is_some() || self.destination.error.is_some())
    }
}

/// Returns the most messages that the window may have before the link's limit is reached.
fn room(saver: &Saver) -> usize {
    saver.progress.remaining.and_then(|remaining| remaining.try_into().ok()).unwrap_or(usize::MAX)
}
