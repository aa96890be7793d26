//! A publisher: one connection that publishes as fast as its window, or its schedule, allows.
//!
//! [`Publisher::run`] is the task. It polls a [`Flow`], which reads once, publishes as many messages as are permitted,
//! and writes once per turn.

use std::{
    collections::VecDeque,
    future::poll_fn,
    io,
    sync::Arc,
    task::{Context as TaskContext, Poll},
};

use amqp_codec::{Method, frame::FrameKind, methods::connection};
use amqp10_client::{Event, codec::Outcome};
use amqp091_client::scan::{Frequent, frequent};
use anyhow::Result;
use mqtt_codec::Packet;
use tokio::sync::Notify;

use crate::{
    amqp10::Amqp10,
    args::{Protocol, queue_name},
    burst::{Burst, Template},
    client::{CHANNEL, Client, notice},
    context::{Context, Phase, PhaseWatch},
    heartbeat::Heartbeat,
    identity::{Identity, Stamp},
    link::Link,
    mqtt,
    progress::tell,
    schedule::Schedule,
    stats::Recorder,
    units::{count, index},
    window::{Outstanding, Window},
    worker::{Role, Worker},
};

/// The most turns in one poll. The generator's connections share a thread, so none may keep it for as long as its
/// socket takes more.
const TURNS_MAX: u32 = 4;

/// How long before it is due a message may be sent: the thread that wakes publishers aims at the exact time and can be
/// early. Unit: nanoseconds.
const EARLY_NS: u64 = 100_000;

/// The report's reason when a publisher over AMQP 1.0 ends without credit.
const STARVED: &str = "it withheld credit until the end, as it does during an alarm";

/// A publisher's task.
#[derive(Debug)]
pub(crate) struct Publisher {
    worker: Worker,
    /// Wakes the publisher when a message is due.
    wake: Arc<Notify>,
}

impl Publisher {
    pub(crate) fn new(
        context: Arc<Context>,
        recorder: Recorder,
        phase: PhaseWatch,
        number: u16,
        wake: Arc<Notify>,
    ) -> Self {
        Publisher { worker: Worker::new(Role::Publisher, context, recorder, phase, number), wake }
    }

    /// Connects, waits for the start, publishes, and waits for the last confirm.
    ///
    /// # Errors
    /// When the connection is lost and the run does not reconnect.
    pub(crate) async fn run(mut self) -> Result<()> {
        let mut client = self.worker.connect().await?;
        self.worker.phase.reached(Phase::Publish).await;
        let Worker { context, recorder, number, .. } = &self.worker;
        let mut flow = Flow::new(Arc::clone(context), Arc::clone(recorder), *number, &client);
        while let Err(error) = self.drive(&mut flow, &mut client).await {
            let Some(next) = self.worker.reconnect(error).await? else { return Ok(()) };
            client = next;
            flow.connection_lost();
        }
        self.worker.context.publishing.step();
        client.close().await;
        Ok(())
    }

    async fn drive(&mut self, flow: &mut Flow, client: &mut Client) -> Result<()> {
        let mut heartbeat = Heartbeat::new(client);
        flow.enter(self.worker.phase.now());
        loop {
            // All branches may be dropped: what was read or written is in `flow` and `client`, and a wake-up that nobody
            // waits for is kept by Notify.
            tokio::select! {
                biased;
                ended = poll_fn(|cx| flow.poll(client, cx)) => return ended,
                phase = self.worker.phase.changed() => flow.enter(phase),
                () = self.wake.notified() => {}
                () = heartbeat.due() => heartbeat.beat(client)?,
            }
        }
    }
}

/// The state of a publisher between polls. Outlives a connection.
#[derive(Debug)]
struct Flow {
    context: Arc<Context>,
    recorder: Recorder,
    number: u16,
    burst: Burst,
    window: Window,
    window_max: usize,
    /// Messages that were not confirmed when the last connection was lost, to be published again.
    again: VecDeque<Outstanding>,
    schedule: Option<Schedule>,
    next_sequence: u64,
    quota: u64,
    last_confirm_ns: u64,
    phase: Phase,
}

