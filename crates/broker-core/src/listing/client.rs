//! What the task of each connection notes of it, once per batch, so that anybody can read it at any moment without
//! asking the task.
//!
//! The task is the only one that writes, but for rates: these are taken when [`Client::measure`] is called, which is to
//! be every few seconds.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use metadata::{ConnectionId, Machine};
use parking_lot::Mutex;
use replication::clock;
use types::{FieldTable, NodeId, ShortStr, Timestamp};

use super::{
    Connection, ConnectionState, LinkSession, LiveChannel, Tuning, connection_name, decoded, past::Past,
    streams::LiveStreams,
};
use crate::{Secured, statistics::Activity};

/// What is told of a client that has not logged in.
static NOTHING: ShortStr = ShortStr::EMPTY;

/// A connection, as it is known at any moment.
#[derive(Debug)]
pub struct Client {
    id: ConnectionId,
    peer: SocketAddr,
    local: SocketAddr,
    connected_at: Timestamp,
    login: OnceLock<Login>,
    /// Set for a connection without a socket.
    direct_name: OnceLock<Box<str>>,
    protocol: Mutex<&'static str>,
    pub(super) streams: Mutex<LiveStreams>,
    link_sessions: Mutex<Arc<[LinkSession]>>,
    secured: OnceLock<Arc<Secured>>,
    is_over: AtomicBool,
    has_published: AtomicBool,
    is_held_back: AtomicBool,
    is_blocked: AtomicBool,
    /// Boxed, since few connections are ever blocked.
    block_reason: Mutex<Option<Box<ShortStr>>>,
    pub(crate) holdings: Arc<crate::holdings::Holdings>,
    received: Direction,
    sent: Direction,
    unsent_bytes: AtomicU64,
    channels: Mutex<BTreeMap<u16, Box<LiveChannel>>>,
    past: Mutex<Past<[u64; 2]>>,
    past_of_channels: Mutex<BTreeMap<u16, Past<Activity>>>,
}

/// What is known of a client since its virtual host is open.
#[derive(Clone, Debug)]
pub(crate) struct Login {
    pub(crate) user: ShortStr,
    pub(crate) vhost: ShortStr,
    pub(crate) mechanism: ShortStr,
    /// Encoded.
    pub(crate) properties: Bytes,
    pub(crate) tuning: Tuning,
}

/// The bytes that go one way.
#[derive(Debug, Default)]
struct Direction {
    bytes: AtomicU64,
    times: AtomicU64,
    measured_bytes: AtomicU64,
    /// Bytes per second, as the bits of a floating-point number.
    rate: AtomicU64,
}

/// What has gone one way over a connection's socket.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Traffic {
    /// Unit: bytes.
    pub bytes: u64,
    /// How often the socket was read or written.
    pub times: u64,
    /// Between the last two measurements. Unit: bytes per second.
    pub rate: f64,
}

impl Direction {
    /// Counts bytes. Only the connection's task does, so that nothing is lost between reading and writing a counter.
    fn note(&self, bytes: u64) {
        self.bytes.store(self.bytes.load(Relaxed) + bytes, Relaxed);
        self.times.store(self.times.load(Relaxed) + 1, Relaxed);
    }

    fn measure(&self, seconds: f64) {
        let bytes = self.bytes.load(Relaxed);
        let grown = bytes.saturating_sub(self.measured_bytes.swap(bytes, Relaxed));
        self.rate.store((float(grown) / seconds).to_bits(), Relaxed);
    }

    fn traffic(&self) -> Traffic {
        let rate = f64::from_bits(self.rate.load(Relaxed));
        Traffic { bytes: self.bytes.load(Relaxed), times: self.times.load(Relaxed), rate }
    }
}

