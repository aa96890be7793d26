//! Finds ready messages for `Peek`, in the order in which they came, whatever their priority.

use super::{Lane, Lanes};
use crate::{held::Taken, outcome::Peeked};

/// Most messages that one [`Command::Peek`](crate::Command::Peek) finds. Their records may lie in as many log entries,
/// which are in memory together when the answer is made.
pub const PEEKED_MAX: usize = 64;

impl Lanes {
    /// Returns the ready message that came first.
    pub(crate) fn oldest(&self) -> Option<Taken> {
        let heads = self.descending().flat_map(|lane| {
            let fresh = lane.backlog.runs_from(0).next().map(|piece| Taken::of_piece(&piece, 0));
            fresh.into_iter().chain(lane.loose.iter_from(0).next())
        });
        heads.min_by_key(|message| message.position)
    }

    /// Finds the messages from a position on, as many as [`PEEKED_MAX`] and `bytes_max` allow, but at least one.
    pub(crate) fn peek<'a>(all: impl Iterator<Item = &'a Lanes>, from: u64, bytes_max: u64) -> Peeked {
        let mut found: Vec<Taken> = all.flat_map(Lanes::descending).flat_map(|lane| lane.first(from)).collect();
        found.sort_unstable_by_key(|message| message.position);
        let mut peeked = Peeked::default();
        let mut bytes = 0;
        for message in found {
            bytes += u64::from(message.size);
            let is_first = peeked.messages.is_empty();
            if peeked.messages.len() == PEEKED_MAX || (bytes > bytes_max && !is_first) {
                peeked.next = Some(message.position);
                break;
            }
            peeked.messages.push(message.message());
        }
        peeked
    }
}

impl Lane {
    /// The messages that the lane has from a position on, in no order. They include the first [`PEEKED_MAX`] and one
    /// more, if there are as many.
    fn first(&self, from: u64) -> Vec<Taken> {
        let messages =
            self.backlog.runs_from(from).flat_map(|piece| (0..piece.count).map(move |at| Taken::of_piece(&piece, at)));
        messages.take(PEEKED_MAX + 1).chain(self.loose.iter_from(from).take(PEEKED_MAX + 1)).collect()
    }
}
