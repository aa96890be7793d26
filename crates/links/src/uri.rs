//! The URIs of links, with RabbitMQ's query parameters. No error and no output shows a password.

use std::{fmt, path::PathBuf, time::Duration};

use percent_encoding::percent_decode_str;
use types::ShortStr;

/// The place of one end of a link.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Uri {
    /// The URI without user, password and query.
    public: String,
    /// Empty for this cluster.
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) vhost: ShortStr,
    pub(crate) login: Login,
    pub(crate) is_tls: bool,
    pub(crate) options: Options,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Login {
    /// `guest` in AMQP 0-9-1, and `ANONYMOUS` in AMQP 1.0.
    Default,
    Plain {
        user: String,
        password: String,
    },
    External,
}

/// The parameters of the query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Options {
    pub(crate) heartbeat_s: Option<u16>,
    pub(crate) connect_timeout: Option<Duration>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) certificate_file: Option<PathBuf>,
    pub(crate) key_file: Option<PathBuf>,
    pub(crate) server_name: Option<String>,
    pub(crate) skips_verification: bool,
    /// The `hostname` of AMQP 1.0.
    pub(crate) hostname: Option<String>,
    /// The names of those that have no effect.
    pub(crate) ignored: Vec<String>,
}

impl Uri {
    /// Returns the URI of a virtual host of this cluster.
    pub(crate) fn local(vhost: &ShortStr) -> Self {
        let path = percent_encoding::percent_encode(vhost.as_bytes(), percent_encoding::NON_ALPHANUMERIC);
        let (public, vhost) = (format!("amqp:///{path}"), vhost.clone());
        Uri {
            public,
            host: String::new(),
            port: 0,
            vhost,
            login: Login::Default,
            is_tls: false,
            options: Options::default(),
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let (scheme, rest) = text.split_once("://").unwrap_or_default();
        let is_tls = scheme.eq_ignore_ascii_case("amqps");
        if !is_tls && !scheme.eq_ignore_ascii_case("amqp") {
            return Err("it has to begin with amqp:// or amqps://");
        }
        let (authority, tail) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        if tail.contains('@') || text.contains(|one: char| one.is_whitespace() || one.is_control()) {
            return Err("'/', '?', '@' and spaces in its parts have to be percent-encoded");
        }
        let (path, query) = tail.split_once('?').unwrap_or((tail, ""));
        let (credentials, place) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (host, port) = host_and_port(place).ok_or("its host or port is not valid")?;
        let vhost = match path.strip_prefix('/') {
            None | Some("") => "/".to_owned(),
            Some(name) if name.contains('/') => return Err("a '/' in its virtual host has to be written as %2F"),
            Some(name) => decoded(name)?,
        };
        let login = match credentials.split_once(':').unwrap_or((credentials, "guest")) {
            _ if credentials.is_empty() => Login::Default,
            (user, password) => Login::Plain { user: decoded(user)?, password: decoded(password)? },
        };
        let mut uri = Uri {
            public: format!("{scheme}://{place}{path}"),
            host: host.to_owned(),
            port: port.unwrap_or(if is_tls { 5671 } else { 5672 }),
            vhost: ShortStr::copy_from(&vhost).map_err(|_| "its virtual host is longer than 255 bytes")?,
            login,
            is_tls,
            options: Options::default(),
        };
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            uri.set_option(name, decoded(value)?)?;
        }
        Ok(uri)
    }

    pub(crate) fn is_local(&self) -> bool {
        self.host.is_empty()
    }

    /// Returns whether connecting reads files of the node.
    pub(crate) fn names_files(&self) -> bool {
        let Options { ca_file, certificate_file, key_file, .. } = &self.options;
        self.is_tls && [ca_file, certificate_file, key_file].iter().any(|file| file.is_some())
    }

    fn set_option(&mut self, name: &str, value: String) -> Result<(), &'static str> {
        let options = &mut self.options;
        match (name, &*value.to_ascii_lowercase()) {
            ("heartbeat", number) => {
                options.heartbeat_s = Some(number.parse().map_err(|_| "heartbeat has to be a number of seconds")?)
            }
            ("connection_timeout", number) => {
                let ms: u32 = number.parse().map_err(|_| "connection_timeout has to be a number of milliseconds")?;
                options.connect_timeout = (ms > 0).then(|| Duration::from_millis(ms.into()));
            }
            ("auth_mechanism" | "sasl", "external") => self.login = Login::External,
            ("sasl", "anon" | "none") => self.login = Login::Default,
            ("auth_mechanism" | "sasl", "plain" | "amqplain") => {}
            ("auth_mechanism" | "sasl", _) => return Err("its mechanism has to be plain or external"),
            ("hostname", _) => options.hostname = Some(value),
            _ if !self.is_tls => options.ignored.push(name.to_owned()),
            ("cacertfile", _) => options.ca_file = Some(value.into()),
            ("certfile", _) => options.certificate_file = Some(value.into()),
            ("keyfile", _) => options.key_file = Some(value.into()),
            ("server_name_indication", host) if host != "disable" => options.server_name = Some(value),
            ("verify", mode @ ("verify_none" | "verify_peer")) => options.skips_verification = mode == "verify_none",
            ("verify", _) => return Err("verify has to be verify_peer or verify_none"),
            _ => options.ignored.push(name.to_owned()),
        }
        Ok(())
    }
}

fn host_and_port(place: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match place.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => place.split_at(place.find(':').unwrap_or(place.len())),
    };
    let port = if port.is_empty() { None } else { Some(port.strip_prefix(':')?.parse().ok()?) };
    let is_host = host.len() <= 253 && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte));
    (is_host && host.is_empty() == place.is_empty()).then_some((host, port))
}

fn decoded(text: &str) -> Result<String, &'static str> {
    percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| "it is not UTF-8")
}

impl fmt::Display for Uri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.public)
    }
}

impl fmt::Debug for Uri {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.public)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_parts_are_read_and_the_secret_ones_are_not_shown() {
        let uri = Uri::parse("amqps://a%40b:p%2Fw@[::1]/%2Fv?heartbeat=3&verify=verify_none&depth=2").unwrap();
        assert_eq!((&*uri.host, uri.port, uri.vhost.as_str()), ("::1", 5671, Some("/v")));
        assert!(uri.login == Login::Plain { user: "a@b".into(), password: "p/w".into() });
        let ignored = vec!["depth".to_owned()];
        assert_eq!(
            uri.options,
            Options { heartbeat_s: Some(3), skips_verification: true, ignored, ..Options::default() }
        );
        assert_eq!(format!("{uri} {uri:?}"), "amqps://[::1]/%2Fv amqps://[::1]/%2Fv");
    }

    #[test]
    fn a_uri_without_a_host_is_local() {
        for (text, vhost) in [("amqp://", "/"), ("amqp:///", "/"), ("amqp:///v", "v"), ("amqp://user@/%2f", "/")] {
            assert!(Uri::parse(text).is_ok_and(|uri| uri.is_local() && uri.vhost == vhost), "{text}");
        }
    }

    #[test]
    fn malformed_uris_are_refused() {
        let texts = [
            "",
            "http://a",
            "amqp://:1",
            "amqp://a:99999",
            "amqp://u:1/2@a",
            "amqp://a/b/c",
            "amqp://[]",
            "amqp://a b",
        ];
        for text in texts.into_iter().chain(["amqps://a?verify=no", "amqp://a?heartbeat=-1", "amqp://a/%ff"]) {
            assert!(Uri::parse(text).is_err(), "{text}");
        }
    }
}
