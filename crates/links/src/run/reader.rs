//! The open source of a link: its consumer, where that begins in a stream, and how much is left.

use std::time::Duration;

use replication::{BoxFuture, clock};
use tokio::{sync::watch, time::Instant};
use types::FieldValue;

use super::{
    Link,
    resume::{Approach, Check, rewind},
    slot::Side,
};
use crate::{
    end::{Delivery, End, Error, PRECONDITION_FAILED},
    setup::{self, Opened},
    spec::{Limit, Source},
    store::{Progress, StreamIdentity, stable_hash},
    tables,
};

const OFFSET: &str = "x-stream-offset";
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A source that expires is used this many times within its expiry, so that one use may be late.
const RENEWALS_PER_EXPIRY: u32 = 4;
/// Comparing bindings takes at most one part in this many of the link's time.
const BINDINGS_TIME_SHARE: u32 = 100;

pub(super) struct Reader {
    pub(super) source: Opened,
    pub(super) is_subscribed: bool,
    /// Set while the consumer only keeps the source from expiring.
    pub(super) is_renewing: bool,
    /// Set once the broker has accepted a consumer.
    pub(super) is_accepted: bool,
    /// The number of answers in a row that have found the source empty, with no delivery between them.
    pub(super) empty_probes: u32,
    pub(super) consumers: u32,
    /// Set until a remote stream is known to be the one that was read before.
    pub(super) check: Option<Check>,
    cluster_hash: u64,
    /// Set if the last message had an offset.
    has_offsets: bool,
    /// The limit that `queue-length` sets if the source turns out to be a queue.
    limit_of_queue: Option<u64>,
    /// The time of the next probe; `None` while one is in flight.
    probe_at: Option<Instant>,
    probe_interval: Duration,
    /// The longest time for which the source may be without a consumer, if a probe does not keep it from expiring.
    renewal_interval: Option<Duration>,
    /// The time at which the source last had a consumer, as far as that is known.
    consumed_at: Option<Instant>,
    /// Set if the last probe has found it without one for too long.
    needs_renewal: bool,
}

/// Tells a federation link when to compare its bindings.
pub(super) struct BindingWatch {
    /// Only a federated exchange has bindings to watch.
    changes: Option<watch::Receiver<()>>,
    not_before: Instant,
}

impl Side for Reader {
    fn open(link: Link) -> BoxFuture<Result<Self, Error>> {
        Box::pin(async move {
            let interval = link.spec.source_expiry.map(|expiry| expiry / RENEWALS_PER_EXPIRY);
            let is_quorum = matches!(
                &link.spec.source,
                Source::Queue(queue) if queue.arguments.get("x-queue-type").and_then(FieldValue::as_str) == Some("quorum")
            );
            let (source, probe_at) = (setup::open_source(link).await?, Some(Instant::now()));
            Ok(Reader {
                cluster_hash: stable_hash(&source.end.site.cluster_id),
                source,
                is_subscribed: false,
                is_renewing: false,
                is_accepted: false,
                empty_probes: 0,
                consumers: 0,
                check: None,
                has_offsets: false,
                limit_of_queue: None,
                probe_at,
                probe_interval: interval.unwrap_or(PROBE_INTERVAL).min(PROBE_INTERVAL),
                renewal_interval: interval.filter(|_| is_quorum),
                consumed_at: None,
                needs_renewal: false,
            })
        })
    }

    fn end(&mut self) -> &mut End {
        &mut self.source.end
    }

    fn into_end(self) -> End {
        self.source.end
    }
}

impl Reader {
    pub(super) fn subscribe(&mut self, link: &Link, progress: &mut Progress, approach: Approach, prefetch: u16) {
        self.identify_stream(link, progress, approach);
        let (mut arguments, source) = (link.spec.consumer_arguments.clone(), &mut self.source);
        let asked = arguments.get(OFFSET).cloned();
        if asked.is_some() {
            source.is_stream.get_or_insert(true);
        }
        if source.is_stream != Some(false) {
            let offset = match (progress.next_offset, progress.since_s) {
                (Some(offset), _) => FieldValue::I64(offset.cast_signed()),
                (None, Some(seconds)) => FieldValue::Timestamp(seconds),
                (None, None) => asked.unwrap_or_else(|| tables::text("first")),
            };
            let offset = self.check.as_ref().map_or(offset, Check::start);
            if offset.as_str() == Some("next") {
                progress.since_s = Some(clock::now().0 / 1000);
            }
            tables::set(&mut arguments, OFFSET, offset);
        }
        progress.remaining = progress.remaining.or_else(|| match link.spec.limit {
            Limit::Count(count) => Some(count),
            // RabbitMQ reports the length of a stream late, or not at all. Such a shovel ends when no more comes.
            Limit::QueueLength if source.is_stream == Some(false) || link.spec.from.local_vhost().is_some() => {
                Some(source.length)
            }
            Limit::QueueLength | Limit::Never => None,
        });
        self.has_offsets = progress.next_offset.is_some();
        self.limit_of_queue = (link.spec.limit == Limit::QueueLength).then_some(source.length);
        let wanted = progress.remaining.and_then(|remaining| u16::try_from(remaining).ok()).unwrap_or(u16::MAX);
        if wanted > 0 {
            source.end.requests().subscribe(&source.queue, arguments, prefetch.min(wanted));
            self.is_subscribed = true;
        }
    }

