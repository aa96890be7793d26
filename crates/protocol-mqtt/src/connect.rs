//! CONNECT and DISCONNECT: the login, the virtual host, and the parameters of a session.

use broker_core::{
    ClientEvent, LoginProtocol, ProtocolLabel,
    driver::CHANNEL,
    listing::Tuning,
    request::{Call, Claim, Prefetch, Quota, Request, StateCall, Will},
};
use bytes::Bytes;
use message::mqtt::Head;
use mqtt_codec::{Connect, Error, Packet, Properties, Property, Reason, Version, properties::Value};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    MqttConnection,
    connection::Phase,
    errors,
    job::{ControlPacket, Item, Job},
    progress::state,
    publish::{self, RECEIVE_MAXIMUM},
    queues::{CLIENT_ID_BYTES_MAX, Queues},
};

/// The parameters of a client's session.
#[derive(Debug, Default)]
pub(crate) struct Session {
    /// A hash of the client id, for No Local and for the leases of shared subscriptions.
    pub(crate) publisher: u64,
    pub(crate) queues: Queues,
    keep_alive_s: u16,
    /// Set if the server has replaced the client's keep alive.
    pub(crate) has_server_keep_alive: bool,
    expiry_s: u32,
    expiry_s_max: u32,
    has_asked_expiry: bool,
    pub(crate) will_key: Option<ShortStr>,
}

/// The parts of a CONNECT that are needed until its CONNACK.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The virtual host in the user name.
    vhost: Option<ShortStr>,
    is_by_certificate: bool,
    claim: Claim,
    conn_ack: Properties,
}

impl Session {
    pub(crate) fn is_persistent(&self) -> bool {
        self.expiry_s > 0
    }

    pub(crate) fn expiry_ms(&self) -> u64 {
        if self.expiry_s == u32::MAX { u64::MAX } else { u64::from(self.expiry_s) * 1000 }
    }
}

/// The names are RabbitMQ's.
pub(crate) fn label(version: Version, is_websocket: bool) -> ProtocolLabel {
    let name = match version {
        Version::V31 => "Web MQTT 3-1",
        Version::V311 => "Web MQTT 3-1-1",
        Version::V5 => "Web MQTT 5-0",
    };
    ProtocolLabel {
        name: if is_websocket { name } else { name.trim_start_matches("Web ") },
        counted_as: LoginProtocol::Mqtt,
    }
}

