//! One client id: it connects to any node with a will, ends its connection in some way, and mostly reconnects at once.

use std::{sync::Arc, time::Duration};

use bytes::BytesMut;
use mqtt_codec::{Connect, Packet, Properties, Property, Qos, Reason, Version, Will, properties::Value};
use rand::{RngExt, seq::IndexedRandom};

use super::{
    Context, Stage, client_id,
    connections::Connections,
    ledger::{Ledger, WILL_TOPIC},
    socket::Socket,
};
use crate::{oracle::Verdict, world::name};

/// The longest life of a connection during the faults.
const LIFETIME_MAX: Duration = Duration::from_millis(2_500);
/// The longest wait for CONNACK during the faults. Unit: milliseconds.
const CONNECT_TIMEOUT_MS_MAX: u64 = 12_000;
/// The longest pause before a device connects again.
const OFFLINE_MAX: Duration = Duration::from_millis(300);
/// Longer than a run with all its clock changes. Unit: seconds.
const SESSION_EXPIRY_S: u32 = 24 * 3600;
/// The reason code "Disconnect with Will Message".
const WITH_WILL: Reason = Reason(4);
/// One of so many polls that find packets ends the connection, so that exchanges are interrupted at each step.
const INTERRUPT_ONE_IN: u32 = 30;

/// The work of a device on its connections. Each method appends the packets to send to `output`.
pub(super) trait Role {
    /// Returns whether its session outlives a connection.
    fn is_persistent(&self) -> bool;

