//! Accepts clients from several listening sockets.

use std::{
    future::poll_fn,
    io,
    net::SocketAddr,
    sync::atomic::{AtomicUsize, Ordering},
    task::Poll,
};

use tokio::net::{TcpListener, TcpStream};

use crate::protocols::Protocol;

/// The kind of clients that a socket is for.
#[derive(Clone, Debug)]
pub(crate) struct Entrance {
    pub(crate) is_secure: bool,
    pub(crate) protocol: Protocol,
}

/// The sockets that clients connect to.
#[derive(Debug, Default)]
pub(crate) struct Sockets {
    all: Vec<(TcpListener, Entrance)>,
    /// The socket that is tried first, as an index: the one after the socket that had the last client.
    first: AtomicUsize,
}

impl Sockets {
    pub(crate) fn add(&mut self, sockets: Vec<TcpListener>, entrance: &Entrance) {
        self.all.extend(sockets.into_iter().map(|socket| (socket, entrance.clone())));
    }

    /// The address of the first socket.
    pub(crate) fn local_addr(&self) -> io::Result<SocketAddr> {
        self.all.first().ok_or(io::ErrorKind::NotConnected)?.0.local_addr()
    }

    /// Waits for the next client of any socket. Cancel safe: a connection that is not accepted stays in its backlog.
    pub(crate) async fn accept(&self) -> io::Result<(TcpStream, SocketAddr, &Entrance)> {
        poll_fn(|cx| {
            let first = self.first.load(Ordering::Relaxed);
            for at in (first..self.all.len()).chain(0..first) {
                if let Poll::Ready(accepted) = self.all[at].0.poll_accept(cx) {
                    self.first.store((at + 1) % self.all.len(), Ordering::Relaxed);
                    return Poll::Ready(accepted.map(|(stream, peer)| (stream, peer, &self.all[at].1)));
                }
            }
            Poll::Pending
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn clients_of_all_sockets_are_accepted_in_turn() {
        let sockets =
            [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
        let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());
        let mut clients = Vec::new();
        for address in [addresses[0], addresses[0], addresses[1]] {
            clients.push(TcpStream::connect(address).await.unwrap());
        }
        let [first, second] = sockets;
        let (mut sockets, protocol) = (Sockets::default(), Protocol::Amqp(Default::default()));
        sockets.add(vec![first], &Entrance { is_secure: false, protocol: protocol.clone() });
        sockets.add(vec![second], &Entrance { is_secure: true, protocol });
        let mut served = Vec::new();
        for _ in &clients {
            let (stream, _, entrance) = sockets.accept().await.unwrap();
            served.push((stream.local_addr().unwrap(), entrance.is_secure));
        }
        assert_eq!(served, [(addresses[0], false), (addresses[1], true), (addresses[0], false)]);
    }
}
