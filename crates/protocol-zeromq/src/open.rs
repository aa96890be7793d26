//! The steps between a client's handshake and READY: the login, the virtual host and the destination.

use std::collections::VecDeque;

use broker_core::{
    Client, ClientEvent, LoginProtocol, ProtocolLabel, Response,
    driver::CHANNEL,
    listing::Tuning,
    request::{Call, Request},
};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};
use zmtp_codec::{Credentials, Peer, SocketType, Version};

use crate::{
    ZeroMqConnection,
    connection::{Phase, Role},
    destination::Destination,
    end::{Cause, End},
};

/// Followed by a client's public key, the global parameter that has its login name. The HTTP API lets only administrators
/// change these.
const KEY_PARAMETER: &str = "zeromq_key_";

/// A client whose login is being checked.
#[derive(Debug)]
pub(crate) struct Login {
    socket_type: SocketType,
    destination: Destination,
}

/// A client whose destination is being opened.
#[derive(Debug)]
pub(crate) struct Opening {
    socket_type: SocketType,
    role: Role,
    calls: VecDeque<Call>,
}

pub(crate) fn label(version: Option<Version>) -> ProtocolLabel {
    let name = if version == Some(Version::V30) { "ZMTP 3.0" } else { "ZMTP 3.1" };
    ProtocolLabel { name, counted_as: LoginProtocol::ZeroMq }
}

impl ZeroMqConnection {
    pub(crate) fn log_in(&mut self, peer: &Peer) -> Result<(), End> {
        let (client, properties) = (self.driver.core.client_mut(), client_properties(peer));
        client.set_protocol(label(self.wire.server.version()));
        self.driver.timers.opened();
        let login = match &peer.credentials {
            Credentials::Null => Ok(Bytes::new()),
            Credentials::Plain(login, _) => Ok(login.clone()),
            Credentials::Curve(key) => registered_login(client, key),
        };
        let (user, destination) = Destination::parse(login.as_deref().unwrap_or_default(), peer)?;
        match &peer.credentials {
            Credentials::Null if !self.config.allows_anonymous => {
                let others = if self.config.allows_plain { "PLAIN or CURVE" } else { "CURVE" };
                return Err(Cause::LoginRefused.with(format!("zeromq.allow_anonymous is off: use {others}")));
            }
            Credentials::Null => client.log_in(&ShortStr::from_static("ANONYMOUS"), &Bytes::new(), &properties),
            Credentials::Plain(_, password) => {
                client.log_in_with_password(user.as_bytes(), password.clone(), &properties)
            }
            Credentials::Curve(_) => client.log_in_with_key(login.map(|_| user), &properties),
        }
        self.phase = Phase::Login(Login { socket_type: peer.socket_type, destination });
        self.driver.take_client_events();
        Ok(())
    }

    pub(crate) fn on_client_event(&mut self, event: ClientEvent) -> Result<(), End> {
        match (event, &mut self.phase) {
            (ClientEvent::LoggedIn, Phase::Login(login)) => {
                let vhost = login.destination.vhost.as_ref().unwrap_or(&self.config.vhost);
                let frame_max = self.config.message_bytes_max.try_into().unwrap_or(u32::MAX);
                self.driver.core.client_mut().open(vhost, Tuning { frame_max, channel_max: CHANNEL, heartbeat_s: 0 });
                self.driver.take_client_events();
            }
            (ClientEvent::Opened, Phase::Login(login)) => {
                let socket_type = login.socket_type;
                let (role, calls) = std::mem::take(&mut login.destination).plan(socket_type, &self.config)?;
                self.driver.core.open_link_session(CHANNEL).map_err(|failure| End::from(&failure))?;
                self.continue_opening(Opening { socket_type, role, calls: calls.into() });
            }
            (ClientEvent::LoginRefused, _) => return Err(Cause::LoginRefused.with("the login was refused")),
            (ClientEvent::OpenRefused(failure), _) => return Err(Cause::Temporary.with(failure.text)),
            (ClientEvent::ForceClose(reason), _) => return Err(Cause::Wanted.with(reason)),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn on_response(&mut self, response: &Response) {
        match std::mem::replace(&mut self.phase, Phase::Handshake) {
            Phase::Opening(mut opening) => {
                if matches!(response, Response::Queue(Some(_))) {
                    opening.calls.retain(|call| !matches!(call, Call::DeclareQueue(_)));
                }
                self.continue_opening(opening);
            }
            other => self.phase = other,
        }
    }

    fn continue_opening(&mut self, mut opening: Opening) {
        self.phase = if let Some(call) = opening.calls.pop_front() {
            self.driver.request(Request::Call(call));
            Phase::Opening(opening)
        } else {
            self.wire.server.accept(opening.socket_type, self.wire.output.buffer());
            Phase::Open(opening.role)
        };
    }
}

fn registered_login(client: &Client, key: &str) -> Result<Bytes, String> {
    let name = format!("{KEY_PARAMETER}{key}");
    let login = client.global_parameter(&name).and_then(|json| serde_json::from_str::<String>(&json).ok());
    login.map(Bytes::from).ok_or_else(|| {
        format!("the CURVE key is not registered: set the global parameter '{name}' to a user name, as a JSON string")
    })
}

fn client_properties(peer: &Peer) -> FieldTable {
    let key = if let Credentials::Curve(key) = &peer.credentials { Some(Bytes::from(key.clone())) } else { None };
    let name = peer.property("Identity").filter(|name| !name.is_empty()).cloned();
    let fields =
        [("socket_type", peer.property("Socket-Type").cloned()), ("connection_name", name), ("curve_key", key)];
    FieldTable(
        fields
            .into_iter()
            .filter_map(|(name, value)| Some((ShortStr::from_static(name), FieldValue::LongStr(value?))))
            .collect(),
    )
}
