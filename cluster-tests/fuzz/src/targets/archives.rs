//! Backups: whole files, and the contents behind their checksums.

use archive::{GroupWriter, Item, Manifest, Reader, packing};
use bytes::BytesMut;
use replication::restore::{Contents, Part};
use types::Timestamp;

use crate::{
    input::{Input, piece},
    memory,
};

/// The content of all encrypted files in the corpus, and their key.
pub(crate) const BACKUP: &[u8] = include_bytes!("../../../links/format-1.backup");
const IDENTITY: &str = include_str!("../../../links/packed/identity.txt");
/// Any file may expand to 8 MiB, in a vector that doubles when it grows.
const FILE_BYTES: usize = 26 * 1024 * 1024;
/// A time after that of the backup.
const NOW: Timestamp = Timestamp(2_000_000_000_000);

/// Reads the input as a file, without and with a key. An encrypted file that is accepted must have its original content.
pub fn archives(data: &[u8]) {
    let identity = IDENTITY.lines().last().and_then(|key| key.parse().ok()).expect("the last line is a key");
    memory::bounded(data.len(), FILE_BYTES, || {
        if let Ok((manifest, items)) = read(data, &[]) {
            assert_eq!(read(&write(&manifest, &items), &[]).ok(), Some((manifest, items)));
        }
        if let Ok((manifest, items)) = read(data, &[identity]) {
            assert!(write(&manifest, &items) == BACKUP, "an altered file is accepted");
        }
    });
}

/// Takes a group that is left out from the first byte and an item from each piece, gives them valid checksums, and
/// decodes them as a restore does. The state that a restore would store has to be sound and readable.
pub fn archive_contents(data: &[u8]) {
    let mut input = Input(data);
    let left_out = Vec::from_iter(Some(u32::from(input.byte())).filter(|group| *group > 0));
    let items: Vec<Item> = input.pieces().map(item).collect();
    let groups: u32 = items.iter().map(|item| u32::from(*item == Item::End)).sum();
    let file = write(&Manifest { shards: groups.saturating_sub(1), left_out, ..Manifest::default() }, &items);
    memory::bounded(data.len(), 1024 * 1024, || {
        let Ok(mut contents) = Contents::open(&file[..]) else { return };
        links::store::stop_all(&mut contents.metadata);
        let totals = contents.read_shards(NOW, &mut |_, part| {
            if let Part::State(queues) = part {
                queues.check().expect("what is accepted is sound");
                queue::Machine::restore(queues.snapshot()).expect("the restored node reads its checkpoint");
            }
            Ok(())
        });
        if let Ok(totals) = totals {
            assert_eq!(totals.bytes.try_into(), Ok(file.len()));
        }
    });
}

/// Decodes a piece: the item's kind, its key, and its payload.
fn item(piece: &[u8]) -> Item {
    let mut input = Input(piece);
    let kind = input.byte();
    let key = u64::from_le_bytes(std::array::from_fn(|_| input.byte()));
    match kind {
        1 => Item::Segment(key, input.0.to_vec().into()),
        2 => Item::Blob(key, input.0.to_vec().into()),
        _ => Item::End,
    }
}

/// Encodes an item for [`archive_contents`].
pub(crate) fn item_piece(item: &Item) -> Vec<u8> {
    match item {
        Item::Segment(key, payload) => piece(&[&[1], &key.to_le_bytes()[..], payload].concat()),
        Item::Blob(key, payload) => piece(&[&[2], &key.to_le_bytes()[..], payload].concat()),
        Item::End | Item::Live(_) => piece(&[]),
    }
}

fn read(file: &[u8], identities: &[packing::Identity]) -> Result<(Manifest, Vec<Item>), archive::Error> {
    let mut reader = Reader::open(packing::unpack(Box::new(file), identities)?)?;
    let items = std::iter::from_fn(|| reader.next_item().transpose()).collect::<Result<_, _>>()?;
    Ok((reader.manifest().clone(), items))
}

fn write(manifest: &Manifest, items: &[Item]) -> BytesMut {
    let mut file = BytesMut::from(manifest.encode());
    for (group, items) in (0..).zip(items.split_inclusive(|item| *item == Item::End)) {
        let mut writer = GroupWriter::new(manifest.id, group);
        for item in items {
            match item {
                Item::Segment(key, segment) => writer.segment(*key, segment, &mut file),
                Item::Blob(index, blob) => writer.blob(*index, blob, &mut file),
                Item::Live(indexes) => writer.live(indexes, &mut file),
                Item::End => writer.end(&mut file),
            }
        }
    }
    file
}
