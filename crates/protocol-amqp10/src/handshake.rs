//! The login, the virtual host, and the other events that concern the client as a whole.

use amqp10_codec::{Encode, Error, Map, Open, Symbol, Value, condition};
use broker_core::{ClientEvent, listing::Tuning};
use bytes::{Bytes, BytesMut};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{Amqp10Connection, errors};

impl Amqp10Connection {
    pub(crate) fn on_login(&mut self, mechanism: &Symbol, response: &Bytes) {
        let mechanism = ShortStr::truncated(&mechanism.to_string());
        self.core.client_mut().log_in(&mechanism, response, &FieldTable::default());
        self.core.on_client_events(&mut self.wire);
    }

    pub(crate) fn on_login_response(&mut self, response: &[u8]) {
        self.core.client_mut().respond(response);
        self.core.on_client_events(&mut self.wire);
    }

    pub(crate) fn on_open(&mut self, open: &Open) {
        let vhost = match open.hostname.as_deref().and_then(|hostname| hostname.strip_prefix("vhost:")) {
            None => Ok(self.config.default_vhost.clone()),
            Some(name) => ShortStr::copy_from(name),
        };
        let Ok(vhost) = vhost else {
            return self.wire.conn.close(errors::invalid("the name of a virtual host has at most 255 bytes"));
        };
        self.container_id.clone_from(&open.container_id);
        let agreed = self.wire.conn.tuning();
        let tuning = Tuning {
            frame_max: agreed.frame_bytes_max,
            channel_max: agreed.channel_max,
            heartbeat_s: self.config.connection.idle_timeout_s,
        };
        let client = self.core.client_mut();
        client.describe(&client_properties(open));
        client.open(&vhost, tuning);
        self.core.on_client_events(&mut self.wire);
    }

    pub(crate) fn on_client_event(&mut self, event: ClientEvent) {
        let conn = &mut self.wire.conn;
        match event {
            ClientEvent::Challenge(challenge) => conn.challenge(challenge),
            ClientEvent::LoggedIn => conn.accept_login(None),
            ClientEvent::LoginRefused | ClientEvent::MalformedResponse(_) => conn.refuse_login(),
            ClientEvent::Opened => conn.accept_open(),
            ClientEvent::OpenRefused(failure) => conn.close(errors::of_failure(&failure)),
            ClientEvent::SecretUpdated => self.on_token_accepted(),
            ClientEvent::SecretRefused(failure) => {
                let description = failure.map_or_else(|| "the new token was refused".to_owned(), |it| it.text);
                conn.close(Error::new(condition::UNAUTHORIZED_ACCESS, description));
            }
            ClientEvent::Blocked(_) | ClientEvent::Unblocked => self.follow_back_pressure(),
            // RabbitMQ's clients match on this text.
            ClientEvent::ForceClose(reason) => {
                conn.close(Error::new(condition::CONNECTION_FORCED, format!("Connection forced: \"{reason}\"")))
            }
            // The sessions check their consumers by themselves.
            ClientEvent::RightsChanged => {}
        }
    }
}

/// Returns the client's description of itself, in which the container id is also the name of the connection.
fn client_properties(open: &Open) -> FieldTable {
    let mut properties = table_of(&open.properties);
    properties.0.retain(|(name, _)| name != "container_id");
    let id = FieldValue::LongStr(ShortStr::truncated(&open.container_id).bytes());
    if properties.get("connection_name").is_none() {
        properties.push(ShortStr::from_static("connection_name"), id.clone());
    }
    properties.push(ShortStr::from_static("container_id"), id);
    properties
}

/// Converts properties, without those that a field table cannot hold.
pub(crate) fn table_of(map: &Map) -> FieldTable {
    let mut encoded = BytesMut::new();
    map.encode(&mut encoded);
    Value::read(&mut &encoded[..]).ok().and_then(message::table_of).unwrap_or_default()
}
