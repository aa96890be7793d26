//! CONNECT: the version, the login, the virtual host and heartbeats.

use broker_core::{ClientEvent, LoginProtocol, ProtocolConnection, ProtocolLabel, driver::CHANNEL, listing::Tuning};
use bytes::Bytes;
use stomp_codec::{Command, Frame, Version};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{StompConnection, connection::Phase, error::Error, headers};

/// The shortest interval of heartbeats. Unit: milliseconds.
const HEARTBEAT_MS_MIN: u32 = 1000;

/// The number of heartbeat intervals after which a silent client is dead. RabbitMQ waits for two to three.
const SILENT_INTERVALS: u64 = 3;

/// The intervals of heartbeats; zero for none. Unit: milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Heartbeats {
    pub(crate) client_ms: u64,
    pub(crate) server_ms: u64,
}

impl Heartbeats {
    fn negotiate(text: &str) -> Option<Self> {
        let grant = |text| headers::number(text).map(|ms: u32| if ms == 0 { 0 } else { ms.max(HEARTBEAT_MS_MIN) });
        let (client, server) = text.split_once(',')?;
        Some(Heartbeats { client_ms: grant(client)?.into(), server_ms: grant(server)?.into() })
    }
}

/// The names are RabbitMQ's.
pub(crate) fn label(version: Version, is_websocket: bool) -> ProtocolLabel {
    let name = match version {
        Version::V10 => "Web STOMP 1.0",
        Version::V11 => "Web STOMP 1.1",
        Version::V12 => "Web STOMP 1.2",
    };
    ProtocolLabel {
        name: if is_websocket { name } else { name.trim_start_matches("Web ") },
        counted_as: LoginProtocol::Stomp,
    }
}

fn refusal(text: impl Into<String>) -> Error {
    Error::new("Bad CONNECT", text)
}

impl StompConnection {
    pub(crate) fn on_connect(&mut self, mut frame: Frame) -> Result<(), Error> {
        let version = frame.header("accept-version").map_or(Some(Version::V10), |list| Version::negotiate(list));
        let version = version.ok_or_else(|| Error::new("Version mismatch", "Supported versions are 1.0,1.1,1.2"))?;
        if version == Version::V10 {
            frame.trim_values();
        }
        self.wire.writer.version = version;
        self.driver.core.client_mut().set_protocol(label(version, self.wire.writer.is_websocket));
        let rule = "be two numbers of milliseconds, such as 10000,10000";
        let heartbeats = headers::parsed(&frame, "heart-beat", rule, Heartbeats::negotiate)?.unwrap_or_default();
        let vhost = headers::short(&frame, "host")?.unwrap_or_else(|| self.config.vhost.clone());
        self.driver.timers.opened();
        self.log_in(&frame)?;
        self.phase = Phase::Opening(vhost, heartbeats);
        self.driver.take_client_events();
        Ok(())
    }

    pub(crate) fn on_client_event(&mut self, event: ClientEvent) -> Result<(), Error> {
        match (event, &self.phase) {
            (ClientEvent::LoggedIn, Phase::Opening(vhost, heartbeats)) => {
                let frame_max = self.config.frame_bytes_max.try_into().unwrap_or(u32::MAX);
                let heartbeat_s = heartbeats.client_ms.div_ceil(1000).try_into().unwrap_or(u16::MAX);
                self.driver.core.client_mut().open(vhost, Tuning { frame_max, channel_max: CHANNEL, heartbeat_s });
                self.driver.take_client_events();
            }
            (ClientEvent::Opened, &Phase::Opening(_, heartbeats)) => {
                self.driver.core.open_tolerant_session(CHANNEL).map_err(|failure| refusal(failure.text))?;
                self.accept(heartbeats);
            }
            (ClientEvent::LoginRefused, _) => return Err(refusal("Access refused: the node's log has the reason")),
            (ClientEvent::OpenRefused(failure), _) => return Err(refusal(failure.text)),
            (ClientEvent::ForceClose(reason), _) => self.shut_down(&reason),
            _ => {}
        }
        Ok(())
    }

    fn accept(&mut self, heartbeats: Heartbeats) {
        self.phase = Phase::Open;
        self.driver.start_heartbeats(heartbeats.server_ms, SILENT_INTERVALS * heartbeats.client_ms);
        self.frame_bytes_max = self.config.frame_bytes_max.try_into().unwrap_or(usize::MAX);
        let version = self.wire.writer.version;
        self.wire.writer.frame(Command::Connected, None, |head| {
            head.header("server", concat!("Quorate/", env!("CARGO_PKG_VERSION")));
            head.header("session", &self.wire.deliveries.session);
            head.header("heart-beat", format!("{},{}", heartbeats.server_ms, heartbeats.client_ms));
            head.header("version", version.as_str());
        });
    }

    fn log_in(&mut self, frame: &Frame) -> Result<(), Error> {
        let client = self.driver.core.client_mut();
        let properties =
            FieldTable(vec![(ShortStr::from_static("product"), FieldValue::LongStr("STOMP client".into()))]);
        let [user, password] = ["login", "passcode"].map(|name| frame.header(name).cloned().unwrap_or_default());
        if !user.is_empty() || !password.is_empty() {
            client.log_in_with_password(&user, password, &properties);
        } else if self.config.certificate_login && client.has_certificate() {
            client.log_in(&ShortStr::from_static("EXTERNAL"), &Bytes::new(), &properties);
        } else if self.config.allows_anonymous {
            client.log_in(&ShortStr::from_static("ANONYMOUS"), &Bytes::new(), &properties);
        } else {
            return Err(refusal("anonymous logins are off: send the headers 'login' and 'passcode'"));
        }
        Ok(())
    }
}
