//! The log entries of one replica whose message bodies cannot be read, or have to be checked.
//!
//! ```text
//! Suspect --not readable--> Wanted --no replica has them--> Lost
//! ```
//! From each of these a fault ends when the bodies are readable again, or their messages are gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::Instant;
use types::{NodeId, QueueId};

/// Damage is logged once in this time, however many entries it has hit.
const LOG_PERIOD: Duration = Duration::from_secs(10);

/// The repair task reads a damaged entry at most once in this time, unless it is told to try again.
const REREAD_PERIOD: Duration = Duration::from_secs(30);
const REREAD_PERIOD_MIN: Duration = Duration::from_secs(1);

/// How long a replica that does not answer is waited for. A node restarts within this time.
pub(super) const SILENT_TIMEOUT: Duration = Duration::from_secs(30);

/// How far the repair of an entry is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Its bodies have to be checked.
    Suspect,
    /// They are being fetched.
    Wanted,
    /// No replica has supplied them. They are still asked for now and then.
    Lost,
}

#[derive(Clone, Debug)]
struct Fault {
    standing: Standing,
    /// When the bodies were found to be unreadable or, before that, became suspect.
    since: Instant,
    /// The time of the next attempt.
    due: Instant,
    is_tried: bool,
    /// Set when a reader has asked for the bodies.
    is_requested: bool,
    /// Set when the disk has lost the bodies. Bodies may also be absent because later entries consume them.
    is_damage: bool,
    /// Set when the repair task has found the bodies unreadable too.
    is_verified: bool,
    /// Set when a read, also of a store that was set aside, has failed in a way that [may pass](storage::Error::may_pass).
    may_pass: bool,
    /// When the repair task last met damage there.
    failed_at: Option<Instant>,
    /// The replicas that gave no answer when all were last asked.
    unanswered: Vec<NodeId>,
}

/// The faults of a replica in numbers, as the repair task has last counted them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of damaged entries.
    pub unrepaired: u64,
    /// The number of those that no replica has supplied.
    pub lost_entries: u64,
    /// The messages in those, by queue.
    pub lost_messages: BTreeMap<QueueId, u64>,
    /// The replicas that may have them, but have not answered.
    pub unanswered: BTreeSet<NodeId>,
}

/// The faults of one replica, by log index.
#[derive(Debug, Default)]
pub struct Faults {
    entries: BTreeMap<u64, Fault>,
    logged_at: Option<Instant>,
    /// Set while the group's majority needs a replica that this one cannot send its lost entries to.
    is_blocking: bool,
    /// Set when an operator has allowed sending them without their bodies. It ends with the blockage.
    is_waived: bool,
    /// The counts that the node reports.
    pub summary: Summary,
}

impl Fault {
    fn new(now: Instant, delay: Duration) -> Self {
        Fault {
            standing: Standing::Suspect,
            since: now,
            due: now + delay,
            is_tried: false,
            is_requested: false,
            is_damage: false,
            is_verified: false,
            may_pass: false,
            failed_at: None,
            unanswered: Vec::new(),
        }
    }
}

impl Faults {
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn suspect(&mut self, index: u64, now: Instant, delay: Duration) {
        self.entries.entry(index).or_insert_with(|| Fault::new(now, delay));
    }

    /// Notes that the bodies of an entry cannot be read.
    pub(super) fn want(&mut self, index: u64, now: Instant) {
        let fault = self.entries.entry(index).or_insert_with(|| Fault::new(now, Duration::ZERO));
        if fault.standing == Standing::Suspect {
            (fault.standing, fault.since, fault.due) = (Standing::Wanted, now, now);
        }
    }

    /// Notes that the repair task could not read the bodies either.
    pub(crate) fn verify(&mut self, index: u64, now: Instant) {
        self.want(index, now);
        self.entries.entry(index).and_modify(|fault| fault.is_verified = true);
    }

