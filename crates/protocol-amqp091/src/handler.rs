//! Passes the events of a connection to the core.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use amqp_codec::ReplyCode;
use amqp_connection::{CloseReason, Connection, Event};
use broker_core::{Broker, Client, LoginProtocol, Mailbox, ProtocolLabel, Secured, listing::Tuning, request::Request};
use types::{FieldTable, FieldValue};

use crate::{requests, results::Results};

const PROTOCOL: ProtocolLabel = ProtocolLabel { name: "AMQP 0-9-1", counted_as: LoginProtocol::Amqp };

/// Handles the requests of one AMQP 0-9-1 client. Each channel is a session of the core.
///
/// The caller passes in events, calls [`ConnectionHandler::on_mail`] when there is mail, and then
/// [`ConnectionHandler::flush`].
#[derive(Debug)]
pub struct ConnectionHandler {
    core: broker_core::Connection,
}

impl ConnectionHandler {
    /// Makes the handler for a client that has connected from that address, by other means than a socket.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, peer: IpAddr) -> Self {
        let address = SocketAddr::new(peer, 0);
        Self::accepted(broker, address, address)
    }

    /// Makes the handler for a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn accepted(broker: &Arc<Broker>, peer: SocketAddr, local: SocketAddr) -> Self {
        ConnectionHandler { core: broker_core::Connection::new(Client::new(broker, PROTOCOL, peer, local)) }
    }

    /// Returns the client.
    pub fn client(&self) -> &Client {
        self.core.client()
    }

    /// Returns the client, to be changed.
    pub fn client_mut(&mut self) -> &mut Client {
        self.core.client_mut()
    }

    /// Notes the client's TLS session. To be called before the first event.
    pub fn secured(&mut self, secured: Secured) {
        self.client_mut().secured(secured);
    }

    /// Notes the SHA-256 and the host names of the client's certificate. To be called before the first event.
    pub fn certified(&mut self, digest: [u8; 32], hosts: Vec<String>) {
        self.client_mut().certified(digest, hosts);
    }

    /// Returns the mailbox, at which the connection's task waits.
    pub fn mailbox(&self) -> Arc<Mailbox> {
        Arc::clone(self.client().mailbox())
    }

    /// Returns the connection's number, for logs.
    pub fn serial(&self) -> u64 {
        self.client().serial()
    }

    /// Acts on an event of the connection, or keeps it until its channel has acted on the earlier ones.
    #[inline]
    pub fn on_event(&mut self, conn: &mut Connection, event: Event) {
        let (channel, request) = match event {
            Event::Publish { channel, publish } => (channel, requests::publish(publish)),
            Event::Settle { channel, verb, deliveries, transactional } => {
                let (disposition, deliveries) = (requests::disposition(verb), requests::deliveries(&deliveries));
                (channel, Request::Settle { disposition, deliveries, transactional })
            }
            Event::Recover { channel, deliveries, has_reply } => {
                (channel, Request::Recover { deliveries: requests::deliveries(&deliveries), has_reply })
            }
            Event::Method { channel, method } => {
                let (name, class_id, method_id) = (method.name(), method.class_id(), method.method_id());
                let Some(request) = requests::method(method) else {
                    self.client().note_error();
                    let text = format!("method {name} is not supported");
                    return conn.hard_error(ReplyCode::NotImplemented, &text, class_id, method_id);
                };
                (channel, request)
            }
            other => return self.on_connection_event(conn, other),
        };
        self.core.request(&mut Results(conn), channel, request);
    }

    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, conn: &mut Connection) {
        self.core.on_mail(&mut Results(conn));
    }

    /// Submits what was gathered, sends the deliveries that have waited for the client to read, and grants credit. To
    /// be called after each batch of events or mail, and when output was written.
    pub fn flush(&mut self, conn: &mut Connection) {
        self.core.flush(&mut Results(conn));
    }

    /// Returns whether the client's bytes may be read: not while too much of it is held back or in flight.
    pub fn wants_input(&self) -> bool {
        self.client().may_read()
    }

    /// Counts bytes that came from the client, and bytes that went to it, for operators.
    pub fn note_traffic(&mut self, received: usize, sent: usize) {
        self.client_mut().note_traffic(received, sent);
    }

    /// Notes how many bytes wait for the client to read them, for operators.
    pub fn note_unsent(&self, bytes: usize) {
        self.client().note_unsent(bytes);
    }

    /// Returns how much was submitted and is not answered. Unit: bytes.
    pub fn publish_bytes_in_flight(&self) -> usize {
        self.client().in_flight_bytes()
    }

    /// Returns whether nothing that the client sent is left to be done. A connection's task goes on passing in mail
    /// until then, or until a timeout, also when the socket is gone.
    pub fn is_finished(&self) -> bool {
        self.core.is_finished()
    }

    /// Frees the memory that only a busy connection needs.
    pub fn trim(&mut self) {
        self.core.trim();
    }

    /// Logs that the client is gone, and why; `error` has broken its socket, if anything has.
    pub fn log_end(&self, conn: &Connection, error: Option<&io::Error>) {
        let (reason, is_fault) = match (conn.close_reason(), error) {
            (Some(reason), _) => (reason.to_string(), is_fault(reason)),
            (None, Some(error)) => (format!("the connection failed: {error}"), false),
            (None, None) => (CloseReason::Lost.to_string(), false),
        };
        self.client().log_end(&reason, is_fault);
    }

    fn on_connection_event(&mut self, conn: &mut Connection, event: Event) {
        let amqp_connection::Tuning { frame_max, channel_max, heartbeat_s } = conn.tuning();
        let (core, results) = (&mut self.core, &mut Results(conn));
        match event {
            Event::Login { mechanism, response, client_properties } => {
                core.set_prefetch_changes_consumers(is_kombu(&client_properties));
                core.client_mut().log_in(&mechanism, &response, &client_properties);
            }
            Event::LoginResponse { response } => core.client_mut().respond(&response),
            Event::Open { vhost } => core.client_mut().open(&vhost, Tuning { frame_max, channel_max, heartbeat_s }),
            Event::UpdateSecret { new_secret, reason } => core.client_mut().update_secret(new_secret, &reason),
            Event::ChannelOpened { channel } => match core.open_session(channel) {
                Ok(()) => results.0.drain_before_closing(),
                Err(failure) => results.close(&failure, None),
            },
            Event::ChannelClosed { channel } => core.close_session(channel),
            Event::Closed => core.close(results),
            Event::Publish { .. } | Event::Settle { .. } | Event::Recover { .. } | Event::Method { .. } => {}
        }
        core.on_client_events(results);
    }
}

/// kombu, and Celery on top of it, takes all brokers but RabbitMQ for ones that follow the specification, where
/// `basic.qos` with `global=false` changes the limit of the whole channel. Celery raises it for each task that is to
/// run later, and would stop taking others.
fn is_kombu(client_properties: &FieldTable) -> bool {
    client_properties.get("product").and_then(FieldValue::as_str) == Some("py-amqp")
}

/// Returns whether a client or its network has done something wrong, as opposed to somebody ending the connection.
fn is_fault(reason: &CloseReason) -> bool {
    match reason {
        CloseReason::Client { .. } | CloseReason::Lost => false,
        CloseReason::Server { code, .. } => *code != ReplyCode::ConnectionForced,
        CloseReason::HandshakeTimeout | CloseReason::HeartbeatTimeout | CloseReason::Protocol(_) => true,
    }
}
