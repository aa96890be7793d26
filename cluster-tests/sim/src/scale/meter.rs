//! A network without faults that counts its traffic. The dialling side counts both directions of a connection.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use replication::{BoxFuture, Listening, Network};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::{
    codegen::http::Uri,
    transport::{Channel, Endpoint, Error},
};
use tower_service::Service;
use turmoil::net::TcpStream;

use super::traffic::{Decoder, Flow, Traffic};
use crate::net;

/// The counts of a whole cluster.
#[derive(Debug, Default)]
pub(super) struct Meter {
    /// The number of open connections.
    pub(super) connections: u32,
    /// The number of gRPC messages.
    pub(super) packets: u32,
    pub(super) traffic: Traffic,
}

/// The network as one node sees it.
#[derive(Clone, Debug)]
pub(super) struct MeteredNetwork {
    pub(super) meter: Arc<Mutex<Meter>>,
    /// The names of all nodes.
    pub(super) hosts: Arc<[String]>,
    /// This node's index in `hosts`.
    pub(super) at: usize,
}

impl Network for MeteredNetwork {
    fn connect(&self, endpoint: Endpoint) -> BoxFuture<Result<Channel, Error>> {
        let connector = self.clone();
        Box::pin(async move { endpoint.connect_with_connector(connector).await })
    }

    fn connect_lazily(&self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(self.clone())
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<io::Result<Box<dyn Listening>>> {
        Box::pin(net::listen(address))
    }
}

impl Service<Uri> for MeteredNetwork {
    type Response = TokioIo<MeteredStream>;
    type Error = io::Error;
    type Future = BoxFuture<io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let MeteredNetwork { meter, hosts, at } = self.clone();
        Box::pin(async move {
            let host = uri.host().unwrap_or_default();
            let peer = hosts.iter().position(|name| name == host).ok_or(io::ErrorKind::NotFound)?;
            let stream = TcpStream::connect((host, uri.port_u16().unwrap_or_default())).await?;
            meter.lock().connections += 1;
            let direction = |from, to| Direction { from, to, decoder: Decoder::default() };
            Ok(TokioIo::new(MeteredStream { stream, meter, sent: direction(at, peer), received: direction(peer, at) }))
        })
    }
}

/// One direction of a connection.
struct Direction {
    from: usize,
    to: usize,
    decoder: Decoder,
}

impl Direction {
    fn count(&mut self, meter: &Mutex<Meter>, bytes: &[u8]) {
        let (from, to) = (self.from, self.to);
        self.decoder.push(bytes, |messages| {
            let mut meter = meter.lock();
            meter.packets += 1;
            for (kind, size) in messages {
                meter.traffic.add(Flow { from, to, kind }, size);
            }
        });
    }
}

/// A connection that a node has dialled.
pub(super) struct MeteredStream {
    stream: TcpStream,
    meter: Arc<Mutex<Meter>>,
    sent: Direction,
    received: Direction,
}

impl Drop for MeteredStream {
    fn drop(&mut self) {
        self.meter.lock().connections -= 1;
    }
}

impl AsyncRead for MeteredStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (this, before) = (self.get_mut(), buf.filled().len());
        ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
        this.received.count(&this.meter, &buf.filled()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for MeteredStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = ready!(Pin::new(&mut this.stream).poll_write(cx, buf))?;
        this.sent.count(&this.meter, &buf[..written]);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
