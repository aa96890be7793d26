//! A client that sends single packets, without sockets.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use broker_core::{Broker, ProtocolConnection};
use bytes::BytesMut;
use mqtt_codec::{Connect, Options, Packet, Properties, Property, Publish, Qos, Version, properties::Value};
use protocol_mqtt::{Config, MqttConnection};
use types::Timestamp;

pub(crate) const NOW: Timestamp = Timestamp(1);

pub(crate) struct Peer {
    pub(crate) server: Box<MqttConnection>,
    version: Version,
}

impl Peer {
    /// Sends CONNECT without waiting for the answer.
    pub(crate) fn open(broker: &Arc<Broker>, config: Config, connect: Connect) -> Peer {
        let mut peer = Peer::accepted(broker, config, connect.version);
        peer.send(&Packet::Connect(Box::new(connect)));
        peer
    }

    /// Returns a client that has sent nothing.
    pub(crate) fn accepted(broker: &Arc<Broker>, config: Config, version: Version) -> Peer {
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 1883);
        let server = Box::new(MqttConnection::new(broker, Arc::new(config), address, address, NOW));
        Peer { server, version }
    }

    /// Returns the client, and the answers to its CONNECT.
    pub(crate) async fn connect(broker: &Arc<Broker>, config: Config, connect: Connect) -> (Peer, Vec<Packet>) {
        let mut peer = Peer::open(broker, config, connect);
        let answers = peer.next_answers().await;
        (peer, answers)
    }

    /// Waits until the server has answered or closed.
    pub(crate) async fn next_answers(&mut self) -> Vec<Packet> {
        let mut answers = self.take().await;
        while answers.is_empty() && !self.server.is_closed() {
            Arc::clone(self.server.client().mailbox()).arrived().await;
            answers = self.take().await;
        }
        answers
    }

    pub(crate) fn send(&mut self, packet: &Packet) {
        let mut bytes = BytesMut::new();
        packet.encode(self.version, &mut bytes);
        self.server.receive(NOW, &mut bytes, false);
        self.server.flush(NOW);
    }

    pub(crate) async fn ask(&mut self, packet: &Packet) -> Vec<Packet> {
        self.send(packet);
        self.take().await
    }

    /// Lets the server do all that it can, and returns what it has sent since the last call.
    pub(crate) async fn take(&mut self) -> Vec<Packet> {
        let mut pieces = Vec::new();
        // Proposals run as tasks of this thread's runtime, so yielding completes them.
        for _ in 0..60 {
            tokio::task::yield_now().await;
            self.server.on_mail();
            if self.server.awaits_socket_drain() {
                self.server.socket_drained();
            }
            self.server.resume();
            self.server.flush(NOW);
            self.server.transmit(&mut pieces);
        }
        let mut bytes = BytesMut::from(&pieces.concat()[..]);
        std::iter::from_fn(|| Packet::decode(&mut bytes, self.version, usize::MAX).unwrap()).collect()
    }

    /// Closes the socket without DISCONNECT.
    pub(crate) async fn hang_up(&mut self) {
        self.server.disconnect();
        self.take().await;
    }
}

/// Returns guest's CONNECT for a persistent session with the client id `c`.
pub(crate) fn persistent(version: Version) -> Connect {
    Connect {
        version,
        client_id: "c".into(),
        properties: [(Property::SessionExpiry, Value::Number(3600))].into_iter().collect(),
        user_name: Some("guest".into()),
        password: Some("guest".into()),
        ..Connect::default()
    }
}

/// Returns a PUBLISH to the topic `a/b` with the packet id 1.
pub(crate) fn message(qos: Qos, payload: &'static str) -> Publish {
    Publish { qos, topic: "a/b".into(), id: 1, payload: payload.into(), ..Publish::default() }
}

pub(crate) fn subscribe(filter: &'static str, qos: Qos) -> Packet {
    let filters = vec![(filter.into(), Options { qos, ..Options::default() })];
    Packet::Subscribe { id: 2, properties: Properties::default(), filters }
}
