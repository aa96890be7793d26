//! The broker's metrics. Counted per batch, never with labels per message.

use std::sync::OnceLock;

use metrics::{Counter, Unit, counter, gauge};
use queue::DeathReason;
use telemetry::metrics::Metric;
use types::{QueueId, ShortStr};

use crate::statistics::{Activity, MessageSizes};

/// Messages that clients published.
pub const PUBLISHED: &str = "quorate_messages_published_total";
/// Bytes of published messages' records.
pub const PUBLISHED_BYTES: &str = "quorate_messages_published_bytes_total";
/// Messages that no queue took.
pub const UNROUTABLE: &str = "quorate_messages_unroutable_total";
/// Publishes that were confirmed.
pub const CONFIRMED: &str = "quorate_messages_confirmed_total";
/// Publishes that were refused (`basic.nack` to the publisher).
pub const REFUSED: &str = "quorate_messages_refused_total";
/// Messages that were handed to consumers and getters.
pub const DELIVERED: &str = "quorate_messages_delivered_total";
/// Deliveries that came again after a change of leader and were dropped.
pub const REPEATED: &str = "quorate_deliveries_repeated_total";
/// Messages that clients settled.
pub const SETTLED: &str = "quorate_messages_settled_total";
/// Clients that were disconnected for the memory that they held.
pub const CLIENTS_STOPPED: &str = "quorate_connections_evicted_total";
/// Dead letters that have reached their targets, by `reason`.
pub const DEAD_LETTERED: &str = "quorate_messages_dead_lettered_total";
/// Dead letters that were dropped, by `reason`.
pub const DEAD_LETTERS_DROPPED: &str = "quorate_dead_letters_dropped_total";
/// Dead letters that went back to their queue, to be tried again.
pub const DEAD_LETTERS_RETRIED: &str = "quorate_dead_letters_retried_total";
/// RabbitMQ's name for dead letters that a consumer rejected.
pub const RABBITMQ_REJECTED: &str = "rabbitmq_global_messages_dead_lettered_rejected_total";
/// RabbitMQ's name for dead letters whose time to live was over.
pub const RABBITMQ_EXPIRED: &str = "rabbitmq_global_messages_dead_lettered_expired_total";
/// RabbitMQ's name for dead letters of full queues.
pub const RABBITMQ_MAX_LENGTH: &str = "rabbitmq_global_messages_dead_lettered_maxlen_total";
/// RabbitMQ's name for dead letters after too many deliveries.
pub const RABBITMQ_DELIVERY_LIMIT: &str = "rabbitmq_global_messages_dead_lettered_delivery_limit_total";
/// RabbitMQ's name for dead letters that have reached their targets.
pub const RABBITMQ_CONFIRMED: &str = "rabbitmq_global_messages_dead_lettered_confirmed_total";
/// Open connections.
pub const CONNECTIONS: &str = "quorate_connections";
/// Open channels.
pub const CHANNELS: &str = "quorate_channels";
/// Consumers.
pub const CONSUMERS: &str = "quorate_consumers";
/// Connections that were opened.
pub const CONNECTIONS_OPENED: &str = "quorate_connections_opened_total";
/// Logins that succeeded.
pub const LOGINS_ACCEPTED: &str = "quorate_logins_accepted_total";
/// Logins that were refused.
pub const LOGINS_REFUSED: &str = "quorate_logins_refused_total";
/// Channels and connections that were closed because of an error of the client's.
pub const CLIENT_ERRORS: &str = "quorate_client_errors_total";

