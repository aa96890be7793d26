//! Addresses as people write them, and as the rest of the program takes them: `host:port`.

use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener};

use anyhow::bail;

/// The ports that are meant when none is named, by setting.
const PORTS: &[(&str, u16)] = &[
    ("listen.amqp", 5672),
    ("listen.amqps", 5671),
    ("listen.stream", 5552),
    ("listen.stream_tls", 5551),
    ("listen.mqtt", 1883),
    ("listen.mqtts", 8883),
    ("listen.stomp", 61613),
    ("listen.stomps", 61614),
    ("listen.zeromq", 5555),
    ("listen.http", 15672),
    ("listen.https", 15671),
    ("listen.prometheus", 15692),
    ("listen.peer", 25672),
    ("cluster.nodes", 25672),
    ("cluster.seeds", 25672),
    ("cluster.address", 25672),
];

/// The value with which a listener for clients is disabled.
pub(crate) const NOWHERE: &str = "off";

/// The port that an address of this setting has when none is named; `None` for settings that are no addresses.
pub(super) fn usual_port(name: &str) -> Option<u16> {
    PORTS.iter().find(|(known, _)| *known == name).map(|(_, port)| *port)
}

/// The value of a setting that is one address, or several for some.
///
/// # Errors
/// When one is no address.
pub(super) fn listed(name: &str, text: &str, port: u16) -> anyhow::Result<String> {
    let listens = name.starts_with("listen.");
    let is_for_clients = listens && name != "listen.peer";
    if is_for_clients && ["off", "none"].contains(&text) {
        return Ok(NOWHERE.to_owned());
    }
    let one = |address: &str| match address.strip_prefix('*') {
        Some(rest) if listens => whole(&format!("{}{rest}", everywhere()), port),
        _ => whole(address, port),
    };
    let all: Vec<_> = split(text).map(one).collect::<Result<_, _>>()?;
    if all.len() > 1 && !is_for_clients {
        bail!("'{text}' must be a single address");
    }
    Ok(all.join(","))
}

/// What stands for all addresses of this machine: those of IPv6 are those of IPv4, too, but not every machine has them.
fn everywhere() -> &'static str {
    if TcpListener::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok() { "[::]" } else { "0.0.0.0" }
}

/// The items of a list, whatever stands between them.
pub(super) fn split(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| matches!(c, ',' | ';') || c.is_whitespace()).filter(|item| !item.is_empty())
}

/// One address with its port.
///
/// # Errors
/// When it is none; the message says how one is written.
pub(super) fn whole(text: &str, port: u16) -> anyhow::Result<String> {
    if text.parse::<SocketAddr>().is_ok() {
        return Ok(text.to_owned());
    }
    // The last colon begins the port, also of an IPv6 address without brackets, where what is before it is an address.
    if let Some((host, port)) = text.rsplit_once(':')
        && port.parse::<u16>().is_ok()
    {
        if host.parse::<Ipv6Addr>().is_ok() {
            return Ok(format!("[{host}]:{port}"));
        }
        if is_host(host) {
            return Ok(text.to_owned());
        }
    }
    match text.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
        Ok(address) => Ok(SocketAddr::new(address, port).to_string()),
        Err(_) if is_host(text) => Ok(format!("{text}:{port}")),
        Err(_) if text.trim_start_matches(['*', ':']).parse::<u16>().is_ok() => bail!(
            "'{text}' lacks a host: write 0.0.0.0:{port} for all interfaces, or 127.0.0.1:{port} for local clients only",
            port = text.trim_start_matches(['*', ':'])
        ),
        Err(_) => bail!("'{text}' is not an address: write it as host:port, such as 10.0.0.1:{port}"),
    }
}

/// Whether it can be the name of a machine, an IPv4 address, or an IPv6 address with its zone.
fn is_host(text: &str) -> bool {
    let is_zoned = text.split_once('%').is_some_and(|(address, _)| address.parse::<Ipv6Addr>().is_ok());
    let is_name = text.chars().all(|c| c.is_alphanumeric() || "-._".contains(c));
    is_zoned || (is_name && text.chars().any(|c| !c.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_without_a_port_gets_the_usual_one() {
        for (text, expected) in [
            ("10.0.0.1:1", "10.0.0.1:1"),
            ("10.0.0.1", "10.0.0.1:5672"),
            ("node-1.example", "node-1.example:5672"),
            ("quorate_node_1:80", "quorate_node_1:80"),
            ("::", "[::]:5672"),
            ("[::1]", "[::1]:5672"),
            ("::1:80", "[::1]:80"),
            ("fe80::1%eth0:80", "fe80::1%eth0:80"),
        ] {
            assert_eq!(whole(text, 5672).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn what_is_no_address_is_refused_with_one_that_is() {
        for (text, expected) in [
            ("5673", "0.0.0.0:5673"),
            (":5673", "127.0.0.1:5673"),
            ("*:5673", "0.0.0.0:5673"),
            ("http://10.0.0.1:80", "host:port"),
            ("10.0.0.1:99999", "host:port"),
            ("a:b:c", "host:port"),
            ("node1=10.0.0.1:80", "host:port"),
        ] {
            let error = whole(text, 5672).unwrap_err().to_string();
            assert!(error.contains(&format!("'{text}'")) && error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn clients_can_be_listened_for_on_several_addresses_and_peers_on_one() {
        assert_eq!(listed("listen.amqp", "127.0.0.1; [::1]:1", 5672).unwrap(), "127.0.0.1:5672,[::1]:1");
        for text in ["*", "*:5672"] {
            let all: SocketAddr = listed("listen.amqp", text, 5672).unwrap().parse().unwrap();
            assert!(all.ip().is_unspecified() && all.port() == 5672, "{all}");
        }
        assert!(listed("cluster.address", "*:1", 25672).is_err(), "nobody can be reached there");
        assert!(listed("listen.peer", "127.0.0.1,::1", 25672).unwrap_err().to_string().contains("a single address"));
    }
}
