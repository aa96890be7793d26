//! Chooses the server's channels and handles: always the lowest that is free, as the specification recommends.

use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(crate) struct Numbers {
    /// No number from this one on has been used.
    next: u32,
    freed: BTreeSet<u32>,
}

impl Numbers {
    /// Takes a number; `None` if all up to `max` are in use.
    pub(crate) fn take(&mut self, max: u32) -> Option<u32> {
        self.freed.pop_first().or_else(|| {
            let number = Some(self.next).filter(|number| *number <= max)?;
            self.next = number.checked_add(1)?;
            Some(number)
        })
    }

    pub(crate) fn free(&mut self, number: u32) {
        self.freed.insert(number);
    }
}

/// Returns the serial number (RFC 1982) that stands for a count on the wire.
#[inline]
pub(crate) fn wrapped(count: u64) -> u32 {
    u32::try_from(count & u64::from(u32::MAX)).expect("the mask leaves 32 bits")
}

/// Returns how much of a window is left for an end that has counted to `count`, when its peer, which had counted to
/// `seen`, has granted `granted`. A peer that claims to have seen more than was sent gets nothing.
#[inline]
pub(crate) fn window_left(count: u32, seen: u32, granted: u32) -> u32 {
    let in_flight = count.wrapping_sub(seen);
    if in_flight.cast_signed() < 0 { 0 } else { granted.saturating_sub(in_flight) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_free_number_is_taken() {
        let mut numbers = Numbers::default();
        assert_eq!([(); 4].map(|()| numbers.take(2)), [Some(0), Some(1), Some(2), None]);
        numbers.free(2);
        numbers.free(0);
        assert_eq!([(); 3].map(|()| numbers.take(2)), [Some(0), Some(2), None]);
    }

    #[test]
    fn a_window_is_reduced_by_what_is_in_flight_also_across_the_wrap() {
        assert_eq!(window_left(5, 3, 10), 8);
        assert_eq!(window_left(5, 3, 1), 0);
        assert_eq!(window_left(1, u32::MAX, 10), 8);
        assert_eq!(window_left(0, 0, u32::MAX), u32::MAX);
        assert_eq!(window_left(3, 5, u32::MAX), 0);
    }
}
