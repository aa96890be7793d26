//! The hosts that links may connect to.

use std::net::IpAddr;

use auth::wildcard;
use ipnet::IpNet;

/// Patterns of host names, and networks.
#[derive(Clone, Debug, Default)]
pub struct Hosts {
    names: Vec<String>,
    networks: Vec<IpNet>,
}

impl Hosts {
    /// Reads addresses, networks such as `10.0.0.0/8`, and names in which `*` stands for any text.
    ///
    /// # Errors
    /// When an entry is none of these.
    pub fn parse(entries: &[String]) -> Result<Self, String> {
        let mut hosts = Hosts::default();
        for entry in entries {
            let is_name = entry.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte));
            // `10.*` would also match the name `10.example.com`.
            let is_name = is_name && (entry == "*" || entry.bytes().any(|byte| byte.is_ascii_alphabetic()));
            match entry.parse().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from)) {
                Ok(network) => hosts.networks.push(network),
                Err(_) if is_name => hosts.names.push(entry.to_ascii_lowercase()),
                Err(_) => {
                    return Err(format!("'{entry}' is not a host name, an IP address or a network such as 10.0.0.0/8"));
                }
            }
        }
        Ok(hosts)
    }

    /// Returns whether any address of this host could be allowed, so that its name may be looked up.
    pub(crate) fn may_allow(&self, host: &str) -> bool {
        !self.networks.is_empty() || self.has_name(host)
    }

    /// Returns whether a link may connect to this address of a host. Clouds serve credentials at link-local addresses,
    /// so only a network allows those.
    pub(crate) fn allows(&self, host: &str, address: IpAddr) -> bool {
        let address = address.to_canonical();
        let is_link_local = match address {
            IpAddr::V4(address) => address.is_link_local(),
            IpAddr::V6(address) => address.is_unicast_link_local(),
        };
        self.networks.iter().any(|network| network.contains(&address)) || (!is_link_local && self.has_name(host))
    }

    fn has_name(&self, host: &str) -> bool {
        self.names.iter().any(|pattern| wildcard::matches(pattern, host.to_ascii_lowercase().as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_allowed_by_its_name_or_its_address() {
        for (entry, host, address, expected) in [
            ("*", "a", "192.0.2.1", true),
            ("*", "a", "169.254.0.1", false),
            ("*", "a", "::ffff:169.254.0.1", false),
            ("*", "a", "fe80::1", false),
            ("169.254.0.1", "a", "169.254.0.1", true),
            ("*.Example.com", "MQ.example.com", "192.0.2.1", true),
            ("*.example.com", "mq.example.com.test", "192.0.2.1", false),
            ("192.0.2.0/24", "a", "192.0.2.1", true),
            ("192.0.2.0/24", "192.0.2.1.test", "127.0.0.1", false),
        ] {
            let hosts = Hosts::parse(&[entry.to_owned()]).unwrap();
            assert_eq!(hosts.allows(host, address.parse().unwrap()), expected, "{entry} {host} {address}");
        }
        assert!(!Hosts::default().may_allow("a"));
        assert!(["", "10.*", "a:5672", "amqp://a"].iter().all(|entry| Hosts::parse(&[(*entry).to_owned()]).is_err()));
    }
}