    /// Sets the offset back if it counts in another stream, or prepares the check of that.
    fn identify_stream(&mut self, link: &Link, progress: &mut Progress, approach: Approach) {
        let local = link.spec.from.local_vhost().and_then(|vhost| {
            let machine = link.node.broker.read_metadata();
            let stream =
                machine.queue(vhost.as_bytes(), self.source.queue.as_bytes()).filter(|queue| queue.is_stream())?;
            Some(StreamIdentity::Id(stream.id.0))
        });
        let has_other_id = local.zip(progress.stream).is_some_and(|(now, before)| now != before);
        if has_other_id || approach == Approach::FromStart {
            rewind(link, progress);
        }
        progress.stream = local.or(progress.stream);
        let hash = if let Some(StreamIdentity::LastMessage(hash)) = progress.stream { Some(hash) } else { None };
        let last = progress.next_offset.and_then(|next| next.checked_sub(1));
        self.check = last
            .filter(|_| self.may_be_remote_stream(link))
            .map(|last| Check::new(approach, last, hash, self.source.length));
    }

    /// Hashes a message as it has come, together with the id of its cluster, if it may be from a remote stream.
    pub(super) fn fingerprint(&self, link: &Link, delivery: &Delivery) -> Option<u64> {
        self.may_be_remote_stream(link).then(|| delivery.fingerprint() ^ self.cluster_hash)
    }

    fn may_be_remote_stream(&self, link: &Link) -> bool {
        link.spec.from.local_vhost().is_none() && self.source.is_stream != Some(false)
    }

    /// Notes a delivery. Some queues accept an offset and ignore it, so only their messages show that they are no streams.
    pub(super) fn delivered(&mut self, has_offset: bool, progress: &mut Progress) {
        (self.empty_probes, self.has_offsets) = (0, has_offset);
        progress.remaining = progress.remaining.or_else(|| self.limit_of_queue.take().filter(|_| !has_offset));
    }

    pub(super) fn reads_stream(&self) -> bool {
        self.source.is_stream.unwrap_or(self.has_offsets)
    }

    pub(super) fn cancel(&mut self) {
        (self.is_subscribed, self.is_renewing, self.empty_probes) = (false, false, 0);
        (self.consumed_at, self.needs_renewal) = (Some(Instant::now()), false);
        self.end().requests().cancel();
    }

    pub(super) fn is_renewal_due(&self) -> bool {
        self.needs_renewal && !self.is_subscribed
    }

    /// Returns whether an error may say that the source is no stream. AMQP has no other way to ask for that.
    pub(super) fn is_offset_refused(&self, error: &Error) -> bool {
        let is_trying = self.is_subscribed && !self.is_accepted && self.source.is_stream.is_none();
        is_trying && matches!(error, Error::Refused { code: PRECONDITION_FAILED, .. })
    }

    /// Asks for the queue's length, if that is due. The answer comes behind the deliveries that are on their way.
    pub(super) fn probe(&mut self, link: &Link) {
        if matches!(link.spec.source, Source::Address(_)) || self.probe_at.take_if(|at| *at <= Instant::now()).is_none()
        {
            return;
        }
        let Opened { end, queue, bindings, .. } = &mut self.source;
        let checks = bindings.iter().flat_map(setup::Bindings::checks);
        checks.chain([setup::inspect(queue)]).for_each(|call| end.requests().call(call));
    }

    /// Takes the answer to a probe. `is_idle`: the link holds no message.
    pub(super) fn probed(&mut self, messages: u64, consumers: u32, is_idle: bool) {
        let is_empty = is_idle && self.is_subscribed && (messages == 0 || self.reads_stream());
        self.empty_probes = if is_empty { self.empty_probes.saturating_add(1) } else { 0 };
        let now = Instant::now();
        (self.source.length, self.consumers, self.probe_at) = (messages, consumers, Some(now + self.probe_interval));
        if consumers > 0 {
            self.consumed_at = Some(now);
        }
        self.needs_renewal = consumers == 0
            && self.renewal_interval.is_some_and(|interval| self.consumed_at.is_none_or(|at| now - at >= interval));
    }

    pub(super) fn is_probing(&self) -> bool {
        self.probe_at.is_none()
    }

    pub(super) fn is_drained(&self) -> bool {
        self.empty_probes >= 2
    }
}

impl BindingWatch {
    pub(super) fn new(link: &Link) -> Self {
        let changes = match &link.spec.source {
            Source::Federated(federated) => {
                Some(link.node.broker.binding_changes(&federated.downstream.vhost, &federated.downstream.name))
            }
            Source::Queue(_) | Source::Exchange { .. } | Source::Address(_) => None,
        };
        BindingWatch { changes, not_before: Instant::now() }
    }

    /// Waits until the bindings may have changed. Cancel safe.
    pub(super) async fn changed(&mut self) {
        if Instant::now() < self.not_before {
            tokio::time::sleep_until(self.not_before).await;
        }
        let Some(changes) = &mut self.changes else { return std::future::pending().await };
        // The link keeps the broker alive, which has the sender.
        changes.changed().await.ok();
    }

    pub(super) fn update(&mut self, link: &Link, Opened { end, bindings, .. }: &mut Opened) {
        let begin = Instant::now();
        if let Some(calls) = bindings.as_mut().and_then(|bindings| bindings.changes(link)) {
            for call in calls {
                end.requests().call(call);
            }
        } else if let Some(changes) = &mut self.changes {
            // A link that is started again before the supervisor has seen it stopped keeps running.
            changes.mark_changed();
        }
        self.not_before =
            begin + (begin.elapsed() * BINDINGS_TIME_SHARE).clamp(Duration::from_millis(20), PROBE_INTERVAL);
    }
}
