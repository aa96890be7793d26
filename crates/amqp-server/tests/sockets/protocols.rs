//! One port for AMQP 0-9-1, AMQP 1.0 and WebSocket: the first bytes choose.

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpStream},
    sync::Arc,
};

use amqp_server::{Config, WebSocketClients};
use amqp10_codec::{Close, Performative, sasl::Code};
use tungstenite::{Message, WebSocket, protocol::frame::coding::CloseCode};

use crate::{
    Server, TIMEOUT,
    client::Client,
    client10::{Client10, SASL_HEADER, Transport, socket, websocket},
};

const AMQP_0_9_1: &[u8] = b"AMQP\0\0\x09\x01";
const TRANSPORTS: [fn(TcpStream) -> Client10; 2] = [Client10::over_tcp, Client10::over_websocket];

/// Returns all that the server sends until it closes the socket.
pub(crate) fn rest(mut socket: TcpStream) -> Vec<u8> {
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).unwrap();
    answer
}

fn open_websocket(address: SocketAddr) -> Box<WebSocket<TcpStream>> {
    let Transport::Web(socket) = Client10::over_websocket(socket(address, b"")).open().transport else {
        unreachable!("the transport does not change")
    };
    socket
}

/// Skips messages until the server closes the WebSocket.
fn close_code(socket: &mut WebSocket<TcpStream>) -> CloseCode {
    loop {
        if let Message::Close(frame) = socket.read().unwrap() {
            return frame.unwrap().code;
        }
    }
}

