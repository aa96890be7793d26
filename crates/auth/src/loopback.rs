//! Users that may log in only from the node's own machine.

use std::net::IpAddr;

use types::ShortStr;

/// The password of a new cluster's first user, which everybody knows.
pub const DEFAULT_PASSWORD: &str = "guest";

/// Headers by which a proxy says that it passes on a request, beside those that begin with `x-forwarded-`.
const PROXY_HEADERS: [&str; 5] = ["forwarded", "via", "x-real-ip", "true-client-ip", "cf-connecting-ip"];

/// Returns whether an HTTP header of this name, in lower case, shows that a proxy has passed on the request.
pub fn is_proxy_header(name: &str) -> bool {
    name.starts_with("x-forwarded-") || PROXY_HEADERS.contains(&name)
}

/// The names of users that may connect from loopback addresses only. Unless there are none, that also holds for every login
/// with the [default password](DEFAULT_PASSWORD).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoopbackUsers(pub Vec<ShortStr>);

impl Default for LoopbackUsers {
    /// `guest`, the user that each cluster has from the start, with a password that everybody knows.
    fn default() -> Self {
        LoopbackUsers(vec![ShortStr::from_static("guest")])
    }
}

impl LoopbackUsers {
    /// Whether the user may connect from the address `peer`.
    pub fn allows(&self, user: &[u8], peer: IpAddr) -> bool {
        peer.to_canonical().is_loopback() || !self.0.iter().any(|name| name.as_bytes() == user)
    }

    /// Whether the password is one that works only from this machine.
    pub fn has_password(&self, password: &[u8]) -> bool {
        !self.0.is_empty() && password == DEFAULT_PASSWORD.as_bytes()
    }

    /// Whether the login works only from this machine.
    pub fn has_login(&self, user: &[u8], password: &[u8]) -> bool {
        self.has_password(password) || self.0.iter().any(|name| name.as_bytes() == user)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert!(LoopbackUsers(Vec::new()).allows(b"guest", peer));
        }
    }
}
