//! Shows whether the database has every batch that was written to it, up to its last one.
//!
//! Each batch adds a key with its number, and deletes that of the batch before; the first adds the key 0, which stays. So a
//! database has exactly two such keys. A third one stays when batches in the middle are lost, and the key 0 is absent when
//! the first ones are. Both happen with a MANIFEST that is cut short: RocksDB takes that for a torn write, forgets the later
//! table files, and applies the newest write-ahead log to an old state.
//!
//! RocksDB's own `track_and_verify_wals` compares file sizes, and so reports damage after a crash when logs are recycled.
//! Its sequence number does not show a lost end of the log either, since a compaction records that number in the MANIFEST.

use rocksdb::{DB, ReadOptions, WriteBatch};

use super::classify;
use crate::{Error, keys};

/// Adds the link of the batch with this number, counted from 1.
pub(super) fn link(batch: &mut WriteBatch, number: u64) {
    if number > 1 {
        // A flush drops the key together with this tombstone.
        batch.single_delete(keys::batch(number - 1));
    } else {
        batch.put(keys::batch(0), []);
    }
    // It comes last, since it survives a flush: after one, RocksDB knows only the sequence numbers that are in its files.
    batch.put(keys::batch(number), []);
}

/// Returns the numbers of the first three keys. A database of an older version has none.
pub(super) fn links(db: &DB) -> Result<Vec<u64>, Error> {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(keys::batch(0));
    options.set_iterate_upper_bound(keys::batch(u64::MAX));
    let mut links = db.raw_iterator_opt(options);
    links.seek_to_first();
    let mut numbers = Vec::new();
    while let Some(number) = links.key().and_then(keys::batch_number).filter(|_| numbers.len() < 3) {
        numbers.push(number);
        links.next();
    }
    links.status().map_err(|e| classify::of_read("reading the number of the last write", &e))?;
    Ok(numbers)
}
