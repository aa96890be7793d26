//! The publisher and the reader of AMQP 0-9-1.

use std::future::poll_fn;

use amqp_codec::{
    Method,
    frame::FrameKind,
    methods::{basic, confirm},
    properties::PropertiesView,
};
use amqp091_client::scan;
use anyhow::{Result, ensure};
use bytes::Bytes;
use types::ShortStr;

use super::{
    quota::{BATCH_MAX, Quota},
    turns::Phases,
};
use crate::{
    burst::{Burst, Template},
    client::{CHANNEL, Client, notice, unexpected},
    topology::{consume, table},
};

/// The acks for one prefetch, as in `perf run`.
const ACKS_PER_PREFETCH: u16 = 10;
/// The place of the properties in a content header.
const PROPERTIES_AT: usize = 12;

/// Publishes bodies of that size until the quota is confirmed.
pub(super) async fn publish(mut client: Client, queue: &str, size: u16, quota: Quota<'_>) -> Result<()> {
    client.call(CHANNEL, &confirm::Select { no_wait: false }).await?;
    let (size, frame_max, copies_max) = (size.into(), client.frame_max, BATCH_MAX.into());
    let mut burst = Burst::new(&Template { queue, size, persistent: true, frame_max, copies_max }, CHANNEL);
    let (mut sent, copies) = (0, u64::try_from(burst.copies())?);
    while let Some(allowed) = quota.allowed().await {
        while sent < allowed {
            let now = copies.min(allowed - sent);
            burst.launch(now.try_into()?);
            client.link.push_bytes(burst.pending());
            burst.reset();
            sent += now;
        }
        // One queue confirms in order.
        match client.answer().await? {
            Method::BasicAck(ack) => quota.confirmed.set(ack.delivery_tag.try_into()?),
            other => return Err(unexpected(&other)),
        }
    }
    Ok(())
}

/// Reads so many messages from the first on, and checks their offsets.
pub(super) async fn read(
    mut client: Client,
    queue: ShortStr,
    count: u64,
    prefetch: u16,
    turns: Option<Phases>,
) -> Result<()> {
    client.call(CHANNEL, &basic::Qos { prefetch_size: 0, prefetch_count: prefetch, global: false }).await?;
    client.call(CHANNEL, &consume(queue, table("x-stream-offset", "first"))).await?;
    let (link, mut seen, mut acked) = (&mut client.link, 0, 0);
    loop {
        while let Some(frame) = link.input.next_frame()? {
            if frame.kind == FrameKind::Header {
                let properties = Bytes::copy_from_slice(frame.payload.get(PROPERTIES_AT..).unwrap_or_default());
                let offset = PropertiesView::new(&properties)?.header(b"x-stream-offset")?.and_then(|at| at.as_i64());
                ensure!(offset == i64::try_from(seen).ok(), "received offset {offset:?} instead of {seen}");
                seen += 1;
            } else if frame.kind == FrameKind::Method && scan::frequent(frame.payload).is_none() {
                return Err(unexpected(&notice(&frame)?));
            }
        }
        if seen >= count {
            return Ok(());
        }
        if seen - acked >= prefetch.div_ceil(ACKS_PER_PREFETCH).into() {
            if let Some(turns) = turns {
                turns.reading().await;
            }
            acked = seen;
            link.push_method(CHANNEL, &basic::Ack { delivery_tag: acked, multiple: true });
            poll_fn(|cx| link.poll_flush(cx)).await?;
        }
        poll_fn(|cx| link.poll_fill(cx)).await?;
    }
}
