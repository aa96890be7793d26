//! Closes a socket so that the client still receives the last bytes.
//!
//! When a socket is closed while unread bytes lie in it, TCP resets the connection, and the client may lose what was
//! sent to it last. Many clients go on writing for a moment after a close, their own or the server's. So the server
//! closes only its sending side, and reads and drops what the client still sends until the client closes, too.

use std::{io, net, time::Duration};

use socket2::SockRef;
use telemetry::Shutdown;
use tokio::{io::Interest, net::TcpStream, task::yield_now};

/// How much is read at a time. It is read to the thread's stack, so that a connection that ends holds no buffer. Unit:
/// bytes.
const SCRAP_BYTES: usize = 16 * 1024;
/// How many reads are made before the task yields.
const READS_MAX: usize = 16;

/// Whether the client has sent more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rest {
    /// Nothing more has arrived so far.
    None,
    /// More has arrived already.
    Some,
    /// The client has closed its side, or the socket is broken.
    End,
}

/// Closes the sending side of the socket, and the whole socket when the client has closed its side or `limit` is
/// over. A node that stops does not wait.
pub(crate) async fn close(stream: TcpStream, limit: Duration, shutdown: &Shutdown) {
    if SockRef::from(&stream).shutdown(net::Shutdown::Write).is_err() {
        return;
    }
    tokio::select! {
        () = ignore(&stream) => {}
        () = tokio::time::sleep(limit) => {}
        () = shutdown.triggered() => {
            drop_unread(&stream);
        }
    }
}

/// Waits until the client closes its side or sends more, such as the end of TLS, for `limit` at most. A node that stops does not wait.
pub(crate) async fn await_client(stream: &TcpStream, limit: Duration, shutdown: &Shutdown) {
    let mut byte = [0];
    tokio::select! {
        _ = stream.peek(&mut byte) => {}
        () = tokio::time::sleep(limit) => {}
        () = shutdown.triggered() => {}
    }
}

/// Drops what the client sends until it closes its side.
async fn ignore(stream: &TcpStream) {
    loop {
        match drop_unread(stream) {
            Rest::None => {
                if stream.ready(Interest::READABLE).await.is_err() {
                    return;
                }
            }
            Rest::Some => yield_now().await,
            Rest::End => return,
        }
    }
}

fn drop_unread(stream: &TcpStream) -> Rest {
    let mut scrap = [0; SCRAP_BYTES];
    for _ in 0..READS_MAX {
        match stream.try_read(&mut scrap) {
            Ok(0) => return Rest::End,
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Rest::None,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => return Rest::End,
        }
    }
    Rest::Some
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
        time::timeout,
    };

    use super::*;

    const LONG: Duration = Duration::from_secs(30);
    const FOR_EVER: Duration = Duration::from_secs(365 * 24 * 3600);

    /// A client's socket and the server's.
    async fn connected() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn a_client_that_writes_on_reads_the_last_words() {
        let (mut client, mut server) = connected().await;
        client.write_all(&[7; 100_000]).await.unwrap();
        server.write_all(b"bye").await.unwrap();
        let shutdown = Shutdown::new();
        let talking = async {
            // Far more than the buffers of both sockets.
            for _ in 0..200 {
                client.write_all(&[7; 100_000]).await.unwrap();
            }
            let mut heard = Vec::new();
            client.read_to_end(&mut heard).await.unwrap();
            drop(client);
            heard
        };
        let both = async { tokio::join!(close(server, FOR_EVER, &shutdown), talking) };
        assert_eq!(timeout(LONG, both).await.unwrap().1, b"bye");
    }

    #[tokio::test]
    async fn a_client_that_does_not_close_is_left_after_the_timeout() {
        let (mut client, server) = connected().await;
        timeout(LONG, close(server, Duration::from_millis(1), &Shutdown::new())).await.unwrap();
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn a_node_that_stops_waits_for_nobody() {
        let (client, server) = connected().await;
        let shutdown = Shutdown::new();
        shutdown.request("test");
        timeout(LONG, close(server, FOR_EVER, &shutdown)).await.unwrap();
        drop(client);
    }
}
