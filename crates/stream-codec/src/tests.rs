//! Frames and records, byte by byte. Stock clients check the same in `cluster-tests/conformance`.

use amqp_codec::BasicProperties;
use bytes::{Bytes, BytesMut};
use message::Stored;
use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};
use types::{BlobBuilder, ShortStr, Timestamp};

use crate::{ChunkHead, Entry, FrameError, Output, Published, Request, record, wire::size};

/// A message of AMQP 1.0 with the user id `ann` and the body `hi`.
const MESSAGE: &[u8] = b"\0\x53\x73\xc0\x07\x02\x40\xa0\x03ann\0\x53\x75\xa0\x02hi";
/// A sub-entry of three messages, with gzip.
const BATCH: &[u8] = b"\x90\0\x03\0\0\0\x20\0\0\0\x02gz";

fn stored(entry: Entry) -> Vec<Bytes> {
    let mut blob = BlobBuilder::default();
    record::store(&Published { id: 1, filter: None, entry }, &mut blob, &mut Vec::new(), |push| push(b""));
    records_of(blob)
}

fn records_of(mut blob: BlobBuilder) -> Vec<Bytes> {
    let blob = blob.finish();
    (0..blob.slot_count()).map(|slot| blob.record(slot).unwrap()).collect()
}

fn as_amqp(message: Bytes, sender: &[u8]) -> (BasicProperties, Bytes) {
    let stored = Stored::decode(stored(Entry::Single(message)).remove(0)).unwrap();
    let stored = stored.to_amqp091(&ShortStr::from_static("s"), sender);
    (BasicProperties::decode(stored.properties).unwrap(), stored.body)
}

fn deliver(offset: u64, records: &[Bytes], frame_max: u32) -> ((usize, u32), Bytes) {
    let (mut output, head) =
        (Output::default(), ChunkHead { subscription: 1, offset, time: Timestamp(9), last_chunk: None });
    (output.deliver(head, records, frame_max).unwrap(), output.take())
}

#[test]
fn records_of_data_format_2_are_delivered_like_new_ones() {
    let old = [
        &b"\x05amq.1\0\x02\0\0\0\0\0m"[..],
        b"\x04amq.\0\x02\0\0\0\0\0",
        b"\x05amq.z\0\x02\0\0\0\0\0\x90\0\x02\0\0\0\x20\0\0\0\x02gz",
    ];
    let new = [stored(Entry::Single("m".into())), stored(Entry::Compressed(old[2][13..].into(), 2))].concat();
    let delivered = deliver(0, &new, 4096);
    assert_eq!((delivered.0, &delivered), ((3, 3), &deliver(0, &old.map(Bytes::from_static), 4096)));
}

#[test]
fn a_compressed_sub_entry_comes_whole_from_each_of_its_offsets() {
    let records = stored(Entry::Compressed(BATCH.into(), 3));
    for (offset, from) in (10..).zip(0..3) {
        let (counts, frame) = deliver(offset, &records[from..], 4096);
        assert_eq!((counts, &frame[33..41], &frame[57..]), ((3 - from, 3), &10_u64.to_be_bytes()[..], BATCH));
    }
    assert_eq!(deliver(10, &records[..2], 4096), ((2, 0), Bytes::new()));
}

#[test]
fn a_chunk_fits_its_frame_unless_one_message_is_larger() {
    let records = stored(Entry::Several(vec![vec![0; 96].into(); 3]));
    assert_eq!([10, 256, 257, 357].map(|frame_max| deliver(0, &records, frame_max).0.0), [1, 1, 2, 3]);
}

#[test]
fn a_user_id_is_only_passed_on_for_that_user() {
    assert_eq!(as_amqp(MESSAGE.into(), b"ann").0.user_id.unwrap(), "ann");
    assert_eq!(as_amqp(MESSAGE.into(), b"bob"), (BasicProperties::default(), "hi".into()));
}

#[test]
fn a_frame_is_taken_when_it_is_whole_and_refused_when_it_announces_too_much() {
    let two = b"\0\0\0\x04\0\x17\0\x01".repeat(2);
    for cut in 0..=16 {
        assert_eq!(Request::whole_bytes(&two[..cut], 4), cut / 8 * 8);
        assert_eq!(Request::take(&mut two[..cut].into(), 4), Ok((cut >= 8).then_some(Request::Heartbeat)));
    }
    assert_eq!(
        (Request::whole_bytes(&two[..5], 3), Request::take(&mut two[..5].into(), 3)),
        (5, Err(FrameError::TooLarge))
    );
}

/// Bytes among which short lengths and the codes of compounds are frequent.
fn likely_bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(
        prop_oneof![3 => Just(0), 2 => 0..8_u8, 1 => select(&[0xa1, 0xc0, 0xc1, 0x80, 0xff][..]), 2 => any::<u8>()],
        0..60,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_frame_is_taken_whole(key in 0..33_u8, version in 1..3_u8, content in likely_bytes()) {
        let frame = [&size(content.len() + 4).to_be_bytes()[..], &[0, key, 0, version], &content, b"next"].concat();
        let mut buffer = BytesMut::from(&frame[..]);
        prop_assert_ne!(Request::take(&mut buffer, 4096), Ok(None));
        prop_assert_eq!(buffer, "next");
    }

    #[test]
    fn any_section_leaves_the_body_or_the_whole_message(section in 0x70..0x75_u8, code in 0xc0..0xc2_u8, content in likely_bytes()) {
        let head = [0, 0x53, section, code, content.len().try_into().unwrap()];
        let message = Bytes::from([&head[..], &content, MESSAGE].concat());
        let (_, body) = as_amqp(message.clone(), b"");
        prop_assert!(body == "hi" || body == message);
    }
}
