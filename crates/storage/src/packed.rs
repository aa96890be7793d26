//! Run-length encoding for blobs that were trimmed. Their table has a word for each record that is gone, all equal to
//! the one before, and would outweigh the few records that are left.
//!
//! ```text
//! packed = part* | MAGIC
//! part   = len u32 LE | len bytes | u32 LE: how often the last four bytes are repeated
//! ```
//! A blob ends with its number of records, which is never zero, so no blob ends like a packed one.

use bytes::{Buf, BufMut, Bytes};

const MAGIC: &[u8; 16] = b"quorate-rle1\0\0\0\0";
/// Takes the place of a blob that could not be copied, so that it is not mistaken for one that was deleted. It is a packed
/// value that is cut short.
pub(crate) const UNREADABLE: &[u8] = b"\0quorate-rle1\0\0\0\0";
/// The cause that is reported for a value that cannot be unpacked.
pub(crate) const UNREADABLE_CAUSE: &str = "the stored value is damaged";
const WORD: usize = 4;
/// Fewer repetitions than this save less than a further part costs.
const REPEATS_MIN: usize = 3;

/// Returns the packed form of a blob, or the blob itself when that is no larger.
pub fn pack(blob: Bytes) -> Bytes {
    if u32::try_from(blob.len()).is_err() {
        return blob;
    }
    let mut packed = Vec::new();
    let mut part = |literal: &[u8], repeats: usize| {
        packed.put_u32_le(u32::try_from(literal.len()).expect("the blob's length fits"));
        packed.put_slice(literal);
        packed.put_u32_le(u32::try_from(repeats).expect("the blob's length fits"));
    };
    // Words are counted from the end, where the table is.
    let (odd, words) = blob.as_rchunks::<WORD>();
    let (mut start, mut at) = (0, odd.len());
    for run in words.chunk_by(|a, b| a == b) {
        if run.len() > REPEATS_MIN {
            part(&blob[start..at + WORD], run.len() - 1);
            start = at + run.len() * WORD;
        }
        at += run.len() * WORD;
    }
    part(&blob[start..], 0);
    packed.put_slice(MAGIC);
    if packed.len() < blob.len() { packed.into_boxed_slice().into() } else { blob }
}

/// Undoes [`pack`]. Returns `None` when the value is packed and damaged.
pub fn unpack(value: Bytes) -> Option<Bytes> {
    let Some(mut parts) = value.strip_suffix(MAGIC) else { return Some(value) };
    let mut blob = Vec::new();
    while !parts.is_empty() {
        let len = usize::try_from(parts.try_get_u32_le().ok()?).ok()?;
        blob.put_slice(parts.split_off(..len)?);
        let repeats = usize::try_from(parts.try_get_u32_le().ok()?).ok()?;
        if repeats > 0 {
            let word: [u8; WORD] = *blob.last_chunk()?;
            let (start, end) = (blob.len(), repeats.checked_mul(WORD)?.checked_add(blob.len())?);
            u32::try_from(end).ok()?;
            blob.resize(end, 0);
            blob[start..].as_chunks_mut().0.fill(word);
        }
    }
    Some(blob.into())
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn a_blob_comes_back_as_it_was_and_is_never_larger(runs in vec((vec(0..3_u8, 1..6), 1..40_usize), 0..10)) {
            let blob: Bytes = runs.iter().flat_map(|(bytes, times)| bytes.repeat(*times)).collect();
            let packed = pack(blob.clone());
            prop_assert!(packed.len() <= blob.len());
            prop_assert_eq!(unpack(packed), Some(blob));
        }
    }

    #[test]
    fn the_packed_form_is_fixed() {
        let blob = [b"abc".as_slice(), &[3, 0, 0, 0].repeat(1000), &[232, 3, 0, 0]].concat();
        let golden = b"\x07\0\0\0abc\x03\0\0\0\xe7\x03\0\0\x04\0\0\0\xe8\x03\0\0\0\0\0\0quorate-rle1\0\0\0\0";
        assert_eq!(pack(blob.clone().into()), golden.as_slice());
        assert_eq!(unpack(Bytes::from_static(golden)).unwrap(), blob);
    }

    #[test]
    fn a_damaged_value_is_refused() {
        let cut_short = b"\x09\0\0\0abc".as_slice();
        let nothing_to_repeat = b"\0\0\0\0\x01\0\0\0";
        let too_long = b"\x04\0\0\0abcd\xff\xff\xff\xff";
        assert_eq!(unpack(Bytes::from_static(UNREADABLE)), None);
        for parts in [cut_short, nothing_to_repeat, too_long] {
            assert_eq!(unpack([parts, MAGIC].concat().into()), None);
        }
    }
}
