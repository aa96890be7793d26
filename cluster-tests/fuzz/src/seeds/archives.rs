//! Seeds for backups.

use anyhow::Result;
use archive::{Manifest, Reader, packing::Layers};

use super::Seed;
use crate::targets::{BACKUP, item_piece};

const ENCRYPTED: &[u8] = include_bytes!("../../../links/packed/stock.backup.zst.age");

pub(super) fn seeds() -> Result<Vec<Seed>> {
    let (mut reader, mut pieces) = (Reader::open(BACKUP)?, Vec::new());
    while let Some(item) = reader.next_item()? {
        pieces.extend(item_piece(&item));
    }
    let partial = Manifest { shards: 2, left_out: vec![1], ..Manifest::default() }.encode();
    let failed = [partial, archive::failure(&"why ".repeat(10_000))].concat();
    Ok(vec![
        Seed::new("archives", "plain", BACKUP),
        Seed::new("archives", "compressed", compressed(BACKUP)?),
        Seed::new("archives", "failed-and-padded", compressed(&failed)?),
        Seed::new("archives", "encrypted", ENCRYPTED),
        Seed::new("archive_contents", "whole", [&[0], &pieces[..]].concat()),
        Seed::new("archive_contents", "left-out", [&[1], &pieces[..]].concat()),
    ])
}

fn compressed(archive: &[u8]) -> Result<Vec<u8>> {
    let mut file = Vec::new();
    let mut packer = Layers::new(true, &[])?.write_to(&mut file)?;
    packer.write(archive)?;
    packer.finish()?;
    Ok(file)
}
