//! Seeds for backups.

use anyhow::Result;
use archive::{
    GroupWriter, Manifest, Mark, Origin, Reader,
    packing::Layers,
    rounds::{Follower, Memory, Packing},
};
use bytes::BytesMut;

use super::Seed;
use crate::{
    input::piece,
    targets::{BACKUP, ROUND_FILES, item_piece},
};

const ENCRYPTED: &[u8] = include_bytes!("../../../links/packed/stock.backup.zst.age");

pub(super) fn seeds() -> Result<Vec<Seed>> {
    let (mut reader, mut pieces) = (Reader::open(BACKUP)?, Vec::new());
    while let Some(item) = reader.next_item()? {
        pieces.extend(item_piece(&item));
    }
    let partial = Manifest { shards: 2, left_out: vec![1], ..Manifest::default() }.encode();
    let folder = Memory::default();
    let mut follower = Follower::open(Box::new(folder.clone()), Packing::new(false, Vec::new())?, None, &mut |_| {})?;
    follower.store(&mut &round(1)[..])?;
    follower.store(&mut &round(2)[..])?;
    let directory = [ROUND_FILES.map(|name| piece(&folder.files()[name])).concat(), piece(&round(3))].concat();
    let failed = [partial, archive::failure(&"why ".repeat(10_000))].concat();
    Ok(vec![
        Seed::new("archives", "plain", BACKUP),
        Seed::new("archives", "compressed", compressed(BACKUP)?),
        Seed::new("archives", "failed-and-padded", compressed(&failed)?),
        Seed::new("archives", "encrypted", ENCRYPTED),
        Seed::new("archive_contents", "whole", [&[0], &pieces[..]].concat()),
        Seed::new("archive_contents", "left-out", [&[1], &pieces[..]].concat()),
        Seed::new("rounds", "directory", directory),
        Seed::new("rounds", "request", follower.base().encode().to_vec()),
    ])
}

/// Returns a round that adds one blob.
fn round(number: u64) -> BytesMut {
    let marks = [1, number + 1].map(|next_index| Mark { term: 1, next_index }).into();
    let origin = Some(Origin { marks, ..Origin::default() });
    let mut out = BytesMut::from(Manifest { id: number, shards: 1, origin, ..Manifest::default() }.encode());
    let [mut metadata, mut shard] = [0, 1].map(|group| GroupWriter::new(number, group));
    if number == 1 {
        metadata.segment(0, b"metadata", &mut out);
    }
    metadata.end(&mut out);
    shard.segment(0, b"state", &mut out);
    shard.live(&(1..=number).collect(), &mut out);
    shard.blob(number, b"blob", &mut out);
    shard.end(&mut out);
    out
}

fn compressed(archive: &[u8]) -> Result<Vec<u8>> {
    let mut file = Vec::new();
    let mut packer = Layers::new(true, &[])?.write_to(&mut file)?;
    packer.write(archive)?;
    packer.finish()?;
    Ok(file)
}