/// What anybody may read.
impl Client {
    /// Returns the name of its protocol, such as `AMQP 0-9-1` or `stream`.
    pub fn protocol(&self) -> &'static str {
        *self.protocol.lock()
    }

    /// Returns the node that has the connection.
    pub fn node(&self) -> NodeId {
        self.id.node
    }

    /// Returns its number, which is unique on the node.
    pub fn serial(&self) -> u64 {
        self.id.serial
    }

    /// Returns its name, as RabbitMQ writes it: `127.0.0.1:5000 -> 127.0.0.1:5672`.
    pub fn name(&self) -> String {
        match self.direct_name() {
            Some(name) => name.to_owned(),
            None => connection_name(self.peer, self.local),
        }
    }

    /// Returns true for a connection from within the node. It has no socket, and its addresses mean nothing.
    pub fn is_direct(&self) -> bool {
        self.direct_name().is_some()
    }

    pub(crate) fn direct_name(&self) -> Option<&str> {
        self.direct_name.get().map(|name| &**name)
    }

    /// Marks the connection as one from within this node.
    pub(crate) fn note_direct(&self, node_name: &ShortStr) {
        self.direct_name.get_or_init(|| format!("<{node_name}.{}>", self.id.serial).into());
    }

    /// Returns where the client is.
    pub fn peer(&self) -> SocketAddr {
        self.peer
    }

    /// Returns where it has connected to.
    pub fn local(&self) -> SocketAddr {
        self.local
    }

    /// Returns when it connected.
    pub fn connected_at(&self) -> Timestamp {
        self.connected_at
    }

    /// Returns the user who has logged in.
    pub fn user(&self) -> &ShortStr {
        self.login.get().map_or(&NOTHING, |login| &login.user)
    }

    /// Returns its virtual host.
    pub fn vhost(&self) -> &ShortStr {
        self.login.get().map_or(&NOTHING, |login| &login.vhost)
    }

    /// Returns the SASL mechanism of the login.
    pub fn mechanism(&self) -> &ShortStr {
        self.login.get().map_or(&NOTHING, |login| &login.mechanism)
    }

    /// Returns what the client says of itself.
    pub fn properties(&self) -> FieldTable {
        self.login.get().map(|login| decoded(&login.properties)).unwrap_or_default()
    }

    /// Returns the largest frame (in bytes), the most channels, and the heartbeat (in seconds) that were agreed on.
    pub fn tuning(&self) -> (u32, u16, u16) {
        self.login.get().map(|login| login.tuning).map_or((0, 0, 0), |t| (t.frame_max, t.channel_max, t.heartbeat_s))
    }

    /// Returns what TLS knows of the client; `None` without TLS.
    pub fn secured(&self) -> Option<&Arc<Secured>> {
        self.secured.get()
    }

    /// Returns what the connection is doing, given whether an alarm stands.
    pub fn state(&self, is_alarmed: bool) -> ConnectionState {
        match (is_alarmed || self.is_blocked.load(Relaxed), self.has_published.load(Relaxed)) {
            (true, true) => ConnectionState::Blocked,
            (true, false) => ConnectionState::Blocking,
            (false, _) if self.is_held_back.load(Relaxed) => ConnectionState::Flow,
            (false, _) => ConnectionState::Running,
        }
    }

    /// Returns the alarm or the quota that blocks it, in the words that the client was told.
    pub fn block_reason(&self) -> Option<ShortStr> {
        self.block_reason.lock().as_deref().cloned()
    }

    /// Returns what has come from the client.
    pub fn received(&self) -> Traffic {
        self.received.traffic()
    }

    /// Returns what was sent to the client.
    pub fn sent(&self) -> Traffic {
        self.sent.traffic()
    }

    /// Returns what waits for the client to read. Unit: bytes.
    pub fn unsent_bytes(&self) -> u64 {
        self.unsent_bytes.load(Relaxed)
    }

    /// Returns how many channels are open.
    pub fn channel_count(&self) -> usize {
        self.channels.lock().len()
    }

    /// Returns the open channels, by number.
    pub fn channels(&self) -> Vec<LiveChannel> {
        self.channels.lock().values_mut().map(|channel| channel.current().clone()).collect()
    }

    /// Returns the open channel with that number.
    pub fn channel(&self, number: u16) -> Option<LiveChannel> {
        self.channels.lock().get_mut(&number).map(|channel| channel.current().clone())
    }

    /// Returns the sessions of an AMQP 1.0 connection. Other protocols have none.
    pub fn link_sessions(&self) -> Arc<[LinkSession]> {
        Arc::clone(&self.link_sessions.lock())
    }

    /// Returns how many bytes had come from the client, and had been sent to it, at times of the past. They are kept from
    /// the first call on, as long as there is another now and then.
    pub fn past_bytes(&self) -> Vec<(Timestamp, [u64; 2])> {
        self.past.lock().look(clock::now(), self.bytes())
    }

    /// Returns what the client had done on a channel at times of the past, kept in the same way.
    pub fn past_activity(&self, channel: u16) -> Vec<(Timestamp, Activity)> {
        let Some(present) = self.channels.lock().get(&channel).map(|channel| channel.activity) else {
            return Vec::new();
        };
        self.past_of_channels.lock().entry(channel).or_default().look(clock::now(), present)
    }

    fn bytes(&self) -> [u64; 2] {
        [self.received().bytes, self.sent().bytes]
    }

    /// Returns all of it, with the names of the queues of its consumers.
    pub(crate) fn describe(&self, machine: &Machine, is_alarmed: bool) -> Connection {
        let (frame_max, channel_max, heartbeat_s) = self.tuning();
        Connection {
            node: self.id.node,
            serial: self.id.serial,
            name: self.name(),
            peer: self.peer,
            local: self.local,
            user: self.user().clone(),
            vhost: self.vhost().clone(),
            protocol: self.protocol(),
            auth_mechanism: self.mechanism().clone(),
            client_properties: self.properties(),
            connected_at: self.connected_at,
            state: self.state(is_alarmed),
            frame_max,
            channel_max,
            heartbeat_s,
            received_bytes: self.received().bytes,
            sent_bytes: self.sent().bytes,
            channels: self.channels.lock().values_mut().map(|channel| channel.current().describe(machine)).collect(),
        }
    }
}

