//! A listener that limits the number of connections and the time of each, so that a slow or silent client costs little.
//!
//! A deadline covers the wait for a request's head, its body and the reading of the answer. It begins anew with the next
//! request of the same connection. At most half of the places are kept by connections that wait for one, so that clients
//! that come and go find room.

pub(crate) mod local;

use std::{
    future::Future,
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use axum::{
    extract::connect_info::Connected,
    serve::{IncomingStream, Listener},
};
use parking_lot::Mutex;
use tls::Identity;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpListener,
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, Sleep, sleep_until},
};
use tracing::debug;

use crate::{
    budgets::share::{Claim, Share},
    lazy::Lazy,
    outcome::Failure,
};

/// How long a request may take, from the connection or the request before. Prometheus gives up after 10 s by default.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(10);

/// How long an authenticated request may take. A group without a majority fails it after about 17 s, and a connection that ended
/// before would make the node look unreachable.
const AUTHENTICATED_TIME_MAX: Duration = Duration::from_secs(30);

/// How long a client may take to read an answer and to send its next request, as in RabbitMQ.
const REST_TIME_MAX: Duration = Duration::from_secs(60);

/// How much longer a connection may last when an administrator's request takes its time, such as an import of
/// definitions.
const EXTENSION: Duration = Duration::from_secs(600);

pub(crate) struct BoundedListener {
    inner: TcpListener,
    /// One permit for each connection. Connections that get none wait in the kernel's backlog.
    permits: Arc<Semaphore>,
    /// So many of them are left to connections that come and go.
    reserved: usize,
    time_max: Duration,
    /// What clients with TLS are shown; `None` on a port without TLS.
    identity: Option<Arc<Identity>>,
}

impl BoundedListener {
    pub(crate) fn new(inner: TcpListener, permits: Arc<Semaphore>, identity: Option<Arc<Identity>>) -> Self {
        let reserved = permits.available_permits().div_ceil(2);
        BoundedListener { inner, permits, reserved, time_max: REQUEST_TIME_MAX, identity }
    }
}

impl Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("nobody closes the semaphore");
        let (stream, peer) = Listener::accept(&mut self.inner).await;
        if let Err(error) = stream.set_nodelay(true) {
            debug!(%peer, %error, "cannot set TCP_NODELAY on an http connection");
        }
        let lasts = Arc::new(Lifetime { since: Instant::now(), until_ms: AtomicU64::new(0) });
        lasts.allow(self.time_max);
        let stream = match &self.identity {
            Some(identity) => Lazy::handshake(stream, identity.server(), peer),
            None => Lazy::plain(stream),
        };
        let (permits, reserved) = (Arc::clone(&self.permits), self.reserved);
        let end = Peer { address: peer, lasts, claim: Arc::default(), permits, reserved };
        (BoundedStream { stream, deadline: Box::pin(sleep_until(end.lasts.end())), peer: end, _permit: permit }, peer)
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        self.inner.local_addr()
    }
}

/// A connection that fails every operation after its deadline.
pub(crate) struct BoundedStream {
    stream: Lazy,
    deadline: Pin<Box<Sleep>>,
    peer: Peer,
    _permit: OwnedSemaphorePermit,
}

/// The client's end of a connection.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    /// The client's address.
    pub(crate) address: SocketAddr,
    lasts: Arc<Lifetime>,
    /// Its place in the share of the user who sent its last request.
    claim: Arc<Mutex<Option<Claim>>>,
    permits: Arc<Semaphore>,
    reserved: usize,
}

/// How long a connection may last.
#[derive(Debug)]
struct Lifetime {
    since: Instant,
    until_ms: AtomicU64,
}

