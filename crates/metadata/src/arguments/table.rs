//! The known arguments of `queue.declare`: how each is checked, and its row in the manual.

use types::{FieldTable, FieldValue};

use super::{boolean, dead_letter_key, expiry, integer, long_string, max_priority, not_negative, positive, word};
use crate::InvalidArg;

/// An argument of `queue.declare`.
#[derive(Clone, Copy, Debug)]
pub struct QueueArgument {
    /// The name, with its `x-`.
    pub name: &'static str,
    /// Checks the value, given all arguments of the declaration.
    pub(super) check: fn(&FieldValue, &FieldTable) -> Result<(), InvalidArg>,
    /// The description of the value, in Markdown.
    pub value: &'static str,
    /// Which value applies if a policy sets the key too, in Markdown.
    pub with_policy: &'static str,
}

/// Returns the known arguments of queues other than streams.
pub fn queue_arguments() -> impl Iterator<Item = QueueArgument> {
    [TYPE].into_iter().chain(CHECKED)
}

/// Checked before all others, by `declared_queue_type`.
pub(super) const TYPE: QueueArgument = QueueArgument {
    name: "x-queue-type",
    check: |value, _| long_string(value).map(drop),
    value: "`classic`, `quorum` or `stream`. Default: that of the virtual host, else `classic`",
    with_policy: "no policy key",
};

const LOCATORS: [&str; 5] = ["client-local", "balanced", "min-masters", "random", "least-leaders"];

/// The other arguments, in the order in which RabbitMQ checks them. Unknown arguments are accepted and have no effect.
pub(super) const CHECKED: [QueueArgument; 20] = [
    QueueArgument {
        name: "x-expires",
        check: |value, _| positive(value).and_then(expiry),
        value: "time until an unused queue is deleted",
        with_policy: "the smaller wins",
    },
    QueueArgument {
        name: "x-message-ttl",
        check: |value, _| integer(value).and_then(expiry),
        value: "time until a message expires, anywhere in the queue",
        with_policy: "the smaller wins",
    },
    QueueArgument {
        name: "x-dead-letter-exchange",
        check: |value, _| long_string(value).map(drop),
        value: "the dead letter exchange for rejected, expired and dropped messages",
        with_policy: "the argument wins",
    },
    QueueArgument {
        name: "x-dead-letter-routing-key",
        check: dead_letter_key,
        value: "replaces the routing key of dead letters",
        with_policy: "the argument wins",
    },
    QueueArgument {
        name: "x-dead-letter-strategy",
        check: |value, _| word(value, &["at-most-once", "at-least-once"], "invalid_dlx_strategy"),
        value: "`at-most-once` (default) drops dead letters that are unroutable or rejected. \
                `at-least-once` retries them, unless overflow is `drop-head`",
        with_policy: "the argument wins",
    },
    QueueArgument {
        name: "x-max-length",
        check: |value, _| not_negative(value).map(drop),
        value: "maximum number of ready messages",
        with_policy: "the smaller wins",
    },
    QueueArgument {
        name: "x-max-length-bytes",
        check: |value, _| not_negative(value).map(drop),
        value: "maximum body bytes of ready messages",
        with_policy: "the smaller wins",
    },
    QueueArgument {
        name: "x-max-priority",
        check: |value, _| max_priority(value),
        value: "the highest message priority, up to 255; `0` is plain FIFO. \
                Default: priorities 0 to 31 apply, and a message without one has 4",
        with_policy: "no policy key",
    },
    QueueArgument {
        name: "x-overflow",
        check: |value, _| word(value, &["drop-head", "reject-publish", "reject-publish-dlx"], "invalid_overflow"),
        value: "`drop-head` (default), `reject-publish` or `reject-publish-dlx`",
        with_policy: "the argument wins for `classic`, the policy for `quorum`",
    },
    QueueArgument {
        name: "x-single-active-consumer",
        check: |value, _| boolean(value),
        value: "`true` delivers to one consumer at a time",
        with_policy: "no policy key",
    },
    QueueArgument {
        name: "x-quorum-initial-group-size",
        check: |value, _| positive(value).map(drop),
        value: "no effect: a queue has at most three replicas",
        with_policy: "no policy key",
    },
    QueueArgument {
        name: "x-quorum-target-group-size",
        check: |value, _| positive(value).map(drop),
        value: "no effect: a queue has at most three replicas",
        with_policy: "no effect",
    },
    QueueArgument {
        name: "x-initial-cluster-size",
        check: |value, _| positive(value).map(drop),
        value: "no effect: a queue has at most three replicas",
        with_policy: "no effect",
    },
    QueueArgument {
        name: "x-queue-leader-locator",
        check: |value, _| word(value, &LOCATORS, "invalid_queue_locator_arg"),
        value: "`client-local` (default) or `balanced`",
        with_policy: "the policy key has no effect",
    },
    QueueArgument {
        name: "x-delivery-limit",
        check: |value, _| integer(value).map(drop),
        value: "failed deliveries before a message is dead-lettered or dropped; `-1` is unlimited. \
                Default: 20 for `quorum`",
        with_policy: "the smaller limit wins",
    },
    QueueArgument {
        name: "x-consumer-timeout",
        check: |value, _| not_negative(value).map(drop),
        value: "how long a consumer may leave a delivery unacknowledged",
        with_policy: "the argument wins",
    },
    QueueArgument {
        name: "x-consumer-disconnected-timeout",
        check: |value, _| not_negative(value).map(drop),
        value: "no effect",
        with_policy: "no effect",
    },
    QueueArgument {
        name: "x-delayed-retry-type",
        check: |value, _| word(value, &["disabled", "all", "failed", "returned"], "invalid_delayed_retry_type"),
        value: "which requeued messages are delayed: `failed` (`basic.reject`), `returned` (`basic.nack`), \
                `all` or `disabled`",
        with_policy: "the policy wins",
    },
    QueueArgument {
        name: "x-delayed-retry-min",
        check: |value, _| not_negative(value).map(drop),
        value: "the first delay; required for delayed retry",
        with_policy: "the larger wins",
    },
    QueueArgument {
        name: "x-delayed-retry-max",
        check: |value, _| not_negative(value).map(drop),
        value: "the maximum to which the delay grows",
        with_policy: "the smaller wins",
    },
];
