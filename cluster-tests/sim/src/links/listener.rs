//! Serves AMQP 0-9-1 on the simulated network. It takes the place of `amqp-server`, which needs real sockets.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use broker_core::{Broker, ProtocolConnection};
use bytes::BytesMut;
use protocol_amqp091::AmqpConnection;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout_at},
};
use turmoil::net::{TcpListener, TcpStream};

use crate::client::now;

const PORT: u16 = 5672;
const READ_BYTES: usize = 16 * 1024;
/// The longest time between two checks of a connection's timers.
const TICK: Duration = Duration::from_millis(200);
/// The time for which a connection's last requests are carried out after its socket has closed.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn run(broker: Arc<Broker>) {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await.expect("a new process has no listener");
    loop {
        let (socket, peer) = listener.accept().await.expect("a simulated listener does not fail");
        // Links log in as guest, who may connect only from a loopback address.
        let [peer, local] = [peer.port(), PORT].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let connection = AmqpConnection::new(&broker, Arc::default(), peer, local, now());
        tokio::task::spawn_local(serve(connection, socket));
    }
}

async fn serve(mut connection: AmqpConnection, socket: TcpStream) {
    let result = exchange(&mut connection, socket).await;
    connection.disconnect();
    connection.log_end(result.err().as_ref());
    connection.flush(now());
    let mailbox = Arc::clone(connection.client().mailbox());
    let deadline = Instant::now() + FINISH_TIMEOUT;
    while !connection.is_finished() && timeout_at(deadline, mailbox.arrived()).await.is_ok() {
        connection.on_mail();
        connection.flush(now());
    }
}

async fn exchange(connection: &mut AmqpConnection, mut socket: TcpStream) -> io::Result<()> {
    let mailbox = Arc::clone(connection.client().mailbox());
    let mut input = BytesMut::new();
    while !connection.is_closed() {
        input.reserve(READ_BYTES);
        tokio::select! {
            count = socket.read_buf(&mut input), if connection.wants_input() => {
                let is_end = count? == 0;
                connection.receive(now(), &mut input, is_end);
                if is_end {
                    break;
                }
            }
            () = mailbox.arrived() => connection.on_mail(),
            () = sleep(TICK) => {}
        }
        connection.on_timeout(now());
        write(connection, &mut socket).await?;
    }
    Ok(())
}

/// Writes until the connection has no output. Each write may make room for more deliveries.
async fn write(connection: &mut AmqpConnection, socket: &mut TcpStream) -> io::Result<()> {
    loop {
        connection.flush(now());
        let mut pieces = Vec::new();
        connection.transmit(&mut pieces);
        if pieces.is_empty() {
            return Ok(());
        }
        socket.write_all(&pieces.concat()).await?;
    }
}
