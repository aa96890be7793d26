//! AMQP URIs: `amqp://user:password@host:port/vhost`, and lists of them.

use std::{fmt, str::FromStr};

use serde::{Serialize, Serializer};

use crate::broker::Broker;

/// The port of AMQP without TLS.
const PORT_DEFAULT: u16 = 5672;

/// A broker's address, and the user and virtual host to connect with.
#[derive(Clone, PartialEq, Eq)]
pub struct Uri {
    /// Host name or address, without the brackets of IPv6.
    pub host: String,
    /// TCP port; 5672 when the text has none.
    pub port: u16,
    /// The user who logs in; `guest` when the text has none.
    pub user: String,
    /// The user's password; `guest` when the text has no user.
    pub password: String,
    /// The virtual host to open; `/` when the text has no path or an empty one.
    pub vhost: String,
}

/// One or more URIs, separated by commas; connections are spread over them. They may also start with `mqtt://`.
/// Those with `amqps://` or `mqtts://` take the parameters that RabbitMQ's clients know: `cacertfile`, `certfile`,
/// `keyfile`, `verify`, `server_name_indication` and `auth_mechanism`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UriList(Vec<Broker>);

/// Why a text is not an AMQP URI that the generator can use. Each variant holds the text, without the user and
/// password, and says what is wrong.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UriError {
    /// The text has no scheme `amqp://`.
    #[error("'{0}' does not start with amqp://")]
    Scheme(String),
    /// The scheme is `amqps://`, and its parameters or their files do not work. A [`Uri`] alone has no place for them.
    #[error("{0}")]
    Tls(String),
    /// The text has no host.
    #[error("'{0}' names no host")]
    NoHost(String),
    /// The port is not a number from 1 to 65535.
    #[error("'{0}' has no valid port")]
    Port(String),
    /// A percent sign is not followed by two hexadecimal digits, or the result is not UTF-8.
    #[error("'{0}' is not percent-encoded")]
    Encoding(String),
}

impl UriList {
    /// The URI for the connection with this number. Numbers beyond the list start again from its beginning.
    pub fn pick(&self, number: usize) -> &Uri {
        &self.broker(number).uri
    }

    /// All URIs, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Uri> {
        self.0.iter().map(|broker| &broker.uri)
    }

    /// All entries, in order, with what TLS needs.
    pub(crate) fn brokers(&self) -> impl Iterator<Item = &Broker> {
        self.0.iter()
    }

    /// The same as [`pick`](Self::pick), with what TLS needs.
    pub(crate) fn broker(&self, number: usize) -> &Broker {
        &self.0[number % self.0.len()]
    }

    /// Applies [`Broker::check_scheme`] to all entries.
    pub(crate) fn check_scheme(&self, is_mqtt: bool) -> anyhow::Result<()> {
        self.brokers().try_for_each(|broker| broker.check_scheme(is_mqtt))
    }

    /// A list of this one broker.
    pub(crate) fn only(&self, number: usize) -> Self {
        UriList(vec![self.broker(number).clone()])
    }
}

impl From<Uri> for UriList {
    fn from(uri: Uri) -> Self {
        UriList(vec![uri.into()])
    }
}

impl FromStr for UriList {
    type Err = UriError;

    fn from_str(text: &str) -> Result<Self, UriError> {
        let uris: Result<Vec<Broker>, UriError> = text.split(',').map(|part| part.trim().parse()).collect();
        uris.map(UriList)
    }
}

impl FromStr for Uri {
    type Err = UriError;

    fn from_str(text: &str) -> Result<Self, UriError> {
        if text.starts_with("amqps://") {
            return Err(UriError::Tls(format!("'{}': TLS needs a list of URIs, which may have one", redacted(text))));
        }
        let rest = text.strip_prefix("amqp://").ok_or_else(|| UriError::Scheme(redacted(text)))?;
        Uri::read(rest, PORT_DEFAULT, text)
    }
}

