//! A consumer: one connection that takes deliveries from one or more queues, notes each, and acknowledges in groups.

mod amqp10;

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context as TaskContext, Poll, ready},
};

use amqp_codec::{
    Method,
    frame::FrameKind,
    methods::{basic, connection},
};
use amqp10_client::{Event, Payload};
use amqp091_client::scan::{Frequent, body_size, frequent};
use anyhow::{Result, bail};
use mqtt_codec::Packet;
use parking_lot::MutexGuard;
use types::{FieldTable, ShortStr};

use self::amqp10::Receivers;
use crate::{
    amqp10::Amqp10,
    args::queue_name,
    client::{CHANNEL, Client, notice},
    context::{Context, Phase, PhaseWatch},
    heartbeat::Heartbeat,
    identity::Stamp,
    ledger::Received,
    link::Link,
    mqtt::{self, Mqtt},
    stats::{Interval, Recorder},
    units::index,
    worker::{Role, Worker},
};

/// The most reads in one poll, so that other connections on the thread get their turn.
const TURNS_MAX: u32 = 4;

/// A consumer's task.
#[derive(Debug)]
pub(crate) struct Consumer {
    worker: Worker,
}

impl Consumer {
    pub(crate) fn new(context: Arc<Context>, recorder: Recorder, phase: PhaseWatch, number: u16) -> Self {
        Consumer { worker: Worker::new(Role::Consumer, context, recorder, phase, number) }
    }

    /// Connects, subscribes and consumes until the run ends.
    ///
    /// # Errors
    /// When the connection is lost and the run does not reconnect.
    pub(crate) async fn run(mut self) -> Result<()> {
        let mut client = self.worker.connect().await?;
        self.worker.phase.reached(Phase::Consume).await;
        let Worker { context, recorder, number, .. } = &self.worker;
        let mut flow = Flow::new(Arc::clone(context), Arc::clone(recorder), *number);
        while let Err(error) = self.drive(&mut flow, &mut client).await {
            let Some(next) = self.worker.reconnect(error).await? else { return Ok(()) };
            client = next;
            flow.connection_lost();
        }
        client.close().await;
        Ok(())
    }

    async fn drive(&mut self, flow: &mut Flow, client: &mut Client) -> Result<()> {
        let mut heartbeat = Heartbeat::new(client);
        flow.subscribe(client)?;
        flow.enter(self.worker.phase.now(), client);
        loop {
            // All branches may be dropped: what was read or written is in `flow` and `client`.
            tokio::select! {
                biased;
                ended = poll_fn(|cx| flow.poll(client, cx)) => return ended,
                phase = self.worker.phase.changed() => flow.enter(phase, client),
                () = heartbeat.due() => heartbeat.beat(client)?,
            }
        }
    }
}

/// A delivery whose frames are coming in.
#[derive(Clone, Copy, Debug)]
enum Incoming {
    /// The next frame is a method.
    Nothing,
    /// The content header is due.
    Header { tag: u64, redelivered: bool },
    /// `left` more bytes of body are due.
    Body { tag: u64, redelivered: bool, left: u64, stamp: Option<Stamp> },
}

/// The state of a consumer between polls. Outlives a connection.
#[derive(Debug)]
struct Flow {
    context: Arc<Context>,
    recorder: Recorder,
    queues: Vec<String>,
    ack_every: u32,
    incoming: Incoming,
    unacked: u32,
    last_tag: u64,
    receivers: Receivers,
    /// The lowest sequence number, by publisher and group, that would follow what was delivered here.
    follows: Vec<u64>,
    /// Subscriptions that the broker has not confirmed; the first time that there are none, the consumer is ready.
    unsubscribed: usize,
    is_ready: bool,
    ending: bool,
}

impl Flow {
    fn new(context: Arc<Context>, recorder: Recorder, number: u16) -> Self {
        let args = &context.args;
        let queues =
            args.queues_of(number).into_iter().map(|queue| queue_name(&args.queue_pattern, u64::from(queue))).collect();
        Flow {
            queues,
            ack_every: args.ack_every,
            incoming: Incoming::Nothing,
            unacked: 0,
            last_tag: 0,
            receivers: Receivers::new(args),
            follows: vec![0; usize::from(args.publishers) * index(args.group_count())],
            unsubscribed: 0,
            is_ready: false,
            ending: false,
            context,
            recorder,
        }
    }

