//! Measures what a piece of code costs by counting its allocations, which gives the same result on every machine.
//!
//! A test executable that uses this crate gets a counting global allocator. It counts per thread, so tests may run in
//! parallel, and work on other threads is not counted.

/// Most that a cost may grow when its job grows tenfold. Collections double their capacity, so a linear cost measured
/// at two sizes can differ by up to twice the ratio of the sizes; a quadratic one grows a hundredfold.
const GROWTH_MAX: u64 = 20;

/// The allocations of a piece of code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Number of allocations.
    pub allocations: u64,
    /// Sum of the sizes of all allocations, including those that were freed.
    pub allocated_bytes: u64,
    /// Most bytes that were allocated at the same time. A buffer that grows counts with its old and its new size.
    pub peak_bytes: u64,
    /// Bytes that were still allocated at the end, including those of the result; zero if more were freed.
    pub retained_bytes: u64,
}

impl Cost {
    /// Runs `work`, and returns its result and what it allocated on this thread.
    pub fn of<R>(work: impl FnOnce() -> R) -> (R, Cost) {
        let mut result = None;
        let counted = allocation_counter::measure(|| result = Some(work()));
        let cost = Cost {
            allocations: counted.count_total,
            allocated_bytes: counted.bytes_total,
            peak_bytes: counted.bytes_max,
            retained_bytes: u64::try_from(counted.bytes_current).unwrap_or(0),
        };
        (result.expect("the work has run"), cost)
    }

    /// Calls `measure` with `size` and with ten times `size`, and returns both costs.
    ///
    /// # Panics
    /// When any part of the cost grows much more than tenfold.
    #[track_caller]
    pub fn assert_linear(size: usize, mut measure: impl FnMut(usize) -> Cost) -> [Cost; 2] {
        let costs = [measure(size), measure(10 * size)];
        let [small, large] =
            costs.map(|cost| [cost.allocations, cost.allocated_bytes, cost.peak_bytes, cost.retained_bytes]);
        let is_linear = small.into_iter().zip(large).all(|(small, large)| large <= GROWTH_MAX * small.max(1));
        assert!(is_linear, "the cost grows faster than the job, from {size} to {}: {costs:#?}", 10 * size);
        costs
    }
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[test]
    fn freed_and_retained_memory_are_counted_apart() {
        let (_kept, cost) = Cost::of(|| {
            drop(black_box(vec![1_u8; 1000]));
            black_box(vec![1_u8; 10])
        });
        assert_eq!(cost, Cost { allocations: 2, allocated_bytes: 1010, peak_bytes: 1000, retained_bytes: 10 });
    }

    #[test]
    #[should_panic(expected = "grows faster than the job")]
    fn a_quadratic_cost_is_found() {
        Cost::assert_linear(10, |size| Cost::of(|| black_box(vec![1_u8; size * size])).1);
    }
}
