//! Finds ready messages for `Peek`, in the order in which they came, whatever their priority.

use super::Lanes;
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
        let mut peeked = Peeked::default();
        let mut bytes = 0;
        for message in Lanes::in_order(all, from) {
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
