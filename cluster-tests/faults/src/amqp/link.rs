//! Sends and receives the methods and messages of a connection, with heartbeats in both directions.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use amqp_codec::{
    EncodeMethod, Method,
    content::ContentHeader,
    frame::{self, FrameKind, RawFrame},
    methods::channel,
};
use anyhow::{Context, Result, anyhow, bail, ensure};
use bytes::{Bytes, BytesMut};

use super::{Incoming, Refused};
use crate::socket::Socket;

/// The largest body that is accepted. Those of the tests are smaller; a larger one is the broker's fault. Unit: bytes.
const BODY_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// A method whose content is not complete.
#[derive(Debug)]
struct Partial {
    method: Method,
    header: Option<ContentHeader>,
    body: BytesMut,
}

#[derive(Debug)]
pub(super) struct Link {
    socket: Socket,
    frame_max: u32,
    partial: Option<Partial>,
}

impl Link {
    pub(super) fn connect(address: SocketAddr, limit: Duration) -> Result<Self> {
        Ok(Link { socket: Socket::connect(address, limit)?, frame_max: 0, partial: None })
    }

    pub(super) fn agreed(&mut self, frame_max: u32, heartbeat_s: u16) {
        self.frame_max = frame_max;
        self.socket.heartbeat = Some(Duration::from_secs(u64::from(heartbeat_s)));
    }

    pub(super) fn frame_max(&self) -> u32 {
        self.frame_max
    }

    pub(super) fn output(&mut self) -> &mut BytesMut {
        &mut self.socket.output
    }

    pub(super) fn push(&mut self, channel: u16, method: &impl EncodeMethod) {
        frame::encode_method(&mut self.socket.output, channel, method);
    }

    pub(super) fn push_bytes(&mut self, bytes: &[u8]) {
        self.socket.output.extend_from_slice(bytes);
    }

    pub(super) fn flush(&mut self) -> Result<()> {
        self.socket.flush()
    }

    /// Returns the next method, with its content; `None` at the deadline.
    pub(super) fn next(&mut self, until: Instant) -> Result<Option<Incoming>> {
        loop {
            while let Some(frame) = frame::decode_frame(&mut self.socket.input, self.frame_max)? {
                if let Some(incoming) = self.take(frame)? {
                    return Ok(Some(incoming));
                }
            }
            if self.socket.is_heartbeat_due()? {
                frame::encode_heartbeat(&mut self.socket.output);
            }
            if !self.socket.exchange(until)? {
                return Ok(None);
            }
        }
    }

    fn take(&mut self, frame: RawFrame) -> Result<Option<Incoming>> {
        match frame.kind {
            FrameKind::Heartbeat => Ok(None),
            FrameKind::Method => {
                let method = Method::decode(frame.payload)?;
                match &method {
                    Method::ConnectionClose(close) => {
                        bail!("the broker closed the connection: {} {}", close.reply_code, close.reply_text)
                    }
                    Method::ChannelClose(close) => {
                        let refused = Refused { code: close.reply_code, text: close.reply_text.to_string() };
                        self.push(frame.channel, &channel::CloseOk);
                        self.flush()?;
                        Err(anyhow!(refused))
                    }
                    _ if method.has_content() => {
                        self.partial = Some(Partial { method, header: None, body: BytesMut::new() });
                        Ok(None)
                    }
                    _ => Ok(Some(Incoming::Method(method))),
                }
            }
            FrameKind::Header | FrameKind::Body => self.content(frame.kind, frame.payload),
        }
    }

    fn content(&mut self, kind: FrameKind, payload: Bytes) -> Result<Option<Incoming>> {
        let mut partial = self.partial.take().context("content without its method")?;
        if kind == FrameKind::Header {
            partial.header = Some(ContentHeader::decode(payload)?);
        } else {
            partial.body.extend_from_slice(&payload);
        }
        let header = partial.header.as_ref().context("a body without its header")?;
        ensure!(header.body_size <= BODY_BYTES_MAX, "a body of {} bytes", header.body_size);
        if u64::try_from(partial.body.len())? < header.body_size {
            self.partial = Some(partial);
            return Ok(None);
        }
        let (properties, body) = (header.properties.clone(), partial.body.freeze());
        Ok(Some(Incoming::Content { method: partial.method, properties, body }))
    }
}
