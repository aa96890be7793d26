//! The messages of a run with a disaster, and those of them that have to arrive all the same.
//!
//! All that are confirmed after the loss must arrive, and so must the backlogs as far as a survivor's log had them. If
//! no committed entry was lost, all must.

use std::collections::BTreeSet;

use types::MessageRecord;

/// A message's body is its number.
pub(crate) type Numbers = BTreeSet<u64>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The queues and links are being defined.
    #[default]
    Setup,
    Before,
    /// Nodes are lost, and the operator acts.
    Struck,
    Recovered,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) stage: Stage,
    /// The queue to which each message was published, by its number.
    pub(crate) sent: Vec<&'static str>,
    pub(crate) confirmed: Numbers,
    pub(crate) arrived: Numbers,
    /// The messages that the disaster may have destroyed.
    excused: Numbers,
    /// The last backup, and the messages that it has to have unless they had arrived.
    pub(crate) backup: Option<(Vec<u8>, Numbers)>,
}

impl Ledger {
    /// Returns the number of a new message.
    pub(crate) fn send(&mut self, queue: &'static str) -> u64 {
        self.sent.push(queue);
        u64::try_from(self.sent.len() - 1).unwrap_or(u64::MAX)
    }

    /// Allows the loss of all messages that were sent so far, but for those that `is_kept` holds for.
    pub(crate) fn excuse(&mut self, is_kept: impl Fn(u64, &str) -> bool) {
        let lost = (0..).zip(&self.sent).filter(|(number, queue)| !is_kept(*number, queue));
        self.excused.extend(lost.map(|(number, _)| number));
    }

    /// Describes the first message that has to arrive and has not.
    pub(crate) fn missing(&self) -> Option<String> {
        let number = self.confirmed.difference(&self.arrived).find(|number| !self.excused.contains(number))?;
        let queue = self.sent.get(usize::try_from(*number).ok()?)?;
        Some(format!("message {number} to {queue} has not arrived"))
    }

    pub(crate) fn summary(&self) -> String {
        let demanded = self.confirmed.difference(&self.excused).count();
        let lost = self.confirmed.difference(&self.arrived).count();
        format!("{} confirmed, {demanded} had to arrive, {lost} lost with their disks", self.confirmed.len())
    }
}

pub(crate) fn parse(body: &[u8]) -> Option<u64> {
    std::str::from_utf8(body).ok()?.parse().ok()
}

/// Returns the numbers of the messages in a blob.
pub(crate) fn numbers_in(blob: &types::Blob) -> impl Iterator<Item = u64> {
    (0..blob.slot_count()).filter_map(|slot| parse(&MessageRecord::decode(blob.kept_record(slot)?).ok()?.body))
}
