//! Matches the patterns of `LIKE` in one pass over the value.
//!
//! The wildcard `%` splits a pattern into segments of fixed lengths. The first must match at the start of the value and the
//! last at its end. For each of the others the leftmost match leaves the most room for the rest, so nothing backtracks.

use std::collections::BTreeMap;

use crate::{ExpressionErrorKind, limits::WILDCARD_SEGMENT_CHARS_MAX};

/// A compiled pattern.
#[derive(Debug)]
pub(crate) struct Pattern {
    /// The segment before the first `%`.
    head: Vec<Element>,
    /// The segments between two `%`, without the empty ones.
    inner: Vec<Search>,
    /// The segment after the last `%`, if the pattern has one.
    tail: Option<Vec<Element>>,
}

#[derive(Clone, Copy, Debug)]
enum Element {
    Char(char),
    /// `_`
    Any,
}

/// A segment that may match anywhere.
#[derive(Debug)]
enum Search {
    /// A segment without `_`. The standard library finds it in linear time, with the Two-Way algorithm.
    Text(String),
    Wildcards(ShiftAnd),
}

/// The tables of the Shift-And algorithm. Bit `n` of a mask stands for element `n` of the segment.
#[derive(Debug)]
struct ShiftAnd {
    /// The elements that are equal to each character, sorted by character.
    chars: Vec<(char, u128)>,
    /// The elements that are `_`.
    any: u128,
    /// The last element.
    last: u128,
}

impl Pattern {
    pub(crate) fn new(pattern: &str, escape: Option<char>) -> Result<Self, ExpressionErrorKind> {
        let mut segments = Vec::new();
        let mut segment = Vec::new();
        let mut chars = pattern.chars();
        while let Some(char) = chars.next() {
            match char {
                _ if Some(char) == escape => {
                    segment.push(Element::Char(chars.next().ok_or(ExpressionErrorKind::DanglingEscape)?));
                }
                '%' => segments.push(std::mem::take(&mut segment)),
                '_' => segment.push(Element::Any),
                _ => segment.push(Element::Char(char)),
            }
        }
        let mut segments = segments.into_iter();
        let Some(head) = segments.next() else { return Ok(Pattern { head: segment, inner: Vec::new(), tail: None }) };
        let inner = segments.filter(|inner| !inner.is_empty()).map(|inner| Search::new(&inner));
        Ok(Pattern { head, inner: inner.collect::<Result<_, _>>()?, tail: Some(segment) })
    }

    pub(crate) fn matches(&self, value: &str) -> bool {
        let mut chars = value.chars();
        if !self.head.iter().all(|element| element.matches(chars.next())) {
            return false;
        }
        let Some(tail) = &self.tail else { return chars.next().is_none() };
        tail.iter().rev().all(|element| element.matches(chars.next_back()))
            && self.inner.iter().try_fold(chars.as_str(), |rest, search| search.after_first_match(rest)).is_some()
    }
}

impl Element {
    fn matches(self, char: Option<char>) -> bool {
        match self {
            Element::Char(wanted) => char == Some(wanted),
            Element::Any => char.is_some(),
        }
    }

    fn as_char(self) -> Option<char> {
        match self {
            Element::Char(char) => Some(char),
            Element::Any => None,
        }
    }
}

impl Search {
    fn new(segment: &[Element]) -> Result<Self, ExpressionErrorKind> {
        match segment.iter().map(|element| element.as_char()).collect() {
            Some(text) => Ok(Search::Text(text)),
            None if segment.len() <= WILDCARD_SEGMENT_CHARS_MAX => Ok(Search::Wildcards(ShiftAnd::new(segment))),
            None => Err(ExpressionErrorKind::SegmentTooLong),
        }
    }

    fn after_first_match<'a>(&self, value: &'a str) -> Option<&'a str> {
        match self {
            Search::Text(text) => value.split_once(text.as_str()).map(|(_, rest)| rest),
            Search::Wildcards(tables) => tables.after_first_match(value),
        }
    }
}

impl ShiftAnd {
    fn new(segment: &[Element]) -> Self {
        let (mut chars, mut any, mut last) = (BTreeMap::new(), 0, 0);
        for (index, element) in segment.iter().enumerate() {
            last = 1_u128 << index;
            match element {
                Element::Char(char) => *chars.entry(*char).or_default() |= last,
                Element::Any => any |= last,
            }
        }
        ShiftAnd { chars: chars.into_iter().collect(), any, last }
    }

    fn after_first_match<'a>(&self, value: &'a str) -> Option<&'a str> {
        let mut chars = value.chars();
        // Bit `n` is set if the elements up to `n` match the characters that were read last.
        let mut matched = 0_u128;
        while matched & self.last == 0 {
            let char = chars.next()?;
            let found = self.chars.binary_search_by_key(&char, |(char, _)| *char);
            matched = ((matched << 1) | 1) & (self.any | found.map_or(0, |index| self.chars[index].1));
        }
        Some(chars.as_str())
    }
}
