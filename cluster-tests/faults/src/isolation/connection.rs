//! A client on a socket that never blocks, so that it goes on reading while the broker does not, and the reverse.

use std::{
    io::{self, ErrorKind, Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use bytes::{Buf, BytesMut};
use tokio::net::TcpSocket;

use super::client::{Client, LARGE_BYTES, Progress, Role, Spec};
use crate::amqp::OPEN_TIME_MAX;

/// The pause between heartbeats: a quarter of the shortest interval that a client agrees to.
const HEARTBEAT_PAUSE: Duration = Duration::from_millis(250);
/// The most unanswered declarations.
const DECLARE_WINDOW: usize = 64;

/// A connection that ends without the protocol's closing handshake when it is dropped.
pub(super) struct Connection {
    pub(super) spec: Spec,
    pub(super) progress: Progress,
    pub(super) is_reading: bool,
    /// The number of messages or declarations that the client is to send in all.
    pub(super) target: usize,
    pub(super) written_bytes: usize,
    /// The reason for which the connection has ended.
    pub(super) ended: Option<String>,
    sent: usize,
    client: Box<dyn Client>,
    stream: TcpStream,
    input: BytesMut,
    output: BytesMut,
    heartbeat_at: Instant,
}

impl Connection {
    pub(super) fn open(spec: Spec) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&spec.address, OPEN_TIME_MAX)?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        if !matches!(spec.role, Role::Subscriber(_) | Role::Declarer) {
            // The connection ends with a reset. A FIN would wait in this kernel behind data that the broker does not read.
            TcpSocket::from_std_stream(stream.try_clone()?).set_zero_linger()?;
        }
        let mut output = BytesMut::new();
        Ok(Connection {
            client: spec.start(&mut output)?,
            spec,
            progress: Progress::default(),
            is_reading: true,
            target: 0,
            written_bytes: 0,
            ended: None,
            sent: 0,
            stream,
            input: BytesMut::new(),
            output,
            heartbeat_at: Instant::now(),
        })
    }

    /// Returns whether the client has nothing more to write.
    pub(super) fn is_done(&self) -> bool {
        self.ended.is_some() || (self.sent == self.target && self.output.is_empty())
    }

    /// Reads into the buffer and writes, once each. Returns the number of bytes that were transferred.
    pub(super) fn poll(&mut self, buffer: &mut [u8]) -> usize {
        if self.ended.is_some() {
            return 0;
        }
        self.transfer(buffer).unwrap_or_else(|error| {
            self.ended = Some(format!("{error:#}"));
            0
        })
    }

    fn transfer(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let read = if self.is_reading { transferred(self.stream.read(buffer))? } else { 0 };
        if read > 0 {
            self.input.extend_from_slice(&buffer[..read]);
            self.client.receive(&mut self.input, &mut self.output, &mut self.progress)?;
        }
        if self.progress.is_ready && self.output.is_empty() {
            self.produce()?;
        }
        let written = if self.output.is_empty() { 0 } else { transferred(self.stream.write(&self.output))? };
        self.output.advance(written);
        self.written_bytes += written;
        Ok(read + written)
    }

    /// Adds the next batch of the role's work to the output.
    fn produce(&mut self) -> Result<()> {
        let Connection { client, output, spec, .. } = self;
        // A heartbeat would finish an unfinished message.
        if self.heartbeat_at.elapsed() > HEARTBEAT_PAUSE && !matches!(spec.role, Role::Unfinished { .. }) {
            client.heartbeat(output);
            self.heartbeat_at = Instant::now();
        }
        while self.sent < self.target && output.len() < LARGE_BYTES && client.has_credit() {
            let unanswered = self.sent.saturating_sub(self.progress.accepted + self.progress.refused);
            match spec.role {
                Role::Publisher { body_bytes, window } if unanswered < window => {
                    client.publish(self.sent, &vec![b'x'; body_bytes], output)?;
                }
                Role::Transaction => client.publish(self.sent, &vec![b'x'; LARGE_BYTES], output)?,
                Role::Unfinished { body_bytes } => {
                    client.publish(self.sent, &vec![b'x'; body_bytes], output)?;
                    output.truncate(output.len() - 1);
                }
                Role::Declarer if unanswered < DECLARE_WINDOW => {
                    client.declare(&format!("{}-{}", spec.key(), self.sent), output)?;
                }
                Role::Publisher { .. } | Role::Declarer | Role::Subscriber(_) => break,
            }
            self.sent += 1;
        }
        Ok(())
    }
}

/// Returns the size of a read or write, which is zero if it would block.
fn transferred(result: io::Result<usize>) -> Result<usize> {
    ensure!(!matches!(result, Ok(0)), "the broker closed the socket");
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(0),
        other => Ok(other?),
    }
}
