//! The metrics of replication: names, units and help texts.

use std::{sync::LazyLock, time::Duration};

use metrics::{Counter, Unit, counter, gauge};
use telemetry::metrics::Metric;

const APPLIED: &str = "quorate_replication_applied_entries_total";
const APPLIED_MESSAGES: &str = "quorate_replication_applied_messages_total";
const DELIVERED: &str = "quorate_replication_delivered_messages_total";
const ELECTIONS: &str = "quorate_replication_leaderships_total";
const SNAPSHOTS: &str = "quorate_replication_snapshots_installed_total";
const DAMAGED: &str = "quorate_replication_damaged_entries_total";
const REPAIRED: &str = "quorate_replication_repaired_entries_total";
const UNREPAIRED: &str = "quorate_replication_unrepaired_entries";
const LOST: &str = "quorate_replication_lost_messages";
const SCRUBBED: &str = "quorate_replication_scrubbed_bytes_total";
const SCRUB_PROGRESS: &str = "quorate_replication_scrub_progress_ratio";
const SCRUB_FINISHED: &str = "quorate_replication_scrub_finished_timestamp_seconds";
const TRIMMED: &str = "quorate_replication_trimmed_bytes_total";
const REPLAYED: &str = "quorate_replication_replayed_messages_total";
const REPLAY_PAUSED: &str = "quorate_replication_replay_paused_ms_total";
const MOVED: &str = "quorate_replication_queues_moved_total";
const MOVES_ABORTED: &str = "quorate_replication_moves_aborted_total";
const MOVE_COPIED: &str = "quorate_replication_move_copied_bytes_total";
const DUPLICATES: &str = "quorate_replication_duplicate_messages_total";
const UNFINISHED: &str = "quorate_replication_unfinished_transactions";
const UNFINISHED_AGE: &str = "quorate_replication_unfinished_transaction_age_seconds";
const RESOLVED: &str = "quorate_replication_resolved_transactions_total";
const LED: &str = "quorate_replication_groups_led";
const FAILED: &str = "quorate_replication_groups_failed";
const STUCK: &str = "quorate_replication_groups_stuck";
const WITHOUT_MAJORITY: &str = "quorate_replication_groups_without_majority";
const NODE_UP: &str = "quorate_replication_node_up";
const CLOCK_OFF: &str = "quorate_replication_clock_off_ms";
const CPU_ALLOWANCE: &str = "quorate_replication_timeout_extension_ms";
const LONGEST_WORK: &str = "quorate_replication_longest_work_seconds";
const CHECKPOINT: &str = "quorate_replication_checkpoint_bytes";
const CACHE: &str = "quorate_replication_cache_bytes";
const CACHE_BUDGET: &str = "quorate_replication_cache_budget_bytes";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(APPLIED, Unit::Count, "Log entries of queues that this node applied, as leader or as follower"),
    Metric::counter(APPLIED_MESSAGES, Unit::Count, "Messages in the log entries that this node applied"),
    Metric::counter(
        DELIVERED,
        Unit::Count,
        "Messages that this node, as leader of their queue, sent to consumers on any node",
    ),
    Metric::gauge(
        LONGEST_WORK,
        Unit::Seconds,
        "Longest time for which one entry held a Raft thread in the last minute or two",
    )
    .by(&["thread"]),
    Metric::gauge(CHECKPOINT, Unit::Bytes, "Size of the last checkpoint of a Raft group on this node").by(&["group"]),
    Metric::counter(ELECTIONS, Unit::Count, "Number of times this node became the leader of a group"),
    Metric::counter(
        SNAPSHOTS,
        Unit::Count,
        "Snapshots installed by replicas on this node because the log entries they needed had been purged",
    ),
    Metric::counter(DAMAGED, Unit::Count, "Log entries whose message bodies this node found unreadable or missing"),
    Metric::counter(REPAIRED, Unit::Count, "Log entries whose message bodies this node has repaired"),
    Metric::gauge(
        UNREPAIRED,
        Unit::Count,
        "Log entries on this node whose message bodies are damaged and not repaired yet",
    ),
    Metric::gauge(LOST, Unit::Count, "Messages whose bodies this node lacks and no other replica has supplied"),
    Metric::counter(SCRUBBED, Unit::Bytes, "Bytes that scrubs have read on this node"),
    Metric::gauge(
        SCRUB_PROGRESS,
        Unit::Count,
        "Share of the log entries that the running scrub has checked; 1 when none runs",
    ),
    Metric::gauge(SCRUB_FINISHED, Unit::Seconds, "Time at which the last scrub finished, since the Unix epoch"),
    Metric::counter(
        TRIMMED,
        Unit::Bytes,
        "Bytes of consumed messages that this node trimmed from log entries that still hold other messages",
    ),
    Metric::counter(
        REPLAYED,
        Unit::Count,
        "Messages that this node read from disk for stream consumers that are far behind",
    ),
    Metric::counter(
        REPLAY_PAUSED,
        Unit::Milliseconds,
        "Milliseconds for which disk reads for stream consumers were throttled in favour of publishers",
    ),
    Metric::counter(MOVED, Unit::Count, "Queues and streams that this node moved to another group"),
    Metric::counter(
        MOVES_ABORTED,
        Unit::Count,
        "Attempts to move a queue that this node aborted; the queue stays in use",
    ),
    Metric::counter(MOVE_COPIED, Unit::Bytes, "Bytes of messages that this node copied to move their queues"),
    Metric::counter(DUPLICATES, Unit::Count, "Messages that the queues which this node leads dropped as duplicates"),
    Metric::gauge(
        UNFINISHED,
        Unit::Count,
        "Prepared or decided transactions, counted in each group that this node leads",
    ),
    Metric::gauge(UNFINISHED_AGE, Unit::Seconds, "Time for which this node has seen the oldest unfinished transaction"),
    Metric::counter(
        RESOLVED,
        Unit::Count,
        "Prepared transactions that this node ended in place of their client's node",
    ),
    Metric::gauge(CACHE, Unit::Bytes, "Memory used by the caches of log entries and of table file blocks"),
    Metric::gauge(
        CACHE_BUDGET,
        Unit::Bytes,
        "Memory that the caches may use; it shrinks as the node approaches its memory high watermark",
    ),
    Metric::gauge(LED, Unit::Count, "Groups of queues that this node leads"),
    Metric::gauge(FAILED, Unit::Count, "Groups whose replica on this node has failed; restart the node to recover it"),
    Metric::gauge(STUCK, Unit::Count, "Groups whose replica on this node is behind and makes no progress"),
    Metric::gauge(
        WITHOUT_MAJORITY,
        Unit::Count,
        "Groups that refuse requests because this node cannot reach a majority of their voters",
    ),
    Metric::gauge(
        NODE_UP,
        Unit::Count,
        "1 if the peer is reachable from this node, 0 if it is not, NaN once it has left the cluster",
    )
    .by(&["node"]),
    Metric::gauge(
        CLOCK_OFF,
        Unit::Milliseconds,
        "Milliseconds by which this node's clock is off, beyond the one second that the nodes tolerate",
    ),
    Metric::gauge(
        CPU_ALLOWANCE,
        Unit::Milliseconds,
        "Milliseconds by which election timeouts are extended because this node lacks CPU time",
    ),
];