fn with_handshake_timeout(config: &mut Config, handshake_timeout_ms: u64) {
    config.connection = Arc::new(amqp_connection::Config { handshake_timeout_ms, ..Default::default() });
    let connection = Arc::new(amqp10_connection::Config { handshake_timeout_ms, ..Default::default() });
    config.amqp10.as_mut().unwrap().plain = Arc::new(protocol_amqp10::Config { connection, ..Default::default() });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_message_goes_through_each_transport_of_the_port_and_back() {
    let server = Server::start(|_| {});
    Client::connect(server.address).await.declare("q").await;
    // A data section of 1 MiB.
    let message: Vec<u8> = b"\0\x53\x75\xB0\0\x10\0\0".iter().copied().chain((0..251).cycle().take(1 << 20)).collect();
    for connect in TRANSPORTS {
        let mut client = connect(socket(server.address, b"")).open();
        assert!(client.round_trip(&message).ends_with(&message));
        client.send(&Close::default());
        while !matches!(client.hear().0, Performative::Close(_)) {}
        match client.transport {
            Transport::Tcp(socket) => assert_eq!(rest(socket), b""),
            Transport::Web(mut socket) => assert_eq!(close_code(&mut socket), CloseCode::Normal),
        }
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn connections_are_listed_with_their_protocols() {
    let server = Server::start(|_| {});
    let _clients =
        (Client::connect(server.address).await, TRANSPORTS.map(|connect| connect(socket(server.address, b"")).open()));
    let mut protocols: Vec<_> = server.broker.clients().iter().map(|client| client.protocol()).collect();
    protocols.sort_unstable();
    assert_eq!(protocols, ["AMQP 0-9-1", "AMQP 1-0", "Web AMQP 1-0"]);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_header_may_come_byte_by_byte() {
    let server = Server::start(|_| {});
    let mut socket = socket(server.address, b"");
    for byte in SASL_HEADER {
        socket.write_all(&[*byte]).unwrap();
        // A round trip of another client lets the server read the byte.
        Client::connect(server.address).await;
    }
    let mut answer = [0; 8];
    socket.read_exact(&mut answer).unwrap();
    assert_eq!(answer, SASL_HEADER);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_unsupported_header_gets_the_nearest_supported_one() {
    let server = Server::start(|_| {});
    for (header, answer) in [
        (&b"AMQP\0\x01\0\0"[..], SASL_HEADER),
        (b"AMQP\x02\x01\0\0", SASL_HEADER),
        (b"AMQP\x01\x01\0\x0A", AMQP_0_9_1),
        (b"AMQP\x01\x01\x08\0", AMQP_0_9_1),
        (b"POST / HTTP/1.1\r\n\r\n", AMQP_0_9_1),
    ] {
        assert_eq!(rest(socket(server.address, header)), answer, "{header:?}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_protocol_that_is_disabled_is_refused_by_amqp_0_9_1() {
    let request = b"GET / HTTP/1.1\r\n\r\n";
    let server = Server::start(|config| config.amqp10.as_mut().unwrap().websocket = None);
    assert_eq!(rest(socket(server.address, request)), AMQP_0_9_1);
    Client10::over_tcp(socket(server.address, b"")).open();
    server.stop().await;
    let server = Server::start(|config| config.amqp10 = None);
    for first in [SASL_HEADER, request] {
        assert_eq!(rest(socket(server.address, first)), AMQP_0_9_1);
    }
    Client::connect(server.address).await;
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_unfinished_opening_ends_with_the_handshake_timeout() {
    let server = Server::start(|config| with_handshake_timeout(config, 50));
    for first in [&b""[..], b"AMQP\x03", b"GET / HTTP/1.1\r\nHost: bro"] {
        assert_eq!(rest(socket(server.address, first)), b"", "{first:?}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_unfinished_opening_ends_when_the_client_leaves_or_the_node_stops() {
    let server = Server::start(|config| {
        with_handshake_timeout(config, 3_600_000);
        config.shutdown_patience = TIMEOUT * 2;
    });
    let openings = [&b""[..], b"AMQP", b"GET / HTTP/1.1\r\n"];
    let _waiting = openings.map(|first| socket(server.address, first));
    for first in openings {
        let socket = socket(server.address, first);
        socket.shutdown(Shutdown::Write).unwrap();
        assert_eq!(rest(socket), b"", "{first:?}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_shutdown_sends_close_on_each_transport() {
    let server = Server::start(|config| config.shutdown_patience = TIMEOUT);
    let clients = TRANSPORTS.map(|connect| connect(socket(server.address, b"")).open());
    server.shutdown.request("test");
    for mut client in clients {
        assert!(matches!(client.hear().0, Performative::Close(Close { error: Some(_) })));
        client.send(&Close::default());
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn behind_a_proxy_each_transport_has_the_address_of_the_header() {
    let server = Server::start(|config| config.proxy_protocol_from = vec!["127.0.0.0/8".parse().unwrap()]);
    for connect in TRANSPORTS {
        // The user guest may come from loopback addresses only.
        for (client, outcome) in [("127.0.0.9", Code::Ok), ("192.0.2.7", Code::Auth)] {
            let header = format!("PROXY TCP4 {client} 127.0.0.1 49152 5672\r\n");
            assert_eq!(connect(socket(server.address, header.as_bytes())).log_in(), outcome);
        }
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_web_page_connects_only_from_a_listed_origin() {
    let status = |server: &Server, origin| websocket(socket(server.address, b""), origin).err();
    let server = Server::start(|_| {});
    assert_eq!([None, Some("https://app.example")].map(|origin| status(&server, origin)), [None, Some(403)]);
    server.stop().await;
    let clients = WebSocketClients { origins: vec!["https://app.example".to_owned()] };
    let server = Server::start(|config| config.amqp10.as_mut().unwrap().websocket = Some(Arc::new(clients)));
    let origins = [None, Some("https://app.example"), Some("https://other.example"), Some("null")];
    assert_eq!(origins.map(|origin| status(&server, origin)), [None, None, Some(403), Some(403)]);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_http_request_that_opens_no_websocket_gets_an_error() {
    let server = Server::start(|_| {});
    let endless = format!("GET / HTTP/1.1\r\nCookie: {}", "a".repeat(100_000));
    for (request, status) in [("GET /api/overview HTTP/1.1\r\n\r\n", "HTTP/1.1 400 "), (&endless, "HTTP/1.1 431 ")] {
        let answer = String::from_utf8(rest(socket(server.address, request.as_bytes()))).unwrap();
        assert!(answer.starts_with(status), "{answer}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_websocket_answers_ping_and_close_and_refuses_text() {
    let server = Server::start(|_| {});
    let mut socket = open_websocket(server.address);
    socket.send(Message::Ping("there?".into())).unwrap();
    assert_eq!(socket.read().unwrap(), Message::Pong("there?".into()));
    socket.close(None).unwrap();
    assert_eq!(close_code(&mut socket), CloseCode::Normal);
    let mut socket = open_websocket(server.address);
    socket.send(Message::text("hello")).unwrap();
    assert_eq!(close_code(&mut socket), CloseCode::Unsupported);
    server.stop().await;
}
