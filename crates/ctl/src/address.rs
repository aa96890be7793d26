//! Addresses of nodes as people write them: `host`, `host:port`, an IPv6 address, or a URL.

use std::net::Ipv6Addr;

/// The port of a node's HTTP API where an address names none.
const PORT: u16 = 15672;
/// The same with TLS.
const PORT_TLS: u16 = 15671;

/// Takes an address that [`url`] can read, and keeps it as it is.
///
/// # Errors
/// Says in words what is wrong with the address.
pub(crate) fn checked(text: &str) -> Result<String, String> {
    url(text, false).map(|_| text.trim().to_owned())
}

/// Turns an address, as people write it, into the URL of a node's HTTP API. One without a scheme means TLS if
/// `is_secure`.
///
/// # Errors
/// Says in words what is wrong with the address.
pub(crate) fn url(text: &str, is_secure: bool) -> Result<String, String> {
    let text = text.trim();
    let Some((scheme, rest)) = text.split_once("://") else {
        let (scheme, port) = if is_secure { ("https", PORT_TLS) } else { ("http", PORT) };
        return Ok(format!("{scheme}://{}", with_port(text, port)?));
    };
    if !scheme.eq_ignore_ascii_case("http") && !scheme.eq_ignore_ascii_case("https") {
        return Err(format!(
            "{scheme}:// is not the address of the HTTP API: use http:// and its port ({PORT} by default), or https:// ({PORT_TLS})"
        ));
    }
    // Without a port a URL means port 80 or 443, as everywhere.
    if host(rest).is_empty() {
        return Err("it lacks a host".to_owned());
    }
    Ok(text.to_owned())
}

/// The host of `host:port/path`, without the brackets of IPv6.
pub(crate) fn host(authority: &str) -> &str {
    let authority = authority.split('/').next().unwrap_or_default();
    match authority.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => authority.split(':').next().unwrap_or_default(),
    }
}

/// Whether a word can only be an address. Others, such as `rabbit@host` and `rabbit`, are names of Erlang's nodes.
pub(crate) fn is_address(word: &str) -> bool {
    word.contains("://") || !word.contains('@') && word.contains([':', '.'])
}

fn with_port(text: &str, usual: u16) -> Result<String, String> {
    let wrong = || Err("it must be an address such as 10.0.0.1, node1:15672 or [::1]:15672".to_owned());
    if text.contains('@') {
        return wrong();
    }
    let (text, path) = text.split_once('/').unwrap_or((text, ""));
    if text.parse::<Ipv6Addr>().is_ok() {
        return Ok(format!("[{text}]:{usual}"));
    }
    // With five digits it can only be a port.
    let bare = text.rsplit_once(':').filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok());
    let text = &bare.map_or_else(|| text.to_owned(), |(host, port)| format!("[{host}]:{port}"));
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => match rest.split_once(']') {
            Some((host, port)) if host.parse::<Ipv6Addr>().is_ok() => (format!("[{host}]"), port),
            Some(_) | None => return wrong(),
        },
        None => {
            let at = text.find(':').unwrap_or(text.len());
            let (host, port) = text.split_at(at);
            let is_name = !host.is_empty() && !host.contains(|c: char| c.is_whitespace() || "?#[]%\\".contains(c));
            if !is_name {
                return wrong();
            }
            (host.to_owned(), port)
        }
    };
    let port = match port.strip_prefix(':') {
        None if port.is_empty() => usual,
        None => return wrong(),
        Some(port) => match port.parse() {
            Ok(port) if port > 0 => port,
            Ok(_) | Err(_) => return Err(format!("'{port}' is not a port")),
        },
    };
    let path = path.trim_end_matches('/');
    Ok(if path.is_empty() { format!("{host}:{port}") } else { format!("{host}:{port}/{path}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_and_port_may_be_left_out() {
        for (text, expected) in [
            ("localhost", "http://localhost:15672"),
            ("node1.example.com", "http://node1.example.com:15672"),
            ("10.0.0.1:8080", "http://10.0.0.1:8080"),
            (" node_1:15673/ ", "http://node_1:15673"),
            ("::1", "http://[::1]:15672"),
            ("fe80::a", "http://[fe80::a]:15672"),
            ("::1:15673", "http://[::1]:15673"),
            ("[::1]", "http://[::1]:15672"),
            ("[2001:db8::7]:80", "http://[2001:db8::7]:80"),
            ("proxy:80/quorate", "http://proxy:80/quorate"),
            ("http://10.0.0.1", "http://10.0.0.1"),
            ("http://[::1]:15672/", "http://[::1]:15672/"),
            ("https://node1:15671", "https://node1:15671"),
        ] {
            assert_eq!(url(text, false).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn who_names_an_authority_means_tls() {
        for (text, expected) in [
            ("node1", "https://node1:15671"),
            ("::1", "https://[::1]:15671"),
            ("node1:443", "https://node1:443"),
            ("http://127.0.0.1:15672", "http://127.0.0.1:15672"),
        ] {
            assert_eq!(url(text, true).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn what_is_no_address_is_refused_in_words() {
        for (text, why) in [
            ("", "it must be an address"),
            (":15672", "it must be an address"),
            ("rabbit@host", "it must be an address"),
            ("a b", "it must be an address"),
            ("[::1", "it must be an address"),
            ("[::1]15672", "it must be an address"),
            ("host:", "'' is not a port"),
            ("host:amqp", "'amqp' is not a port"),
            ("host:0", "'0' is not a port"),
            ("host:65536", "'65536' is not a port"),
            ("amqp://host:5672", "amqp:// is not the address of the HTTP API"),
            ("http://", "it lacks a host"),
        ] {
            let refused = url(text, false).unwrap_err();
            assert!(refused.contains(why), "{text}: {refused}");
        }
    }

    #[test]
    fn the_host_of_an_address_has_no_port() {
        for (authority, expected) in [("h:1", "h"), ("h", "h"), ("[::1]:1/p", "::1"), ("h/p", "h"), ("", "")] {
            assert_eq!(host(authority), expected);
        }
    }

    #[test]
    fn names_of_erlangs_nodes_are_no_addresses() {
        for word in ["http://h", "h:1", "10.0.0.1", "h.example", "::1"] {
            assert!(is_address(word), "{word}");
        }
        for word in ["rabbit@host", "rabbit@host.example.com", "rabbit", ""] {
            assert!(!is_address(word), "{word}");
        }
    }
}