/// What tells where a dead letter comes from.
const ORIGIN_LABELS: &[&str] = &["queue_type", "dead_letter_strategy"];

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(PUBLISHED, Unit::Count, "Messages that clients published"),
    Metric::counter(
        PUBLISHED_BYTES,
        Unit::Bytes,
        "Bytes of published messages routed to queues, including exchange names, routing keys and properties",
    ),
    Metric::counter(UNROUTABLE, Unit::Count, "Published messages that were routed to no queue"),
    Metric::counter(CONFIRMED, Unit::Count, "Published messages that the broker confirmed"),
    Metric::counter(REFUSED, Unit::Count, "Published messages that the broker refused with basic.nack"),
    Metric::counter(DELIVERED, Unit::Count, "Messages delivered to consumers or fetched with basic.get"),
    Metric::counter(
        REPEATED,
        Unit::Count,
        "Duplicate deliveries from a new leader, dropped because the client already had them",
    ),
    Metric::counter(SETTLED, Unit::Count, "Deliveries that clients acknowledged, rejected or requeued"),
    Metric::counter(DEAD_LETTERED, Unit::Count, "Dead-lettered messages that reached the queues they were routed to")
        .by(&["reason"]),
    Metric::counter(
        DEAD_LETTERS_DROPPED,
        Unit::Count,
        "Dead-lettered messages dropped because they were unroutable or rejected",
    )
    .by(&["reason"]),
    Metric::counter(
        DEAD_LETTERS_RETRIED,
        Unit::Count,
        "Dead-lettered messages returned to their source queue for a retry",
    ),
    Metric::counter(
        RABBITMQ_REJECTED,
        Unit::Count,
        "Messages that were dead-lettered or dropped because a consumer rejected them",
    )
    .by(ORIGIN_LABELS),
    Metric::counter(
        RABBITMQ_EXPIRED,
        Unit::Count,
        "Messages that were dead-lettered or dropped because their TTL expired",
    )
    .by(ORIGIN_LABELS),
    Metric::counter(RABBITMQ_MAX_LENGTH, Unit::Count, "Messages that were dead-lettered or dropped by full queues")
        .by(ORIGIN_LABELS),
    Metric::counter(
        RABBITMQ_DELIVERY_LIMIT,
        Unit::Count,
        "Messages that were dead-lettered or dropped after too many failed deliveries",
    )
    .by(ORIGIN_LABELS),
    Metric::counter(RABBITMQ_CONFIRMED, Unit::Count, "Dead-lettered messages confirmed by their target queues")
        .by(ORIGIN_LABELS),
    Metric::gauge(CONNECTIONS, Unit::Count, "Open client connections of all messaging protocols"),
    Metric::gauge(CHANNELS, Unit::Count, "Open channels; an MQTT, STOMP or ZeroMQ connection has one"),
    Metric::gauge(CONSUMERS, Unit::Count, "Consumers on open channels"),
    Metric::counter(CONNECTIONS_OPENED, Unit::Count, "Connections that clients opened"),
    Metric::counter(
        CLIENTS_STOPPED,
        Unit::Count,
        "Connections that were closed because they held the most memory near the limit",
    ),
    Metric::counter(LOGINS_ACCEPTED, Unit::Count, "Client logins that succeeded"),
    Metric::counter(LOGINS_REFUSED, Unit::Count, "Client logins that the broker refused"),
    Metric::counter(
        CLIENT_ERRORS,
        Unit::Count,
        "Channels and connections that the broker closed because of a client's error",
    ),
];

/// Hands names, units and help of this crate's metrics to the recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

/// Shows consumers, and dead letters of each reason, as 0, so that the first of them is seen as a change.
pub(crate) fn start() {
    counter!(CLIENTS_STOPPED).increment(0);
    gauge!(CONSUMERS).increment(0.0);
    for reason in DeathReason::ALL.map(DeathReason::as_str) {
        counter!(DEAD_LETTERED, "reason" => reason).increment(0);
        counter!(DEAD_LETTERS_DROPPED, "reason" => reason).increment(0);
    }
    for (is_quorum, at_least_once) in [(false, false), (false, true), (true, false), (true, true)] {
        let from = Origin { is_quorum, at_least_once };
        from.count(RABBITMQ_CONFIRMED, 0);
        DeathReason::ALL.into_iter().filter_map(of_reason).for_each(|name| from.count(name, 0));
    }
    for is_quorum in [false, true] {
        DeathReason::ALL.into_iter().for_each(|reason| messages_dropped(reason, is_quorum, 0));
    }
}

