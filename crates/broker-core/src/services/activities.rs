//! What clients have done on this node: the counts of all connections, by vhost, exchange and queue.
//!
//! A connection counts for itself and adds its counts here once per batch.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Bound,
    sync::atomic::{AtomicU64, Ordering},
};

use metadata::{Event, Machine, QueueType};
use parking_lot::Mutex;
use types::{QueueId, ShortStr};

use super::attempts::LoginProtocol;
use crate::{
    metrics::{Doing, With},
    reply_to,
    statistics::{Activity, ByProtocol, Churn, MessageSizes, Report, Totals},
};

/// Connections that add their counts at the same time seldom wait for each other.
const SHARDS: usize = 16;
/// A report copies the counts of this many queues at a time. Connections wait for the lock meanwhile, with their threads.
const REPORTED_AT_ONCE: usize = 256;

/// What all connections of a node have done.
#[derive(Debug, Default)]
pub(crate) struct Activities {
    shards: [Mutex<Shard>; SHARDS],
    connections_created: AtomicU64,
    connections_closed: AtomicU64,
    channels_created: AtomicU64,
    channels_closed: AtomicU64,
    queues_declared: AtomicU64,
    queues_created: AtomicU64,
    queues_deleted: AtomicU64,
    consumers: ByProtocol<AtomicU64>,
    /// Open channels on which a client has published, and publishers of the stream protocol.
    publishers: ByProtocol<AtomicU64>,
}

/// What some of the connections have done.
#[derive(Debug, Default)]
struct Shard {
    protocols: ByProtocol<OfProtocol>,
    vhosts: HashMap<ShortStr, InVhost>,
    queues: BTreeMap<QueueId, WithQueue>,
}

#[derive(Debug, Default)]
struct OfProtocol {
    total: Activity,
    sizes: MessageSizes,
    /// The parts of the total that concern queues that are declared as `quorum`, and streams.
    quorum: Activity,
    streams: Activity,
}

#[derive(Debug, Default)]
struct WithQueue {
    counts: Activity,
    kind: QueueKind,
}

/// The type under which a queue's deliveries are counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum QueueKind {
    #[default]
    Classic,
    Quorum,
    Stream,
}

impl QueueKind {
    /// Returns the type of a queue. One that was deleted counts as classic.
    pub(crate) fn of(machine: &Machine, queue: QueueId) -> Self {
        match machine.queue_by_id(queue) {
            Some(queue) if queue.is_stream() => QueueKind::Stream,
            Some(queue) if queue.declared_type == QueueType::Quorum => QueueKind::Quorum,
            Some(_) | None => QueueKind::Classic,
        }
    }
}

/// The connection whose counts are added.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source<'a> {
    pub(crate) serial: u64,
    pub(crate) vhost: &'a ShortStr,
    pub(crate) protocol: LoginProtocol,
}

#[derive(Debug, Default)]
struct InVhost {
    total: Activity,
    exchanges: HashMap<ShortStr, Activity>,
}

/// Something that comes and goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turnover {
    /// A client has connected.
    ConnectionCreated,
    /// A connection is over.
    ConnectionClosed,
    /// A client has opened a channel.
    ChannelCreated,
    /// A channel is over.
    ChannelClosed,
    /// A client has declared a queue.
    QueueDeclared,
    /// A queue came into being so.
    QueueCreated,
    /// A client has deleted a queue.
    QueueDeleted,
}

impl Activities {
    /// Counts a queue under its new type from now on, if an operator has changed that.
    pub(crate) fn follow_type(&self, machine: &Machine, event: &Event) {
        let Event::QueueSettingsChanged { queue, .. } = *event else { return };
        if !machine.queue_by_id(queue).is_some_and(|queue| queue.is_retyped) {
            return;
        }
        for shard in &self.shards {
            if let Some(counted) = shard.lock().queues.get_mut(&queue) {
                counted.kind = QueueKind::of(machine, queue);
            }
        }
    }

    /// Adds what a connection has done in its vhost, and how large the messages were that it published. Asks
    /// `kind` of each queue once.
    pub(crate) fn add(
        &self,
        source: Source<'_>,
        doings: &[Doing],
        sizes: &MessageSizes,
        kind: impl Fn(QueueId) -> QueueKind,
    ) {
        let Source { serial, vhost, protocol } = source;
        let shard = &self.shards[usize::try_from(serial).unwrap_or(usize::MAX) % SHARDS];
        let mut shard = meet(shard, doings, kind);
        let Shard { protocols, vhosts, queues } = &mut *shard;
        let protocol = &mut protocols[protocol];
        protocol.sizes.merge(sizes);
        let in_vhost = match vhosts.get_mut(vhost) {
            Some(there) => there,
            None => vhosts.entry(vhost.compact()).or_default(),
        };
        for doing in doings {
            protocol.total.merge(&doing.counts);
            in_vhost.total.merge(&doing.counts);
            match &doing.with {
                With::Exchange(name) => match in_vhost.exchanges.get_mut(name) {
                    Some(there) => there.merge(&doing.counts),
                    None => in_vhost.exchanges.entry(name.compact()).or_default().merge(&doing.counts),
                },
                // Clients make up direct reply-to queues by the thousand, and nobody lists them.
                With::Queue(queue) if !reply_to::is_reply_queue(*queue) => {
                    let there = queues.entry(*queue).or_default();
                    there.counts.merge(&doing.counts);
                    match there.kind {
                        QueueKind::Quorum => protocol.quorum.merge(&doing.counts),
                        QueueKind::Stream => protocol.streams.merge(&doing.counts),
                        QueueKind::Classic => {}
                    }
                }
                With::Queue(_) | With::Nothing => {}
            }
        }
    }