impl MqttConnection {
    pub(crate) fn on_connect(&mut self, connect: Connect) -> Result<(), Error> {
        let number = |property| connect.properties.number(property);
        self.driver.core.client_mut().set_protocol(label(connect.version, self.is_websocket));
        self.driver.timers.opened();
        self.wire.packet_bytes_max = number(Property::MaximumPacketSize).and_then(|bytes| bytes.try_into().ok());
        self.wire.is_terse = number(Property::RequestProblemInformation) == Some(0);
        let short = |property| number(property).and_then(|number| u16::try_from(number).ok());
        self.inflight.window = short(Property::ReceiveMaximum).unwrap_or(u16::MAX).min(self.config.prefetch);
        self.outbound.aliases_max = short(Property::TopicAliasMaximum).unwrap_or(0).min(self.config.topic_aliases_max);
        if connect.properties.bytes(Property::AuthenticationMethod).is_some() {
            return Err(Error::new(
                Reason::BAD_AUTHENTICATION_METHOD,
                "enhanced authentication is not supported: send a user name and a password",
            ));
        }
        let id = client_id(&connect)?;
        let is_kept = connect.version != Version::V5 && !connect.clean_start;
        let asked_s = if is_kept { u32::MAX } else { number(Property::SessionExpiry).unwrap_or(0) };
        let server_keep_alive_s = self.server_keep_alive_s(&connect);
        self.session = Session {
            publisher: broker_core::hash_client_id(id.as_bytes()),
            queues: Queues::of(&id),
            keep_alive_s: server_keep_alive_s.unwrap_or(connect.keep_alive_s),
            has_server_keep_alive: server_keep_alive_s.is_some(),
            expiry_s: asked_s.min(self.config.session_expiry_s_max),
            expiry_s_max: self.config.session_expiry_s_max,
            has_asked_expiry: asked_s > 0,
            will_key: connect.will.as_ref().and_then(|will| message::mqtt::routing_key(&will.topic)),
        };
        let offers = [
            (
                Property::SessionExpiry,
                (asked_s != self.session.expiry_s).then_some(Value::Number(self.session.expiry_s)),
            ),
            (Property::ServerKeepAlive, server_keep_alive_s.map(|s| Value::Number(s.into()))),
            (Property::AssignedClientId, connect.client_id.is_empty().then(|| Value::Bytes(id.bytes()))),
            (Property::ReceiveMaximum, Some(Value::Number(RECEIVE_MAXIMUM.into()))),
            (Property::TopicAliasMaximum, Some(Value::Number(self.config.topic_aliases_max.into()))),
            (
                Property::MaximumPacketSize,
                u32::try_from(self.config.packet_bytes_max).ok().filter(|bytes| *bytes < 1 << 28).map(Value::Number),
            ),
        ];
        let claim = Claim {
            id,
            is_clean: connect.clean_start,
            queues: self.session.queues.own.to_vec(),
            exchange: self.config.exchange.clone(),
            expiry_ms: self.session.expiry_ms(),
            will: connect.will.map(|will| self.will(will)).transpose()?,
            quota: Quota { messages: self.config.retained_max, bytes: self.config.retained_bytes_max },
        };
        let conn_ack = offers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let mut opening = Box::new(Opening { vhost: None, is_by_certificate: false, claim, conn_ack });
        self.log_in(&mut opening, connect.user_name.unwrap_or_default(), connect.password.unwrap_or_default())?;
        self.phase = Phase::Opening(opening);
        self.driver.take_client_events();
        Ok(())
    }

    pub(crate) fn on_client_event(&mut self, event: ClientEvent) -> Result<(), Error> {
        if event == ClientEvent::Opened {
            self.check_client_id()?;
            self.limit_expiry();
        }
        match (event, &self.phase) {
            (ClientEvent::LoggedIn, Phase::Opening(opening)) => {
                let (vhost, heartbeat_s) = (self.vhost(opening), self.session.keep_alive_s);
                let frame_max = self.config.packet_bytes_max.try_into().unwrap_or(u32::MAX);
                self.driver.core.client_mut().open(&vhost, Tuning { frame_max, channel_max: CHANNEL, heartbeat_s });
                self.driver.take_client_events();
            }
            (ClientEvent::Opened, Phase::Opening(opening)) => {
                self.driver.core.open_tolerant_session(CHANNEL).map_err(|failure| errors::of_failure(&failure))?;

                let prefetch = Call::SetPrefetch(Prefetch { count: self.inflight.window, is_shared: false });
                let calls = [prefetch, state(StateCall::Claim(opening.claim.clone())), self.survey()];
                self.job = Some(Job::new(ControlPacket::Connect(Box::default()), calls.map(Item::Call)));
            }
            (ClientEvent::RightsChanged, _) => self.recheck_will(),
            (ClientEvent::LoginRefused, _) => {
                return Err(Error::new(
                    Reason::BAD_USER_NAME_OR_PASSWORD,
                    "the login was refused; the node's log has the reason",
                ));
            }
            (ClientEvent::OpenRefused(failure), _) if failure.is_overload() => {
                return Err(errors::of_failure(&failure));
            }
            (ClientEvent::OpenRefused(failure), _) => return Err(Error::new(Reason::NOT_AUTHORIZED, failure.text)),
            (ClientEvent::ForceClose(reason), _) => {
                return Err(Error::new(Reason::ADMINISTRATIVE_ACTION, ShortStr::truncated(&reason).to_string_lossy()));
            }
            _ => {}
        }
        Ok(())
    }