/// How many of the last entries are looked through for the one that counts on. Clients publish to few exchanges in turn;
/// beyond these an entry more is cheaper than the search.
const LOOKED_BACK: usize = 8;

/// What a channel has done with one exchange or queue.
#[derive(Clone, Debug)]
pub(crate) struct Doing {
    /// The channel's number.
    pub(crate) channel: u16,
    /// With what.
    pub(crate) with: With,
    /// How often it did what.
    pub(crate) counts: Activity,
}

/// With what a channel has done something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum With {
    /// It has published to an exchange.
    Exchange(ShortStr),
    /// It has taken from a queue.
    Queue(QueueId),
    /// It is not known any more.
    Nothing,
}

/// What a connection counts until its next flush, each for the metric of its name.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) published: u64,
    pub(crate) published_bytes: u64,
    pub(crate) unroutable: u64,
    pub(crate) confirmed: u64,
    pub(crate) refused: u64,
    pub(crate) delivered: u64,
    pub(crate) repeated: u64,
    pub(crate) settled: u64,
    /// What its channels have done.
    pub(crate) doings: Vec<Doing>,
    /// How large the messages were that they published.
    pub(crate) sizes: MessageSizes,
}

impl Tally {
    /// Returns where to count what a channel does with an exchange.
    #[inline]
    pub(crate) fn with_exchange(&mut self, channel: u16, exchange: &ShortStr) -> &mut Activity {
        let is_it = |with: &With| matches!(with, With::Exchange(name) if name == exchange);
        self.doing(channel, is_it, || With::Exchange(exchange.clone()))
    }

    /// Returns where to count what a channel does with a queue.
    #[inline]
    pub(crate) fn with_queue(&mut self, channel: u16, queue: QueueId) -> &mut Activity {
        self.doing(channel, |with| *with == With::Queue(queue), || With::Queue(queue))
    }

    /// Returns where to count what a channel does, when it is not known with what.
    pub(crate) fn with_nothing(&mut self, channel: u16) -> &mut Activity {
        self.doing(channel, |with| *with == With::Nothing, || With::Nothing)
    }

    fn doing(&mut self, channel: u16, is_it: impl Fn(&With) -> bool, with: impl FnOnce() -> With) -> &mut Activity {
        let mut last = self.doings.iter().enumerate().rev().take(LOOKED_BACK);
        let found = last.find(|(_, doing)| doing.channel == channel && is_it(&doing.with));
        let at = match found.map(|(at, _)| at) {
            Some(at) => at,
            None => {
                self.doings.push(Doing { channel, with: with(), counts: Activity::default() });
                self.doings.len() - 1
            }
        };
        &mut self.doings[at].counts
    }

    /// Adds what was counted to the node's metrics and starts anew. What the channels have done stays.
    pub(crate) fn publish(&mut self) {
        /// Looked up once: finding a counter by its name costs a hash and a lock.
        static COUNTERS: OnceLock<[Counter; 8]> = OnceLock::new();
        let (doings, sizes) = (std::mem::take(&mut self.doings), self.sizes);
        let Tally { published, published_bytes, unroutable, confirmed, refused, delivered, repeated, settled, .. } =
            std::mem::replace(self, Tally { doings, sizes, ..Tally::default() });
        let counts = [
            (PUBLISHED, published),
            (PUBLISHED_BYTES, published_bytes),
            (UNROUTABLE, unroutable),
            (CONFIRMED, confirmed),
            (REFUSED, refused),
            (DELIVERED, delivered),
            (REPEATED, repeated),
            (SETTLED, settled),
        ];
        let counters = COUNTERS.get_or_init(|| counts.map(|(name, _)| counter!(name)));
        for (counter, (_, count)) in counters.iter().zip(counts) {
            if count > 0 {
                counter.increment(count);
            }
        }
    }
}

/// Counts a dead letter that has reached its targets.
pub(crate) fn dead_lettered(reason: DeathReason, from: Origin) {
    counter!(DEAD_LETTERED, "reason" => reason.as_str()).increment(1);
    if let Some(name) = of_reason(reason) {
        from.count(name, 1);
        from.count(RABBITMQ_CONFIRMED, 1);
    }
}

