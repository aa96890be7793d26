//! The known arguments of `queue.declare`: how each is checked, and its row in the manual.

use types::{FieldTable, FieldValue};

use super::{boolean, dead_letter_key, expiry, integer, long_string, max_priority, not_negative, positive, word};
use crate::InvalidArg;

/// An argument of `queue.declare`.
#[derive(Clone, Copy, Debug)]
pub struct QueueArgument {
    /// The name, with its `x-`.
    pub name: &'static str,
    /// The description of the value, in Markdown.
    pub value: &'static str,
    /// Which value applies if a policy sets the key too, in Markdown.
    pub with_policy: &'static str,
}

/// Checks the value of an argument, given all arguments of the declaration.
type Check = fn(&FieldValue, &FieldTable) -> Result<(), InvalidArg>;

/// Returns the known arguments of queues other than streams.
pub fn queue_arguments() -> impl Iterator<Item = QueueArgument> {
    [TYPE].into_iter().chain(CHECKED.map(|(argument, _)| argument))
}

/// Checked before all others, by `declared_queue_type`.
pub(super) const TYPE: QueueArgument = QueueArgument {
    name: "x-queue-type",
    value: "`classic`, `quorum` or `stream`. Default: that of the virtual host, else `classic`",
    with_policy: "no policy key",
};

const LOCATORS: [&str; 5] = ["client-local", "balanced", "min-masters", "random", "least-leaders"];

/// The other arguments, in the order in which RabbitMQ checks them. Unknown arguments are accepted and have no effect.
pub(super) const CHECKED: [(QueueArgument, Check); 20] = [
    (
        QueueArgument {
            name: "x-expires",
            value: "time until an unused queue is deleted",
            with_policy: "the smaller wins",
        },
        |value, _| positive(value).and_then(expiry),
    ),
    (
        QueueArgument {
            name: "x-message-ttl",
            value: "time until a message expires, anywhere in the queue",
            with_policy: "the smaller wins",
        },
        |value, _| integer(value).and_then(expiry),
    ),
    (
        QueueArgument {
            name: "x-dead-letter-exchange",
            value: "the dead letter exchange for rejected, expired and dropped messages",
            with_policy: "the argument wins",
        },
        |value, _| long_string(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-dead-letter-routing-key",
            value: "replaces the routing key of dead letters",
            with_policy: "the argument wins",
        },
        dead_letter_key,
    ),
    (
        QueueArgument {
            name: "x-dead-letter-strategy",
            value: "`at-most-once` drops dead letters that are unroutable or rejected, and `at-least-once` retries \
                    them. Default: they are [parked](#parked-messages)",
            with_policy: "the argument wins",
        },
        |value, _| word(value, &["at-most-once", "at-least-once"], "invalid_dlx_strategy"),
    ),
    (
        QueueArgument {
            name: "x-max-length",
            value: "maximum number of ready messages",
            with_policy: "the smaller wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-max-length-bytes",
            value: "maximum body bytes of ready messages",
            with_policy: "the smaller wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-max-priority",
            value: "the highest message priority, up to 255; `0` is plain FIFO. \
                    Default: priorities 0 to 31 apply, and a message without one has 4",
            with_policy: "the argument wins",
        },
        |value, _| max_priority(value),
    ),
    (
        QueueArgument {
            name: "x-overflow",
            value: "`drop-head` (default), `reject-publish` or `reject-publish-dlx`",
            with_policy: "the argument wins for `classic`, the policy for `quorum`",
        },
        |value, _| word(value, &["drop-head", "reject-publish", "reject-publish-dlx"], "invalid_overflow"),
    ),
    (
        QueueArgument {
            name: "x-single-active-consumer",
            value: "`true` delivers to one consumer at a time",
            with_policy: "no policy key",
        },
        |value, _| boolean(value),
    ),
    (
        QueueArgument {
            name: "x-quorum-initial-group-size",
            value: "the replica count of a new queue; see [Replicas](#replicas)",
            with_policy: "no policy key",
        },
        |value, _| positive(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-quorum-target-group-size",
            value: "the replica count, also of an existing queue; see [Replicas](#replicas)",
            with_policy: "`target-group-size`; the larger value wins",
        },
        |value, _| positive(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-initial-cluster-size",
            value: "the replica count of a new stream; see [Replicas](#replicas)",
            with_policy: "the argument wins",
        },
        |value, _| positive(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-queue-leader-locator",
            value: "where a new queue is led: `client-local` (default) or `balanced`",
            with_policy: "the policy wins",
        },
        |value, _| word(value, &LOCATORS, "invalid_queue_locator_arg"),
    ),
    (
        QueueArgument {
            name: "x-delivery-limit",
            value: "failed deliveries before a message is dead-lettered, parked or dropped; `-1` is unlimited. \
                    Default: 20 for `quorum`",
            with_policy: "the smaller limit wins",
        },
        |value, _| integer(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-consumer-timeout",
            value: "how long a consumer may leave a delivery unacknowledged",
            with_policy: "the argument wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-consumer-disconnected-timeout",
            value: "how long consumers on an [unreachable node](#disconnected-consumers) keep their messages. \
                    Default: `cluster.peer_grace_ms`",
            with_policy: "the argument wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-delayed-retry-type",
            value: "which requeued messages are delayed: `failed` (`basic.reject`), `returned` (`basic.nack`), \
                    `all` or `disabled`",
            with_policy: "the policy wins",
        },
        |value, _| word(value, &["disabled", "all", "failed", "returned"], "invalid_delayed_retry_type"),
    ),
    (
        QueueArgument {
            name: "x-delayed-retry-min",
            value: "the first delay; required for delayed retry",
            with_policy: "the larger wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
    (
        QueueArgument {
            name: "x-delayed-retry-max",
            value: "the maximum to which the delay grows",
            with_policy: "the smaller wins",
        },
        |value, _| not_negative(value).map(drop),
    ),
];
