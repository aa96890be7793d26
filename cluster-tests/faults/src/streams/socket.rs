//! The stream protocol on a blocking socket.

use std::{
    io::{self, ErrorKind, Read, Write},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use bytes::BytesMut;
use test_streams::{Error, Frame, Request, Transport};

use crate::amqp::ANSWER_TIME_MAX;

/// The most bytes that one read takes.
const READ_BYTES: usize = 4096;

/// A connection whose futures block their thread, since each client has its own.
#[derive(Debug)]
pub(super) struct Socket {
    stream: TcpStream,
    input: BytesMut,
}

impl Socket {
    pub(super) fn connect(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, ANSWER_TIME_MAX)?;
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(ANSWER_TIME_MAX))?;
        Ok(Socket { stream, input: BytesMut::new() })
    }
}

impl Transport for Socket {
    const TIMEOUT: Duration = ANSWER_TIME_MAX;

    fn send(&mut self, request: Request<'_>, correlation: u32) -> Result<(), Error> {
        self.stream.write_all(&request.encode(correlation)).map_err(|_| Error::Lost)
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Frame>, Error> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(frame) = Frame::take(&mut self.input)? {
                return Ok(Some(frame));
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(None);
            }
            self.stream.set_read_timeout(Some(left)).map_err(|_| Error::Lost)?;
            let mut buffer = [0; READ_BYTES];
            match self.stream.read(&mut buffer).map_err(|error| error.kind()) {
                Ok(count @ 1..) => self.input.extend_from_slice(&buffer[..count]),
                Err(ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted) => {}
                Ok(_) | Err(_) => return Err(Error::Lost),
            }
        }
    }
}
