//! The blocking socket of an AMQP or MQTT connection, with its buffers, TLS, and the times of its heartbeats.

use std::{
    io::{ErrorKind, Read, Write},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use bytes::BytesMut;
use rustls::{ClientConnection, StreamOwned};

use crate::secure;

/// How long a write may wait for the broker to read.
const WRITE_TIME_MAX: Duration = Duration::from_secs(8);
/// The most bytes that one read takes.
const READ_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(crate) struct Socket {
    stream: TcpStream,
    /// The TLS session over the same socket; `None` without TLS.
    secure: Option<StreamOwned<ClientConnection, TcpStream>>,
    pub(crate) input: BytesMut,
    pub(crate) output: BytesMut,
    /// The heartbeat interval, once it is agreed.
    pub(crate) heartbeat: Option<Duration>,
    read_at: Instant,
    written_at: Instant,
    /// The read timeout that the socket has.
    timeout: Duration,
}

impl Socket {
    pub(crate) fn connect(address: SocketAddr, limit: Duration) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&address, limit)?;
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(WRITE_TIME_MAX))?;
        let now = Instant::now();
        let secure = secure::client(address, &stream)?;
        Ok(Socket {
            stream,
            secure,
            input: BytesMut::new(),
            output: BytesMut::new(),
            heartbeat: None,
            read_at: now,
            written_at: now,
            timeout: Duration::ZERO,
        })
    }

    /// Returns whether a heartbeat is to be sent. Fails if the broker has been silent for two intervals.
    pub(crate) fn is_heartbeat_due(&self) -> Result<bool> {
        let Some(heartbeat) = self.heartbeat else { return Ok(false) };
        ensure!(self.read_at.elapsed() < 2 * heartbeat, "no heartbeat");
        Ok(self.written_at.elapsed() > heartbeat / 2)
    }

    /// Writes the output, and then reads once. Returns `false` without reading if the deadline has passed.
    pub(crate) fn exchange(&mut self, until: Instant) -> Result<bool> {
        self.flush()?;
        let now = Instant::now();
        if now < until {
            self.fill(until - now)?;
        }
        Ok(now < until)
    }

    pub(crate) fn flush(&mut self) -> Result<()> {
        if !self.output.is_empty() {
            match &mut self.secure {
                Some(secure) => secure.write_all(&self.output).and_then(|()| secure.flush()),
                None => self.stream.write_all(&self.output),
            }
            .context("cannot write")?;
            self.output.clear();
            self.written_at = Instant::now();
        }
        Ok(())
    }

    fn fill(&mut self, wait: Duration) -> Result<()> {
        // Not longer than half a heartbeat, so that ours are sent. A timeout of zero would mean none.
        let most = self.heartbeat.map_or(wait, |heartbeat| wait.min(heartbeat / 2));
        let timeout = most.max(Duration::from_millis(1));
        if timeout != self.timeout {
            self.stream.set_read_timeout(Some(timeout))?;
            self.timeout = timeout;
        }
        let start = self.input.len();
        self.input.resize(start + READ_BYTES, 0);
        let room = &mut self.input[start..];
        let read = match &mut self.secure {
            Some(secure) => secure.read(room),
            None => self.stream.read(room),
        };
        self.input.truncate(start + *read.as_ref().unwrap_or(&0));
        match read {
            Ok(0) => bail!("the broker closed the socket"),
            Ok(_) => self.read_at = Instant::now(),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error).context("cannot read"),
        }
        Ok(())
    }
}
