//! No change of an archive goes unnoticed.

use bytes::{Bytes, BytesMut};

use super::*;

fn frames(id: u64) -> Vec<Bytes> {
    let manifest = Manifest { id, shards: 1, cluster_name: "c".to_owned(), ..Manifest::default() };
    let (mut frames, mut out) = (vec![manifest.encode()], BytesMut::new());
    for group in 0..=1 {
        let mut writer = GroupWriter::new(id, group);
        writer.segment(0, b"state", &mut out);
        frames.push(out.split().freeze());
        writer.blob(7, b"", &mut out);
        frames.push(out.split().freeze());
        writer.end(&mut out);
        frames.push(out.split().freeze());
    }
    frames
}

fn read(bytes: &[u8]) -> Result<Vec<Item>, Error> {
    let mut reader = Reader::open(bytes)?;
    std::iter::from_fn(|| reader.next_item().transpose()).collect()
}

#[test]
fn items_come_back_as_written() {
    let group = [Item::Segment(0, "state".into()), Item::Blob(7, Bytes::new()), Item::End];
    assert_eq!(read(&frames(1).concat()).unwrap(), [group.clone(), group].concat());
}

#[test]
fn every_truncation_and_every_flipped_bit_is_refused() {
    let whole = frames(1).concat();
    for at in 0..whole.len() {
        assert!(matches!(read(&whole[..at]), Err(Error::Truncated(_))), "{at}");
        for bit in 0..8 {
            let mut changed = whole.clone();
            changed[at] ^= 1 << bit;
            assert!(matches!(read(&changed), Err(Error::Damaged(_) | Error::NoArchive)), "{at}");
        }
    }
}

#[test]
fn a_missing_repeated_or_foreign_frame_is_refused() {
    for (at, (own, foreign)) in frames(1).into_iter().zip(frames(2)).enumerate() {
        for replacement in [Bytes::new(), own.repeat(2).into(), foreign] {
            let mut changed = frames(1);
            changed[at] = replacement;
            assert!(read(&changed.concat()).is_err(), "{at}");
        }
    }
}

#[test]
fn a_failure_and_a_later_version_are_named() {
    let failed = [frames(1)[..2].concat(), failure("why").into()].concat();
    assert!(matches!(read(&failed), Err(Error::Failed(why)) if why == "why"));
    let mut later = BytesMut::from(&MAGIC[..]);
    write::frame(&mut Chain::default(), MANIFEST, 4, &[], &mut later);
    assert!(matches!(read(&later), Err(Error::Version(4))));
}

#[test]
fn the_groups_that_are_left_out_are_written_and_read_as_ever() {
    let golden = &include_bytes!("../golden/manifest-2.bin")[..];
    let manifest = Manifest { shards: 5, cluster_name: "c".to_owned(), left_out: vec![2, 5], ..Manifest::default() };
    assert_eq!(manifest.encode(), golden);
    assert_eq!(*Reader::open(golden).unwrap().manifest(), manifest);
}