    /// Refuses a client id that is not the user's own. One that the broker has assigned is nobody else's.
    fn check_client_id(&self) -> Result<(), Error> {
        let (Phase::Opening(opening), Some(pattern)) = (&self.phase, &self.config.client_id_pattern) else {
            return Ok(());
        };
        let client = self.driver.core.client();
        if opening.conn_ack.bytes(Property::AssignedClientId).is_some() || client.has_client_id_like(pattern) {
            return Ok(());
        }
        let text = format!("client id '{}' does not match mqtt.client_id_pattern for this user", opening.claim.id);
        client.note_refusal(&text);
        Err(Error::new(Reason::CLIENT_IDENTIFIER_NOT_VALID, text))
    }

    /// Lets the session of a user without rights end with its connection, so that it takes no room from others.
    fn limit_expiry(&mut self) {
        let Phase::Opening(opening) = &mut self.phase else { return };
        if !self.session.is_persistent()
            || !self.driver.core.client_mut().lacks_all_rights(&self.config.exchange, &opening.claim.queues)
        {
            return;
        }
        self.session.expiry_s = 0;
        self.session.expiry_s_max = 0;
        opening.claim.expiry_ms = 0;
        let others = opening.conn_ack.without(Property::SessionExpiry);
        opening.conn_ack = others.iter().chain([(Property::SessionExpiry, Value::Number(0))]).collect();
    }

    pub(crate) fn accept(&mut self, session_present: bool) {
        if let Phase::Opening(opening) = std::mem::replace(&mut self.phase, Phase::Open) {
            self.wire.send(&Packet::ConnAck { session_present, reason: Reason::SUCCESS, properties: opening.conn_ack });
            let half_ms = u64::from(self.session.keep_alive_s) * 500;
            self.driver.start_heartbeats(0, 3 * half_ms);
            self.driver.reassure_ms = (half_ms > 0).then_some(half_ms);
        }
    }

    /// Sends a CONNACK for an error, unless MQTT 3 wants none for it.
    pub(crate) fn refuse(&mut self, reason: Reason, properties: Properties) {
        let reason = match reason {
            Reason::KEEP_ALIVE_TIMEOUT => return,
            Reason::MALFORMED_PACKET
            | Reason::PROTOCOL_ERROR
            | Reason::PACKET_TOO_LARGE
            | Reason::TOPIC_NAME_INVALID
                if self.wire.version != Version::V5 =>
            {
                return;
            }
            Reason::UNSPECIFIED_ERROR
            | Reason::SERVER_SHUTTING_DOWN
            | Reason::SESSION_TAKEN_OVER
            | Reason::ADMINISTRATIVE_ACTION => Reason::SERVER_UNAVAILABLE,
            other => other,
        };
        self.wire.send(&Packet::ConnAck { session_present: false, reason, properties });
    }

    /// Returns the reason with which the connection closes.
    pub(crate) fn on_disconnect(&mut self, reason: Reason, properties: &Properties) -> Error {
        let (before_s, asked_s) = (self.session.expiry_s, properties.number(Property::SessionExpiry));
        if asked_s > Some(0) && !self.session.has_asked_expiry {
            return Error::protocol("DISCONNECT may not set a session expiry if CONNECT had none");
        }
        self.session.expiry_s = asked_s.map_or(before_s, |s| s.min(self.session.expiry_s_max));
        let (ms, has_changed) = (self.session.expiry_ms(), self.session.expiry_s != before_s);
        let release = (has_changed || self.session.will_key.is_some())
            .then_some(StateCall::Release { expiry_ms: ms, keeps_will: reason != Reason::SUCCESS });
        let consumers = std::mem::take(&mut self.session.queues.consumed).into_iter().filter(|_| has_changed);
        for call in consumers.map(|consumer_tag| StateCall::Lease { consumer_tag, ms }).chain(release) {
            self.driver.request(Request::Call(state(call)));
        }
        Error::new(Reason::SUCCESS, "the client sent DISCONNECT")
    }

