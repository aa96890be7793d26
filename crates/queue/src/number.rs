//! Conversions between `usize` and the machine's widths, in one place with the reason why they cannot fail.

/// A slot, count or table position as an index into memory.
pub(crate) fn index(n: u32) -> usize {
    usize::try_from(n).expect("usize has at least 32 bits")
}

/// A number that was widened to be stored in a row, in its own type again.
pub(crate) fn narrow<T: TryFrom<u64>>(column: u64) -> T {
    T::try_from(column).ok().expect("a column holds what was put there")
}

/// A length as a count.
pub(crate) fn count(len: usize) -> u64 {
    u64::try_from(len).expect("usize has at most 64 bits")
}
