//! The numbers that decide replicated state. **They are part of the data formats, and are no tuning values.**
//!
//! Replicas of different versions apply the same log, and a node replays its old logs after an upgrade. With another value here
//! they would reach other states, and deliver or drop other messages. So a new value needs a new data format, and the old one has
//! to stay for the logs of older formats. The replay digests in `crates/proto/tests` fail when the work limits change.
//!
//! The stream machine's few numbers say so where they stand. [`Budget`] counts the work that a command or a tick may still do (ADR 0081).

use crate::injected_bugs;

/// An amount of work, or a number of messages, by which commands are divided into steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    real: u64,
    /// The value in the simulation, whose commands of a few messages then take steps too.
    tiny: u64,
}

impl Step {
    #[inline]
    pub(crate) fn get(self) -> u64 {
        if injected_bugs::tiny_budgets() { self.tiny } else { self.real }
    }
}

/// The work that may still be done. One unit is about that of moving a plain message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Budget(u64);

impl Budget {
    /// For work that must be complete before the command continues.
    pub(crate) fn unlimited() -> Self {
        Budget(u64::MAX)
    }

    pub(crate) fn of(units: u64) -> Self {
        Budget(units)
    }

    pub(crate) fn left(self) -> u64 {
        self.0
    }

    pub(crate) fn has_some(self) -> bool {
        self.0 > 0
    }

    /// Takes that many units, or all that are left.
    pub(crate) fn spend(&mut self, units: u64) {
        self.0 = self.0.saturating_sub(units);
    }

    pub(crate) fn add(&mut self, units: u64) {
        self.0 = self.0.saturating_add(units);
    }

    /// Returns the units for the stream machine to spend, which has no limits of its own.
    pub(crate) fn for_streams(&mut self) -> &mut u64 {
        &mut self.0
    }
}

// The work limits.

/// The messages that may expire, become due or be dropped in one entry, beside one for each that it adds.
pub(crate) const ENTRY_WORK_MAX: Step = Step { real: 50_000, tiny: 6 };
/// What each further command may still do, so that small queues do not fall behind with a large one.
pub(crate) const COMMAND_WORK_MIN: Step = Step { real: 16, tiny: 1 };
/// The work limit of one tick, in messages moved and queues visited. That much takes a few milliseconds.
pub(crate) const TICK_WORK_MAX: Step = Step { real: 10_000, tiny: 5 };
/// What ending a session in one queue takes of an entry's work. It is high because all groups of a thread do that at once.
pub(crate) const CLOSING_WORK: Step = Step { real: 100, tiny: 4 };
/// The messages of a purge or a deletion that one command or tick releases.
pub(crate) const STEP_MESSAGES: Step = Step { real: 100_000, tiny: 2 };
/// A command deals with this many held messages itself, even if its entry has no budget left.
pub(crate) const AT_ONCE_MESSAGES: Step = Step { real: 1000, tiny: 1 };
/// A message with labels counts as this many in a work budget, because each update of the index takes some microseconds.
pub(crate) const INDEXED_WEIGHT: Step = Step { real: 16, tiny: 2 };
/// The most messages whose labels or keys one command looks at.
pub(crate) const INDEXED_STEP_MESSAGES: Step = Step { real: 16_384, tiny: 2 };
/// The most labels that are dropped one by one. If more messages die at once, the others are labelled anew, which goes in steps.
pub(crate) const FORGOTTEN_MAX: Step = Step { real: 16_384, tiny: 4 };
/// The cost of one delivery from the index. An entry's work budget allows about 500 deliveries.
pub(crate) const DELIVERY_WORK: Step = Step { real: 96, tiny: 2 };
/// Each match key gets this many more when the entry has no budget left, so that no consumer waits for another's backlog.
pub(crate) const DELIVERIES_MIN: Step = Step { real: 16, tiny: 1 };
/// The most old deduplication keys that are dropped before one command. Ticks drop the rest.
pub(crate) const DROPPED_MAX: Step = Step { real: 16, tiny: 1 };
/// The most messages that one `Take` takes out of their runs. That takes about a millisecond.
pub(crate) const SPLIT_MAX: Step = Step { real: 8192, tiny: 2 };

// The sizes of what the machine remembers or looks at.

