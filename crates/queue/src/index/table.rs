//! Tables: packed [rows](crate::rows) that are written and read as structs with named fields.

use std::marker::PhantomData;

use crate::rows::{Key, Rows};

/// A struct that is stored as `N` numbers. The first two sort the rows of a table, and are unique in it.
pub(crate) trait Row<const N: usize>: Copy + 'static {
    fn pack(self) -> [u64; N];

    fn unpack(numbers: [u64; N]) -> Self;
}

/// A sorted collection of `R`. It takes the same memory and steps as the [`Rows`] that it wraps.
#[derive(Clone, Debug)]
pub(crate) struct Table<R, const N: usize> {
    rows: Rows<N>,
    row_type: PhantomData<R>,
}

impl<R, const N: usize> Default for Table<R, N> {
    fn default() -> Self {
        Table { rows: Rows::default(), row_type: PhantomData }
    }
}

impl<R: Row<N>, const N: usize> Table<R, N> {
    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        self.rows.allocated()
    }

    pub(crate) fn len(&self) -> u64 {
        self.rows.len()
    }

    /// Returns all rows, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = R> + '_ {
        self.rows.iter().map(R::unpack)
    }

    /// Returns the rows whose first number is `first`, ascending.
    #[inline]
    pub(crate) fn with_first(&self, first: u64) -> impl Iterator<Item = R> + '_ {
        self.rows.with_first(first).map(R::unpack)
    }

    /// Returns the rows with the key's first number, from its second on.
    pub(crate) fn starting_at(&self, key: Key) -> impl Iterator<Item = R> + '_ {
        self.rows.iter_from_key(key).take_while(move |row| row[0] == key.0).map(R::unpack)
    }

    /// Adds a row. Returns false, and changes nothing, if there is one with the same first two numbers.
    #[inline]
    pub(crate) fn insert(&mut self, row: R) -> bool {
        self.rows.insert(row.pack())
    }

    /// Removes the row with these first two numbers, if there is one.
    #[inline]
    pub(crate) fn remove(&mut self, key: Key) {
        self.rows.remove(key);
    }

    /// Removes the first row whose first number is `first`, and returns it.
    #[inline]
    pub(crate) fn remove_with_first(&mut self, first: u64) -> Option<R> {
        self.rows.remove_with_first(first).map(R::unpack)
    }
}
