//! A blocking MQTT connection. A violation of the protocol is an [`Error`] of the codec; faults explain other errors.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use mqtt_codec::{
    Ack, AckKind, Connect, Error, Options, Packet, Properties, Property, Publish, Qos, Reason, Version,
    properties::Value,
};

use crate::socket::Socket;

/// How long a client waits for a packet before it tries another node. A node that is cut off would still answer pings.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub(super) struct Client {
    socket: Socket,
    version: Version,
    pub(super) is_session_present: bool,
}

/// Makes the CONNECT of a persistent session.
pub(super) fn persistent(client_id: &str, version: Version) -> Connect {
    Connect {
        version,
        properties: Properties::from_iter([(Property::SessionExpiry, Value::Number(3600))]),
        client_id: client_id.to_owned().into(),
        user_name: Some("guest".into()),
        password: Some("guest".into()),
        ..Connect::default()
    }
}

/// Makes the CONNECT of a session that has an assigned client id, and ends with its connection.
pub(super) fn clean() -> Connect {
    Connect { clean_start: true, ..persistent("", Version::V311) }
}

pub(super) fn unexpected(packet: &Packet) -> anyhow::Error {
    Error::protocol(format!("unexpected {packet:?}")).into()
}

impl Client {
    pub(super) fn open(address: SocketAddr, connect: Connect) -> Result<Self> {
        let socket = Socket::connect(address, SILENCE_MAX)?;
        let mut client = Client { socket, version: connect.version, is_session_present: false };
        match client.call(&Packet::Connect(Box::new(connect)))? {
            Packet::ConnAck { session_present, reason, .. } => {
                ensure!(!reason.is_failure(), "the connection is refused with {reason:x?}");
                Ok(Client { is_session_present: session_present, ..client })
            }
            other => Err(unexpected(&other)),
        }
    }

    pub(super) fn subscribe(&mut self, filter: &str, qos: Qos) -> Result<()> {
        let filters = vec![(filter.to_owned().into(), Options { qos, ..Options::default() })];
        let answer = self.call(&Packet::Subscribe { id: 1, properties: Properties::default(), filters })?;
        let is_granted = matches!(&answer, Packet::SubAck { reasons, .. } if *reasons == [Reason(qos.number())]);
        ensure!(is_granted, "instead of a subscription: {answer:?}");
        Ok(())
    }

    pub(super) fn push(&mut self, packet: &Packet) {
        packet.encode(self.version, &mut self.socket.output);
    }

    pub(super) fn acknowledge(&mut self, kind: AckKind, id: u16) {
        self.push(&Packet::Ack(Ack::new(kind, id, Reason::SUCCESS)));
    }

    pub(super) fn call(&mut self, packet: &Packet) -> Result<Packet> {
        self.push(packet);
        self.next(Instant::now() + SILENCE_MAX)?.context("no answer")
    }

    /// Waits for a delivery at QoS 1, and acknowledges it.
    pub(super) fn delivery(&mut self, until: Instant) -> Result<Publish> {
        match self.next(until)?.context("no delivery")? {
            Packet::Publish(publish) if publish.qos == Qos::AtLeastOnce => {
                self.acknowledge(AckKind::PubAck, publish.id);
                Ok(publish)
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Writes the output, and returns the next packet; `None` at the deadline.
    pub(super) fn next(&mut self, until: Instant) -> Result<Option<Packet>> {
        loop {
            let packet = Packet::decode(&mut self.socket.input, self.version, Packet::BYTES_MAX)?;
            ensure!(!matches!(packet, Some(Packet::Disconnect { .. })), "{packet:?}");
            if packet.is_some() || !self.socket.exchange(until)? {
                return Ok(packet);
            }
        }
    }
}
