//! Directories of rounds: the request for a round, the round as it comes, and the stored files.

use std::io;

use archive::{
    Base, Reader,
    rounds::{Choice, Chosen, Follower, Memory, Packing},
};
use bytes::Bytes;

use crate::{input::Input, memory};

/// The files of a directory with two rounds of one shard group.
pub(crate) const NAMES: [&str; 9] = [
    "0000000001.round",
    "0000000001.list",
    "0000000001-0.state",
    "0000000001-1.state",
    "0000000001-1.blobs",
    "0000000002.round",
    "0000000002.list",
    "0000000002-1.state",
    "0000000002-1.blobs",
];
/// A compressed file may expand to 8 MiB, in a vector that doubles when it grows.
const FILE_BYTES: usize = 26 * 1024 * 1024;
const MAGIC_BYTES: usize = 16;
const HEAD_BYTES: usize = 21;

/// Takes a file from each piece, with valid checksums in the plain ones, and then the next round. A round that is
/// stored after any damage has to be undamaged.
pub fn rounds(data: &[u8]) {
    if let Some(base) = Base::decode(Bytes::copy_from_slice(data)) {
        assert_eq!(Base::decode(base.encode()), Some(base));
    }
    let (folder, input) = (Memory::default(), Input(data));
    let mut pieces = input.pieces();
    for (name, piece) in NAMES.into_iter().zip(&mut pieces) {
        let mut file = piece.to_vec();
        if !name.contains('-') {
            mend(&mut file);
        }
        folder.files().insert(name.to_owned(), file.into());
    }
    let choose = |accepts_partial| {
        let choice = Choice { at_ms: Some(u64::MAX), accepts_partial };
        Chosen::choose(Box::new(folder.clone()), Vec::new(), choice, &mut |_, _| {})
    };
    memory::bounded(data.len(), FILE_BYTES, || {
        for round in [false, true].into_iter().flat_map(choose) {
            // The indexes may describe other files.
            io::copy(&mut round.read(), &mut io::sink()).ok();
        }
        let packing = Packing::new(false, Vec::new()).expect("there are no recipients");
        let keep = "all:1s".parse().ok();
        let Ok(mut follower) = Follower::open(Box::new(folder.clone()), packing, keep, &mut |_| {}) else { return };
        assert_eq!(Base::decode(follower.base().encode()), Some(follower.base()));
        let Ok(stored) = follower.store(&mut pieces.next().unwrap_or_default()) else { return };
        follower.prune(u64::MAX).expect("memory does not fail");
        let chosen = choose(!stored.summary.gaps.is_empty()).expect("a stored round can be used");
        assert_eq!((chosen.summary().number, chosen.damage().len()), (stored.summary.number, 0));
    });
}

/// Gives the frame after the manifest the length and the checksums of the rest of the file.
fn mend(file: &mut [u8]) {
    let Ok(reader) = Reader::open(&file[..]) else { return };
    let (id, start) = (reader.manifest().id, usize::try_from(reader.position()).unwrap_or(MAGIC_BYTES));
    let Some((head, payload)) = file[start..].split_at_mut_checked(HEAD_BYTES) else { return };
    head[9..13].copy_from_slice(&u32::try_from(payload.len()).unwrap_or(0).to_le_bytes());
    head[13..17].copy_from_slice(&crc32fast::hash(payload).to_le_bytes());
    let chain = crc32fast::hash(&[&id.to_le_bytes()[..], &[0; 4], &head[..17]].concat());
    head[17..].copy_from_slice(&chain.to_le_bytes());
}