impl Uri {
    /// Reads what follows the scheme. Errors quote the whole `text`.
    pub(crate) fn read(rest: &str, port_default: u16, text: &str) -> Result<Self, UriError> {
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, password, address) = match authority.rsplit_once('@') {
            Some((login, address)) => {
                let (user, password) = login.split_once(':').unwrap_or((login, ""));
                (decode(user, text)?, decode(password, text)?, address)
            }
            None => ("guest".into(), "guest".into(), authority),
        };
        let (host, port) = split_address(address, port_default).ok_or_else(|| UriError::Port(redacted(text)))?;
        if host.is_empty() {
            return Err(UriError::NoHost(redacted(text)));
        }
        let vhost = if path.is_empty() { "/".into() } else { decode(path, text)? };
        Ok(Uri { host: host.into(), port, user, password, vhost })
    }
}

fn split_address(address: &str, port_default: u16) -> Option<(&str, u16)> {
    let (host, port) = match address.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => match address.split_once(':') {
            Some((host, port)) => (host, port),
            None => (address, ""),
        },
    };
    let port = port.strip_prefix(':').unwrap_or(port);
    if port.is_empty() {
        return Some((host, port_default));
    }
    port.parse().ok().filter(|port| *port != 0).map(|port| (host, port))
}

pub(crate) fn decode(part: &str, whole: &str) -> Result<String, UriError> {
    let bad = || UriError::Encoding(redacted(whole));
    let mut bytes = Vec::with_capacity(part.len());
    let mut rest = part.as_bytes();
    while let Some((byte, after)) = rest.split_first() {
        rest = after;
        if *byte != b'%' {
            bytes.push(*byte);
            continue;
        }
        let digits = rest.get(..2).and_then(|two| std::str::from_utf8(two).ok()).ok_or_else(bad)?;
        if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(bad());
        }
        bytes.push(u8::from_str_radix(digits, 16).map_err(|_| bad())?);
        rest = &rest[2..];
    }
    String::from_utf8(bytes).map_err(|_| bad())
}

/// The text without user and password, since errors are printed and kept.
pub(crate) fn redacted(text: &str) -> String {
    match (text.split_once("://"), text.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, address))) => format!("{scheme}://...@{address}"),
        (None, Some((_, address))) => format!("...@{address}"),
        (_, None) => text.to_owned(),
    }
}

impl fmt::Display for Uri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        write!(f, "amqp://{open}{}{close}:{}", self.host, self.port)?;
        if self.vhost == "/" { Ok(()) } else { write!(f, "/{}", self.vhost) }
    }
}

impl fmt::Debug for Uri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for UriList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, uri) in self.0.iter().enumerate() {
            if at > 0 {
                f.write_str(",")?;
            }
            write!(f, "{uri}")?;
        }
        Ok(())
    }
}