    pub(crate) fn is_verified(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.is_verified)
    }

    /// Notes that a reader asks for an entry, and returns its standing if it has a fault.
    pub(super) fn request(&mut self, index: u64) -> Option<Standing> {
        let fault = self.entries.get_mut(&index)?;
        fault.is_requested = true;
        Some(fault.standing)
    }

    /// Notes that a fault is damage. Returns `None` if that was known, else whether it is to be logged.
    pub(super) fn confirm(&mut self, index: u64, now: Instant) -> Option<bool> {
        self.entries.get_mut(&index).filter(|fault| !fault.is_damage)?.is_damage = true;
        let is_logged = self.logged_at.is_none_or(|at| now.duration_since(at) >= LOG_PERIOD);
        if is_logged {
            self.logged_at = Some(now);
        }
        Some(is_logged)
    }

    pub(crate) fn resolve(&mut self, index: u64) {
        self.entries.remove(&index);
    }

    /// Forgets the entries for which `is_needed` does not hold. Returns whether any of them was more than a suspect.
    pub(crate) fn retain(&mut self, is_needed: impl Fn(u64) -> bool) -> bool {
        let mut had_fault = false;
        self.entries.retain(|index, fault| {
            let is_kept = is_needed(*index);
            had_fault |= !is_kept && fault.standing != Standing::Suspect;
            is_kept
        });
        had_fault
    }

    /// Returns the entries whose next attempt is due, ascending: at most `limit`, and first those that readers wait for.
    pub(crate) fn due(&self, now: Instant, limit: usize) -> Vec<u64> {
        let due = self.entries.iter().filter(|(_, fault)| fault.due <= now);
        let urgency = |fault: &Fault| (fault.standing == Standing::Lost, !fault.is_requested, fault.due);
        let mut due: Vec<_> = due.map(|(index, fault)| (urgency(fault), *index)).collect();
        if due.len() > limit {
            due.select_nth_unstable(limit);
            due.truncate(limit);
        }
        let mut indexes: Vec<u64> = due.into_iter().map(|(_, index)| index).collect();
        indexes.sort_unstable();
        indexes
    }

    /// Notes an attempt that has decided nothing, and the time of the next.
    pub(crate) fn postpone(&mut self, index: u64, due: Instant) {
        if let Some(fault) = self.entries.get_mut(&index) {
            (fault.due, fault.is_tried) = (due, true);
        }
    }

    /// Notes an attempt in which no replica has supplied an entry, and the time of the next.
    pub(crate) fn not_supplied(&mut self, index: u64, due: Instant, unanswered: Vec<NodeId>) {
        self.postpone(index, due);
        self.entries.entry(index).and_modify(|fault| fault.unanswered = unanswered);
    }

    /// Notes that the repair task has met damage when it read an entry.
    pub(crate) fn read_failed(&mut self, index: u64, now: Instant, may_pass: bool) {
        self.entries
            .entry(index)
            .and_modify(|fault| (fault.failed_at, fault.may_pass) = (Some(now), fault.may_pass || may_pass));
    }

    /// Returns whether that was so a moment ago. A read of a bad sector may take seconds, so not every round repeats it.
    pub(crate) fn has_just_failed(&self, index: u64, now: Instant) -> bool {
        let failed_at = self.entries.get(&index).and_then(|fault| fault.failed_at);
        failed_at.is_some_and(|at| now.duration_since(at) < self.pause(index, at, REREAD_PERIOD))
    }

    /// Returns the time until the next attempt. For an error that may pass, it grows to `longest` with the fault's age.
    pub(crate) fn pause(&self, index: u64, now: Instant, longest: Duration) -> Duration {
        let passing = self.entries.get(&index).filter(|fault| fault.may_pass);
        passing.map_or(longest, |fault| (now.duration_since(fault.since) / 4).clamp(REREAD_PERIOD_MIN, longest))
    }

    /// Returns whether it is too early to say that this replica lacks an entry, because its error may still pass.
    pub(crate) fn may_return(&self, index: u64, now: Instant) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.may_pass) && !self.is_overdue(index, now)
    }

    /// Gives up waiting for an entry. Returns whether it was still awaited.
    pub(crate) fn give_up(&mut self, index: u64) -> bool {
        let Some(fault) = self.entries.get_mut(&index) else { return false };
        std::mem::replace(&mut fault.standing, Standing::Lost) != Standing::Lost
    }

    /// Has all entries tried again at once.
    pub fn retry_all(&mut self, now: Instant) {
        for fault in self.entries.values_mut().filter(|fault| fault.is_tried) {
            (fault.due, fault.is_tried, fault.failed_at) = (now, false, None);
        }
    }

    pub(crate) fn is_untried(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| !fault.is_tried)
    }

    pub(crate) fn is_damage(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.is_damage)
    }

    pub(crate) fn is_requested(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.is_requested)
    }

    /// Returns whether an entry is lost, and every other replica has said that it lacks the entry too.
    pub fn is_lost_everywhere(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.standing == Standing::Lost && fault.unanswered.is_empty())
    }

    /// Returns whether an entry has had its fault for longer than a silent replica is waited for.
    pub(crate) fn is_overdue(&self, index: u64, now: Instant) -> bool {
        self.since(index).is_some_and(|since| now.duration_since(since) >= SILENT_TIMEOUT)
    }

    /// Notes whether the lost entries cost the group its majority. Returns whether that begins now.
    pub(crate) fn set_blocking(&mut self, is_blocking: bool) -> bool {
        let was_blocking = std::mem::replace(&mut self.is_blocking, is_blocking);
        self.is_waived &= is_blocking;
        is_blocking && !was_blocking
    }

    /// Allows sending the lost entries without their bodies, for as long as they cost the group its majority. The receiver
    /// notices that they are missing, and reports them as lost too.
    pub fn waive(&mut self) {
        self.is_waived = self.is_blocking;
    }

    pub(crate) fn is_waived(&self) -> bool {
        self.is_waived
    }

    /// Returns since when an entry has had its fault.
    pub(crate) fn since(&self, index: u64) -> Option<Instant> {
        self.entries.get(&index).map(|fault| fault.since)
    }

    /// Returns the number of entries whose first attempt is due.
    pub fn untried(&self, now: Instant) -> usize {
        self.entries.values().filter(|fault| !fault.is_tried && fault.due <= now).count()
    }

    /// Returns whether all damage is repaired or lost, and no first attempt is due.
    pub fn is_settled(&self, now: Instant) -> bool {
        let is_open = |fault: &Fault| fault.is_damage && fault.standing != Standing::Lost;
        self.untried(now) == 0 && !self.entries.values().any(is_open)
    }

    /// Returns the lost entries, ascending.
    pub fn lost(&self) -> Vec<u64> {
        let lost = self.entries.iter().filter(|(_, fault)| fault.standing == Standing::Lost);
        lost.map(|(index, _)| *index).collect()
    }

    /// Returns the entries that are lost or being fetched, ascending.
    pub fn lacking(&self) -> Vec<u64> {
        self.entries.keys().copied().filter(|index| self.lacks(*index)).collect()
    }

    /// Returns whether the bodies of an entry are known to be unreadable.
    pub(crate) fn lacks(&self, index: u64) -> bool {
        self.entries.get(&index).is_some_and(|fault| fault.standing != Standing::Suspect)
    }

    /// Brings the summary up to date, except for its messages, which only the machine can count.
    pub(crate) fn count(&mut self) {
        let Summary { unrepaired, lost_entries, unanswered, .. } = &mut self.summary;
        (*unrepaired, *lost_entries) = (0, 0);
        unanswered.clear();
        for fault in self.entries.values() {
            *unrepaired += u64::from(fault.is_damage);
            if fault.standing == Standing::Lost {
                *lost_entries += 1;
                unanswered.extend(&fault.unanswered);
            }
        }
    }
}