    /// Counts something that came or went.
    pub(crate) fn turn_over(&self, what: Turnover) {
        let counter = match what {
            Turnover::ConnectionCreated => &self.connections_created,
            Turnover::ConnectionClosed => &self.connections_closed,
            Turnover::ChannelCreated => &self.channels_created,
            Turnover::ChannelClosed => &self.channels_closed,
            Turnover::QueueDeclared => &self.queues_declared,
            Turnover::QueueCreated => &self.queues_created,
            Turnover::QueueDeleted => &self.queues_deleted,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a consumer that was added.
    pub(crate) fn consumer_added(&self, protocol: LoginProtocol) {
        self.consumers[protocol].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a consumer no more.
    pub(crate) fn consumer_removed(&self, protocol: LoginProtocol) {
        self.consumers[protocol].fetch_sub(1, Ordering::Relaxed);
    }

    /// Counts a channel on which a client publishes for the first time.
    pub(crate) fn publisher_added(&self, protocol: LoginProtocol) {
        self.publishers[protocol].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts such a channel no more.
    pub(crate) fn publisher_removed(&self, protocol: LoginProtocol) {
        self.publishers[protocol].fetch_sub(1, Ordering::Relaxed);
    }

    /// Counts a new subscription of the stream protocol.
    pub(crate) fn stream_consumer_added(&self) {
        self.consumer_added(LoginProtocol::Stream);
    }

    /// Counts the end of such a subscription.
    pub(crate) fn stream_consumer_removed(&self) {
        self.consumer_removed(LoginProtocol::Stream);
    }

    /// Counts a new publisher of the stream protocol.
    pub(crate) fn stream_publisher_added(&self) {
        self.publisher_added(LoginProtocol::Stream);
    }

    /// Counts the end of such a publisher.
    pub(crate) fn stream_publisher_removed(&self) {
        self.publisher_removed(LoginProtocol::Stream);
    }

    /// Returns how many consumers there are.
    pub(crate) fn consumers(&self) -> u64 {
        self.consumers.values().map(|count| count.load(Ordering::Relaxed)).sum()
    }

    /// Returns what was counted of the node as a whole.
    pub(crate) fn totals(&self) -> Totals {
        let mut totals = Totals { churn: self.churn(), ..Totals::default() };
        for protocol in LoginProtocol::ALL {
            let sum = &mut totals.protocols[protocol];
            sum.publishers = self.publishers[protocol].load(Ordering::Relaxed);
            sum.consumers = self.consumers[protocol].load(Ordering::Relaxed);
            for shard in &self.shards {
                let part = &shard.lock().protocols[protocol];
                sum.activity.merge(&part.total);
                sum.sizes.merge(&part.sizes);
                sum.quorum.merge(&part.quorum);
                sum.streams.merge(&part.streams);
            }
            totals.publishers += sum.publishers;
            totals.all.merge(&sum.activity);
            totals.sizes.merge(&sum.sizes);
        }
        [totals.amqp, totals.stream, totals.amqp10] =
            [LoginProtocol::Amqp, LoginProtocol::Stream, LoginProtocol::Amqp10]
                .map(|protocol| totals.protocols[protocol]);
        (totals.quorum, totals.streams_over_amqp) = (totals.amqp.quorum, totals.amqp.streams);
        (totals.quorum_over_amqp10, totals.streams_over_amqp10) = (totals.amqp10.quorum, totals.amqp10.streams);
        totals
    }

    /// Returns what was counted, and forgets what belongs to things that are gone.
    pub(crate) fn report(&self, machine: &Machine) -> Report {
        let mut report = Report { churn: self.churn(), ..Report::default() };
        for shard in &self.shards {
            report_queues(shard, machine, &mut report);
            let mut shard = shard.lock();
            let Shard { protocols, vhosts, .. } = &mut *shard;
            protocols.values().for_each(|part| report.total.merge(&part.total));
            vhosts.retain(|vhost, _| machine.vhost(vhost.as_bytes()).is_some());
            for (vhost, in_vhost) in vhosts {
                report.vhosts.entry(vhost.clone()).or_default().merge(&in_vhost.total);
                let is_there =
                    |name: &ShortStr| name.is_empty() || machine.exchange(vhost.as_bytes(), name.as_bytes()).is_some();
                in_vhost.exchanges.retain(|name, _| is_there(name));
                for (name, counts) in &in_vhost.exchanges {
                    report.exchanges.entry((vhost.clone(), name.clone())).or_default().merge(counts);
                }
            }
        }
        report
    }

    fn churn(&self) -> Churn {
        let of = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Churn {
            connections_created: of(&self.connections_created),
            connections_closed: of(&self.connections_closed),
            channels_created: of(&self.channels_created),
            channels_closed: of(&self.channels_closed),
            queues_declared: of(&self.queues_declared),
            queues_created: of(&self.queues_created),
            queues_deleted: of(&self.queues_deleted),
        }
    }
}

/// Adds the counts of a shard's queues to a report, and forgets those of deleted queues.
fn report_queues(shard: &Mutex<Shard>, machine: &Machine, report: &mut Report) {
    let mut after = Bound::Unbounded;
    loop {
        let guard = shard.lock();
        let next = guard.queues.range((after, Bound::Unbounded)).take(REPORTED_AT_ONCE);
        let copied: Vec<(QueueId, Activity)> = next.map(|(queue, there)| (*queue, there.counts)).collect();
        drop(guard);
        let Some((last, _)) = copied.last() else { return };
        after = Bound::Excluded(*last);
        for (queue, counts) in &copied {
            if machine.queue_by_id(*queue).is_some() {
                report.queues.entry(*queue).or_default().merge(counts);
            } else {
                shard.lock().queues.remove(queue);
            }
        }
    }
}

/// Locks a shard that knows all queues of these doings. The type of a new one is asked for without the lock: whoever
/// reads the counts takes it while the metadata is locked.
fn meet<'a>(
    shard: &'a Mutex<Shard>,
    doings: &[Doing],
    kind: impl Fn(QueueId) -> QueueKind,
) -> parking_lot::MutexGuard<'a, Shard> {
    let guard = shard.lock();
    let is_new = |queue: &QueueId| !reply_to::is_reply_queue(*queue) && !guard.queues.contains_key(queue);
    let with_queue = |doing: &Doing| match doing.with {
        With::Queue(queue) => Some(queue),
        With::Exchange(_) | With::Nothing => None,
    };
    let new: Vec<QueueId> = doings.iter().filter_map(with_queue).filter(is_new).collect();
    if new.is_empty() {
        return guard;
    }
    drop(guard);
    let known: Vec<_> = new.into_iter().map(|queue| (queue, kind(queue))).collect();
    let mut guard = shard.lock();
    for (queue, kind) in known {
        guard.queues.entry(queue).or_default().kind = kind;
    }
    guard
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::Count;

    #[test]
    fn deliveries_are_counted_by_protocol_and_by_queue_type() {
        let (activities, vhost) = (Activities::default(), ShortStr::from_static("/"));
        for (queue, kind, protocol, messages) in [
            (1, QueueKind::Classic, LoginProtocol::Amqp, 1),
            (2, QueueKind::Quorum, LoginProtocol::Amqp, 2),
            (3, QueueKind::Stream, LoginProtocol::Amqp, 4),
            (3, QueueKind::Stream, LoginProtocol::Stream, 8),
            (2, QueueKind::Quorum, LoginProtocol::Amqp10, 16),
            (3, QueueKind::Stream, LoginProtocol::Amqp10, 32),
            (2, QueueKind::Quorum, LoginProtocol::Mqtt, 64),
        ] {
            let mut counts = Activity::default();
            counts.add(Count::Deliver, messages);
            let doing = Doing { channel: 0, with: With::Queue(QueueId(queue)), counts };
            let source = Source { serial: messages, vhost: &vhost, protocol };
            activities.add(source, &[doing], &MessageSizes::default(), |_| kind);
        }
        activities.consumer_added(LoginProtocol::Amqp);
        activities.stream_consumer_added();
        let Totals { all, amqp, stream, quorum, streams_over_amqp, .. } = activities.totals();
        let delivered = [all, amqp.activity, stream.activity, quorum, streams_over_amqp].map(|done| done.deliver_get());
        assert_eq!(delivered, [127, 7, 8, 2, 4]);
        let Totals { amqp10, quorum_over_amqp10, streams_over_amqp10, .. } = activities.totals();
        assert_eq!(
            [amqp10.activity, quorum_over_amqp10, streams_over_amqp10].map(|done| done.deliver_get()),
            [48, 16, 32]
        );
        assert_eq!((amqp.consumers, stream.consumers, activities.consumers()), (1, 1, 2));
        activities.publisher_added(LoginProtocol::Mqtt);
        let mqtt = activities.totals().protocols[LoginProtocol::Mqtt];
        assert_eq!((mqtt.quorum.deliver_get(), mqtt.publishers, mqtt.consumers), (64, 1, 0));
    }
}