/// What the connection's task notes.
impl Client {
    /// Makes the record of a client that has just connected.
    pub(crate) fn new(
        id: ConnectionId,
        protocol: &'static str,
        peer: SocketAddr,
        local: SocketAddr,
        connected_at: Timestamp,
    ) -> Self {
        Client {
            id,
            peer,
            local,
            connected_at,
            login: OnceLock::new(),
            direct_name: OnceLock::new(),
            protocol: Mutex::new(protocol),
            streams: Mutex::default(),
            link_sessions: Mutex::default(),
            secured: OnceLock::new(),
            is_over: AtomicBool::new(false),
            has_published: AtomicBool::new(false),
            is_blocked: AtomicBool::new(false),
            block_reason: Mutex::default(),
            holdings: Arc::default(),
            is_held_back: AtomicBool::new(false),
            received: Direction::default(),
            sent: Direction::default(),
            unsent_bytes: AtomicU64::new(0),
            channels: Mutex::default(),
            past: Mutex::default(),
            past_of_channels: Mutex::default(),
        }
    }

    /// Returns its node, and its number there.
    pub(crate) fn id(&self) -> ConnectionId {
        self.id
    }

    /// Returns whether the client has a virtual host open, and its connection is not over.
    pub(crate) fn is_open(&self) -> bool {
        self.login.get().is_some() && !self.is_over.load(Relaxed)
    }

    /// Replaces the name of the protocol.
    pub(crate) fn note_protocol(&self, name: &'static str) {
        *self.protocol.lock() = name;
    }

    /// Notes what TLS knows of the client. A second call changes nothing.
    pub(crate) fn note_secured(&self, secured: &Arc<Secured>) {
        self.secured.get_or_init(|| Arc::clone(secured));
    }

    /// Notes that a virtual host is open. A second call changes nothing.
    pub(crate) fn note_login(&self, login: Login) {
        self.login.get_or_init(|| login);
    }

    /// Notes that the connection is over.
    pub(crate) fn note_end(&self) {
        self.is_over.store(true, Relaxed);
    }

    /// Notes whether the client publishes, and whether it has so much under way that it is not read.
    pub(crate) fn note_state(&self, has_published: bool, is_held_back: bool, is_blocked: bool) {
        self.is_blocked.store(is_blocked, Relaxed);
        self.has_published.store(has_published, Relaxed);
        self.is_held_back.store(is_held_back, Relaxed);
    }

    /// Notes why it is blocked, or that it is not.
    pub(crate) fn note_block(&self, reason: Option<ShortStr>) {
        *self.block_reason.lock() = reason.map(Box::new);
    }

    /// Counts bytes that have come and gone.
    pub(crate) fn note_traffic(&self, received: u64, sent: u64) {
        if received > 0 {
            self.received.note(received);
        }
        if sent > 0 {
            self.sent.note(sent);
        }
    }

    /// Notes what waits for the client to read. Unit: bytes.
    pub(crate) fn note_unsent(&self, bytes: u64) {
        self.unsent_bytes.store(bytes, Relaxed);
    }

