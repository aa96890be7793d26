//! The queues of the bank. Those that workers publish to do not deduplicate, since that would hide a repeated commit.

/// The header with the key of a deposit to a queue of [`Kind::InboxByHeader`].
pub const DEDUPLICATION_HEADER: &str = "x-deduplication-header";

/// All queues. The accounts come first, so that they are spread over the groups.
pub const QUEUES: [Queue; 8] =
    [ACCOUNTS[0], ACCOUNTS[1], ACCOUNTS[2], INBOXES[0], INBOXES[1], SMALL, RECEIPTS, JOURNAL];

pub(super) const ACCOUNTS: [Queue; 3] = [
    Queue { name: "account-1", kind: Kind::Plain },
    Queue { name: "account-2", kind: Kind::Plain },
    Queue { name: "account-3", kind: Kind::Plain },
];
pub(super) const INBOXES: [Queue; 2] = [
    Queue { name: "inbox-by-header", kind: Kind::InboxByHeader },
    Queue { name: "inbox-by-id", kind: Kind::InboxByMessageId },
];
pub(super) const SMALL: Queue = Queue { name: "small", kind: Kind::Small };
pub(super) const RECEIPTS: Queue = Queue { name: "receipts", kind: Kind::Plain };
pub(super) const JOURNAL: Queue = Queue { name: "journal", kind: Kind::Stream };

/// A durable queue or a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Queue {
    /// The name, in the default virtual host.
    pub name: &'static str,
    /// What it does with a publish.
    pub kind: Kind,
}

/// What a queue does with a publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It stores every message.
    Plain,
    /// It deduplicates by [`DEDUPLICATION_HEADER`].
    InboxByHeader,
    /// It deduplicates by the message id.
    InboxByMessageId,
    /// It is often full, and then rolls a commit back.
    Small,
    /// It appends every message to a stream.
    Stream,
}

/// The value of a queue argument.
#[derive(Clone, Copy, Debug)]
pub enum Argument {
    /// The boolean `true`.
    True,
    /// An integer.
    Number(i64),
    /// A string.
    Text(&'static str),
}

impl Queue {
    /// Returns the arguments with which it is declared.
    pub fn arguments(self) -> Vec<(&'static str, Argument)> {
        // No key expires during a run, even if a clock jumps by hours.
        let deduplication = [
            ("x-message-deduplication", Argument::True),
            ("x-cache-size", Argument::Number(1_000_000)),
            ("x-cache-ttl", Argument::Number(24 * 3_600_000)),
        ];
        let mut arguments = vec![("x-queue-leader-locator", Argument::Text("balanced"))];
        match self.kind {
            Kind::Plain => {}
            Kind::InboxByHeader => arguments.extend(deduplication),
            Kind::InboxByMessageId => {
                arguments.extend(deduplication);
                arguments.push(("x-deduplication-key", Argument::Text("message_id")));
            }
            Kind::Small => {
                arguments.push(("x-max-length", Argument::Number(1)));
                arguments.push(("x-overflow", Argument::Text("reject-publish")));
            }
            Kind::Stream => arguments.push(("x-queue-type", Argument::Text("stream"))),
        }
        arguments
    }
}
