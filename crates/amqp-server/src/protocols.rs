//! Chooses the protocol of a new connection: by its port, and by its first bytes where a port serves several.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use broker_core::{Broker, LoginProtocol, ProtocolConnection, ProtocolLabel};
use protocol_amqp10::Amqp10Connection;
use protocol_amqp091::AmqpConnection;
use protocol_mqtt::MqttConnection;
use protocol_stomp::StompConnection;
use protocol_stream::StreamConnection;
use protocol_zeromq::ZeroMqConnection;
use telemetry::Shutdown;

use crate::{
    Config, MqttClients, StompClients, StreamClients,
    opening::Opening,
    socket::Socket,
    websocket::{Binding, WebSocket},
};

/// The name is RabbitMQ's.
const WEB_AMQP_LABEL: ProtocolLabel = ProtocolLabel { name: "Web AMQP 1-0", counted_as: LoginProtocol::Amqp10 };

/// The OASIS AMQP WebSocket Binding.
pub(crate) const WEB_AMQP: Binding =
    Binding { protocol: "AMQP", subprotocols: &["amqp"], is_browser_remote: false, is_text: false };
/// MQTT 5 §6, and the name that clients of MQTT 3.1 offer.
pub(crate) const WEB_MQTT: Binding =
    Binding { protocol: "MQTT", subprotocols: &["mqtt", "mqttv3.1"], is_browser_remote: true, is_text: false };
/// The names that are registered with IANA.
pub(crate) const WEB_STOMP: Binding = Binding {
    protocol: "STOMP",
    subprotocols: &["v12.stomp", "v11.stomp", "v10.stomp"],
    is_browser_remote: true,
    is_text: true,
};

/// The protocol that the clients of a listening socket speak, with its settings.
#[derive(Clone, Debug)]
pub(crate) enum Protocol {
    /// AMQP 0-9-1, and AMQP 1.0 if [`Config::amqp10`] is set.
    Amqp(Arc<amqp_connection::Config>),
    Stream(Arc<StreamClients>),
    Mqtt(MqttClients),
    Stomp(StompClients),
    ZeroMq(Arc<protocol_zeromq::Config>),
}

impl Protocol {
    /// Waits for the client's first bytes, if its port serves several protocols.
    pub(crate) async fn open(&self, socket: &mut Socket, config: &Config, shutdown: &Shutdown) -> Opening {
        let mut opening = Opening::new();
        let (is_enough, limit_ms): (fn(&Opening) -> bool, u64) = match self {
            Protocol::Amqp(amqp) if config.amqp10.is_some() => {
                (|opening| opening.header().is_some(), amqp.handshake_timeout_ms)
            }
            Protocol::Mqtt(mqtt) if mqtt.websocket.is_some() => {
                (Opening::is_http_decided, mqtt.protocol.handshake_timeout_ms)
            }
            Protocol::Stomp(stomp) if stomp.websocket.is_some() => {
                (Opening::is_http_decided, stomp.protocol.handshake_timeout_ms)
            }
            Protocol::Amqp(_) | Protocol::Stream(_) | Protocol::Mqtt(_) | Protocol::Stomp(_) | Protocol::ZeroMq(_) => {
                return opening;
            }
        };
        opening.read_until(socket, is_enough, Duration::from_millis(limit_ms), shutdown).await;
        opening
    }

    /// Begins the connection of a client that is at `peer`.
    pub(crate) fn connect(
        &self,
        broker: &Arc<Broker>,
        socket: &Socket,
        peer: SocketAddr,
        opening: &Opening,
        config: &Config,
    ) -> Box<dyn ProtocolConnection> {
        // A socket that has no address any more is found to be lost as soon as it is read.
        let (local, now) = (socket.tcp().local_addr().unwrap_or(peer), opening.began_at);
        let amqp091 = match self {
            Protocol::Amqp(amqp091) => amqp091,
            Protocol::Mqtt(clients) => {
                let mqtt = MqttConnection::new(broker, Arc::clone(&clients.protocol), peer, local, now);
                return match clients.websocket.as_ref().filter(|_| opening.is_http()) {
                    Some(websocket) => {
                        Box::new(WebSocket::new(mqtt.over_websocket(), &WEB_MQTT, Arc::clone(websocket)))
                    }
                    None => Box::new(mqtt),
                };
            }
            Protocol::Stomp(clients) => {
                let stomp = StompConnection::new(broker, Arc::clone(&clients.protocol), peer, local, now);
                return match clients.websocket.as_ref().filter(|_| opening.is_http()) {
                    Some(websocket) => {
                        Box::new(WebSocket::new(stomp.over_websocket(), &WEB_STOMP, Arc::clone(websocket)))
                    }
                    None => Box::new(stomp),
                };
            }
            Protocol::ZeroMq(settings) => {
                return Box::new(ZeroMqConnection::new(broker, Arc::clone(settings), peer, local, now));
            }
            Protocol::Stream(clients) => {
                let config = clients.config(clients.advertised(socket, local));
                return Box::new(StreamConnection::new(broker, config, peer, local, now));
            }
        };
        if let Some(clients) = &config.amqp10 {
            let settings = if socket.tls().is_some() { &clients.secure } else { &clients.plain };
            let amqp10 = || Amqp10Connection::new(broker, Arc::clone(settings), peer, local, now);
            match (opening.header(), &clients.websocket) {
                // The fifth byte names a security layer, which the protocol accepts or refuses itself.
                (Some([b'A', b'M', b'Q', b'P', _, 1, 0, 0]), _) => return Box::new(amqp10()),
                (Some(_), Some(websocket)) if opening.is_http() => {
                    let mut inner = amqp10();
                    inner.client_mut().set_protocol(WEB_AMQP_LABEL);
                    return Box::new(WebSocket::new(inner, &WEB_AMQP, Arc::clone(websocket)));
                }
                _ => {}
            }
        }
        Box::new(AmqpConnection::new(broker, Arc::clone(amqp091), peer, local, now))
    }
}
