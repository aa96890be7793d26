//! Encrypts the log and the checkpoint of the metadata group, which has all secrets of the cluster (ADR 0070).
//!
//! ```text
//! record = salt (32) | HMAC-SHA-256(key, salt | "check")
//! value  = AES-256-GCM-SIV with its tag | nonce (12), under HMAC-SHA-256(key, salt | "data")
//! ```

use aws_lc_rs::{
    aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
};
use bytes::Bytes;
use capabilities::Feature;
use rocksdb::{BottommostLevelCompaction, CompactOptions, FlushOptions, WriteBatch};
use types::GroupId;

use super::{Disk, classify};
use crate::{Error, SealKeys, keys, op::Op};

const SEAL: &str = "sealing the metadata";

/// The key of one store.
pub(super) struct Seal {
    key: LessSafeKey,
    record: Vec<u8>,
    /// Set if it comes from the first line of the key file.
    is_current: bool,
}

impl Seal {
    fn new(key: &str, salt: &[u8; 32], is_current: bool) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
        let derive = |purpose: &[u8]| hmac::sign(&key, &[salt, purpose].concat());
        let data = UnboundKey::new(&AES_256_GCM_SIV, derive(b"data").as_ref()).expect("the key has 32 bytes");
        Seal { key: LessSafeKey::new(data), record: [salt, derive(b"check").as_ref()].concat(), is_current }
    }

    /// Returns the seal that a store has, and changes nothing.
    pub(super) fn of(disk: &Disk, keys: &SealKeys) -> Result<Option<Self>, Error> {
        let Some(record) = disk.db.get(keys::SEAL_KEY).map_err(|e| classify::of_read(SEAL, &e))? else {
            return Ok(None);
        };
        let salt = record.first_chunk().ok_or_else(damaged)?;
        let current = keys.current.iter().map(|key| Seal::new(key, salt, true));
        let mut all = current.chain(keys.earlier.iter().map(|key| Seal::new(key, salt, false)));
        match all.find(|seal| seal.record == record) {
            Some(seal) => Ok(Some(seal)),
            None if keys.current.is_none() && keys.earlier.is_empty() => Err(Error::KeyMissing),
            None => Err(Error::KeyWrong),
        }
    }

    /// Gives a store that is not in use yet the current key, or none. Returns its seal.
    pub(super) fn update(disk: &Disk, keys: &SealKeys) -> Result<Option<Self>, Error> {
        let mut seal = Seal::of(disk, keys)?;
        if !seal.as_ref().map_or_else(|| keys.current.is_none(), |seal| seal.is_current) {
            let new = keys.current.as_ref().map(|key| Seal::new(key, &random(), true));
            rewrite(disk, seal.as_ref(), new.as_ref())?;
            seal = new;
        }
        if disk.db.get(keys::UNSWEPT_KEY).map_err(|e| classify::of_read(SEAL, &e))?.is_some() {
            sweep(disk)?;
            tracing::info!(is_sealed = seal.is_some(), "the store has adopted the first key of its key file");
        }
        Ok(seal)
    }

    /// Encrypts the log entries or the segments of an operation.
    pub(super) fn apply_to(&self, op: &mut Op) {
        if let Op::Append { records, .. } = op {
            records.iter_mut().for_each(|record| record.head = self.encrypt(&record.head));
        } else if let Op::Install(install) = op {
            install.checkpoint.segments.iter_mut().for_each(|(_, segment)| *segment = self.encrypt(segment));
        }
    }

    pub(super) fn decrypt(&self, value: &[u8]) -> Result<Bytes, Error> {
        let (sealed, nonce) = value.split_last_chunk::<NONCE_LEN>().ok_or_else(damaged)?;
        let mut buffer = sealed.to_vec();
        let plain = self.key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut buffer);
        let len = plain.map_err(|_| damaged())?.len();
        buffer.truncate(len);
        Ok(buffer.into())
    }

    fn encrypt(&self, value: &[u8]) -> Bytes {
        let nonce: [u8; NONCE_LEN] = random();
        let mut buffer = Vec::with_capacity(value.len() + AES_256_GCM_SIV.tag_len() + NONCE_LEN);
        buffer.extend_from_slice(value);
        self.key
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut buffer)
            .expect("a value is far below 64 GiB");
        buffer.extend_from_slice(&nonce);
        buffer.into()
    }
}

/// Changes the seal of all values in one batch, so that a crash leaves one key or the other.
fn rewrite(disk: &Disk, old: Option<&Seal>, new: Option<&Seal>) -> Result<(), Error> {
    let mut batch = WriteBatch::default();
    for family in [disk.families().log, disk.families().checkpoint] {
        let mut records = disk.db.raw_iterator_cf(family);
        records.seek(GroupId::META.0.to_be_bytes());
        while let Some((key, value)) = records.item().filter(|(key, _)| keys::group_of(key) == Some(GroupId::META)) {
            let plain = match old {
                Some(old) => old.decrypt(value)?,
                None => Bytes::copy_from_slice(value),
            };
            batch.put_cf(
                family,
                key,
                match new {
                    Some(new) => new.encrypt(&plain),
                    None => plain,
                },
            );
            records.next();
        }
        records.status().map_err(|e| classify::of_read(SEAL, &e))?;
    }
    match new {
        Some(new) => batch.put(keys::SEAL_KEY, &new.record),
        None => batch.delete(keys::SEAL_KEY),
    }
    if !disk.has(crate::rules::Rule::SealedStore) {
        batch.put(keys::FORMAT_KEY, crate::rules::Rule::SealedStore.format().to_string());
    }
    batch.put(keys::UNSWEPT_KEY, []);
    disk.write(batch)?;
    disk.sync()
}

/// Compacts away the files that have the values from before [`rewrite`].
fn sweep(disk: &Disk) -> Result<(), Error> {
    let families = disk.families();
    disk.db.flush_cfs_opt(&families.all(), &FlushOptions::default()).map_err(|e| classify::of_write(SEAL, &e))?;
    let mut options = CompactOptions::default();
    options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
    let [from, to] = [GroupId::META.0, GroupId::META.0 + 1].map(u32::to_be_bytes);
    for family in [families.log, families.checkpoint] {
        disk.db.compact_range_cf_opt(family, Some(from), Some(to), &options);
    }
    // RocksDB's C interface does not return the result of a compaction.
    if disk.property(families.default, c"rocksdb.background-errors") > 0 {
        return Err(Error::disk(SEAL, "a compaction has failed: check the disk and its free space, and start again"));
    }
    let mut batch = WriteBatch::default();
    batch.delete(keys::UNSWEPT_KEY);
    disk.write(batch)?;
    disk.sync()
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).expect("the system has a source of randomness");
    bytes
}

fn damaged() -> Error {
    Error::Damaged { group: GroupId::META, what: "a sealed value is altered" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_of_format_4_opens_unless_it_is_altered() {
        let seal = Seal::new(&"k".repeat(32), &[7; 32], true);
        let golden = include_bytes!("../../tests/golden/format-4-sealed.bin");
        let (record, value) = golden.split_at(64);
        assert_eq!(seal.record, record);
        assert_eq!(seal.decrypt(value).unwrap(), "secret");
        for at in 0..value.len() {
            let mut altered = value.to_vec();
            altered[at] ^= 1;
            assert!(seal.decrypt(&altered).is_err() && seal.decrypt(&value[..at]).is_err(), "{at}");
        }
    }
}
