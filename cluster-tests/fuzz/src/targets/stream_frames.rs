//! The frames of a stream client, and its messages on their way to the consumers of both protocols.

use amqp_codec::BasicProperties;
use bytes::BytesMut;
use message::Stored;
use stream_codec::{ChunkHead, Output, Published, Request, record};
use types::{BlobBuilder, ShortStr, Timestamp};

/// Reads frames. Each entry that is published has to be delivered whole, and to have valid properties in AMQP 0-9-1.
pub fn stream_frames(data: &[u8]) {
    let mut input = BytesMut::from(data);
    while let Ok(Some(request)) = Request::take(&mut input, 4096) {
        if let Request::Publish { entries, .. } = request {
            entries.iter().for_each(pass_on);
        }
    }
}

fn pass_on(published: &Published) {
    let mut blob = BlobBuilder::default();
    record::store(published, &mut blob, &mut Vec::new(), |push| push(b""));
    let blob = blob.finish();
    let records: Vec<_> = (0..blob.slot_count()).map(|slot| blob.record(slot).expect("it was stored")).collect();
    let head = ChunkHead { subscription: 0, offset: 0, time: Timestamp(0), last_chunk: None };
    assert_eq!(Output::default().deliver(head, &records, u32::MAX), Ok((published.entry.count(), blob.slot_count())));
    for stored in records {
        let message = Stored::decode(stored).expect("it was stored").to_amqp091(&ShortStr::EMPTY, b"");
        BasicProperties::decode(message.properties).expect("converted properties are valid");
    }
}