/// Counts a dead letter that was dropped.
pub(crate) fn dead_letter_dropped(reason: DeathReason, from: Origin) {
    counter!(DEAD_LETTERS_DROPPED, "reason" => reason.as_str()).increment(1);
    if let Some(name) = of_reason(reason) {
        from.count(name, 1);
    }
}

/// Counts messages that died in a queue without a dead letter exchange, under the label that RabbitMQ has for them.
pub(crate) fn messages_dropped(reason: DeathReason, is_quorum: bool, count: u64) {
    if let Some(name) = of_reason(reason) {
        count_by_origin(name, is_quorum, "disabled", count);
    }
}

/// Counts a delayed message that has no queue when it is due.
pub(crate) fn unroutable_when_due() {
    counter!(UNROUTABLE).increment(1);
}

fn count_by_origin(name: &'static str, is_quorum: bool, strategy: &'static str, count: u64) {
    let queue_type = if is_quorum { "rabbit_quorum_queue" } else { "rabbit_classic_queue" };
    counter!(name, "queue_type" => queue_type, "dead_letter_strategy" => strategy).increment(count);
}

/// What kind of queue a dead letter comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    /// Whether it is declared as `quorum`.
    pub(crate) is_quorum: bool,
    /// Whether it keeps its dead letters until they have reached their targets.
    pub(crate) at_least_once: bool,
}

impl Origin {
    fn count(self, name: &'static str, times: u64) {
        let strategy = if self.at_least_once { "at_least_once" } else { "at_most_once" };
        count_by_origin(name, self.is_quorum, strategy, times);
    }
}

/// Returns the name under which RabbitMQ counts the dead letters of a reason. To RabbitMQ a will is none.
fn of_reason(reason: DeathReason) -> Option<&'static str> {
    match reason {
        DeathReason::Rejected => Some(RABBITMQ_REJECTED),
        DeathReason::Expired => Some(RABBITMQ_EXPIRED),
        DeathReason::MaxLength => Some(RABBITMQ_MAX_LENGTH),
        DeathReason::DeliveryLimit => Some(RABBITMQ_DELIVERY_LIMIT),
        DeathReason::Will => None,
    }
}

/// Counts dead letters that went back to their queue, to be tried again.
pub(crate) fn dead_letters_retried(count: usize) {
    counter!(DEAD_LETTERS_RETRIED).increment(u64::try_from(count).unwrap_or(u64::MAX));
}

/// Counts a client that is disconnected for the memory that it holds.
pub(crate) fn client_stopped() {
    counter!(CLIENTS_STOPPED).increment(1);
}

/// Counts a connection that was opened.
pub(crate) fn connection_opened() {
    counter!(CONNECTIONS_OPENED).increment(1);
    gauge!(CONNECTIONS).increment(1.0);
}

/// Counts a connection no more.
pub(crate) fn connection_closed() {
    gauge!(CONNECTIONS).decrement(1.0);
}

/// Counts a channel that was opened.
pub(crate) fn channel_opened() {
    gauge!(CHANNELS).increment(1.0);
}

/// Counts a channel no more.
pub(crate) fn channel_closed() {
    gauge!(CHANNELS).decrement(1.0);
}

/// Counts a consumer that was added.
pub(crate) fn consumer_added() {
    gauge!(CONSUMERS).increment(1.0);
}

/// Counts a consumer no more.
pub(crate) fn consumer_removed() {
    gauge!(CONSUMERS).decrement(1.0);
}

/// Counts a login that succeeded.
pub(crate) fn logged_in() {
    counter!(LOGINS_ACCEPTED).increment(1);
}

/// Counts a login that was refused.
pub(crate) fn login_refused() {
    counter!(LOGINS_REFUSED).increment(1);
}

/// Counts an error of a client's that closes its channel or connection.
pub(crate) fn client_error() {
    counter!(CLIENT_ERRORS).increment(1);
}