    /// Returns the keep alive that replaces the client's. MQTT 3 cannot announce one, so its clients keep their own.
    fn server_keep_alive_s(&self, connect: &Connect) -> Option<u16> {
        let limit_s = self.config.keep_alive_s_max?.get();
        (connect.version == Version::V5 && !(1..=limit_s).contains(&connect.keep_alive_s)).then_some(limit_s)
    }

    fn will(&self, will: mqtt_codec::Will) -> Result<Will, Error> {
        let mqtt_codec::Will { qos, retain, properties, topic, payload } = will;
        let delay_ms = u64::from(properties.number(Property::WillDelay).unwrap_or(0)) * 1000;
        let properties = properties.without(Property::WillDelay);
        let head = Head {
            qos,
            retain,
            publisher: self.session.publisher,
            serial: rand::random(),
            received_at: None,
            properties,
        };
        Ok(Will {
            publish: self.message(publish::routing_key(&topic)?, &head, payload)?,
            delay_ms,
            is_retained: retain,
        })
    }

    fn log_in(&mut self, opening: &mut Opening, mut user: Bytes, password: Bytes) -> Result<(), Error> {
        let (client, id) = (self.driver.core.client_mut(), &opening.claim.id);
        let properties = FieldTable(
            ["client_id", "connection_name"]
                .map(|name| (ShortStr::from_static(name), FieldValue::LongStr(id.bytes())))
                .into(),
        );
        client.note_client_id(id.clone());
        if !user.is_empty() || !password.is_empty() {
            if let Some(at) =
                user.iter().rposition(|byte| *byte == b':').filter(|_| !self.config.ignores_colon_in_user_name)
            {
                let vhost = ShortStr::from_bytes(user.split_to(at + 1).slice(..at));
                opening.vhost = Some(vhost.map_err(|_| {
                    Error::new(Reason::NOT_AUTHORIZED, "the name of a virtual host has at most 255 bytes")
                })?);
            }
            client.log_in_with_password(&user, password, &properties);
            return Ok(());
        }
        opening.is_by_certificate = self.config.certificate_login && client.has_certificate();
        if !opening.is_by_certificate && !self.config.allows_anonymous {
            return Err(Error::new(
                Reason::BAD_USER_NAME_OR_PASSWORD,
                "anonymous logins are off: send a user name and a password",
            ));
        }
        let mechanism = if opening.is_by_certificate { "EXTERNAL" } else { "ANONYMOUS" };
        client.log_in(&ShortStr::from_static(mechanism), &Bytes::new(), &properties);
        Ok(())
    }

    fn vhost(&self, opening: &Opening) -> ShortStr {
        let client = self.driver.core.client();
        let mapped = |parameter, key: String| {
            let map: serde_json::Value = serde_json::from_str(&client.global_parameter(parameter)?).ok()?;
            ShortStr::copy_from(map.get(key)?.as_str()?).ok()
        };
        let by_certificate = || {
            opening
                .is_by_certificate
                .then(|| mapped("mqtt_default_vhosts", client.user_name().to_string_lossy()))
                .flatten()
        };
        let by_port = || mapped("mqtt_port_to_vhost_mapping", client.local_port().to_string());
        opening.vhost.clone().or_else(by_certificate).or_else(by_port).unwrap_or_else(|| self.config.vhost.clone())
    }
}

fn client_id(connect: &Connect) -> Result<ShortStr, Error> {
    let invalid = |text: String| Err(Error::new(Reason::CLIENT_IDENTIFIER_NOT_VALID, text));
    match String::from_utf8_lossy(&connect.client_id).as_ref() {
        "" if connect.version != Version::V5 && !connect.clean_start => {
            invalid("a persistent session needs a client id".to_owned())
        }
        "" => Ok(ShortStr::truncated(&format!("auto-{:032x}", rand::random::<u128>()))),
        // The names of queues lose line breaks, so two ids would share their queues.
        id if id.len() > CLIENT_ID_BYTES_MAX || id.contains(['\r', '\n']) => {
            invalid(format!("a client id has at most {CLIENT_ID_BYTES_MAX} bytes, and no line breaks"))
        }
        id => Ok(ShortStr::truncated(id)),
    }
}
