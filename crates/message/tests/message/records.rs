//! Golden records of data formats 2 and 3.

use bytes::{Bytes, BytesMut};
use message::{BasicProperties, FILTER_HEADER, Format, Stored, StreamRecords};
use types::{BlobBuilder, RecordError, ShortStr};

use crate::{text, with_headers};

/// A message with a stamp, one with a filter value, a placeholder and a compressed sub-entry.
const FORMAT_2: [&[u8]; 4] = [
    b"\x05amq.1\0\x02\0\0\x40\x01S\0\0m",
    b"\x05amq.1\0\x22\0\0\0\x20\0\0\0\0\x1c\x15x-stream-filter-valueS\0\0\0\x01fm",
    b"\x04amq.\0\x02\0\0\0\0\0",
    b"\x05amq.z\0\x02\0\0\0\0\0z",
];
const FORMAT_3: [&[u8]; 4] =
    [b"\0\0\0\0\0\x60\x01\x01Sm", b"\0\0\0\0\0\x20\x81\x01\0fm", b"\0\0\0\0\0\x20\x03", b"\0\0\0\0\0\x20\x02z"];

/// A message of AMQP 0-9-1, which is the same in every data format.
const AMQP091: &[u8] = b"\x01x\x01k\x02\0\0\0\0\0body";
/// A routed message of AMQP 1.0 that is a dead letter: an empty header, then the data `m`.
const ROUTED: &[u8] = b"\x01x\x01k\x04\0\0\xa0\x01\0\x53\x70\x45\0\x53\x75\xa0\x01m";

fn written() -> Vec<Bytes> {
    let (mut blob, message, filter) = (BlobBuilder::default(), Bytes::from("m"), Bytes::from("f"));
    StreamRecords::new(None).push_message(&mut blob, &message, b"S");
    StreamRecords::new(Some(&filter)).push_message(&mut blob, &message, b"");
    StreamRecords::new(None).push_compressed(&mut blob, &Bytes::from("z"), 2, b"");
    let blob = blob.finish();
    (0..blob.slot_count()).map(|slot| blob.record(slot).unwrap()).collect()
}

fn decode(record: &'static [u8]) -> Stored {
    Stored::decode(Bytes::from_static(record)).unwrap()
}

#[test]
fn stream_records_have_the_bytes_of_their_data_format() {
    assert_eq!(written(), FORMAT_3);
}

#[test]
fn records_of_both_data_formats_are_read_as_the_same_messages() {
    let formats = [Format::Amqp10, Format::Amqp10, Format::Placeholder, Format::CompressedSubEntry];
    assert_eq!(FORMAT_2.map(Format::of), formats.map(Ok));
    assert_eq!(FORMAT_3.map(Format::of), formats.map(Ok));
    assert_eq!(FORMAT_2.map(decode), FORMAT_3.map(decode));
    assert_eq!(FORMAT_2.map(|record| decode(record).filter_value().unwrap()), [None, Some("f".into()), None, None]);
}

#[test]
fn a_message_that_is_stored_again_keeps_its_record() {
    for record in FORMAT_3.into_iter().chain([AMQP091, ROUTED]) {
        let (stored, mut blob) = (decode(record), BlobBuilder::default());
        blob.push_with_meta(&stored.parts(), &stored.meta(&stored.stamp));
        assert_eq!(blob.finish().record(0).unwrap(), record);
    }
}

#[test]
fn a_stream_clients_message_has_its_filter_value_and_the_name_of_its_stream() {
    let message = decode(FORMAT_3[1]).into_amqp091(&ShortStr::from_static("s")).message;
    assert!(message.exchange.is_empty() && message.routing_key == "s" && message.body == "m");
    assert_eq!(BasicProperties::decode(message.properties), Ok(with_headers([(FILTER_HEADER, text("f"))])));
}

#[test]
fn a_routed_message_keeps_its_exchange_its_routing_key_and_its_bytes() {
    let (stored, mut sections) = (decode(ROUTED), BytesMut::new());
    stored.put_amqp10(&mut sections).unwrap();
    assert!(stored.is_dead_letter && ROUTED[9..] == sections[..]);
    let message = stored.into_amqp091(&ShortStr::from_static("q")).message;
    assert!(message.exchange == "x" && message.routing_key == "k" && message.body == "m");
}

#[test]
fn an_unknown_format_is_an_error() {
    let record = b"\0\0\0\0\0\x20\x05m";
    assert_eq!(Format::of(record), Err(RecordError));
    assert_eq!(Stored::decode(Bytes::from_static(record)), Err(RecordError));
}