/// The most retained messages that one scan looks at.
pub(crate) const RETAINED_SCAN_MAX: u64 = 4096;
/// Most dead letters that may be on their way at once: more would keep no target queue busier.
pub(crate) const LETTER_WINDOW: u64 = 256;
/// Most bytes of their bodies.
pub(crate) const LETTER_WINDOW_BYTES: u64 = 4 * 1024 * 1024;
/// How many refused dead letters are remembered for each source: more than are in flight.
pub(crate) const REFUSED_LETTERS_MAX: usize = 1024;
/// The number of times that a message returns to its position in a queue that lets others pass it.
pub(crate) const RETURNS_MAX: u8 = 3;
/// The most refusals that a queue without an index remembers. Beyond that a consumer may get a message again that another has had since.
pub(crate) const REFUSALS_MAX: usize = 16 * 1024;
/// Each command looks at all sets of consumers that have declined messages. Beyond this number, a message waits for a new consumer.
pub(crate) const DECLINING_SETS_MAX: usize = 64;
/// In data format 4, a consumer gets nothing that lies behind this many messages which it has declined.
pub(crate) const DECLINED_MAX: usize = 1024;
/// The most consumers among which one that ends looks for a competitor. A longer search would be quadratic.
pub(crate) const COMPETITOR_SEARCH_MAX: usize = 64;
/// A column with a longer definition ends with its last consumer. It is costly, and mostly a list of ids that never comes again. Unit: bytes.
pub(crate) const IDLE_COLUMN_BYTES_MAX: usize = 1024;
/// The number of commits by which a group's best replica may lag at a forced recovery, without splitting a transaction that
/// it has prepared.
pub(crate) const RECENT_COMMITS_MAX: usize = 4096;
/// The most sources of links whose receipts are remembered. The tenant that has the most loses its least recently used one.
pub(crate) const RECEIPTS_MAX: usize = 4096;
/// The most runs of positions for one source. The lowest is forgotten first. A link has fewer messages in flight.
pub(crate) const RECEIPT_RUNS_MAX: usize = 4096;
/// The most rejections that are remembered for one source.
pub(crate) const RECEIPT_REJECTIONS_MAX: usize = 16 * 1024;
/// The weight beyond which the sessions of all client ids in a queue do not grow. Unit: bytes.
pub(crate) const CLIENTS_WEIGHT_MAX: usize = 256 * 1024 * 1024;
/// About the memory of a session, beside its id, will and notes. Unit: bytes.
pub(crate) const CLIENT_WEIGHT: usize = 256;
/// About the memory of a note, beside its name and value. Unit: bytes.
pub(crate) const NOTE_WEIGHT: usize = 96;
/// Marks of arrival times are merged if they span less than this part of their age. A day of traffic then has some 400.
pub(crate) const ARRIVAL_AGE_PARTS: u64 = 32;
/// The number of new marks after which the old ones are merged.
pub(crate) const ARRIVALS_THINNED_EVERY: usize = 8;

// Times.

/// The least time between two marks of arrival times. Unit: milliseconds.
pub(crate) const ARRIVAL_INTERVAL_MS: u64 = 1000;
/// A tick that is later than this shows that the group was unavailable. Unit: milliseconds.
pub(crate) const LATE_TICK_MS: u64 = 1000;
/// How long a dead letter that could not be delivered waits for the next try. Unit: milliseconds.
pub(crate) const LETTER_RETRY_MS: u64 = 1000;
/// Old deduplication keys are dropped at multiples of this, so that they cost the log few ticks. Unit: milliseconds.
pub(crate) const KEY_EXPIRY_STEP_MS: u64 = 1000;
/// Replaces a time to live of zero in a queue with an index, where no consumer can take a message at once. Unit: milliseconds.
pub(crate) const UNLABELLED_TTL_MS: u64 = 1000;
/// How long a column outlives its last consumer. Frameworks create a consumer for each receive. Unit: milliseconds.
pub(crate) const IDLE_COLUMN_MS: u64 = 60_000;
/// The time after which the receipt of an unused source may be forgotten: a week. Unit: milliseconds.
pub(crate) const UNUSED_RECEIPT_MS: u64 = 7 * 24 * 60 * 60 * 1000;
/// The time for which the session of a client id is known after it has expired, while its queues end in other groups. Unit: milliseconds.
pub(crate) const ENDED_CLIENT_MS: u64 = 10_000;
/// The longest that a claim waits for the last will to be routed: a subscriber's queue without a majority must not keep the
/// device out. Unit: milliseconds.
pub(crate) const WILL_WAIT_MS: u64 = 1000;
/// The most by which an arriving queue may advance the time of a group. Unit: milliseconds.
pub(crate) const MOVE_AHEAD_MS_MAX: u64 = 2000;
/// The most by which its time may be behind, which includes the time since it was frozen. Unit: milliseconds.
pub(crate) const MOVE_BEHIND_MS_MAX: u64 = 60_000;
/// A message that was in doubt when its group began to track offers is sent again within this time. Unit: milliseconds.
pub(crate) const RESEND_MS_MAX: u64 = 5 * 60 * 1000;
