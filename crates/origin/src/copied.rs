//! The part of a stamp that says from where a migration has copied a stream's message (ADR 0072).
//!
//! ```text
//! copied = tag u8 | filter is unknown u8 | copy u64 LE | offset u64 LE
//! ```
//! It follows the sender, where earlier versions ignore it.

use bytes::{Buf, BufMut};

use crate::Sender;

const TAG: u8 = 1;
const BYTES: usize = 18;

/// The original of a message in a stream of another broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copied {
    /// Identifies the pair of streams.
    pub copy: u64,
    /// The original's offset; of a compressed sub-entry, the last one.
    pub offset: u64,
    /// The original may have a filter value, which its broker does not reveal. The message then passes every filter.
    pub has_unknown_filter: bool,
}

impl Copied {
    /// Reads it from a stamp; `None` if the message is not a copy.
    pub fn of(stamp: &[u8]) -> Option<Self> {
        let mut rest = Sender::extensions(stamp)?.get(..BYTES)?;
        if rest.get_u8() != TAG {
            return None;
        }
        Some(Copied { has_unknown_filter: rest.get_u8() != 0, copy: rest.get_u64_le(), offset: rest.get_u64_le() })
    }

    /// Returns the stamp of a copy that this sender stores.
    pub fn stamp(self, sender: &Sender<'_>) -> Vec<u8> {
        let mut stamp = Vec::new();
        sender.encode(&mut stamp);
        stamp.put_slice(&[TAG, self.has_unknown_filter.into()]);
        stamp.put_u64_le(self.copy);
        stamp.put_u64_le(self.offset);
        stamp
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_its_sender_and_a_user_name_cannot_imitate_it() {
        let copied = Copied { copy: 7, offset: 9, has_unknown_filter: true };
        let sender = Sender { user: &[TAG; BYTES], ..Sender::default() };
        let stamp = copied.stamp(&sender);
        assert_eq!((Copied::of(&stamp), Sender::of(&stamp)), (Some(copied), sender));
        assert_eq!(Copied::of(&stamp[..stamp.len() - BYTES]), None);
    }
}
