//! A block of rows in frame-of-reference encoding: each column has a base, and a row holds its distances from the
//! bases, each in as few bytes as the column needs. A column whose values are all equal takes none.

use super::Key;
use crate::steps::step;

/// Bytes behind the last row, so that any value can be read with one load of eight bytes.
const PADDING: usize = 8;
/// The memory of a block grows by this many rows at a time. Doubling would waste a quarter of it on average.
const GROWTH_ROWS: usize = 16;

/// Rows of `N` numbers, in ascending order of their keys.
#[derive(Clone, Debug)]
pub(super) struct Block<const N: usize> {
    /// The earliest deadline of the rows, with the least key that has it. Maintained by the owner of the block.
    pub(super) earliest: Option<(u64, Key)>,
    bases: [u64; N],
    /// Size of a value in each column. Unit: bytes.
    widths: [u8; N],
    /// Size of a row. Unit: bytes.
    stride: u8,
    /// One byte is enough, and shares a word with the widths and the stride.
    len: u8,
    bytes: Vec<u8>,
}

impl<const N: usize> Block<N> {
    /// Allocated memory, with that of the block itself. Unit: bytes.
    pub(super) fn allocated(&self) -> usize {
        size_of::<Self>() + self.bytes.capacity()
    }

    /// Packs rows. Each column gets room for as much again as its values span, half of it on either side, so that
    /// further rows rarely make the block be packed again.
    pub(super) fn pack(rows: &[[u64; N]]) -> Self {
        let (mut bases, mut widths) = ([0; N], [0; N]);
        for column in 0..N {
            let (least, most) =
                rows.iter().fold((u64::MAX, 0), |(least, most), row| (least.min(row[column]), most.max(row[column])));
            let span = most.saturating_sub(least);
            widths[column] = (0..8).find(|width| span <= mask(*width) / 2).unwrap_or(8);
            bases[column] = least.wrapping_sub((mask(widths[column]) - span) / 2);
        }
        let stride = widths.iter().sum();
        let bytes = vec![0; rows.len() * usize::from(stride) + PADDING];
        let len = u8::try_from(rows.len()).expect("a block is split when it exceeds `BLOCK_ROWS`");
        let mut block = Block { earliest: None, bases, widths, stride, len, bytes };
        rows.iter().enumerate().for_each(|(at, row)| block.write(at, row));
        block
    }

    /// Number of rows.
    pub(super) fn len(&self) -> usize {
        usize::from(self.len)
    }

    /// The key of a row.
    #[inline]
    pub(super) fn key(&self, at: usize) -> Key {
        let offset = self.offset(at);
        (self.read(offset, 0), self.read(offset + usize::from(self.widths[0]), 1))
    }

    /// The rows from this one on.
    pub(super) fn rows_from(&self, first: usize) -> impl Iterator<Item = [u64; N]> + '_ {
        (first..self.len()).map(|at| self.row(at))
    }

    /// Where the row with this key is, or else where it belongs.
    pub(super) fn search(&self, key: Key) -> Result<usize, usize> {
        let at = self.count_below(key);
        if at < self.len() && self.key(at) == key { Ok(at) } else { Err(at) }
    }

    /// Where the first row is whose first column is `first`.
    pub(super) fn search_first(&self, first: u64) -> Option<usize> {
        let at = self.count_below((first, 0));
        (at < self.len() && self.read(self.offset(at), 0) == first).then_some(at)
    }

    /// The number of rows with a lower key.
    pub(super) fn count_below(&self, key: Key) -> usize {
        // Queues mostly work at their heads.
        if self.len() == 0 || !self.is_below(0, key) {
            return 0;
        }
        let mut last_below = 0;
        let mut left = self.len();
        while left > 1 {
            let middle = last_below + left / 2;
            last_below = std::hint::select_unpredictable(self.is_below(middle, key), middle, last_below);
            left -= left / 2;
        }
        last_below + 1
    }

    /// Inlined, so that a search computes the masks of the columns only once.
    #[inline(always)]
    fn is_below(&self, at: usize, (first, second): Key) -> bool {
        let offset = self.offset(at);
        let own = self.read(offset, 0);
        if own == first { self.read(offset + usize::from(self.widths[0]), 1) < second } else { own < first }
    }

    /// The least value of a column that is not zero, with the key of the first row that has it.
    pub(super) fn least(&self, column: usize) -> Option<(u64, Key)> {
        let before: usize = self.widths[..column].iter().copied().map(usize::from).sum();
        let values = (0..self.len()).map(|at| (self.read(self.offset(at) + before, column), at));
        values.filter(|(value, _)| *value != 0).min().map(|(value, at)| (value, self.key(at)))
    }

    /// Inserts a row before the one at `at`.
    pub(super) fn insert(&mut self, at: usize, row: &[u64; N]) {
        if (0..N).any(|column| row[column].wrapping_sub(self.bases[column]) > mask(self.widths[column])) {
            let mut rows = Vec::with_capacity(self.len() + 1);
            rows.extend(self.rows_from(0));
            rows.insert(at, *row);
            *self = Block { earliest: self.earliest, ..Block::pack(&rows) };
            return;
        }
        let (start, end, stride) = (self.offset(at), self.offset(self.len()), usize::from(self.stride));
        if self.bytes.capacity() < self.bytes.len() + stride {
            self.bytes.reserve_exact(GROWTH_ROWS * stride);
        }
        self.bytes.resize(end + stride + PADDING, 0);
        if start < end {
            self.bytes.copy_within(start..end, start + stride);
        }
        self.len += 1;
        self.write(at, row);
    }

    /// Removes a row, and returns it.
    pub(super) fn remove(&mut self, at: usize) -> [u64; N] {
        let row = self.row(at);
        self.bytes.drain(self.offset(at)..self.offset(at + 1));
        self.len -= 1;
        if self.bytes.capacity() > self.offset(2 * self.len() + GROWTH_ROWS) + PADDING {
            self.bytes.shrink_to_fit();
        }
        row
    }

    #[inline]
    fn offset(&self, at: usize) -> usize {
        step();
        at * usize::from(self.stride)
    }

    #[inline]
    pub(super) fn row(&self, at: usize) -> [u64; N] {
        let mut offset = self.offset(at);
        std::array::from_fn(|column| {
            let value = self.read(offset, column);
            offset += usize::from(self.widths[column]);
            value
        })
    }

    #[inline(always)]
    fn read(&self, offset: usize, column: usize) -> u64 {
        self.bases[column].wrapping_add(word(&self.bytes, offset) & mask(self.widths[column]))
    }

    /// Writes a row that fits the columns. Each value is stored as a whole word, whose excess the next store overwrites.
    fn write(&mut self, at: usize, row: &[u64; N]) {
        let mut offset = self.offset(at);
        let bytes = self.bytes.as_mut_slice();
        let behind = word(bytes, offset + usize::from(self.stride));
        for (column, value) in row.iter().enumerate() {
            set_word(bytes, offset, value.wrapping_sub(self.bases[column]));
            offset += usize::from(self.widths[column]);
        }
        set_word(bytes, offset, behind);
    }
}

#[inline(always)]
fn word(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(*bytes[offset..].first_chunk().expect("padding follows the last row"))
}

#[inline(always)]
fn set_word(bytes: &mut [u8], offset: usize, word: u64) {
    *bytes[offset..].first_chunk_mut().expect("padding follows the last row") = word.to_le_bytes();
}

/// The greatest number that fits in `width` bytes.
#[inline]
fn mask(width: u8) -> u64 {
    u64::MAX.checked_shr(64 - 8 * u32::from(width)).unwrap_or(0)
}
