//! Dead letters of consecutive slots, which take a few bytes each until it is their turn to be sent.

use std::sync::Arc;

use super::Letter;
use crate::{
    backlog::{Piece, Sizes},
    number,
};

/// Letters with consecutive numbers, of messages that have died together.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) first_number: u64,
    pub(super) count: u32,
    first: Letter,
    /// `None` if all have the size of the first.
    sizes: Option<Arc<[u32]>>,
}

impl Run {
    pub(super) fn new(first_number: u64, first: Letter, piece: &Piece<'_>) -> Self {
        let sizes = if let Sizes::Each(sizes) = piece.sizes { Some(sizes.into()) } else { None };
        Run { first_number, count: piece.count, first, sizes }
    }

    /// Returns the letters with their numbers.
    pub(super) fn letters(&self) -> impl Iterator<Item = (u64, Letter)> + '_ {
        (0..self.count).map(|at| {
            let size = self.sizes.as_ref().map_or(self.first.size, |sizes| sizes[number::index(at)]);
            (self.first_number + u64::from(at), Letter { slot: self.first.slot + at, size, ..self.first })
        })
    }

    /// Unit: bytes.
    pub(super) fn allocated(&self) -> usize {
        size_of::<Self>() + self.sizes.as_deref().map_or(0, size_of_val)
    }
}