    /// Begins a connection after its CONNACK.
    fn on_connected(&mut self, context: &mut Context<'_>, output: &mut Vec<Packet>);

    /// Checks and answers a packet.
    fn on_packet(&mut self, context: &mut Context<'_>, packet: Packet, output: &mut Vec<Packet>) -> Verdict;

    /// Starts the exchanges that are due. With `is_leaving`, the connection ends right behind them.
    fn act(&mut self, context: &mut Context<'_>, is_leaving: bool, output: &mut Vec<Packet>);

    /// Describes what it still waits for after the faults.
    fn unfinished(&self, ledger: &Ledger) -> Option<String>;
}

/// A client with its half of the session.
pub(super) struct Device {
    role: Box<dyn Role>,
    version: Version,
    link: Option<Link>,
    has_session: bool,
    connects_at: Duration,
}

/// The device's current connection.
struct Link {
    socket: Arc<Socket>,
    /// The number of the connection and of its will.
    number: usize,
    has_will_delay: bool,
    is_accepted: bool,
    opened_in: Stage,
    ends_at: Duration,
}

/// The ways in which a connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Disconnect,
    DisconnectWithWill,
    /// The socket breaks, perhaps within a packet.
    Cut,
    /// The node does not learn of the end, so the next connection has to take over.
    Abandoned,
    ClosedByNode,
}

impl Device {
    pub(super) fn new(role: Box<dyn Role>, version: Version) -> Self {
        Device { role, version, link: None, has_session: false, connects_at: Duration::ZERO }
    }

    /// Does all that is due.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, connections: &mut Connections) -> Verdict {
        if let Some(mut link) = self.link.take() {
            match self.exchange(context, connections, &mut link)? {
                Some(ending) => self.end(context, connections, &link, ending)?,
                None => self.link = Some(link),
            }
        }
        if self.link.is_none() && context.now >= self.connects_at {
            self.connect(context, connections)?;
        }
        Ok(())
    }

    /// Describes what it still waits for after the faults.
    pub(super) fn unfinished(&self, ledger: &Ledger) -> Option<String> {
        match &self.link {
            Some(link) if link.is_accepted => self.role.unfinished(ledger),
            _ => Some("is not connected".to_owned()),
        }
    }

    fn connect(&mut self, context: &mut Context<'_>, connections: &mut Connections) -> Verdict {
        let node = context.random.random_range(0..context.plan.nodes);
        if !context.world.running(node).is_some_and(|node| node.replication.own_state().serves_clients()) {
            return Ok(());
        }
        let read_delay = Duration::from_millis(*[0, 0, 3, 40].choose(context.random).unwrap_or(&0));
        let Some(socket) = context.world.mqtt_ports.connect(node, read_delay) else { return Ok(()) };
        let timeout_ms_max = if context.random.random_ratio(1, 12) { 40 } else { CONNECT_TIMEOUT_MS_MAX };
        let may_delay_will = self.version == Version::V5 && self.role.is_persistent();
        let link = Link {
            socket,
            number: context.ledger.add(None, WILL_TOPIC, Qos::ExactlyOnce),
            has_will_delay: may_delay_will && context.random.random_ratio(1, 4),
            is_accepted: false,
            opened_in: context.stage,
            ends_at: context.now + Duration::from_millis(context.random.random_range(0..timeout_ms_max)),
        };
        context.event(format_args!("opens connection {} to {}, read after {read_delay:?}", link.number, name(node)));
        if link.has_will_delay {
            // The device always resumes its session within the delay.
            context.ledger.forbid(link.number)?;
        }
        connections.opened(context, link.number, node, Arc::clone(&link.socket));
        let connect = self.connect_packet(context, &link);
        self.send(context, &link, &connect);
        self.link = Some(link);
        Ok(())
    }

    fn connect_packet(&self, context: &mut Context<'_>, link: &Link) -> Packet {
        let expiry_s = if self.role.is_persistent() { SESSION_EXPIRY_S } else { 0 };
        let delay_s = if link.has_will_delay { SESSION_EXPIRY_S } else { 0 };
        let window = *[3, 100].choose(context.random).unwrap_or(&100);
        let will = Will {
            qos: Qos::ExactlyOnce,
            retain: false,
            properties: Properties::from_iter([(Property::WillDelay, Value::Number(delay_s))]),
            topic: WILL_TOPIC.into(),
            payload: link.number.to_string().into(),
        };
        Packet::Connect(Box::new(Connect {
            version: self.version,
            clean_start: !self.role.is_persistent(),
            // Only a takeover closes an abandoned connection then.
            keep_alive_s: 0,
            properties: Properties::from_iter([
                (Property::SessionExpiry, Value::Number(expiry_s)),
                (Property::ReceiveMaximum, Value::Number(window)),
            ]),
            client_id: client_id(context.device).into(),
            will: Some(will),
            user_name: Some("guest".into()),
            password: Some("guest".into()),
        }))
    }

    /// Reads and writes. Returns the end of the connection, if it has come.
    fn exchange(
        &mut self,
        context: &mut Context<'_>,
        connections: &mut Connections,
        link: &mut Link,
    ) -> Result<Option<Ending>, String> {
        let ending = self.draw_ending(context, link);
        let mut output = Vec::new();
        while let Some(packet) = self.receive(link)? {
            if ending.is_some() && context.random.random() {
                context.event(format_args!("misses {packet:?} and all behind it"));
                break;
            }
            context.event(format_args!("hears {packet:?}"));
            match packet {
                Packet::ConnAck { reason: Reason::SUCCESS, session_present, .. } => {
                    connections.accepted(context, link.number)?;
                    self.check_session(session_present)?;
                    link.is_accepted = true;
                    link.ends_at = context.next_action_at(LIFETIME_MAX);
                    self.role.on_connected(context, &mut output);
                }
                Packet::Disconnect { reason: Reason::MALFORMED_PACKET | Reason::PROTOCOL_ERROR, .. } => {
                    return Err(format!("unexpected {packet:?}"));
                }
                Packet::ConnAck { .. } | Packet::Disconnect { .. } => {}
                packet => self.role.on_packet(context, packet, &mut output)?,
            }
        }
        if link.socket.state.lock().is_closed_by_node {
            return Ok(Some(Ending::ClosedByNode));
        }
        if link.is_accepted {
            self.role.act(context, ending.is_some(), &mut output);
        }
        output.iter().for_each(|packet| self.send(context, link, packet));
        Ok(ending)
    }

    fn check_session(&mut self, is_present: bool) -> Verdict {
        if self.has_session && !is_present {
            return Err("its persistent session is lost".to_owned());
        }
        if is_present && !self.role.is_persistent() {
            return Err("a clean start has resumed a session".to_owned());
        }
        self.has_session = self.role.is_persistent();
        Ok(())
    }

    fn draw_ending(&self, context: &mut Context<'_>, link: &Link) -> Option<Ending> {
        match context.stage {
            Stage::Working => {}
            Stage::Finishing => return None,
            Stage::Audit => return (link.opened_in != Stage::Audit).then_some(Ending::Cut),
        }
        let has_input = !link.socket.state.lock().to_device.is_empty();
        let is_interrupted = has_input && context.random.random_ratio(1, INTERRUPT_ONE_IN);
        if context.now < link.ends_at && !is_interrupted {
            return None;
        }
        Some(match context.random.random_range(0..10) {
            0..2 => Ending::Abandoned,
            2..6 if link.is_accepted => Ending::Disconnect,
            6 if link.is_accepted && self.version == Version::V5 => Ending::DisconnectWithWill,
            _ => Ending::Cut,
        })
    }

    fn end(
        &mut self,
        context: &mut Context<'_>,
        connections: &mut Connections,
        link: &Link,
        ending: Ending,
    ) -> Verdict {
        context.event(format_args!("ends connection {}: {ending:?}", link.number));
        match ending {
            Ending::Disconnect => self.disconnect(context, link, Reason::SUCCESS),
            Ending::DisconnectWithWill => self.disconnect(context, link, WITH_WILL),
            Ending::Cut => link.socket.cut(context.random.random_range(0_usize..80).saturating_sub(40)),
            Ending::Abandoned | Ending::ClosedByNode => {}
        }
        let was_refused = ending == Ending::ClosedByNode && !link.is_accepted;
        if was_refused || context.random.random_ratio(1, 4) {
            self.connects_at = context.next_action_at(OFFLINE_MAX);
        }
        if ending == Ending::Disconnect {
            connections.disconnected(link.number, context.now);
        } else if link.is_accepted && !link.has_will_delay {
            context.ledger.require(link.number)?;
        }
        Ok(())
    }

    fn disconnect(&self, context: &Context<'_>, link: &Link, reason: Reason) {
        self.send(context, link, &Packet::Disconnect { reason, properties: Properties::default() });
        link.socket.close();
    }

    fn send(&self, context: &Context<'_>, link: &Link, packet: &Packet) {
        context.event(format_args!("sends {packet:?}"));
        let mut bytes = BytesMut::new();
        packet.encode(self.version, &mut bytes);
        link.socket.write(&bytes);
    }

    fn receive(&self, link: &Link) -> Result<Option<Packet>, String> {
        Packet::decode(&mut link.socket.state.lock().to_device, self.version, Packet::BYTES_MAX)
            .map_err(|error| format!("the node has sent an invalid packet: {error}"))
    }
}
