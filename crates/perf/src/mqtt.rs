//! A connection that speaks MQTT 5 at QoS 1: joins the codec to a socket.

use std::future::poll_fn;

use anyhow::{Result, bail, ensure};
use bytes::{Bytes, BytesMut};
use mqtt_codec::{
    Ack, AckKind, Connect, Options, Packet, Properties, Property, Publish, Qos, Reason, Version, properties::Value,
};

use crate::{broker::Broker, link::Link};

/// How long the broker keeps a persistent session after its connection. Unit: seconds.
const SESSION_EXPIRY_S: u32 = 3600;
/// The number of packet ids, which start at 1.
const PACKET_IDS: u64 = 65_535;

/// The session that a connection asks for. The default has an assigned client id, and ends with the connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Session {
    pub(crate) client_id: String,
    pub(crate) is_persistent: bool,
    /// Whether an earlier session of the client id is resumed instead of discarded.
    pub(crate) resumes: bool,
    /// The most unacknowledged deliveries; 0 leaves the limit to the broker.
    pub(crate) prefetch: u16,
}

/// The state of the protocol, beside the [`Link`] that carries its bytes.
#[derive(Debug, Default)]
pub(crate) struct Mqtt {
    input: BytesMut,
    pub(crate) is_session_present: bool,
    /// The most unacknowledged publishes that the broker allows.
    pub(crate) window_max: u32,
    /// The keep alive that the broker demands instead of the client's. Unit: seconds.
    pub(crate) keep_alive_s: Option<u16>,
}

impl Mqtt {
    /// Sends CONNECT and waits for the answer.
    ///
    /// # Errors
    /// When the broker refuses or the connection is lost.
    pub(crate) async fn open(link: &mut Link, broker: &Broker, session: &Session, keep_alive_s: u16) -> Result<Self> {
        let Broker { uri, secure, .. } = broker;
        let has_password = !secure.as_ref().is_some_and(|secure| secure.is_external);
        ensure!(has_password || uri.vhost == "/", "an MQTT login by certificate cannot name a virtual host");
        let user = if uri.vhost == "/" { uri.user.clone() } else { format!("{}:{}", uri.vhost, uri.user) };
        ensure!(u16::try_from(user.len().max(uri.password.len())).is_ok(), "the user name or password is too long");
        let properties = [
            session.is_persistent.then_some((Property::SessionExpiry, Value::Number(SESSION_EXPIRY_S))),
            (session.prefetch > 0).then(|| (Property::ReceiveMaximum, Value::Number(session.prefetch.into()))),
        ];
        let connect = Connect {
            version: Version::V5,
            clean_start: !session.resumes,
            keep_alive_s,
            properties: properties.into_iter().flatten().collect(),
            client_id: session.client_id.clone().into(),
            will: None,
            user_name: has_password.then(|| user.into()),
            password: has_password.then(|| uri.password.clone().into()),
        };
        push(link, &Packet::Connect(Box::new(connect)));
        let mut this = Mqtt::default();
        let Packet::ConnAck { session_present, properties, .. } = this.receive(link).await? else {
            bail!("the broker's first packet is not CONNACK");
        };
        this.is_session_present = session_present;
        this.window_max = properties.number(Property::ReceiveMaximum).unwrap_or_else(|| u16::MAX.into());
        this.keep_alive_s = properties.number(Property::ServerKeepAlive).and_then(|seconds| seconds.try_into().ok());
        Ok(this)
    }

    /// Returns the next packet of the bytes that were read. The PUBACK of a delivery is appended to the link's output.
    ///
    /// # Errors
    /// When the packet is invalid, or refuses the connection or a subscription.
    #[inline]
    pub(crate) fn next_packet(&mut self, link: &mut Link) -> Result<Option<Packet>> {
        self.input.extend_from_slice(link.input.take_all());
        let packet = Packet::decode(&mut self.input, Version::V5, Packet::BYTES_MAX)?;
        match &packet {
            Some(Packet::Publish(Publish { qos: Qos::AtLeastOnce, id, .. })) => {
                push(link, &Packet::Ack(Ack::new(AckKind::PubAck, *id, Reason::SUCCESS)));
            }
            Some(Packet::ConnAck { reason, properties, .. }) if reason.is_failure() => {
                bail!("the broker refused the connection: {}", explain(*reason, properties));
            }
            Some(Packet::Disconnect { reason, properties }) => {
                bail!("the broker closed the connection: {}", explain(*reason, properties));
            }
            Some(Packet::SubAck { reasons, properties, .. }) => {
                if let Some(reason) = reasons.iter().find(|reason| reason.0 != Qos::AtLeastOnce.number()) {
                    bail!("the broker refused a subscription at QoS 1: {}", explain(*reason, properties));
                }
            }
            _ => {}
        }
        Ok(packet)
    }

    /// Writes and reads until there is a packet. May be dropped and called again.
    ///
    /// # Errors
    /// As [`Mqtt::next_packet`], and when the connection is lost.
    pub(crate) async fn receive(&mut self, link: &mut Link) -> Result<Packet> {
        loop {
            if let Some(packet) = self.next_packet(link)? {
                return Ok(packet);
            }
            poll_fn(|cx| link.poll_flush(cx)).await?;
            poll_fn(|cx| link.poll_fill(cx)).await?;
        }
    }
}

/// Appends a packet to the link's output.
pub(crate) fn push(link: &mut Link, packet: &Packet) {
    packet.encode(Version::V5, link.output());
}

/// Sends DISCONNECT, and waits until the broker closes the socket, so that it has read all acknowledgements.
pub(crate) async fn close(link: &mut Link) {
    push(link, &Packet::Disconnect { reason: Reason::SUCCESS, properties: Properties::default() });
    poll_fn(|cx| link.poll_flush(cx)).await.ok();
    while poll_fn(|cx| link.poll_fill(cx)).await.is_ok() {
        link.input.take_all();
    }
}

/// Makes a SUBSCRIBE at QoS 1.
pub(crate) fn subscribe(topics: &[String]) -> Packet {
    let options = Options { qos: Qos::AtLeastOnce, ..Options::default() };
    let filters = topics.iter().map(|topic| (topic.clone().into(), options)).collect();
    Packet::Subscribe { id: 1, properties: Properties::default(), filters }
}

/// Makes a PUBLISH at QoS 1.
pub(crate) fn publish(topic: &str, id: u16, payload: &[u8]) -> Packet {
    let [topic, payload] = [topic.as_bytes(), payload].map(Bytes::copy_from_slice);
    Packet::Publish(Publish { qos: Qos::AtLeastOnce, topic, id, payload, ..Publish::default() })
}

/// Returns the packet id of a publish. Tags count the publishes of a connection from 1.
pub(crate) fn packet_id(tag: u64) -> u16 {
    u16::try_from((tag - 1) % PACKET_IDS + 1).expect("at most 65,535")
}

/// Returns the latest tag up to `last` that has this packet id, or a tag after `last` if there is none.
pub(crate) fn tag_of(id: u16, last: u64) -> u64 {
    let first = u64::from(id);
    first + last.saturating_sub(first) / PACKET_IDS * PACKET_IDS
}

fn explain(reason: Reason, properties: &Properties) -> String {
    let text = properties.bytes(Property::ReasonString).unwrap_or_default();
    format!("reason code {:#04x} {}", reason.0, String::from_utf8_lossy(&text)).trim_end().to_owned()
}