    /// Notes how a channel stands; makes it if it is new.
    pub(crate) fn note_channel(&self, number: u16, note: impl FnOnce(&mut LiveChannel)) {
        note(self.channels.lock().entry(number).or_insert_with(|| Box::new(LiveChannel::new(number))));
    }

    /// Replaces the sessions of an AMQP 1.0 connection.
    pub fn note_link_sessions(&self, sessions: Vec<LinkSession>) {
        let sessions = sessions.into();
        *self.link_sessions.lock() = sessions;
    }

    /// Forgets a channel that is closed.
    pub(crate) fn forget_channel(&self, number: u16) {
        self.channels.lock().remove(&number);
    }

    /// Takes the rates, given the time since they were last taken.
    pub(crate) fn measure(&self, now: Timestamp, seconds: f64) {
        self.received.measure(seconds);
        self.sent.measure(seconds);
        self.past.lock().take(now, self.bytes());
        let mut channels = self.channels.lock();
        for channel in channels.values_mut() {
            channel.measure(now, seconds);
        }
        let done = |number: &u16| channels.get(number).map(|channel| channel.activity);
        let mut past = self.past_of_channels.lock();
        past.retain(|number, past| done(number).is_some_and(|activity| past.take(now, activity)));
    }
}

/// A counter as a floating-point number, exact up to 2^53.
#[expect(clippy::as_conversions, reason = "there is no other way, and beyond 2^53 nobody misses the last digits")]
fn float(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::Count;

    fn client() -> Client {
        let address = "127.0.0.1:5000".parse().unwrap();
        Client::new(ConnectionId { node: NodeId(1), serial: 7 }, "test", address, address, Timestamp(1))
    }

    #[test]
    fn traffic_has_its_rate_between_two_measurements() {
        let client = client();
        client.note_traffic(300, 0);
        client.measure(Timestamp(5000), 5.0);
        client.note_traffic(100, 20);
        client.note_traffic(900, 0);
        client.measure(Timestamp(10_000), 5.0);
        assert_eq!(client.received(), Traffic { bytes: 1300, times: 3, rate: 200.0 });
        assert_eq!(client.sent(), Traffic { bytes: 20, times: 1, rate: 4.0 });
        client.measure(Timestamp(15_000), 5.0);
        assert_eq!((client.received().rate, client.received().bytes), (0.0, 1300));
    }

    #[test]
    fn a_channel_tells_what_was_done_lately_and_since_when_nothing_is() {
        let client = client();
        let publish = |times| {
            client.note_channel(3, |channel| {
                channel.activity.add(Count::Publish, times);
                channel.is_busy = true;
            });
        };
        publish(10);
        assert_eq!(client.channel(3).unwrap().idle_since(), None);
        client.measure(Timestamp(5000), 5.0);
        publish(25);
        client.measure(Timestamp(10_000), 5.0);
        assert_eq!(client.channel(3).unwrap().idle_since(), None, "it was busy a moment ago");
        let (recent, seconds) = client.channel(3).unwrap().recent();
        assert_eq!((recent.get(Count::Publish), seconds), (25, 5.0));
        client.measure(Timestamp(15_000), 5.0);
        let channel = client.channel(3).unwrap();
        assert_eq!((channel.recent().0, channel.idle_since()), (Default::default(), Some(Timestamp(10_000))));
        client.forget_channel(3);
        assert_eq!(client.channel_count(), 0);
    }

    #[test]
    fn a_client_is_listed_while_its_vhost_is_open() {
        let client = client();
        assert!(!client.is_open());
        let (user, vhost) = (ShortStr::EMPTY, ShortStr::EMPTY);
        let tuning = Tuning::default();
        client.note_login(Login { user, vhost, mechanism: ShortStr::EMPTY, properties: Bytes::new(), tuning });
        assert!(client.is_open());
        client.note_end();
        assert!(!client.is_open());
    }

    #[test]
    fn publishers_are_blocked_by_an_alarm_and_others_would_be() {
        let client = client();
        assert_eq!((client.state(false), client.state(true)), (ConnectionState::Running, ConnectionState::Blocking));
        client.note_state(true, true, false);
        assert_eq!((client.state(false), client.state(true)), (ConnectionState::Flow, ConnectionState::Blocked));
    }
}
