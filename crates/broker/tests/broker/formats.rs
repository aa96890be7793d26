//! Messages keep the format that they were published in, and are converted for the consumers of another protocol. A
//! protocol without frames stands for one whose messages are in AMQP 1.0.

use std::{collections::VecDeque, net::SocketAddr, sync::Arc, time::Duration};

use broker_core::{
    Broker, ClientEvent, Connection, Delivery, Failure, LoginProtocol, Protocol, ProtocolLabel, Response, SessionStats,
    listing::Tuning,
    request::{Call, Get, Publish, Request, RequestKind, Subscribe},
};
use bytes::Bytes;
use message::{BasicProperties, Format, View};
use queue::DeathReason;
use routing::Properties;
use types::{FieldTable, FieldValue, MessageRecord, QueueId, SeqRange, ShortStr};

use crate::{
    client::{Client, short},
    dead_letter::{declare_with, died, tell},
    fake::Fake,
};

const TIMEOUT: Duration = Duration::from_secs(180);

/// The annotation `x-cc` with the routing key `copy`.
const HEAD: &[u8] = b"\0\x53\x72\xc1\x10\x02\xa3\x04x-cc\xc0\x07\x01\xa1\x04copy";
/// The message id 7 as a ulong, which a conversion would turn into a string, and the data `hi`.
const BARE: &[u8] = b"\0\x53\x73\xc0\x03\x01\x53\x07\0\x53\x75\xa0\x02hi";

#[derive(Debug, PartialEq)]
enum Outcome {
    Done,
    Message(MessageRecord),
    Failed(String),
}

#[derive(Default)]
struct Outcomes(VecDeque<Outcome>);

/// A client with one session, whose messages are in AMQP 1.0.
struct Amqp10Client {
    connection: Box<Connection>,
    outcomes: Outcomes,
}

impl Protocol for Outcomes {
    const FORMAT: Format = Format::Amqp10;

    fn client_event(&mut self, event: ClientEvent) {
        if matches!(event, ClientEvent::LoggedIn | ClientEvent::Opened) {
            self.0.push_back(Outcome::Done);
        }
    }

    fn deliver(&mut self, _: u16, _: &ShortStr, delivery: Delivery) {
        self.0.push_back(Outcome::Message(delivery.message));
    }

    fn fetched(&mut self, _: u16, delivery: Delivery, _: Bytes, _: u64) {
        self.0.push_back(Outcome::Message(delivery.message));
    }

    fn confirm(&mut self, _: u16, _: SeqRange, is_accepted: bool) {
        assert!(is_accepted);
        self.0.push_back(Outcome::Done);
    }

    fn fail(&mut self, _: u16, failure: &Failure, _: Option<RequestKind>) {
        self.0.push_back(Outcome::Failed(failure.to_string()));
    }

    fn unsent_bytes(&self) -> usize {
        0
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        None
    }

    fn respond(&mut self, _: u16, _: Response) {}
    fn return_message(&mut self, _: u16, _: &Publish) {}
    fn consumer_ended(&mut self, _: u16, _: &ShortStr) {}
    fn consumer_timed_out(&mut self, _: u16, _: &ShortStr, _: u64) {}
    fn drained(&mut self, _: u16) {}
    fn released(&mut self) {}
}

impl Amqp10Client {
    async fn connect(broker: &Arc<Broker>) -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let label = ProtocolLabel { name: "test", counted_as: LoginProtocol::Amqp };
        let connection = Box::new(Connection::new(broker_core::Client::new(broker, label, address, address)));
        let mut client = Amqp10Client { connection, outcomes: Outcomes::default() };
        client.connection.client_mut().log_in(&short("PLAIN"), &Bytes::from("\0guest\0guest"), &FieldTable::default());
        assert_eq!(client.next().await, Outcome::Done);
        client.connection.client_mut().open(&short("/"), Tuning::default());
        assert_eq!(client.next().await, Outcome::Done);
        client.connection.open_session(1).unwrap();
        client
    }

    /// Publishes the session's only message through the default exchange.
    async fn publish(&mut self, queue: &str, head: &'static [u8], bare: &'static [u8]) -> Outcome {
        let publish = Publish {
            exchange: ShortStr::EMPTY,
            routing_key: short(queue),
            mandatory: false,
            format: Format::Amqp10,
            properties: Bytes::from_static(head),
            body: Bytes::from_static(bare).into(),
            confirm_seq: Some(1),
            transactional: false,
            forward: None,
        };
        self.connection.request(&mut self.outcomes, 1, Request::Publish(publish));
        self.next().await
    }

    async fn message_of(&mut self, call: Call) -> MessageRecord {
        self.connection.request(&mut self.outcomes, 1, Request::Call(call));
        match self.next().await {
            Outcome::Message(message) => message,
            other => panic!("instead of a message: {other:?}"),
        }
    }

    async fn next(&mut self) -> Outcome {
        let mailbox = Arc::clone(self.connection.client().mailbox());
        loop {
            self.connection.on_mail(&mut self.outcomes);
            self.connection.on_client_events(&mut self.outcomes);
            self.connection.flush(&mut self.outcomes);
            if let Some(outcome) = self.outcomes.0.pop_front() {
                return outcome;
            }
            tokio::time::timeout(TIMEOUT, mailbox.arrived()).await.expect("the broker has no result");
        }
    }
}

