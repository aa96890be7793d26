//! Estimates how many bytes a deletion of blobs frees, without reading them and without a record for each.

use std::collections::BTreeMap;

use crate::index_runs::Run;

/// One blob is remembered for every so many bytes that are appended.
const SAMPLE_BYTES: u64 = 1024 * 1024;

/// A sample of the blobs that were appended to a group since the store was opened.
#[derive(Debug, Default)]
pub(crate) struct SizeSamples {
    /// The bytes that each sampled blob stands for, by its index.
    samples: BTreeMap<u64, u64>,
    /// Bytes that were appended since the last sample.
    unsampled: u64,
}

impl SizeSamples {
    /// Notes an appended blob.
    pub(crate) fn add(&mut self, index: u64, bytes: usize) {
        self.unsampled += u64::try_from(bytes).expect("a size fits 64 bits");
        if self.unsampled >= SAMPLE_BYTES {
            let rest = self.unsampled % SAMPLE_BYTES;
            self.samples.insert(index, self.unsampled - rest);
            self.unsampled = rest;
        }
    }

    /// Forgets the blobs of a run, and returns their estimated size. Unit: bytes.
    pub(crate) fn remove(&mut self, run: Run) -> u64 {
        let mut bytes = 0;
        while let Some((&index, _)) = self.samples.range(run.first..=run.last).next() {
            bytes += self.samples.remove(&index).unwrap_or(0);
        }
        bytes
    }
}