    fn subscribe(&mut self, Client { link, amqp10, mqtt, .. }: &mut Client) -> Result<()> {
        if mqtt.is_some() {
            self.unsubscribed = 1;
            mqtt::push(link, &mqtt::subscribe(&self.queues));
            return Ok(());
        }
        self.unsubscribed = self.queues.len();
        if let Some(amqp10) = amqp10 {
            self.receivers.attach(amqp10, &self.queues)?;
            amqp10.transmit(link);
            return Ok(());
        }
        for queue in &self.queues {
            let consume = basic::Consume {
                queue: ShortStr::truncated(queue),
                consumer_tag: ShortStr::EMPTY,
                no_local: false,
                no_ack: self.ack_every == 0,
                exclusive: false,
                no_wait: false,
                arguments: FieldTable::default(),
            };
            link.push_method(CHANNEL, &consume);
        }
        Ok(())
    }

    fn enter(&mut self, phase: Phase, Client { link, amqp10, .. }: &mut Client) {
        if phase == Phase::End && !self.ending {
            self.ending = true;
            if let Some(amqp10) = amqp10 {
                self.receivers.finish(amqp10.client.session());
                amqp10.transmit(link);
            } else {
                self.acknowledge_rest(link);
            }
        }
    }

    fn connection_lost(&mut self) {
        self.incoming = Incoming::Nothing;
        self.unacked = 0;
        self.last_tag = 0;
    }

