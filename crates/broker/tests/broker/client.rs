//! A client that speaks to the broker through frames, without sockets.

use std::{
    collections::VecDeque,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use amqp_codec::{
    BasicProperties, EncodeMethod, ReplyCode,
    content::{Content, encode_message},
    frame,
    methods::{Method, basic, channel, confirm, connection, queue},
};
use amqp_connection::Connection;
use broker_core::{Broker, Secured};
use bytes::{Bytes, BytesMut};
use protocol_amqp091::ConnectionHandler;
use test_support::{Expected, Inbox};
pub(crate) use test_support::{Heard, short};
use types::{FieldTable, FieldValue, ShortStr, Timestamp};

/// How long an answer may take before a test fails. The fake groups check all their invariants after each command,
/// unoptimised and on the test's own thread, which takes tens of seconds in the largest tests.
const PATIENCE: Duration = Duration::from_secs(180);
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A client and the server side of its connection.
pub(crate) struct Client {
    pub(crate) connection: Connection,
    /// Boxed, so that the futures of tests with several clients stay small.
    pub(crate) handler: Box<ConnectionHandler>,
    input: BytesMut,
    inbox: Inbox,
    heard: VecDeque<Heard>,
}

impl Client {
    /// A client that is connected to `/` as guest, with channel 1 open.
    pub(crate) async fn connect(broker: &Arc<Broker>) -> Client {
        let mut client = Client::log_in(broker, "guest", "guest", LOOPBACK).await;
        client.open_vhost("/").await;
        client.open_channel(1).await;
        client
    }

    /// The same for a client that says this of itself.
    pub(crate) async fn connect_as(broker: &Arc<Broker>, properties: &[(&str, &str)]) -> Client {
        let text = |text: &str| FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes()));
        let properties = properties.iter().map(|(name, value)| (short(name), text(value))).collect();
        let mut client = Client::start_with(broker, "PLAIN", "\0guest\0guest", LOOPBACK, properties).await;
        client.tune().await;
        client.open_vhost("/").await;
        client.open_channel(1).await;
        client
    }

    /// A client that has sent its credentials, and has answered `connection.tune` if that came.
    pub(crate) async fn log_in(broker: &Arc<Broker>, user: &str, password: &str, from: IpAddr) -> Client {
        let mut client = Client::start(broker, "PLAIN", &format!("\0{user}\0{password}"), from).await;
        client.tune().await;
        client
    }

    /// A client that has named a mechanism, with its first response. All mechanisms are offered.
    pub(crate) async fn start(broker: &Arc<Broker>, mechanism: &str, response: &str, from: IpAddr) -> Client {
        Client::start_with(broker, mechanism, response, from, Vec::new()).await
    }

    /// A client with TLS that has named a mechanism without a response.
    pub(crate) async fn start_secured(broker: &Arc<Broker>, mechanism: &str, secured: Secured, from: IpAddr) -> Client {
        let mut client = Client::new(broker, from);
        client.handler.secured(secured);
        client.begin(mechanism, "", Vec::new()).await;
        client
    }

    /// The same, with client properties beside the capabilities.
    async fn start_with(
        broker: &Arc<Broker>,
        mechanism: &str,
        response: &str,
        from: IpAddr,
        properties: Vec<(ShortStr, FieldValue)>,
    ) -> Client {
        let mut client = Client::new(broker, from);
        client.begin(mechanism, response, properties).await;
        client
    }

    fn new(broker: &Arc<Broker>, from: IpAddr) -> Client {
        let mechanisms = auth::Mechanism::ALL.map(auth::Mechanism::as_str).join(" ");
        let config = Arc::new(amqp_connection::Config { mechanisms, ..amqp_connection::Config::default() });
        Client {
            connection: Connection::new(config, Timestamp(0)),
            handler: Box::new(ConnectionHandler::new(broker, from)),
            input: BytesMut::new(),
            inbox: Inbox::new(0),
            heard: VecDeque::new(),
        }
    }

    async fn begin(&mut self, mechanism: &str, response: &str, properties: Vec<(ShortStr, FieldValue)>) {
        let client = self;
        client.input.extend_from_slice(b"AMQP\0\0\x09\x01");
        client.work();
        client.expect::<connection::Start>().await;
        let mut capabilities = FieldTable::default();
        for name in ["consumer_cancel_notify", "authentication_failure_close", "connection.blocked", "basic.nack"] {
            capabilities.push(short(name), FieldValue::Bool(true));
        }
        let mut client_properties = FieldTable(properties);
        client_properties.push(short("capabilities"), FieldValue::Table(capabilities));
        client.send(
            0,
            connection::StartOk {
                client_properties,
                mechanism: short(mechanism),
                response: Bytes::copy_from_slice(response.as_bytes()),
                locale: short("en_US"),
            },
        );
    }

    /// Answers `connection.tune` if that comes.
    pub(crate) async fn tune(&mut self) {
        let answer = self.hear().await;
        if let Method::ConnectionTune(connection::Tune { channel_max, frame_max, .. }) = answer.method {
            self.send(0, connection::TuneOk { channel_max, frame_max, heartbeat: 0 });
        } else {
            self.heard.push_front(answer);
        }
    }

    pub(crate) async fn open_vhost(&mut self, vhost: &str) {
        self.send(0, connection::Open { virtual_host: short(vhost) });
        self.expect::<connection::OpenOk>().await;
    }

    pub(crate) async fn open_channel(&mut self, channel: u16) {
        self.send(channel, channel::Open {});
        self.expect::<channel::OpenOk>().await;
    }

    /// Sends a method.
    pub(crate) fn send(&mut self, channel: u16, method: impl EncodeMethod) {
        frame::encode_method(&mut self.input, channel, &method);
        self.work();
    }

    /// Appends a method without having it acted on: it is sent together with the next.
    pub(crate) fn batch(&mut self, channel: u16, method: impl EncodeMethod) {
        frame::encode_method(&mut self.input, channel, &method);
    }

    /// Publishes a message on channel 1.
    pub(crate) fn publish(&mut self, exchange: &str, routing_key: &str, body: &str) {
        self.publish_with(exchange, routing_key, false, &BasicProperties::default(), body);
        self.work();
    }

    /// Appends a publish without having it acted on.
    pub(crate) fn batch_publish(&mut self, exchange: &str, routing_key: &str, body: &str) {
        self.publish_with(exchange, routing_key, false, &BasicProperties::default(), body);
    }

    /// Publishes a message on channel 1 that is to come back when no queue takes it.
    pub(crate) fn publish_mandatory(&mut self, exchange: &str, routing_key: &str, body: &str) {
        self.publish_with(exchange, routing_key, true, &BasicProperties::default(), body);
        self.work();
    }

    /// Appends a publish on channel 1 without having it acted on.
    pub(crate) fn publish_with(
        &mut self,
        exchange: &str,
        routing_key: &str,
        mandatory: bool,
        properties: &BasicProperties,
        body: &str,
    ) {
        let publish =
            basic::Publish { exchange: short(exchange), routing_key: short(routing_key), mandatory, immediate: false };
        let content = Content { properties: &properties.to_bytes(), body: &[body] };
        encode_message(&mut self.input, 1, 0, &publish, &content);
    }

    /// Has the server act on what was sent, and hears what it says at once.
    pub(crate) fn work(&mut self) {
        self.connection.handle_bytes(Timestamp(1), &mut self.input);
        self.act();
        self.handler.flush(&mut self.connection);
        self.listen();
    }

    /// The same, but the server takes the connection for idle before it submits what it has gathered.
    pub(crate) fn work_trimmed(&mut self) {
        self.connection.handle_bytes(Timestamp(1), &mut self.input);
        self.act();
        self.handler.trim();
        self.handler.flush(&mut self.connection);
        self.listen();
    }

    /// Has the server act on its mail.
    pub(crate) fn take_mail(&mut self) {
        self.handler.on_mail(&mut self.connection);
        self.act();
        self.handler.flush(&mut self.connection);
        self.listen();
    }

    /// The next thing that the server says.
    pub(crate) async fn hear(&mut self) -> Heard {
        let mailbox = self.handler.mailbox();
        loop {
            self.take_mail();
            if let Some(heard) = self.heard.pop_front() {
                return heard;
            }
            tokio::time::timeout(PATIENCE, mailbox.arrived()).await.expect("the server says nothing");
        }
    }

    /// Waits until the server has mail, and acts on it.
    pub(crate) async fn mail(&mut self) {
        let mailbox = self.handler.mailbox();
        tokio::time::timeout(PATIENCE, mailbox.arrived()).await.expect("no mail comes");
        self.take_mail();
    }

    /// What the server has said, when nothing more is on its way.
    pub(crate) async fn heard_so_far(&mut self) -> Vec<Heard> {
        // Proposals run as tasks of this thread's runtime and need nothing but their turns.
        for _ in 0..20 {
            tokio::task::yield_now().await;
            self.take_mail();
        }
        self.heard.drain(..).collect()
    }

    /// The next thing that the server says, which must be that method.
    pub(crate) async fn expect<M: Expected>(&mut self) -> M {
        self.hear().await.expect()
    }

    /// Expects that the channel is closed, with code and text.
    pub(crate) async fn expect_channel_error(&mut self, code: ReplyCode, text: &str) {
        let close = self.expect::<channel::Close>().await;
        assert_eq!(close.reply_text, code.reply_text(text));
        assert_eq!(close.reply_code, code.code());
    }

    /// Expects that the connection is closed, with code and text.
    pub(crate) async fn expect_connection_error(&mut self, code: ReplyCode, text: &str) {
        let close = self.expect::<connection::Close>().await;
        assert_eq!(close.reply_text, code.reply_text(text));
        assert_eq!(close.reply_code, code.code());
    }

    /// Expects a delivery.
    pub(crate) async fn expect_delivery(&mut self) -> (basic::Deliver, String) {
        let heard = self.hear().await;
        let Method::BasicDeliver(deliver) = heard.method else { panic!("instead of a delivery: {:?}", heard.method) };
        (deliver, String::from_utf8(heard.body.to_vec()).unwrap())
    }

    /// Declares a durable queue.
    pub(crate) async fn declare(&mut self, name: &str) -> queue::DeclareOk {
        self.send(1, queue::Declare { queue: short(name), durable: true, ..queue::Declare::default() });
        self.expect::<queue::DeclareOk>().await
    }

    /// Begins a consumer on channel 1.
    pub(crate) async fn consume(&mut self, queue: &str, tag: &str) {
        self.send(1, consume(queue, tag));
        self.expect::<basic::ConsumeOk>().await;
    }

    /// Sets the prefetch of channel 1.
    pub(crate) async fn qos(&mut self, prefetch_count: u16, global: bool) {
        self.send(1, basic::Qos { prefetch_size: 0, prefetch_count, global });
        self.expect::<basic::QosOk>().await;
    }

    /// Puts channel 1 into confirm mode.
    pub(crate) async fn select_confirms(&mut self) {
        self.send(1, confirm::Select { no_wait: false });
        self.expect::<confirm::SelectOk>().await;
    }

    pub(crate) fn ack(&mut self, delivery_tag: u64, multiple: bool) {
        self.send(1, basic::Ack { delivery_tag, multiple });
    }

    /// The client's socket is gone.
    pub(crate) fn hang_up(&mut self) {
        self.connection.handle_eof();
        self.act();
        self.handler.flush(&mut self.connection);
    }

    fn act(&mut self) {
        while let Some(event) = self.connection.poll_event() {
            self.handler.on_event(&mut self.connection, event);
        }
    }

    fn listen(&mut self) {
        let mut pieces = Vec::new();
        self.connection.poll_transmit(&mut pieces);
        for piece in pieces {
            self.inbox.bytes.extend_from_slice(&piece);
        }
        self.heard.extend(std::iter::from_fn(|| self.inbox.take()));
    }
}

/// `basic.consume` of that queue under that tag.
pub(crate) fn consume(queue: &str, tag: &str) -> basic::Consume {
    basic::Consume { queue: short(queue), consumer_tag: short(tag), ..basic::Consume::default() }
}
