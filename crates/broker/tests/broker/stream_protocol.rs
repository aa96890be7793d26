//! The stream protocol, over the fake groups.
//!
//! Tests run with a paused clock, which only advances when all tasks wait. A timeout therefore takes no time, and shows
//! that nothing more is on its way.

mod bad_frames;
mod groups;
mod handshake;
mod listing;
mod lost_answers;
mod offsets;
mod publish;
mod rights;
mod server;
mod subscribe;
mod topology;

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use capabilities::DataFormat;
use metadata::{Command, Permissions, PutUser, SetPermissions};
use test_streams::{Chunk, Code, Entry, Error, Frame, Request, Start};

use self::server::Link;
use crate::{
    client::short,
    fake::{Fake, password},
};

type Client = test_streams::Client<Link>;

/// The stream that [`start`] creates.
const STREAM: &str = "s";
/// The time after which a client concludes that the server has nothing to send.
const QUIET: Duration = Duration::from_secs(1);

/// The formats in which a node serves.
const FORMATS: [DataFormat; 2] = [DataFormat::PREVIOUS, DataFormat::LATEST];

/// Starts a broker with an empty stream, and connects to it.
async fn start() -> (Arc<Fake>, Arc<Broker>, Client) {
    start_in(DataFormat::LATEST).await
}

async fn start_in(format: DataFormat) -> (Arc<Fake>, Arc<Broker>, Client) {
    let (fake, broker) = Fake::start_in(format);
    let mut client = connect(&broker).await;
    client.call(Request::Create { stream: STREAM, arguments: &[] }).await.unwrap();
    (fake, broker, client)
}

async fn connect(broker: &Arc<Broker>) -> Client {
    Client::connect(Link::open(broker)).await.unwrap()
}

/// Gives the user `app` these patterns for configure, write and read.
fn permit(fake: &Fake, [configure, write, read]: [&str; 3]) {
    let permissions = Permissions { configure: configure.into(), write: write.into(), read: read.into() };
    fake.change(Command::SetPermissions(SetPermissions { user: short("app"), vhost: short("/"), permissions }));
}

/// Creates the user `app` with these permissions, and connects as that user.
async fn connect_app(fake: &Fake, broker: &Arc<Broker>, patterns: [&str; 3]) -> Client {
    fake.change(Command::PutUser(PutUser { user: short("app"), password: Some(password("pw")), tags: vec![] }));
    permit(fake, patterns);
    let mut client = Client::new(Link::open(broker));
    client.log_in("app", "pw").await.unwrap();
    client.call(Request::Open { vhost: "/" }).await.unwrap();
    client
}

/// Returns the code of a request's response.
async fn code(client: &mut Client, request: Request<'_>) -> Code {
    match client.call(request).await {
        Ok(_) => Code::Ok,
        Err(Error::Refused(code)) => code,
        Err(error) => panic!("{request:?}: {error}"),
    }
}

async fn expect_nothing(client: &mut Client) {
    assert_eq!(client.receive(QUIET).await, Ok(None));
}

/// Expects the `MetadataUpdate` that ends the client's publishers and subscriptions of a stream.
async fn expect_unavailable(client: &mut Client, stream: &str) {
    assert_eq!(client.expect().await, Err(Error::StreamUnavailable(stream.to_owned())));
}

/// Declares publisher 0.
async fn declare_publisher(client: &mut Client, name: &str) {
    client.call(Request::DeclarePublisher { id: 0, name, stream: STREAM }).await.unwrap();
}

/// Sends one frame of publisher 0, in which each message has its publishing id as its body.
fn send(client: &mut Client, ids: &[u64]) {
    let entries: Vec<_> = ids.iter().map(|id| Entry::new(*id, &id.to_string())).collect();
    client.send(Request::Publish { publisher: 0, entries: &entries }).unwrap();
}

async fn expect_confirm(client: &mut Client, ids: &[u64]) {
    assert_eq!(client.expect().await, Ok(Frame::PublishConfirm { publisher: 0, ids: ids.to_vec() }));
}

/// Publishes each of these batches from another connection.
async fn publish(broker: &Arc<Broker>, batches: &[&[u64]]) {
    let mut client = connect(broker).await;
    declare_publisher(&mut client, "").await;
    for ids in batches {
        send(&mut client, ids);
        expect_confirm(&mut client, ids).await;
    }
}

/// Returns the request for subscription 0.
const fn subscription<'a>(start: Start, credit: u16, properties: &'a [(&'a str, &'a str)]) -> Request<'a> {
    Request::Subscribe { id: 0, stream: STREAM, start, credit, properties }
}

/// Returns all chunks that are on their way.
async fn chunks(client: &mut Client) -> Vec<Chunk> {
    let mut chunks = Vec::new();
    while let Some(frame) = client.receive(QUIET).await.unwrap() {
        let Frame::Deliver(chunk) = frame else { panic!("instead of a chunk: {frame:?}") };
        chunks.push(chunk);
    }
    chunks
}

/// Returns all messages that are on their way, as `offset=body` with spaces between them.
async fn messages(client: &mut Client) -> String {
    let chunks = chunks(client).await;
    let messages = chunks.iter().flat_map(Chunk::messages).map(|(offset, body)| format!("{offset}={body}"));
    messages.collect::<Vec<_>>().join(" ")
}

/// Returns the whole stream as [`messages`] does.
async fn content(broker: &Arc<Broker>) -> String {
    let mut client = connect(broker).await;
    client.call(subscription(Start::First, 100, &[])).await.unwrap();
    messages(&mut client).await
}
