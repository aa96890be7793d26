//! Hashes values in an encoding of the tests' own, which no name, layout or library of the product changes.
//!
//! Fields are listed and variants are numbered by hand. A new variant takes a new number. A new field is left out, or is put
//! only where it differs from what older formats imply.

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use types::{ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SeqRange, SessionId, ShortStr, Timestamp};

/// A value that has an encoding.
pub(crate) trait Put {
    fn put(&self, to: &mut Vec<u8>);
}

/// Puts several values, one after the other.
macro_rules! put {
    ($to:expr; $($value:expr),+) => {{ $($crate::digest::Put::put(&$value, $to);)+ }};
}

/// Gives structs the encoding of these fields.
macro_rules! fields {
    ($($type:ty: $($field:tt),+;)+) => {$(
        impl $crate::digest::Put for $type {
            fn put(&self, to: &mut Vec<u8>) {
                $crate::digest::put!(to; $(self.$field),+);
            }
        }
    )+};
}

pub(crate) use {fields, put};

/// Returns 32 bits of the SHA-256 of an encoding. A change has to escape all later digests of its log too.
pub(crate) fn of(value: &impl Put) -> u32 {
    let mut bytes = Vec::new();
    value.put(&mut bytes);
    let hash = Sha256::digest(&bytes);
    u32::from_le_bytes([hash[0], hash[1], hash[2], hash[3]])
}

/// All numbers have one width, so that a field may get a wider type.
macro_rules! numbers {
    ($($type:ty),+) => {$(
        impl Put for $type {
            fn put(&self, to: &mut Vec<u8>) {
                to.extend_from_slice(&u64::try_from(i128::from(*self)).expect("no number is negative").to_le_bytes());
            }
        }
    )+};
}

numbers!(bool, u8, u16, i32, u32, u64);

fields! {
    NodeId: 0;
    GroupId: 0;
    QueueId: 0;
    Timestamp: 0;
    SessionId: node, serial;
    ConsumerKey: session, number;
    MessageRef: index, slot;
    SeqRange: first, last;
}

impl Put for Bytes {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; u64::try_from(self.len()).expect("lengths fit in 64 bits"));
        to.extend_from_slice(self);
    }
}

impl Put for ShortStr {
    fn put(&self, to: &mut Vec<u8>) {
        self.bytes().put(to);
    }
}

impl<T: Put> Put for &T {
    fn put(&self, to: &mut Vec<u8>) {
        T::put(self, to);
    }
}

impl<T: Put> Put for Option<T> {
    fn put(&self, to: &mut Vec<u8>) {
        self.is_some().put(to);
        self.iter().for_each(|value| value.put(to));
    }
}

impl<T: Put> Put for Vec<T> {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; u64::try_from(self.len()).expect("lengths fit in 64 bits"));
        self.iter().for_each(|value| value.put(to));
    }
}

impl<A: Put, B: Put> Put for (A, B) {
    fn put(&self, to: &mut Vec<u8>) {
        put!(to; self.0, self.1);
    }
}