impl Flow {
    fn new(context: Arc<Context>, recorder: Recorder, number: u16, client: &Client) -> Self {
        let args = &context.args;
        let window_max = index(u64::from(args.confirm_window));
        let template = Template {
            queue: &queue_name(&args.queue_pattern, u64::from(args.queue_of(number))),
            size: args.size,
            persistent: !args.transient,
            frame_max: client.frame_max,
            copies_max: if window_max == 0 { usize::MAX } else { window_max },
        };
        let burst = match args.protocol {
            Protocol::Amqp091 if args.deduplicate.is_some() => Burst::with_ids(&template, CHANNEL),
            Protocol::Amqp091 if args.groups.is_some() => Burst::with_groups(&template, CHANNEL),
            Protocol::Amqp091 => Burst::new(&template, CHANNEL),
            Protocol::Amqp10 => Burst::for_amqp10(&template),
            Protocol::Mqtt => Burst::for_mqtt(&template),
        };
        let began_ns = context.began_ns();
        Flow {
            burst,
            window: Window::new(),
            window_max,
            again: VecDeque::new(),
            schedule: (args.rate > 0.0).then(|| schedule(&context, number)),
            next_sequence: 0,
            quota: args.quota(number),
            last_confirm_ns: began_ns,
            phase: Phase::Publish,
            context,
            recorder,
            number,
        }
    }

    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
    }

    /// Reads and writes until there is nothing to do; ready when the publisher is finished.
    fn poll(&mut self, client: &mut Client, cx: &mut TaskContext<'_>) -> Poll<Result<()>> {
        for _ in 0..TURNS_MAX {
            let mut progressed = false;
            if client.link.poll_fill(cx)?.is_ready() {
                self.take_input(client)?;
                progressed = true;
            }
            let written = match &mut client.amqp10 {
                Some(amqp10) => self.write_transfers(amqp10, &mut client.link, cx),
                None => self.write_burst(&mut client.link, cx),
            };
            progressed |= written.map_err(|error| self.last_words(client, cx, error))?;
            if self.is_finished(client) {
                return Poll::Ready(Ok(()));
            }
            if !progressed {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Writes a part of a burst, which it loads if the last one is written. Returns whether the socket took any.
    fn write_burst(&mut self, link: &mut Link, cx: &mut TaskContext<'_>) -> io::Result<bool> {
        if self.burst.is_written() && link.poll_flush(cx)?.is_ready() {
            let loaded = self.load(None);
            self.burst.launch(loaded);
        }
        if !self.burst.is_written()
            && let Poll::Ready(written) = link.poll_write(cx, self.burst.pending())?
        {
            self.burst.advance(written);
            return Ok(true);
        }
        Ok(false)
    }

    /// Sends messages over AMQP 1.0 if the last ones are written. Returns whether there were any.
    fn write_transfers(&mut self, amqp10: &mut Amqp10, link: &mut Link, cx: &mut TaskContext<'_>) -> io::Result<bool> {
        if link.poll_flush(cx)?.is_pending() || self.load(Some(amqp10)) == 0 {
            return Ok(false);
        }
        amqp10.transmit(link);
        link.flush_some(cx).map(|()| true)
    }

    /// Why the socket is closed: a broker says so before it closes, and that may still be unread.
    fn last_words(&mut self, client: &mut Client, cx: &mut TaskContext<'_>, error: io::Error) -> anyhow::Error {
        while let Poll::Ready(Ok(())) = client.link.poll_fill(cx) {
            if let Err(reason) = self.take_input(client) {
                return reason;
            }
        }
        error.into()
    }

    fn is_finished(&self, client: &mut Client) -> bool {
        // AMQP 1.0 has no notice that publishers are blocked: a broker that is not stuck renews the credit at some time.
        let is_starved = client.amqp10.as_mut().is_some_and(|amqp10| !amqp10.can_send());
        let is_written = self.burst.is_written() && !client.link.has_output();
        match self.phase {
            Phase::Connect | Phase::Consume | Phase::Publish if self.next_sequence < self.quota => false,
            Phase::Connect | Phase::Consume | Phase::Publish | Phase::Settle => {
                is_written && !is_starved && self.window.unsettled() == 0 && self.again.is_empty()
            }
            Phase::End => {
                if is_starved {
                    self.context.blocked.get_or_init(|| STARVED.to_owned());
                }
                if let Some(waiting_since) = self.waiting_since() {
                    self.context.gap.still_waiting(waiting_since, self.context.clock.now_ns());
                }
                true
            }
        }
    }

    /// Loads as many publishes as are permitted now, and returns their number. Over AMQP 1.0 it also sends them.
    fn load(&mut self, mut amqp10: Option<&mut Amqp10>) -> usize {
        let now = self.context.clock.now_ns();
        let confirms = self.window_max > 0;
        let window_room = if confirms { self.window_max.saturating_sub(self.window.unsettled()) } else { usize::MAX };
        let room = window_room.min(self.burst.copies());
        let republished = self.again.len();
        let first = self.next_sequence;
        let mut loaded = 0;
        while loaded < room
            && amqp10.as_mut().is_none_or(|amqp10| amqp10.can_send())
            && let Some(publish) = self.next_publish(now)
        {
            let Outstanding { start_ns, sequence } = publish;
            let identity = Identity { run: self.context.run, publisher: self.number, sequence };
            self.burst.load(loaded, Stamp { start_ns, identity: Some(identity) });
            if let Some(amqp10) = &mut amqp10 {
                amqp10.send(self.burst.copy(loaded));
            }
            if confirms {
                self.window.push(publish);
            }
            if self.context.args.protocol == Protocol::Mqtt {
                self.burst.set_packet_id(loaded, mqtt::packet_id(self.window.last_tag()));
            }
            if self.context.args.groups.is_some() {
                self.burst.set_group(loaded, self.context.args.group_of(sequence));
            }
            loaded += 1;
        }
        if loaded > 0 {
            self.context.book.ledger(self.number).published.lock().sent = self.next_sequence;
            let counts = &mut self.recorder.lock().counts;
            counts.sent += self.next_sequence - first;
            counts.republished += count(republished - self.again.len());
        }
        loaded
    }

    /// The next message to send now: one that was not confirmed before its connection was lost, or else a new one if it
    /// is due.
    #[inline]
    fn next_publish(&mut self, now_ns: u64) -> Option<Outstanding> {
        if let Some(publish) = self.again.pop_front() {
            return Some(publish);
        }
        if self.phase > Phase::Publish || self.next_sequence >= self.quota {
            return None;
        }
        let sequence = self.next_sequence;
        let start_ns = match &mut self.schedule {
            Some(schedule) => {
                let due = schedule.due_ns(sequence);
                if due > now_ns + EARLY_NS {
                    return None;
                }
                due.min(now_ns)
            }
            None => now_ns,
        };
        self.next_sequence += 1;
        Some(Outstanding { start_ns, sequence })
    }

    /// Takes all confirms that were read.
    fn take_input(&mut self, client: &mut Client) -> Result<()> {
        let now = self.context.clock.now_ns();
        let waiting_since = self.waiting_since();
        let (unsettled, last_tag) = (self.window.unsettled(), self.window.last_tag());
        {
            let mut recorder = self.recorder.lock();
            let mut published = self.context.book.ledger(self.number).published.lock();
            let mut blocked = 0;
            let mut settle = |tag, multiple, is_confirmed| {
                self.window.settle(tag, multiple, |publish| {
                    if is_confirmed {
                        recorder.counts.confirmed += 1;
                        recorder.confirm.record(publish.start_ns, now);
                        published.confirmed.add(publish.sequence);
                    } else {
                        recorder.counts.nacked += 1;
                    }
                })
            };
            while let Some(amqp10) = &mut client.amqp10
                && let Some(event) = amqp10.next_event(&mut client.link)?
            {
                if let Event::Outcome(mut numbers, outcome) = event {
                    let is_accepted = outcome == Outcome::ACCEPTED;
                    numbers.try_for_each(|number| settle(number, false, is_accepted))?;
                }
            }
            while let Some(mqtt) = &mut client.mqtt
                && let Some(packet) = mqtt.next_packet(&mut client.link)?
            {
                if let Packet::Ack(ack) = packet {
                    settle(mqtt::tag_of(ack.id, last_tag), false, !ack.reason.is_failure())?;
                }
            }
            while let Some(frame) = client.link.input.next_frame()? {
                if frame.kind != FrameKind::Method {
                    continue;
                }
                match frequent(frame.payload) {
                    Some(Frequent::Ack { tag, multiple }) => settle(tag, multiple, true)?,
                    Some(Frequent::Nack { tag, multiple }) => settle(tag, multiple, false)?,
                    Some(Frequent::Deliver { .. }) => {}
                    None => {
                        if let Method::ConnectionBlocked(connection::Blocked { reason }) = notice(&frame)? {
                            blocked += 1;
                            tell(&format!("publisher {}: blocked by the broker: {reason}", self.number));
                            self.context.blocked.get_or_init(|| reason.to_string());
                        }
                    }
                }
            }
            recorder.counts.blocked += blocked;
        }
        if self.window.unsettled() < unsettled {
            self.last_confirm_ns = now;
            if let Some(waiting_since) = waiting_since {
                self.context.gap.confirmed(waiting_since, now);
            }
        }
        Ok(())
    }

    /// Since when the publisher has waited for a confirm. Without a schedule it always has something to send, so it
    /// waits since the last confirm; with a schedule it waits only while a message is unconfirmed.
    fn waiting_since(&self) -> Option<u64> {
        let oldest = match (self.again.front(), self.window.oldest_start()) {
            (Some(again), Some(oldest)) => again.start_ns.min(oldest),
            (Some(again), None) => again.start_ns,
            (None, oldest) => oldest?,
        };
        Some(if self.schedule.is_some() { oldest.max(self.last_confirm_ns) } else { self.last_confirm_ns })
    }

    /// Prepares for another connection, on which the unconfirmed messages are published first.
    fn connection_lost(&mut self) {
        let lost: Vec<Outstanding> = self.window.take_unsettled().collect();
        for publish in lost.into_iter().rev() {
            self.again.push_front(publish);
        }
        self.burst.reset();
    }
}

/// Makes a publisher's schedule. With equal intervals, publishers start one after the other within the first.
pub(crate) fn schedule(context: &Context, publisher: u16) -> Schedule {
    let args = &context.args;
    if args.random_times {
        return Schedule::random(context.began_ns(), args.rate, publisher);
    }
    let step_ns = 1e9 / args.rate / f64::from(args.publishers.max(1));
    let first_ns = context.began_ns().saturating_add(crate::units::whole(step_ns * f64::from(publisher)));
    Schedule::new(first_ns, args.rate)
}