fn subscribe(queue: &str, arguments: FieldTable) -> Call {
    Call::Subscribe(Subscribe { queue: short(queue), consumer_tag: short("c"), arguments, ..Subscribe::default() })
}

fn get(queue: &str) -> Call {
    Call::Get(Get { queue: short(queue), no_ack: true })
}

fn view(message: &MessageRecord) -> View<'_> {
    View::new(Format::Amqp10, &message.properties, std::slice::from_ref(&message.body))
}

async fn declare(broker: &Arc<Broker>, name: &str, arguments: &[(&str, &'static str)]) -> QueueId {
    let arguments = arguments.iter().map(|(name, value)| (*name, FieldValue::LongStr((*value).into()))).collect();
    declare_with(&mut Client::connect(broker).await, name, arguments).await;
    broker.read_metadata().queue_for(&short("/"), &short(name), Default::default()).unwrap().id
}

#[tokio::test(start_paused = true)]
async fn a_message_is_routed_by_its_annotations_and_only_converted_for_another_protocol() {
    let (_fake, broker) = Fake::start();
    declare(&broker, "q", &[]).await;
    let copy = declare(&broker, "copy", &[]).await;
    let mut client = Amqp10Client::connect(&broker).await;
    assert_eq!(client.publish("q", HEAD, BARE).await, Outcome::Done);
    let message = client.message_of(subscribe("q", FieldTable::default())).await;
    assert_eq!((&message.properties[..], &message.body[..]), (HEAD, BARE));
    assert_eq!(broker.look_at(copy, 0, 1, 1000).await.unwrap().messages[0].body, "hi");

    let mut other = Client::connect(&broker).await;
    other.consume("copy", "c").await;
    let heard = other.hear().await;
    assert_eq!((heard.properties.message_id, heard.body), (Some(short("7")), Bytes::from("hi")));
}

#[tokio::test(start_paused = true)]
async fn a_message_of_amqp_091_is_converted_when_it_is_fetched_or_delivered_with_its_sender() {
    let (_fake, broker) = Fake::start();
    declare(&broker, "q", &[]).await;
    let mut other = Client::connect(&broker).await;
    let forged = FieldTable(vec![(short("x-sender"), FieldValue::LongStr("admin".into()))]);
    let properties = BasicProperties { headers: Some(forged), ..BasicProperties::default() };
    for body in ["first", "second"] {
        other.publish_with("", "q", false, &properties, body);
    }
    other.work();

    let mut client = Amqp10Client::connect(&broker).await;
    assert!(client.message_of(get("q")).await.body.ends_with(b"\0\x53\x75\xa0\x05first"));
    let arguments = FieldTable(vec![(short("x-sender-identity"), FieldValue::LongStr("headers".into()))]);
    let message = client.message_of(subscribe("q", arguments)).await;
    assert_eq!(view(&message).payload().to_vec(), ["second"]);
    assert!(view(&message).header(b"x-sender-auth").is_some());
    assert_ne!(view(&message).header(b"x-sender"), Some(FieldValue::LongStr("admin".into())));
}

#[tokio::test(start_paused = true)]
async fn a_moved_message_keeps_its_bytes() {
    let (_fake, broker) = Fake::start();
    let from = declare(&broker, "from", &[]).await;
    let to = declare(&broker, "to", &[]).await;
    let mut client = Amqp10Client::connect(&broker).await;
    assert_eq!(client.publish("from", HEAD, BARE).await, Outcome::Done);
    assert_eq!(broker.move_messages(from, to, None).await.unwrap().messages, 1);
    let message = client.message_of(get("to")).await;
    assert_eq!((&message.properties[..], &message.body[..]), (HEAD, BARE));
}

#[tokio::test(start_paused = true)]
async fn a_dead_letter_keeps_its_bare_message() {
    let (fake, broker) = Fake::start();
    declare(&broker, "dead", &[]).await;
    let source = declare(&broker, "q", &[("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "dead")]).await;
    let mut client = Amqp10Client::connect(&broker).await;
    assert_eq!(client.publish("q", HEAD, BARE).await, Outcome::Done);
    let record = fake.log().into_iter().find_map(|chunk| chunk.blob.record(0).ok()).unwrap();
    tell(&broker, source, vec![(died(1, DeathReason::Rejected, "q", "").0, record)]);
    let message = client.message_of(subscribe("dead", FieldTable::default())).await;
    assert_eq!(message.body, BARE);
    assert_eq!(view(&message).header(b"x-first-death-queue"), Some(FieldValue::LongStr("q".into())));
}

#[tokio::test(start_paused = true)]
async fn the_user_id_of_another_is_refused() {
    let (_fake, broker) = Fake::start();
    declare(&broker, "q", &[]).await;
    let mut client = Amqp10Client::connect(&broker).await;
    let outcome = client.publish("q", b"", b"\0\x53\x73\xc0\x07\x02\x40\xa0\x03ann\0\x53\x75\xa0\x02hi").await;
    assert!(matches!(&outcome, Outcome::Failed(text) if text.contains("'ann'")), "{outcome:?}");
}
