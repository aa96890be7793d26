//! Sets of log indexes or round numbers, stored as runs, and the variable-length numbers in which they are written.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};

/// A set of numbers below `u64::MAX`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Runs(Vec<Range<u64>>);

impl Runs {
    /// Returns whether it has this number.
    pub fn contains(&self, number: u64) -> bool {
        self.0.get(self.0.partition_point(|run| run.end <= number)).is_some_and(|run| run.start <= number)
    }

    /// Returns whether it has no number.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.iter().map(|run| run.end - run.start).sum()
    }

    /// A decoded set may have more numbers than can be visited.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = u64> {
        self.0.iter().cloned().flatten()
    }

    /// Returns the set without these ascending numbers, all of which it has.
    pub(crate) fn without(&self, numbers: impl Iterator<Item = u64>) -> Runs {
        let (mut numbers, mut rest) = (numbers.peekable(), Runs::default());
        for Range { mut start, end } in self.0.iter().cloned() {
            while let Some(number) = numbers.next_if(|number| *number < end) {
                rest.push(start..number);
                start = number + 1;
            }
            rest.push(start..end);
        }
        rest
    }

    /// Returns the set with the number 0.
    pub(crate) fn with_zero(self) -> Runs {
        let mut runs = Runs::from_iter([0]);
        self.0.into_iter().for_each(|run| runs.push(run));
        runs
    }

    /// Fills the last gaps, so that at most `count` runs are left.
    pub(crate) fn widened_to(mut self, count: usize) -> Runs {
        let end = self.0.last().map_or(0, |run| run.end);
        self.0.truncate(count);
        self.0.last_mut().into_iter().for_each(|run| run.end = end);
        self
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let mut end = 0;
        put_list(&self.0, out, |run, out| {
            put_numbers([run.start - end, run.end - run.start], out);
            end = run.end;
        });
    }

    pub(crate) fn decode(bytes: &mut Bytes) -> Option<Runs> {
        let (mut runs, mut end) = (Runs::default(), 0_u64);
        for _ in 0..number(bytes)? {
            let start = end.checked_add(number(bytes)?)?;
            end = start.checked_add(number(bytes)?)?;
            runs.push(start..end);
        }
        Some(runs)
    }

    fn push(&mut self, run: Range<u64>) {
        match self.0.last_mut() {
            _ if run.is_empty() => {}
            Some(last) if last.end >= run.start => last.end = last.end.max(run.end),
            _ => self.0.push(run),
        }
    }
}

impl FromIterator<u64> for Runs {
    /// The numbers must ascend.
    fn from_iter<I: IntoIterator<Item = u64>>(numbers: I) -> Self {
        let mut runs = Runs::default();
        numbers.into_iter().for_each(|number| runs.push(number..number.saturating_add(1)));
        runs
    }
}

pub(crate) fn length_of<T>(items: &[T]) -> u64 {
    u64::try_from(items.len()).expect("lengths fit in 64 bits")
}

/// Appends numbers in LEB128.
pub(crate) fn put_numbers(numbers: impl IntoIterator<Item = u64>, out: &mut Vec<u8>) {
    for mut number in numbers {
        while number >= 0x80 {
            out.put_u8(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        out.put_u8(number.to_le_bytes()[0]);
    }
}

pub(crate) fn number(bytes: &mut Bytes) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = bytes.try_get_u8().ok()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

/// Appends a count and the items.
pub(crate) fn put_list<T>(items: &[T], out: &mut Vec<u8>, mut put: impl FnMut(&T, &mut Vec<u8>)) {
    put_numbers([length_of(items)], out);
    items.iter().for_each(|item| put(item, out));
}

/// Reserves nothing for the count, so the input bounds the memory.
pub(crate) fn list<T>(bytes: &mut Bytes, mut item: impl FnMut(&mut Bytes) -> Option<T>) -> Option<Vec<T>> {
    (0..number(bytes)?).map(|_| item(bytes)).collect()
}
