//! Ports for the tests that start the real binary.

use std::net::Ipv4Addr;

use tokio::net::TcpSocket;

/// Returns a loopback port that stays reserved until the tests end, also while its node is down.
///
/// A socket that is bound but does not listen keeps the system from giving the port to anybody else. A node can still listen there,
/// since both set `SO_REUSEADDR`.
pub(crate) fn reserve_port() -> u16 {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let port = socket.local_addr().unwrap().port();
    std::mem::forget(socket);
    port
}