impl Lifetime {
    /// Lets the connection last for so long from now.
    fn allow(&self, time: Duration) {
        let until = (self.since.elapsed() + time).as_millis();
        self.until_ms.store(u64::try_from(until).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    fn end(&self) -> Instant {
        self.since + Duration::from_millis(self.until_ms.load(Ordering::Relaxed))
    }
}

impl Peer {
    /// Returns a client at that address that has no connection.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn detached(address: SocketAddr) -> Self {
        let lasts = Arc::new(Lifetime { since: Instant::now(), until_ms: AtomicU64::new(0) });
        Peer { address, lasts, claim: Arc::default(), permits: Arc::new(Semaphore::new(1)), reserved: 0 }
    }

    /// Notes that a request has come.
    pub(crate) fn begin(&self) {
        self.lasts.allow(REQUEST_TIME_MAX);
    }

    /// Counts the connection against a user's share until it ends, or another user sends a request on it.
    ///
    /// # Errors
    /// As [`Share::admit_connection`].
    pub(crate) async fn count_against(&self, share: &Arc<Share>) -> Result<(), Failure> {
        if !self.claim.lock().as_ref().is_some_and(|claim| claim.is_of(share)) {
            let claim = share.admit_connection().await?;
            *self.claim.lock() = Some(claim);
        }
        Ok(())
    }

    /// Notes that a request is authenticated, and so may wait for the cluster.
    pub(crate) fn authenticated(&self) {
        self.lasts.allow(AUTHENTICATED_TIME_MAX);
    }

    /// Notes that a request is answered. Returns whether the connection may wait for another one.
    pub(crate) fn rest(&self) -> bool {
        let has_room = self.permits.available_permits() >= self.reserved;
        if has_room && self.lasts.end() < Instant::now() + REST_TIME_MAX {
            self.lasts.allow(REST_TIME_MAX);
        }
        has_room
    }

    /// Lets the connection last longer. Only for callers that were authenticated.
    pub(crate) fn extend(&self) {
        self.lasts.allow(EXTENSION);
    }
}

impl Connected<IncomingStream<'_, BoundedListener>> for Peer {
    fn connect_info(stream: IncomingStream<'_, BoundedListener>) -> Self {
        stream.io().peer.clone()
    }
}

impl BoundedStream {
    fn check_deadline(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while self.deadline.as_mut().poll(cx).is_ready() {
            let end = self.peer.lasts.end();
            if end <= Instant::now() {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "http connection took too long"));
            }
            self.deadline.as_mut().reset(end);
        }
        Ok(())
    }
}

impl AsyncRead for BoundedStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.check_deadline(cx)?;
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for BoundedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.check_deadline(cx)?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_deadline(cx)?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check_deadline(cx)?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use axum::{Router, routing::get};
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
    };

    use super::*;

    async fn serve_ok(connections_max: usize, time_max: Duration) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let app = Router::new().route("/", get(|| async { "ok" }));
        let listener = BoundedListener {
            time_max,
            ..BoundedListener::new(listener, Arc::new(Semaphore::new(connections_max)), None)
        };
        let server = async move { drop(axum::serve(listener, app).await) };
        telemetry::spawn(telemetry::TaskKind::Background, "http", server);
        address
    }

    #[tokio::test]
    async fn a_client_that_never_finishes_its_request_is_cut_off() {
        let address = serve_ok(1, Duration::from_millis(20)).await;
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n").await.unwrap();
        let mut answer = Vec::new();
        drop(client.read_to_end(&mut answer).await);
        assert!(!String::from_utf8_lossy(&answer).contains("200"));
    }

    #[tokio::test]
    async fn a_connection_beyond_the_limit_waits_until_another_ends() {
        let address = serve_ok(1, Duration::from_secs(60)).await;
        let mut first = TcpStream::connect(address).await.unwrap();
        first.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        let mut answer = [0; 12];
        first.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"HTTP/1.1 200");

        let mut second = TcpStream::connect(address).await.unwrap();
        second.write_all(b"GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await.unwrap();
        let waited = tokio::time::timeout(Duration::from_millis(50), second.readable()).await;
        assert!(waited.is_err(), "the second connection is served while the first holds the only place");

        drop(first);
        let mut answer = String::new();
        second.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
}
