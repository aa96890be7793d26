//! One direction of a call: a queue with its publisher and its consumer, which pass one message at a time.

use std::future::poll_fn;

use amqp_codec::{
    Method,
    frame::FrameKind,
    methods::{basic, confirm},
};
use amqp091_client::scan::{Frequent, frequent};
use anyhow::{Result, bail, ensure};
use types::{FieldTable, ShortStr};

use super::RpcArgs;
use crate::{
    burst::{Burst, Template},
    client::{CHANNEL, Client, notice, unexpected},
    identity::Stamp,
    topology,
    uri::UriList,
};

/// The consumers' prefetch. Above 1, so that no delivery waits until the broker has processed the ack before it.
const PREFETCH: u16 = 100;

/// The two ends of a queue.
pub(super) struct Route {
    pub(super) sender: Sender,
    pub(super) receiver: Receiver,
}

/// A connection that publishes with confirms.
pub(super) struct Sender {
    client: Client,
    burst: Burst,
}

/// A connection that consumes.
pub(super) struct Receiver {
    client: Client,
    /// The size of every body. Unit: bytes.
    size: usize,
}

impl Route {
    /// Connects both ends. The receiver declares the queue, as an RPC client or server does.
    ///
    /// # Errors
    /// When a broker cannot be reached or refuses.
    pub(super) async fn open(args: &RpcArgs, queue: &str, from: &UriList, to: &UriList) -> Result<Self> {
        let mut client = topology::connect(to).await?;
        topology::declare(&mut client, queue, args.queue_type).await?;
        client.call(CHANNEL, &basic::Qos { prefetch_size: 0, prefetch_count: PREFETCH, global: false }).await?;
        client.call(CHANNEL, &topology::consume(ShortStr::copy_from(queue)?, FieldTable::default())).await?;
        let receiver = Receiver { client, size: args.size };

        let mut client = topology::connect(from).await?;
        client.call(CHANNEL, &confirm::Select { no_wait: false }).await?;
        let template =
            Template { queue, size: args.size, persistent: true, frame_max: client.frame_max, copies_max: 1 };
        Ok(Route { sender: Sender { client, burst: Burst::new(&template, CHANNEL) }, receiver })
    }

    /// Closes both connections.
    pub(super) async fn close(self) {
        self.sender.client.close().await;
        self.receiver.client.close().await;
    }
}

impl Sender {
    /// Publishes a message with that stamp, and waits for its confirm.
    ///
    /// # Errors
    /// When the broker refuses it, or the connection is lost.
    pub(super) async fn send(&mut self, stamp: Stamp) -> Result<()> {
        self.burst.load(0, stamp);
        self.client.link.push_bytes(self.burst.copy(0));
        match self.client.answer().await? {
            Method::BasicAck(_) => Ok(()),
            Method::BasicNack(_) => bail!("the broker refused a message with basic.nack"),
            other => Err(unexpected(&other)),
        }
    }
}

impl Receiver {
    /// Waits for the message with that stamp, and acknowledges it.
    ///
    /// # Errors
    /// When another message arrives, or the connection is lost.
    pub(super) async fn receive(&mut self, stamp: Stamp) -> Result<()> {
        let (link, mut delivery_tag, mut body_bytes) = (&mut self.client.link, 0, 0);
        while body_bytes < self.size {
            let Some(frame) = link.input.next_frame()? else {
                poll_fn(|cx| link.poll_fill(cx)).await?;
                continue;
            };
            match frame.kind {
                FrameKind::Method => match frequent(frame.payload) {
                    Some(Frequent::Deliver { tag, .. }) => delivery_tag = tag,
                    _ => drop(notice(&frame)?),
                },
                FrameKind::Body => {
                    let is_expected = body_bytes > 0 || Stamp::read(frame.payload) == Some(stamp);
                    ensure!(is_expected, "the broker delivered a message that does not belong to this call");
                    body_bytes += frame.payload.len();
                }
                FrameKind::Header | FrameKind::Heartbeat => {}
            }
        }
        link.push_method(CHANNEL, &basic::Ack { delivery_tag, multiple: false });
        Ok(poll_fn(|cx| link.poll_flush(cx)).await?)
    }
}
