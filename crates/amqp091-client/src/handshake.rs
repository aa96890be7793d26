//! Logs in, agrees on limits and opens the virtual host (AMQP 0-9-1 §2.2.4).

use amqp_codec::{
    Method,
    frame::{FRAME_MIN_SIZE, encode_method},
    methods::connection,
    protocol_header::AMQP_0_9_1,
};
use bytes::{Bytes, BytesMut};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{Config, Error, Login, Opened};

/// The frame size until one is agreed, and if the server proposes no limit. Unit: bytes.
pub(crate) const FRAME_MAX_DEFAULT: u32 = 128 * 1024;
const CAPABILITIES: [&str; 5] = [
    "publisher_confirms",
    "basic.nack",
    "consumer_cancel_notify",
    "connection.blocked",
    "authentication_failure_close",
];

/// A connection from the protocol header to `connection.open-ok`.
#[derive(Debug)]
pub struct Handshake {
    config: Config,
    expected: Expected,
    opened: Opened,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expected {
    Start,
    Tune,
    OpenOk,
    Nothing,
}

impl Handshake {
    /// Begins by appending the protocol header to the output.
    pub fn new(config: Config, output: &mut BytesMut) -> Self {
        output.extend_from_slice(&AMQP_0_9_1);
        Handshake { config, expected: Expected::Start, opened: Opened::default() }
    }

    /// Answers a method from the server. Returns the result once the virtual host is open.
    ///
    /// # Errors
    /// When the server refuses the connection, or the method is out of order.
    pub fn on_method(&mut self, method: Method, output: &mut BytesMut) -> Result<Option<Opened>, Error> {
        match (self.expected, method) {
            (Expected::Start, Method::ConnectionStart(start)) => {
                self.opened.server_properties = start.server_properties;
                encode_method(output, 0, &self.start_ok());
                self.expected = Expected::Tune;
            }
            (Expected::Tune, Method::ConnectionTune(tune)) => {
                let tune_ok = self.tune_ok(&tune);
                self.opened.frame_max = tune_ok.frame_max;
                self.opened.channel_max = tune_ok.channel_max;
                encode_method(output, 0, &tune_ok);
                encode_method(output, 0, &connection::Open { virtual_host: self.config.vhost.clone() });
                self.expected = Expected::OpenOk;
            }
            (Expected::OpenOk, Method::ConnectionOpenOk(_)) => {
                self.expected = Expected::Nothing;
                return Ok(Some(std::mem::take(&mut self.opened)));
            }
            // An alarm concerns only publishers, and nothing has been published yet.
            (Expected::OpenOk, Method::ConnectionBlocked(_) | Method::ConnectionUnblocked(_)) => {}
            (_, Method::ConnectionClose(close)) => return Err(Error::closed(&close)),
            (_, other) => return Err(Error::Violation(format!("unexpected {}", other.name()))),
        }
        Ok(None)
    }

    pub(crate) fn awaits_start(&self) -> bool {
        self.expected == Expected::Start
    }

    fn start_ok(&self) -> connection::StartOk {
        let mut capabilities = FieldTable::default();
        for name in CAPABILITIES {
            capabilities.push(ShortStr::from_static(name), FieldValue::Bool(true));
        }
        let mut client_properties = self.config.properties.clone();
        client_properties.push(ShortStr::from_static("capabilities"), FieldValue::Table(capabilities));
        let (mechanism, response) = match &self.config.login {
            Login::Plain { user, password } => ("PLAIN", Bytes::from(format!("\0{user}\0{password}"))),
            Login::External => ("EXTERNAL", Bytes::new()),
        };
        connection::StartOk {
            client_properties,
            mechanism: ShortStr::from_static(mechanism),
            response,
            locale: ShortStr::from_static("en_US"),
        }
    }

    fn tune_ok(&self, tune: &connection::Tune) -> connection::TuneOk {
        let proposed = if tune.frame_max == 0 { FRAME_MAX_DEFAULT } else { tune.frame_max };
        let limited = proposed.min(self.config.frame_max.unwrap_or(u32::MAX));
        let channels = if tune.channel_max == 0 { u16::MAX } else { tune.channel_max };
        connection::TuneOk {
            channel_max: channels.min(self.config.channel_max),
            frame_max: limited.max(FRAME_MIN_SIZE),
            heartbeat: self.config.heartbeat_s,
        }
    }
}
