//! Connections that are encrypted or not, for whoever reads and writes both alike.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use rustls::{ClientConfig, CommonState, ProtocolVersion, ServerConfig, ServerConnection, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, ReadBuf},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream, server};

use crate::Certificate;

/// How long a handshake may take. The value of RabbitMQ.
pub const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(5);

/// How much is read from the socket at once: rustls itself would ask for 4 KiB at a time. Unit: bytes.
const READ_BYTES: usize = 64 * 1024;
/// How much is read at a time of what is dropped. Unit: bytes.
const SCRAP_BYTES: usize = 4 * 1024;

/// A connection, with TLS or without.
#[derive(Debug)]
pub enum Stream {
    /// Without TLS.
    Plain(TcpStream),
    /// With TLS.
    Secure(Box<TlsStream<BufReader<TcpStream>>>),
}

/// What TLS knows of a connection, with RabbitMQ's words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secured {
    /// Such as `tlsv1.3`.
    pub protocol: String,
    /// How bytes are encrypted, such as `aes_256_gcm`.
    pub cipher: String,
    /// How the key was agreed on, such as `any` or `ecdhe_rsa`.
    pub key_exchange: String,
    /// The hash, such as `sha384`.
    pub hash: String,
    /// The other side's verified certificate.
    pub certificate: Option<Certificate>,
}

/// Whether the first byte of a connection begins a TLS handshake. The byte stays where it is.
///
/// # Errors
/// When the connection fails, or is closed before its first byte.
pub async fn is_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match stream.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [0x16]),
    }
}

/// Takes part in a handshake that the other side begins, for [`HANDSHAKE_TIME_MAX`] at most.
///
/// # Errors
/// When the handshake fails or takes too long. [`why`](crate::why) puts the error into words. It is
/// [`io::ErrorKind::UnexpectedEof`] only when the other side has closed the connection before its first byte.
pub async fn accept(stream: TcpStream, config: Arc<ServerConfig>) -> io::Result<Stream> {
    begun(&stream).await?;
    let stream = handshake(BufReader::with_capacity(READ_BYTES, stream), config).await?;
    Ok(Stream::Secure(Box::new(TlsStream::Server(stream))))
}

/// As [`accept`], for a caller that decrypts and encrypts by itself.
///
/// # Errors
/// When the handshake fails or takes too long. [`why`](crate::why) puts the error into words.
pub async fn accept_raw(stream: TcpStream, config: Arc<ServerConfig>) -> io::Result<(TcpStream, ServerConnection)> {
    begun(&stream).await?;
    Ok(handshake(stream, config).await?.into_inner())
}

/// Waits for the first byte.
async fn begun(stream: &TcpStream) -> io::Result<()> {
    timeout(HANDSHAKE_TIME_MAX, is_tls(stream)).await.unwrap_or_else(|_| Err(late())).map(drop)
}

async fn handshake<S>(stream: S, config: Arc<ServerConfig>) -> io::Result<server::TlsStream<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let handshake = TlsAcceptor::from(config).accept(stream).into_fallible();
    match timeout(HANDSHAKE_TIME_MAX, handshake).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err((error, stream))) => {
            // No more than the handshake itself may take.
            timeout(HANDSHAKE_TIME_MAX, hear_out(stream)).await.ok();
            Err(left(error))
        }
        Err(_) => Err(late()),
    }
}

/// Sends nothing more, and drops what comes until the other side closes. With TLS 1.3 a client writes on before it can know
/// that its certificate was refused; if the socket was closed at once, that would fail, and the client would not read why.
async fn hear_out<S: AsyncRead + AsyncWrite + Unpin>(mut stream: S) {
    let mut scrap = [0; SCRAP_BYTES];
    if stream.shutdown().await.is_ok() {
        while stream.read(&mut scrap).await.is_ok_and(|count| count > 0) {}
    }
}

/// Begins a handshake with the host of that name, for [`HANDSHAKE_TIME_MAX`] at most.
///
/// # Errors
/// When the name is none, or the handshake fails or takes too long.
pub async fn connect(stream: TcpStream, config: Arc<ClientConfig>, host: &str) -> io::Result<Stream> {
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    let name = ServerName::try_from(host).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    let stream = BufReader::with_capacity(READ_BYTES, stream);
    let handshake = TlsConnector::from(config).connect(name, stream);
    let stream = timeout(HANDSHAKE_TIME_MAX, handshake).await.unwrap_or_else(|_| Err(late()))?;
    Ok(Stream::Secure(Box::new(TlsStream::Client(stream))))
}

/// Tells who leaves in the middle of a handshake from who leaves before it. Some clients give no other sign when they refuse a
/// certificate.
fn left(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => io::Error::new(
            io::ErrorKind::ConnectionAborted,
            "it disconnected during the handshake: it may have rejected the certificate presented to it",
        ),
        _ => error,
    }
}

fn late() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the TLS handshake timed out")
}

impl Secured {
    /// What is known of a connection after its handshake.
    pub fn of(connection: &CommonState) -> Self {
        let suite = connection.negotiated_cipher_suite().map(|suite| format!("{:?}", suite.suite()).to_lowercase());
        let suite = suite.unwrap_or_default();
        let suite = suite.trim_start_matches("tls13_").trim_start_matches("tls_");
        let (exchange, rest) = suite.split_once("_with_").unwrap_or(("any", suite));
        let (cipher, hash) = rest.rsplit_once('_').unwrap_or((rest, ""));
        let version = match connection.protocol_version() {
            Some(ProtocolVersion::TLSv1_3) => "tlsv1.3",
            Some(ProtocolVersion::TLSv1_2) => "tlsv1.2",
            _ => "",
        };
        let certificate = connection.peer_certificates().and_then(|chain| chain.first());
        Secured {
            protocol: version.to_owned(),
            cipher: cipher.to_owned(),
            key_exchange: exchange.to_owned(),
            hash: hash.to_owned(),
            certificate: certificate.and_then(|der| Certificate::parse(der).ok()),
        }
    }
}

impl Stream {
    /// What TLS knows of the connection; `None` for one without.
    pub fn secured(&self) -> Option<Secured> {
        match self {
            Stream::Plain(_) => None,
            Stream::Secure(stream) => Some(Secured::of(stream.get_ref().1)),
        }
    }

    /// The host name that the other side has asked for, if it has dialled with TLS.
    pub fn asked_name(&self) -> Option<&str> {
        let Stream::Secure(stream) = self else { return None };
        let TlsStream::Server(stream) = &**stream else { return None };
        stream.get_ref().1.server_name()
    }

    /// The socket below.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Stream::Plain(stream) => stream,
            Stream::Secure(stream) => stream.get_ref().0.get_ref(),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Stream::Secure(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Stream::Secure(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Stream::Secure(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Stream::Secure(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Secure(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}
