//! Users that may log in only from the node's own machine.

use std::net::IpAddr;

use types::ShortStr;

/// The password of a new cluster's first user, which everybody knows.
pub const DEFAULT_PASSWORD: &str = "guest";

/// Headers by which a proxy says that it passes on a request, beside those that begin with `x-forwarded-`.
const PROXY_HEADERS: [&str; 5] = ["forwarded", "via", "x-real-ip", "true-client-ip", "cf-connecting-ip"];

/// Returns whether an HTTP request from loopback has only passed through this machine, given the names of its headers in lower
/// case, and the hosts that it names. A proxy adds a header, or passes on the host that its client has used. So does a web page
/// whose owner has pointed its name at this machine.
pub fn is_relayed<'a>(
    mut headers: impl Iterator<Item = &'a str>,
    mut hosts: impl Iterator<Item = &'a [u8]>,
    host_name: &str,
) -> bool {
    headers.any(|name| name.starts_with("x-forwarded-") || PROXY_HEADERS.contains(&name))
        || hosts.any(|host| !str::from_utf8(host).is_ok_and(|host| names_this_machine(host, host_name)))
}

fn names_this_machine(authority: &str, host_name: &str) -> bool {
    let with_port = authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = with_port.map_or(authority, |(host, _)| host);
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => {
            let host = host.trim_end_matches('.').to_ascii_lowercase();
            host == "localhost" || host.ends_with(".localhost") || host.eq_ignore_ascii_case(host_name)
        }
    }
}

/// The logins that work only from loopback addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoopbackUsers {
    /// The names of users.
    pub names: Vec<ShortStr>,
    /// Set if that also holds for every login with the [default password](DEFAULT_PASSWORD).
    pub has_default_password: bool,
}

impl Default for LoopbackUsers {
    /// `guest`, the user that each cluster has from the start, with a password that everybody knows.
    fn default() -> Self {
        LoopbackUsers { names: vec![ShortStr::from_static("guest")], has_default_password: true }
    }
}

impl LoopbackUsers {
    /// Whether the user may connect from the address `peer`.
    pub fn allows(&self, user: &[u8], peer: IpAddr) -> bool {
        peer.to_canonical().is_loopback() || !self.names.iter().any(|name| name.as_bytes() == user)
    }

    /// Returns true if the password works only from this machine.
    pub fn has_password(&self, password: &[u8]) -> bool {
        self.has_default_password && password == DEFAULT_PASSWORD.as_bytes()
    }

    /// Returns true if the login works only from this machine.
    pub fn has_login(&self, user: &[u8], password: &[u8]) -> bool {
        self.has_password(password) || self.names.iter().any(|name| name.as_bytes() == user)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_relayed_if_a_proxy_says_so_or_its_host_is_another() {
        let with_host = |host: &str| is_relayed(["host"].into_iter(), [host.as_bytes()].into_iter(), "mq1");
        for host in
            ["localhost", "LOCALHOST:15672", "a.localhost", "127.0.0.2:1", "[::1]", "[::1]:1", "0.0.0.0", "MQ1:15672"]
        {
            assert!(!with_host(host), "{host}");
        }
        for host in ["page.example", "localhost.example", "mq1.example", "203.0.113.7:80", "a b"] {
            assert!(with_host(host), "{host}");
        }
        for name in ["forwarded", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"] {
            assert!(is_relayed([name].into_iter(), [].into_iter(), "mq1"), "{name}");
        }
    }

    #[test]
    fn guest_comes_from_this_host_only() {
        let users = LoopbackUsers::default();
        for (peer, guest) in [
            ("127.0.0.1", true),
            ("127.1.2.3", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("10.0.0.1", false),
            ("::ffff:10.0.0.1", false),
            ("2001:db8::1", false),
        ] {
            let peer = peer.parse().unwrap();
            assert_eq!(users.allows(b"guest", peer), guest, "{peer}");
            assert!(users.allows(b"somebody", peer));
            assert!(LoopbackUsers { names: Vec::new(), has_default_password: false }.allows(b"guest", peer));
        }
    }
}