/// Writes the list without users and passwords, since reports are shown to others.
impl Serialize for UriList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(ToString::to_string))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn uri(text: &str) -> Uri {
        text.parse().unwrap()
    }

    #[test]
    fn all_parts_are_read() {
        let parsed = uri("amqp://me:s%40cret@broker.example:5673/my%2Fhost");
        assert_eq!(parsed.host, "broker.example");
        assert_eq!(parsed.port, 5673);
        assert_eq!(parsed.user, "me");
        assert_eq!(parsed.password, "s@cret");
        assert_eq!(parsed.vhost, "my/host");
    }

    #[test]
    fn missing_parts_have_defaults() {
        let parsed = uri("amqp://127.0.0.1");
        assert_eq!((parsed.port, parsed.user.as_str(), parsed.password.as_str()), (5672, "guest", "guest"));
        assert_eq!(parsed.vhost, "/");
        assert_eq!(uri("amqp://127.0.0.1/").vhost, "/");
        assert_eq!(uri("amqp://127.0.0.1/%2f").vhost, "/");
    }

    #[test]
    fn an_ipv6_address_stands_in_brackets() {
        let parsed = uri("amqp://[::1]:5674");
        assert_eq!((parsed.host.as_str(), parsed.port), ("::1", 5674));
        assert_eq!(uri("amqp://[::1]").port, 5672);
        assert_eq!(parsed.to_string(), "amqp://[::1]:5674");
    }

    #[test]
    fn what_is_not_an_amqp_uri_is_refused_without_showing_the_password() {
        assert!(matches!("localhost:5672".parse::<Uri>(), Err(UriError::Scheme(_))));
        assert!(matches!("amqps://localhost".parse::<Uri>(), Err(UriError::Tls(_))));
        assert!(matches!("amqp://:5672".parse::<Uri>(), Err(UriError::NoHost(_))));
        assert!(matches!("amqp://localhost:0".parse::<Uri>(), Err(UriError::Port(_))));
        assert!(matches!("amqp://localhost/%zz".parse::<Uri>(), Err(UriError::Encoding(_))));
        assert!(matches!("amqp://localhost/%+1".parse::<Uri>(), Err(UriError::Encoding(_))));
        let error = "amqp://me:secret@localhost:x".parse::<Uri>().unwrap_err();
        assert!(!error.to_string().contains("secret"), "{error}");
    }

    #[test]
    fn mqtt_has_its_own_ports() {
        let list: UriList = "mqtt://me:secret@a/v,mqtts://b?verify=verify_none".parse().unwrap();
        assert_eq!(list.to_string(), "mqtt://a:1883/v,mqtts://b:8883");
    }

    #[test]
    fn tls_has_its_own_port_and_parameters() {
        let list: UriList =
            "amqps://me:secret@a/v?verify=verify_none&auth_mechanism=external,amqp://b".parse().unwrap();
        assert_eq!(list.to_string(), "amqps://a:5671/v,amqp://b:5672");
        assert_eq!(list.pick(0).vhost, "v");
        assert!(list.broker(0).secure.as_ref().unwrap().is_external);
        assert!(list.broker(1).secure.is_none());
        assert_eq!(list.only(2), list.only(0));
        for (address, expected) in
            [("[::1]", "[::1]:5671"), ("[::1]:1", "[::1]:1"), ("a:2/", "a:2"), ("u:p@a", "a:5671")]
        {
            let list: UriList = format!("amqps://{address}?verify=verify_none").parse().unwrap();
            assert_eq!(list.to_string(), format!("amqps://{expected}"));
        }
    }

    #[test]
    fn parameters_that_do_not_work_are_refused_in_words() {
        for (query, why) in [
            ("", "add ?cacertfile=FILE"),
            ("?cacertfile=/nowhere/ca.pem", "cannot read /nowhere/ca.pem"),
            ("?verify=maybe", "verify must be verify_peer or verify_none"),
            ("?heartbeat=5", "unknown parameter 'heartbeat'"),
            ("?verify=verify_none&auth_mechanism=scram", "auth_mechanism must be plain or external"),
            ("?verify=verify_none&certfile=/nowhere/a.pem", "cannot read /nowhere/a.pem"),
        ] {
            let error = format!("amqps://me:secret@a{query}").parse::<UriList>().unwrap_err().to_string();
            assert!(error.contains(why) && !error.contains("secret"), "{query}: {error}");
        }
    }

    #[test]
    fn connections_go_round_the_list() {
        let list: UriList = "amqp://a,amqp://b, amqp://c:1".parse().unwrap();
        let hosts: Vec<&str> = (0..5).map(|number| list.pick(number).host.as_str()).collect();
        assert_eq!(hosts, ["a", "b", "c", "a", "b"]);
    }

    #[test]
    fn a_report_holds_no_login() {
        let list: UriList = "amqp://me:secret@a/v".parse().unwrap();
        assert_eq!(serde_json::to_string(&list).unwrap(), r#"["amqp://a:5672/v"]"#);
    }
}
