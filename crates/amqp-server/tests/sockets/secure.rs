//! Clients with TLS: what goes through is the same, however much it is and in whichever pieces it comes.
//!
//! Between the client of the other tests and the server stands a relay, which speaks TLS with the server.

use std::{fs, net::SocketAddr, sync::Arc};

use amqp_codec::methods::{basic, connection};
use amqp_server::{Config, SecureClients};
use amqp10_codec::Symbol;
use certs::{Authority, Request};
use telemetry::TaskKind;
use tls::{ClientCertificates, Identity, LoginFrom, Purpose, Settings, VersionMin};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    time::timeout,
};

use crate::{
    Server, TIMEOUT,
    client::{Client, short},
    client10::{Client10, socket},
};

/// The certificates of a server and of a client, both by one authority.
fn identities() -> (Arc<Identity>, Identity) {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new("Test CA").unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::write(path("ca.pem"), authority.certificate()).unwrap();
    let load = |name: &str, request: &Request, purpose| {
        let signed = authority.sign(request).unwrap();
        fs::write(path(name), [signed.certificate, signed.key].concat()).unwrap();
        let settings = Settings {
            certificate: path(name),
            key: path(name),
            others: Vec::new(),
            authorities: Some(path("ca.pem")),
            revoked: Vec::new(),
            version_min: VersionMin::Tls12,
            purpose,
        };
        Identity::load(settings).unwrap()
    };
    let server = load("node", &Request::node("node1"), Purpose::Clients(ClientCertificates::Requested));
    let client = load("client", &Request::client("guest"), Purpose::Peers { is_lenient: false });
    (Arc::new(server), client)
}

/// The mechanisms of AMQP 1.0 on the socket with TLS.
fn mechanisms() -> Vec<Symbol> {
    vec!["EXTERNAL".into(), "PLAIN".into()]
}

/// A server with TLS, and the address of a relay to it.
async fn start() -> (Server, SocketAddr) {
    let (identity, client) = identities();
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let connection = Arc::new(amqp_connection::Config::default());
    let clients = SecureClients { identity, connection, login_from: LoginFrom::CommonName };
    let configure = |config: &mut Config| {
        let connection = Arc::new(amqp10_connection::Config { mechanisms: mechanisms(), ..Default::default() });
        config.amqp10.as_mut().unwrap().secure = Arc::new(protocol_amqp10::Config { connection, ..Default::default() });
    };
    let server = Server::start_as(configure, |listener| listener.and_secure(vec![socket], clients));
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let relayed = relay.local_addr().unwrap();
    telemetry::spawn(TaskKind::Background, "relay", async move {
        let (mut plain, _) = relay.accept().await.unwrap();
        let stream = TcpStream::connect(address).await.unwrap();
        let mut secure = tls::connect(stream, client.client().unwrap(), "node1").await.unwrap();
        // It ends with an error when one side hangs up first.
        copy_bidirectional(&mut plain, &mut secure).await.ok();
    });
    (server, relayed)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_directions_full_at_once_do_not_lock_up() {
    let (server, address) = start().await;
    let mut client = Client::connect(address).await;
    client.declare("q").await;
    client.send(1, &basic::Consume { queue: short("q"), no_ack: true, ..Default::default() });
    client.expect::<basic::ConsumeOk>().await;
    let sizes = [0, 1, 16 * 1024, 1024 * 1024, 3, 300_000, 7 * 1024 * 1024, 0].repeat(6);
    let (mut reader, mut writer) = client.split();
    let publishing = async {
        for (number, size) in (0_u8..).zip(&sizes) {
            writer.publish("q", &vec![number; *size]);
            writer.flush().await;
        }
    };
    let consuming = async {
        for (number, size) in (0_u8..).zip(&sizes) {
            assert_eq!(reader.hear().await.body, vec![number; *size]);
        }
    };
    timeout(TIMEOUT, async { tokio::join!(publishing, consuming) }).await.unwrap();
    server.stop().await;
}

#[tokio::test]
async fn the_end_of_a_connection_reaches_both_sides() {
    let (server, address) = start().await;
    let mut client = Client::connect(address).await;
    client.send(0, &connection::Close { reply_code: 200, ..Default::default() });
    client.expect::<connection::CloseOk>().await;
    assert!(client.is_closed_by_server().await);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn amqp_1_0_has_the_settings_for_tls_on_each_transport() {
    for connect in [Client10::over_tcp, Client10::over_websocket] {
        let (server, address) = start().await;
        assert_eq!(connect(socket(address, b"")).mechanisms(), mechanisms());
        assert_eq!(connect(socket(server.address, b"")).mechanisms(), [Symbol::from("PLAIN")]);
        server.stop().await;
    }
}
