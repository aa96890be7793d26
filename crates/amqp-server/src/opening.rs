//! Reads a client's first bytes, by which its protocol is chosen.
//!
//! Nothing is refused or logged here. If the client is silent or leaves, or the node stops, the port's usual protocol
//! gets the connection and deals with that.

use std::{io, time::Duration};

use telemetry::Shutdown;
use tokio::io::Interest;
use types::Timestamp;

use crate::{
    clock,
    input::Input,
    socket::{Read, Socket},
};

/// The length of a protocol header in all versions of AMQP. Unit: bytes.
const HEADER_BYTES: usize = 8;
/// The start of an HTTP request that may open a WebSocket.
const HTTP_START: &[u8] = b"GET ";

/// The start of a connection, before it has a protocol.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The time from which the protocol's handshake timeout runs.
    pub(crate) began_at: Timestamp,
    /// The bytes that were read.
    pub(crate) input: Input,
    /// The result of the last read.
    pub(crate) last_read: io::Result<Read>,
}

impl Opening {
    /// Returns the opening of a connection from which nothing has been read.
    pub(crate) fn new() -> Self {
        Opening { began_at: clock::now(), input: Input::new(), last_read: Ok(Read::Bytes(0)) }
    }

    /// Returns the client's protocol header, if all of it was read.
    pub(crate) fn header(&self) -> Option<&[u8; HEADER_BYTES]> {
        self.input.buffer.first_chunk()
    }

    /// Returns whether the client has begun an HTTP request.
    pub(crate) fn is_http(&self) -> bool {
        self.input.buffer.starts_with(HTTP_START)
    }

    /// Returns whether further bytes cannot change [`Opening::is_http`].
    pub(crate) fn is_http_decided(&self) -> bool {
        self.is_http() || !HTTP_START.starts_with(&self.input.buffer)
    }

    /// Reads until `is_enough` holds, the socket ends, `limit` is over or the node stops.
    pub(crate) async fn read_until(
        &mut self,
        socket: &mut Socket,
        is_enough: fn(&Self) -> bool,
        limit: Duration,
        shutdown: &Shutdown,
    ) {
        tokio::select! {
            // The socket comes first, so that a header that has arrived counts even if the process was suspended.
            biased;
            // Cancel safety: bytes go from the socket to the buffer without a wait in between.
            read = self.read(socket, is_enough) => self.last_read = read,
            () = tokio::time::sleep(limit) => {}
            () = shutdown.triggered() => {}
        }
    }

    async fn read(&mut self, socket: &mut Socket, is_enough: fn(&Self) -> bool) -> io::Result<Read> {
        loop {
            // The header may have come with the last bytes of a TLS handshake.
            let read = self.input.read(socket)?;
            if read == Read::End || is_enough(self) {
                return Ok(read);
            }
            self.input.trim();
            socket.flush()?;
            let interest =
                if socket.wants_write() { Interest::READABLE | Interest::WRITABLE } else { Interest::READABLE };
            socket.ready(interest).await?;
        }
    }
}
