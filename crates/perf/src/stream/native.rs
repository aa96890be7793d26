//! The publisher and the reader of the stream protocol.

use anyhow::{Result, ensure};
use bytes::{Buf, BufMut};

use super::{
    connection::{Connection, string},
    quota::{BATCH_MAX, Quota},
    turns::Phases,
};
use crate::burst::Noise;

const DECLARE_PUBLISHER: u16 = 0x01;
const PUBLISH: u16 = 0x02;
const CONFIRM: u16 = 0x03;
const SUBSCRIBE: u16 = 0x07;
const DELIVER: u16 = 0x08;
const CREDIT: u16 = 0x09;
/// The id of a connection's only publisher or subscription.
const ID: u8 = 0;
/// The chunks that may be on their way to a reader: the default of RabbitMQ's Go client.
const CHUNKS: u16 = 10;
/// The beginning of a message of AMQP 1.0 that has only a body, before the body's length.
const DATA_SECTION: [u8; 4] = [0, 0x53, 0x75, 0xb0];
/// The bytes of a `Publish` frame beside its messages, and those of a message beside its body.
const FRAME_BYTES: u32 = 13;
const MESSAGE_BYTES: u32 = 20;

/// Publishes bodies of that size until the quota is confirmed.
pub(super) async fn publish(mut connection: Connection, stream: &str, size: u16, quota: Quota<'_>) -> Result<()> {
    connection.call(DECLARE_PUBLISHER, "the publisher", &[&[ID][..], &string("")?, &string(stream)?].concat()).await?;
    let mut noise = Noise::new();
    let (bodies, size) = ((0..BATCH_MAX).map(|_| noise.bytes(size.into())).collect::<Vec<_>>(), u32::from(size));
    let fitting = connection.frame_max.saturating_sub(FRAME_BYTES) / (size + MESSAGE_BYTES);
    let (batch, mut sent, mut frame) = (u64::from(fitting.clamp(1, BATCH_MAX.into())), 0, Vec::new());
    while let Some(allowed) = quota.allowed().await {
        while sent < allowed {
            let ids = sent..allowed.min(sent + batch);
            frame.clear();
            frame.put_u8(ID);
            frame.put_u32((ids.end - sent).try_into()?);
            sent = ids.end;
            for (id, body) in ids.zip(&bodies) {
                frame.put_u64(id);
                frame.put_u32(size + 8);
                frame.put_slice(&DATA_SECTION);
                frame.put_u32(size);
                frame.put_slice(body);
            }
            connection.push(PUBLISH, &frame)?;
        }
        let ids = connection.receive(CONFIRM, |confirm| Ok(confirm.get(1..).unwrap_or_default().try_get_u32()?));
        quota.confirmed.set(quota.confirmed.get() + ids.await?);
    }
    Ok(())
}

/// Reads so many messages from the first on, and checks their offsets and checksums.
pub(super) async fn read(mut connection: Connection, stream: String, count: u64, turns: Option<Phases>) -> Result<()> {
    const FIRST: [u8; 2] = [0, 1];
    let subscribe = [&[ID][..], &string(&stream)?, &FIRST, &CHUNKS.to_be_bytes(), &[0; 4]].concat();
    connection.call(SUBSCRIBE, "the subscription", &subscribe).await?;
    let mut seen = 0;
    while seen < count {
        seen = connection.receive(DELIVER, |chunk| check(chunk, seen)).await?;
        if let Some(turns) = turns {
            turns.reading().await;
        }
        connection.push(CREDIT, &[ID, 0, 1])?;
    }
    Ok(())
}

/// Checks the content of a `Deliver` frame that must begin at that offset. Returns the offset behind it.
fn check(mut chunk: &[u8], expected: u64) -> Result<u64> {
    // The subscription, the format, the type, and the number of entries.
    chunk.try_get_uint(5)?;
    let (messages, _time, _epoch) = (chunk.try_get_u32()?, chunk.try_get_u64()?, chunk.try_get_u64()?);
    let (offset, checksum, length) = (chunk.try_get_u64()?, chunk.try_get_u32()?, chunk.try_get_u32()?);
    ensure!(offset == expected, "received offset {offset} instead of {expected}");
    let _trailer_and_filter = chunk.try_get_u64()?;
    let found = chunk.get(..length.try_into()?).map(crc32fast::hash);
    ensure!(found == Some(checksum), "the chunk at offset {offset} is damaged");
    Ok(offset + u64::from(messages))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_must_have_its_offset_and_its_checksum() {
        // Three messages from offset 7, whose data has the check value of CRC-32.
        let head = [&[0, 0x50, 0, 0, 3, 0, 0, 0, 3][..], &[0; 16], &7_u64.to_be_bytes()].concat();
        let chunk = [&head[..], &[0xcb, 0xf4, 0x39, 0x26, 0, 0, 0, 9], &[0; 8], b"123456789"].concat();
        assert_eq!(check(&chunk, 7).unwrap(), 10);
        assert_eq!(check(&chunk, 6).unwrap_err().to_string(), "received offset 7 instead of 6");
        let changed = [&chunk[..chunk.len() - 1], b"0"].concat();
        assert_eq!(check(&changed, 7).unwrap_err().to_string(), "the chunk at offset 7 is damaged");
        assert!((0..chunk.len()).all(|cut| check(&chunk[..cut], 7).is_err()));
    }
}
