//! One port for MQTT over TCP and over WebSocket.

use std::{
    io::{Read, Write},
    net::SocketAddr,
    sync::Arc,
};

use amqp_server::{Config, MqttClients, WebSocketClients};
use tokio::net::TcpListener;
use tungstenite::Message;

use crate::{
    Server,
    client10::{socket, websocket_for},
    protocols::rest,
};

/// The CONNECT of MQTT 3.1.1 with a clean session, as guest.
const CONNECT: &[u8] = b"\x10\x1B\0\x04MQTT\x04\xC2\0\0\0\x01c\0\x05guest\0\x05guest";
const ACCEPTED: &[u8] = b"\x20\x02\0\0";
const BAD_LOGIN: &[u8] = b"\x20\x02\0\x04";
const ORIGIN: &str = "https://app.example";

/// Starts a server whose handshake timeout is longer than any test waits.
async fn start(has_websocket: bool, configure: impl FnOnce(&mut Config)) -> (Server, SocketAddr) {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let clients = MqttClients {
        protocol: Arc::new(protocol_mqtt::Config { handshake_timeout_ms: 3_600_000, ..Default::default() }),
        websocket: has_websocket.then(|| Arc::new(WebSocketClients { origins: vec![ORIGIN.to_owned()] })),
    };
    let server = Server::start_as(configure, |listener| listener.and_mqtt(vec![socket], clients, false));
    (server, address)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_client_behind_a_proxy_has_the_address_in_the_header() {
    let (server, address) =
        start(true, |config| config.proxy_protocol_from = vec!["127.0.0.0/8".parse().unwrap()]).await;
    for (client, expected) in [("127.0.0.1", ACCEPTED), ("192.0.2.7", BAD_LOGIN)] {
        let (header, mut answer) = (format!("PROXY TCP4 {client} 127.0.0.1 1 2\r\n"), [0; 4]);
        socket(address, &[header.as_bytes(), CONNECT].concat()).read_exact(&mut answer).unwrap();
        assert_eq!(answer, expected);
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn guest_logs_in_over_websocket_but_not_from_a_web_page() {
    let (server, address) = start(true, |_| {}).await;
    let answer = |subprotocol, origin| {
        let mut socket = websocket_for(subprotocol, socket(address, b""), origin)?;
        socket.send(Message::binary(CONNECT)).unwrap();
        Ok(socket.read().unwrap().into_data())
    };
    assert_eq!(answer("mqttv3.1", None), Ok(ACCEPTED.into()));
    assert_eq!(answer("mqtt", Some(ORIGIN)), Ok(BAD_LOGIN.into()));
    assert_eq!(answer("mqtt", Some("https://other.example")), Err(403_u16));
    assert_eq!(answer("amqp", None), Err(400));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn other_input_is_refused_at_once() {
    for has_websocket in [true, false] {
        let (server, address) = start(has_websocket, |_| {}).await;
        assert_eq!(rest(socket(address, b"\xC0\0")), b"");
        let answer = String::from_utf8(rest(socket(address, b"GET / HTTP/1.1\r\n\r\n"))).unwrap();
        assert_eq!(answer.contains("this port serves MQTT"), has_websocket, "{answer}");
        server.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_end_of_a_blocked_client_is_noticed_behind_its_unread_input() {
    let (server, address) = start(false, |_| {}).await;
    server.broker.set_alarm(Some("low on memory"));
    let mut client = socket(address, CONNECT);
    client.read_exact(&mut [0; 4]).unwrap();

    // More packets than are read ahead, and few enough bytes for the socket's buffer.
    client.write_all(&b"\x30\x04\0\x01tm".repeat(5000)).unwrap();
    client.shutdown(std::net::Shutdown::Write).unwrap();

    assert_eq!(rest(client), b"");
    server.stop().await;
}
