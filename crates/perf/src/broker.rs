//! A broker as connections need it: its address, and how to speak TLS with it.

use std::{fmt, str::FromStr};

use anyhow::ensure;

use crate::{
    secure::Secure,
    uri::{Uri, UriError, decode, redacted},
};

/// An entry of a [`UriList`](crate::UriList).
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Broker {
    pub(crate) uri: Uri,
    /// `None` for `amqp://` and `mqtt://`.
    pub(crate) secure: Option<Secure>,
    is_mqtt: bool,
}

impl Broker {
    /// Checks that the address is one for MQTT, or one for the other protocols.
    ///
    /// # Errors
    /// When it is of the other kind.
    pub(crate) fn check_scheme(&self, is_mqtt: bool) -> anyhow::Result<()> {
        ensure!(self.is_mqtt || !is_mqtt, "MQTT needs addresses that start with mqtt:// or mqtts://");
        ensure!(is_mqtt || !self.is_mqtt, "only `run --protocol mqtt` and `devices` take MQTT addresses");
        Ok(())
    }
}

impl From<Uri> for Broker {
    fn from(uri: Uri) -> Self {
        Broker { uri, secure: None, is_mqtt: false }
    }
}

impl FromStr for Broker {
    type Err = UriError;

    fn from_str(text: &str) -> Result<Self, UriError> {
        let (rest, port, is_mqtt) = match text.split_once("://") {
            Some(("amqps", rest)) => (rest, 5671, false),
            Some(("mqtts", rest)) => (rest, 8883, true),
            Some(("mqtt", rest)) => {
                return Ok(Broker { uri: Uri::read(rest, 1883, text)?, secure: None, is_mqtt: true });
            }
            _ => return text.parse().map(Uri::into),
        };
        let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut parameters = Vec::new();
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            parameters.push((name, decode(value, text)?));
        }
        let uri = Uri::read(address, port, text)?;
        let secure = Secure::new(&uri, &parameters);
        Ok(Broker {
            secure: Some(secure.map_err(|why| UriError::Tls(format!("'{}': {why}", redacted(text))))?),
            uri,
            is_mqtt,
        })
    }
}

/// As the URI, without user, password and files.
impl fmt::Display for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = [if self.is_mqtt { "mqtt" } else { "amqp" }, if self.secure.is_some() { "s" } else { "" }];
        f.write_str(&self.uri.to_string().replacen("amqp", &scheme.concat(), 1))
    }
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