/// Registers names, units and help texts of this crate's metrics with the metrics recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

pub(crate) fn applied(messages: u32) {
    static ENTRIES: LazyLock<Counter> = LazyLock::new(|| counter!(APPLIED));
    static MESSAGES: LazyLock<Counter> = LazyLock::new(|| counter!(APPLIED_MESSAGES));
    ENTRIES.increment(1);
    MESSAGES.increment(u64::from(messages));
}

pub(crate) fn delivered(messages: usize) {
    static MESSAGES: LazyLock<Counter> = LazyLock::new(|| counter!(DELIVERED));
    MESSAGES.increment(u64::try_from(messages).unwrap_or(u64::MAX));
}

pub(crate) fn replayed(messages: usize) {
    counter!(REPLAYED).increment(u64::try_from(messages).unwrap_or(u64::MAX));
}

pub(crate) fn replay_paused(time: Duration) {
    counter!(REPLAY_PAUSED).increment(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
}

pub(crate) fn trimmed(bytes: u64) {
    counter!(TRIMMED).increment(bytes);
}

pub(crate) fn duplicates(count: u64) {
    if count > 0 {
        counter!(DUPLICATES).increment(count);
    }
}

/// Sets the number of unfinished transactions in the groups that this node leads, and the age of the oldest.
pub fn unfinished_transactions(count: usize, oldest: Duration) {
    gauge!(UNFINISHED).set(u32::try_from(count).unwrap_or(u32::MAX));
    gauge!(UNFINISHED_AGE).set(oldest);
}

/// Counts a transaction that the resolver has ended.
pub fn transaction_resolved() {
    counter!(RESOLVED).increment(1);
}

/// Counts a completed move of a queue.
pub fn queue_moved() {
    counter!(MOVED).increment(1);
}

/// Counts an aborted attempt to move a queue.
pub fn move_aborted() {
    counter!(MOVES_ABORTED).increment(1);
}

/// Counts the bytes that a move has copied.
pub fn move_copied(bytes: usize) {
    counter!(MOVE_COPIED).increment(u64::try_from(bytes).unwrap_or(u64::MAX));
}

pub(crate) fn longest_work(thread: &str, taken: Duration) {
    gauge!(LONGEST_WORK, "thread" => thread.to_owned()).set(taken);
}

#[expect(clippy::as_conversions, clippy::cast_precision_loss, reason = "a gauge is a float")]
pub(crate) fn checkpoint_size(group: types::GroupId, bytes: u64) {
    gauge!(CHECKPOINT, "group" => group.0.to_string()).set(bytes as f64);
}

pub(crate) fn leadership() {
    counter!(ELECTIONS).increment(1);
}

pub(crate) fn snapshot_installed() {
    counter!(SNAPSHOTS).increment(1);
}

#[expect(clippy::as_conversions, clippy::cast_precision_loss, reason = "a gauge is a float")]
pub(crate) fn clock_off(ms: u64) {
    gauge!(CLOCK_OFF).set(ms as f64);
}

pub(crate) fn cpu_allowance(ms: u64) {
    gauge!(CPU_ALLOWANCE).set(u32::try_from(ms).unwrap_or(u32::MAX));
}

/// Sets the size and the budget of the entry caches.
#[expect(clippy::as_conversions, clippy::cast_precision_loss, reason = "a gauge is a float")]
pub fn caches(used_bytes: usize, budget_bytes: usize) {
    gauge!(CACHE).set(used_bytes as f64);
    gauge!(CACHE_BUDGET).set(budget_bytes as f64);
}

pub(crate) fn groups_failed(count: usize) {
    gauge!(FAILED).set(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
}

pub(crate) fn groups_stuck(count: usize) {
    gauge!(STUCK).set(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
}

/// Sets the number of groups without a majority.
pub fn groups_without_majority(count: usize) {
    gauge!(WITHOUT_MAJORITY).set(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
}

/// Sets whether a member is up.
pub fn node_up(node: &str, is_up: bool) {
    gauge!(NODE_UP, "node" => node.to_owned()).set(f64::from(u8::from(is_up)));
}

/// Sets the gauge of a node that has left the cluster to NaN: a series cannot be removed, but no alert fires for NaN.
pub fn node_left(node: &str) {
    gauge!(NODE_UP, "node" => node.to_owned()).set(f64::NAN);
}

/// Sets the number of groups that this node leads.
pub fn groups_led(count: u32) {
    gauge!(LED).set(f64::from(count));
}

pub(crate) fn entry_damaged() {
    counter!(DAMAGED).increment(1);
}

pub(crate) fn entry_repaired() {
    counter!(REPAIRED).increment(1);
}

/// Sets the numbers of unrepaired entries and of lost messages.
pub fn faults(unrepaired: u64, lost_messages: u64) {
    // A counter that first appears with its finding has no increase to alert on.
    counter!(DAMAGED).increment(0);
    counter!(REPAIRED).increment(0);
    gauge!(UNREPAIRED).set(float(unrepaired));
    gauge!(LOST).set(float(lost_messages));
}

/// Counts the bytes that a scrub has read, and sets its progress.
pub fn scrubbed(bytes: u64, entries_checked: u64, entries: u64) {
    counter!(SCRUBBED).increment(bytes);
    gauge!(SCRUB_PROGRESS).set(float(entries_checked) / float(entries.max(entries_checked).max(1)));
}

/// Sets the time at which the last scrub finished.
pub fn scrub_finished(at: types::Timestamp) {
    gauge!(SCRUB_PROGRESS).set(1.0);
    gauge!(SCRUB_FINISHED).set(float(at.0 / 1000));
}

#[expect(clippy::as_conversions, reason = "a gauge is a float; counts stay below 2^53")]
fn float(value: u64) -> f64 {
    value as f64
}