    /// Reads deliveries and writes acks until there is nothing to do; ready when the run has ended.
    fn poll(&mut self, Client { link, amqp10, mqtt, .. }: &mut Client, cx: &mut TaskContext<'_>) -> Poll<Result<()>> {
        for _ in 0..TURNS_MAX {
            if self.ending {
                ready!(link.poll_flush(cx))?;
                return Poll::Ready(Ok(()));
            }
            let read = link.poll_fill(cx)?.is_ready();
            match (&mut *amqp10, &mut *mqtt) {
                (Some(amqp10), _) if read => self.take_events(amqp10, link)?,
                (_, Some(mqtt)) if read => self.take_packets(mqtt, link)?,
                (None, None) if read => self.take_input(link)?,
                // A group that is to pass to another consumer waits for these acks.
                (None, None) if self.context.args.groups.is_some() => self.acknowledge_rest(link),
                _ => {}
            }
            // What the socket does not take now waits in the link; the next poll goes on with it.
            link.flush_some(cx)?;
            if !read {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Takes all that was read over AMQP 1.0.
    fn take_events(&mut self, amqp10: &mut Amqp10, link: &mut Link) -> Result<()> {
        let (context, recorder) = (Arc::clone(&self.context), Arc::clone(&self.recorder));
        let mut batch = Batch::new(&context, &recorder);
        while let Some(event) = amqp10.next_event(link)? {
            match event {
                Event::Delivery(delivery) => {
                    let payload = Payload::parse(&delivery.payload)?;
                    batch.note(Stamp::read(payload.body), payload.is_redelivered, &mut self.follows);
                    self.receivers.take(amqp10.client.session(), &delivery);
                }
                Event::Attached(receiver) => {
                    self.receivers.renew(amqp10.client.session(), receiver);
                    self.subscribed();
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Takes all that was read over MQTT.
    fn take_packets(&mut self, mqtt: &mut Mqtt, link: &mut Link) -> Result<()> {
        let (context, recorder) = (Arc::clone(&self.context), Arc::clone(&self.recorder));
        let mut batch = Batch::new(&context, &recorder);
        while let Some(packet) = mqtt.next_packet(link)? {
            match packet {
                Packet::Publish(publish) => batch.note(Stamp::read(&publish.payload), publish.dup, &mut self.follows),
                Packet::SubAck { .. } => self.subscribed(),
                _ => {}
            }
        }
        Ok(())
    }

    /// Takes all frames that were read over AMQP 0-9-1.
    fn take_input(&mut self, link: &mut Link) -> Result<()> {
        let context = Arc::clone(&self.context);
        let recorder = Arc::clone(&self.recorder);
        let mut batch = Batch::new(&context, &recorder);
        loop {
            let Some(frame) = link.input.next_frame()? else {
                return Ok(());
            };
            let finished = match (frame.kind, self.incoming) {
                (FrameKind::Method, Incoming::Nothing) => match frequent(frame.payload) {
                    Some(Frequent::Deliver { tag, redelivered }) => {
                        self.incoming = Incoming::Header { tag, redelivered };
                        None
                    }
                    _ => {
                        self.take_notice(&notice(&frame)?, &mut batch);
                        None
                    }
                },
                (FrameKind::Header, Incoming::Header { tag, redelivered }) => match body_size(frame.payload) {
                    None => bail!("the broker sent a truncated content header"),
                    Some(0) => Some((tag, redelivered, None)),
                    Some(left) => {
                        self.incoming = Incoming::Body { tag, redelivered, left, stamp: None };
                        None
                    }
                },
                (FrameKind::Body, Incoming::Body { tag, redelivered, left, stamp }) => {
                    let stamp = stamp.or_else(|| Stamp::read(frame.payload));
                    let Some(left) = left.checked_sub(crate::units::count(frame.payload.len())) else {
                        bail!("the broker sent a body that is longer than its header says");
                    };
                    self.incoming = Incoming::Body { tag, redelivered, left, stamp };
                    (left == 0).then_some((tag, redelivered, stamp))
                }
                (FrameKind::Heartbeat, _) => None,
                (kind, _) => bail!("the broker sent an unexpected frame of kind {kind:?}"),
            };
            if let Some((tag, redelivered, stamp)) = finished {
                self.incoming = Incoming::Nothing;
                batch.note(stamp, redelivered, &mut self.follows);
                self.acknowledge(tag, link);
            }
        }
    }

    #[inline]
    fn acknowledge(&mut self, tag: u64, link: &mut Link) {
        self.last_tag = tag;
        self.unacked += 1;
        if self.ack_every > 0 && self.unacked >= self.ack_every {
            link.push_method(CHANNEL, &basic::Ack { delivery_tag: tag, multiple: true });
            self.unacked = 0;
        }
    }

    fn acknowledge_rest(&mut self, link: &mut Link) {
        if self.unacked > 0 && self.ack_every > 0 {
            link.push_method(CHANNEL, &basic::Ack { delivery_tag: self.last_tag, multiple: true });
            self.unacked = 0;
        }
    }

    fn subscribed(&mut self) {
        self.unsubscribed = self.unsubscribed.saturating_sub(1);
        if self.unsubscribed == 0 && !self.is_ready {
            self.is_ready = true;
            self.context.ready.add_permits(1);
        }
    }

    fn take_notice(&mut self, method: &Method, batch: &mut Batch<'_>) {
        match method {
            Method::BasicConsumeOk(_) => self.subscribed(),
            Method::ConnectionBlocked(connection::Blocked { .. }) => batch.interval.counts.blocked += 1,
            _ => {}
        }
    }
}

/// What the deliveries of one read share: the time, and locks that are taken once for many.
struct Batch<'a> {
    context: &'a Context,
    now_ns: u64,
    interval: MutexGuard<'a, Interval>,
    /// The page of the last message's publisher.
    page: Option<(u16, MutexGuard<'a, Received>)>,
}

impl<'a> Batch<'a> {
    fn new(context: &'a Context, recorder: &'a Recorder) -> Self {
        Batch { context, now_ns: context.clock.now_ns(), interval: recorder.lock(), page: None }
    }

    /// Notes a delivery.
    #[inline]
    fn note(&mut self, stamp: Option<Stamp>, redelivered: bool, follows: &mut [u64]) {
        self.interval.counts.consumed += 1;
        self.interval.counts.redelivered += u64::from(redelivered);
        let Some(stamp) = stamp.filter(|_| self.context.args.carries_time()) else {
            return;
        };
        let Some(identity) = stamp.identity.filter(|_| self.context.args.follows_messages()) else {
            self.time(stamp);
            return;
        };
        if !self.context.book.is_followed(identity) {
            self.interval.counts.foreign += 1;
            return;
        }
        if self.page.as_ref().is_none_or(|(publisher, _)| *publisher != identity.publisher) {
            // The old page is given back before the new one is asked for: another thread may want them the other way round.
            self.page = None;
        }
        let (_, page) = self
            .page
            .get_or_insert_with(|| (identity.publisher, self.context.book.ledger(identity.publisher).received.lock()));
        let args = &self.context.args;
        let first_group = u64::from(identity.publisher) * args.group_count();
        let follows = &mut follows[index(first_group + args.group_of(identity.sequence))];
        page.note(identity.sequence, redelivered, identity.sequence >= *follows);
        *follows = (*follows).max(identity.sequence + 1);
        if identity.run == self.context.run {
            self.time(stamp);
        }
    }

    /// Only while publishers publish at the same time: the age of a backlog says nothing about the broker.
    #[inline]
    fn time(&mut self, stamp: Stamp) {
        if !self.context.args.is_staged() {
            self.interval.end_to_end.record(stamp.start_ns, self.now_ns);
        }
    }
}
