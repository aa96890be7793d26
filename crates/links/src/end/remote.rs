//! Moves bytes between a socket and the client of a protocol, and sends and expects heartbeats.

use std::{
    future::poll_fn,
    io,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWrite},
    time::{Instant, sleep_until},
};

use super::{Error, Event, Events, Requests, amqp10::Amqp10, amqp091::Amqp091};
use crate::{
    Socket,
    run::Link,
    spec::{Protocol, Spec},
    uri::Uri,
};

/// The output at which publishing waits for the socket. Unit: bytes.
pub(super) const OUTPUT_HIGH: usize = 256 * 1024;
/// The largest frame that a link offers. Unit: bytes.
pub(super) const FRAME_BYTES_MAX: u32 = 128 * 1024;
const READ_BYTES: usize = 128 * 1024;
const HEARTBEAT_S_DEFAULT: u16 = 10;

/// The client of a protocol, without IO.
pub(crate) trait Wire: Send {
    /// Takes the whole frames from the front of `input`.
    fn receive(&mut self, input: &mut BytesMut, events: &mut Events) -> Result<(), Error>;

    /// Returns the bytes that are to be sent.
    fn output(&mut self) -> &mut BytesMut;

    /// Sends a heartbeat if the connection is open, and returns how soon the server demands the next one.
    fn heartbeat(&mut self) -> Option<Duration>;
}

/// A [`Wire`] that serves one end.
pub(crate) trait EndWire: Wire {
    fn requests(&mut self) -> &mut dyn Requests;
}

/// The link settings that a [`Wire`] uses.
pub(crate) struct WireSettings<'a> {
    pub(crate) name: &'a str,
    pub(crate) spec: &'a Arc<Spec>,
    pub(crate) uri: &'a Uri,
    pub(crate) heartbeat_s: u16,
    pub(crate) message_bytes_max: usize,
}

pub(super) struct Remote<W: ?Sized> {
    stream: Box<dyn Socket>,
    pub(super) wire: Box<W>,
    input: BytesMut,
    /// Set after a message that was too large: all further input is discarded.
    pub(super) discards_input: bool,
    heartbeat: Duration,
    heartbeat_at: Instant,
    heard_at: Instant,
}

impl<'a> WireSettings<'a> {
    pub(super) fn new(name: &'a str, link: &'a Link, uri: &'a Uri) -> Self {
        let message_bytes_max = link.node.config.message_bytes_max;
        WireSettings { name, spec: &link.spec, uri, heartbeat_s: heartbeat_s(uri), message_bytes_max }
    }

    /// Returns a client that has begun its handshake.
    pub(crate) fn open(self, protocol: Protocol) -> Box<dyn EndWire> {
        match protocol {
            Protocol::Amqp10 => Box::new(Amqp10::new(self)),
            Protocol::Amqp091 | Protocol::Local | Protocol::Stream => Box::new(Amqp091::new(self)),
        }
    }
}

impl<W: Wire + ?Sized> Remote<W> {
    pub(super) fn new(stream: Box<dyn Socket>, wire: Box<W>, uri: &Uri) -> Self {
        let (heartbeat, now) = (Duration::from_secs(heartbeat_s(uri).into()), Instant::now());
        let heartbeat_at = now + Duration::from_millis(500);
        Remote { stream, wire, input: BytesMut::new(), discards_input: false, heartbeat, heartbeat_at, heard_at: now }
    }

    pub(super) async fn progress(&mut self, events: &mut Events, has_room: bool) -> Result<(), Error> {
        let now = Instant::now();
        if now >= self.heartbeat_at {
            let demanded = self.wire.heartbeat().unwrap_or(Duration::MAX).max(Duration::from_millis(100));
            self.heartbeat_at = now + demanded.min(self.heartbeat / 2);
        }
        if !has_room {
            self.heard_at = now;
        }
        let heartbeat_at = self.heartbeat_at;
        // The socket comes first: after a pause of this process, the broker's heartbeats are waiting there.
        tokio::select! {
            biased;
            moved = poll_fn(|cx| self.poll_io(cx, has_room)) => moved.map_err(|error| Error::Lost(tls::why(&error)))?,
            () = sleep_until(heartbeat_at) => if self.heard_at.elapsed() > self.heartbeat * 2 {
                return Err(Error::Lost(format!("the broker has sent no heartbeat for {:?}", self.heartbeat * 2)));
            },
        }
        if self.discards_input {
            self.input.clear();
            return Ok(());
        }
        let received = self.wire.receive(&mut self.input, events);
        self.discards_input = matches!(events.back(), Some(Event::Delivery(delivery)) if delivery.is_too_large);
        received
    }

    /// Is ready when bytes were read, or there is room to publish again.
    fn poll_io(&mut self, cx: &mut Context<'_>, may_read: bool) -> Poll<io::Result<()>> {
        let was_full = self.wire.output().len() >= OUTPUT_HIGH;
        let written = self.poll_write(cx);
        if self.input.capacity() - self.input.len() < READ_BYTES / 8 {
            self.input.reserve(READ_BYTES);
        }
        // A broker that closes the socket has usually sent the reason, so input goes before an error in writing.
        if may_read && let Poll::Ready(count) = pin!(self.stream.read_buf(&mut self.input)).poll(cx)? {
            self.heard_at = Instant::now();
            return Poll::Ready(if count > 0 {
                Ok(())
            } else {
                Err(io::Error::other("the broker closed the connection"))
            });
        }
        match written {
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            _ if was_full && self.wire.output().len() < OUTPUT_HIGH => Poll::Ready(Ok(())),
            _ => Poll::Pending,
        }
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let output = self.wire.output();
        while !output.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, output))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => output.advance(count),
            }
        }
        if output.try_reclaim(8 * OUTPUT_HIGH) {
            // A large message has made the buffer grow.
            *output = BytesMut::new();
        }
        Pin::new(&mut self.stream).poll_flush(cx)
    }
}

/// Without heartbeats a link would wait for ever after a network failure.
fn heartbeat_s(uri: &Uri) -> u16 {
    uri.options.heartbeat_s.filter(|seconds| *seconds > 0).unwrap_or(HEARTBEAT_S_DEFAULT)
}
