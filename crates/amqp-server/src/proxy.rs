//! Reads the header of the PROXY protocol (version 1 and 2), in which a trusted proxy names the client whose connection
//! it forwards.
//!
//! Exactly the header is taken from the socket: what follows (AMQP, or TLS) is left where it is.

use std::{io, net::SocketAddr, time::Duration};

use proxy_header::{Error, ParseConfig, ProxyHeader};
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};

/// Largest header that is read. What proxies add (a name, a certificate's subject, an identifier) stays below 1 KiB.
/// Unit: bytes.
const HEADER_BYTES_MAX: usize = 2048;

/// Why no usable header was read. The connection is to be closed without an answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProxyError {
    /// The socket was closed before its first byte. In this way proxies check whether somebody listens.
    #[error("the connection was closed without any data")]
    Probe,
    /// The socket broke.
    #[error("the connection failed")]
    Io(#[from] io::Error),
    /// The header did not arrive in time.
    #[error("no PROXY header arrived in time")]
    TimedOut,
    /// The connection begins with something else than a header.
    #[error("the connection does not start with a PROXY header")]
    Malformed,
    /// The header is longer than any that is expected.
    #[error("the PROXY header is longer than {HEADER_BYTES_MAX} bytes")]
    TooLong,
}

/// Reads the header at the front of a stream and returns the client's address. `None` means that the header names no
/// client: the proxy connects for itself (as a health check), or does not know the address.
pub(crate) async fn read_header(stream: &mut TcpStream, limit: Duration) -> Result<Option<SocketAddr>, ProxyError> {
    // Cancel safety: a header in part is lost with the connection, which is closed then.
    timeout(limit, read(stream)).await.map_err(|_| ProxyError::TimedOut)?
}

async fn read(stream: &mut TcpStream) -> Result<Option<SocketAddr>, ProxyError> {
    let mut buffer = vec![0; HEADER_BYTES_MAX];
    let mut taken = 0;
    loop {
        let seen = taken + stream.peek(&mut buffer[taken..]).await?;
        if seen == taken {
            return Err(if taken == 0 {
                ProxyError::Probe
            } else {
                io::Error::from(io::ErrorKind::UnexpectedEof).into()
            });
        }
        let (outcome, end) = match parse(&buffer[..seen])? {
            Some((client, len)) => (Some(client), len),
            // All that was seen belongs to the header. Taken, since a peek does not wait for more than is there.
            None => (None, seen),
        };
        // Does not wait: it was seen to be there.
        stream.read_exact(&mut buffer[taken..end]).await?;
        taken = end;
        match outcome {
            Some(client) => return Ok(client),
            None if taken == HEADER_BYTES_MAX => return Err(ProxyError::TooLong),
            None => {}
        }
    }
}

/// Parses the client's address, and the header's length. Returns `None` when the header is not complete.
fn parse(bytes: &[u8]) -> Result<Option<(Option<SocketAddr>, usize)>, ProxyError> {
    let config = ParseConfig { include_tlvs: false, ..ParseConfig::default() };
    match ProxyHeader::parse(bytes, config) {
        Ok((header, len)) => Ok(Some((header.proxied_address().map(|address| address.source), len))),
        Err(Error::BufferTooShort) => Ok(None),
        Err(_) => Err(ProxyError::Malformed),
    }
}

#[cfg(test)]
mod tests;
