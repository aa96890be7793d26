//! Chooses the proxy for a node's URL from the usual environment variables, as curl reads them.

use std::net::IpAddr;

use ipnet::IpNet;
use ureq::{Proxy, http::Uri};

/// Returns the proxy for this URL: that of its scheme or `ALL_PROXY`, unless the host is this machine or is in `NO_PROXY`.
pub(crate) fn for_url(url: &str, variable: impl Fn(&str) -> Option<String>) -> Option<Proxy> {
    let read = |name: &str| {
        [name.to_ascii_lowercase(), name.to_ascii_uppercase()]
            .iter()
            .filter_map(|name| variable(name))
            .find(|value| !value.is_empty())
    };
    let uri: Uri = url.parse().ok()?;
    let host = uri.host()?.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    let scheme = uri.scheme_str()?;
    let default_port = if scheme == "https" { 443 } else { 80 };
    let port = uri.port_u16().unwrap_or(default_port);
    let exceptions = read("no_proxy").unwrap_or_default().to_ascii_lowercase();
    if is_local(&host) || exceptions.split([',', ' ']).any(|entry| is_excepted(entry, &host, port)) {
        return None;
    }
    Proxy::new(&read(&format!("{scheme}_proxy")).or_else(|| read("all_proxy"))?).ok()
}

fn is_local(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}

/// Matches one entry of `NO_PROXY`: an address, a network, a domain with its subdomains, or a prefix such as `10.*`.
fn is_excepted(entry: &str, host: &str, port: u16) -> bool {
    let entry = entry.strip_suffix(&format!(":{port}")).filter(|_| entry.parse::<IpAddr>().is_err()).unwrap_or(entry);
    let entry = entry.trim_matches(['[', ']']);
    if let Ok(network) = entry.parse::<IpNet>().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from)) {
        return host.parse::<IpAddr>().is_ok_and(|address| network.contains(&address));
    }
    if let Some(prefix) = entry.strip_suffix('*').or_else(|| entry.ends_with('.').then_some(entry)) {
        return format!("{host}.").starts_with(prefix);
    }
    let domain = entry.trim_start_matches(['*', '.']);
    !domain.is_empty() && host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    fn proxy(url: &str, variables: &[(&str, &str)]) -> Option<String> {
        let variable =
            |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        super::for_url(url, variable).map(|proxy| proxy.host().to_owned())
    }

    #[test]
    fn each_scheme_has_its_variable() {
        let both =
            [("HTTP_PROXY", "http://plain:1"), ("https_proxy", "http://secure:1"), ("ALL_PROXY", "http://all:1")];
        assert_eq!(proxy("http://mq", &both).as_deref(), Some("plain"));
        assert_eq!(proxy("https://mq", &both).as_deref(), Some("secure"));
        assert_eq!(proxy("http://mq", &both[1..]).as_deref(), Some("all"));
        assert_eq!(proxy("http://mq", &both[1..2]), None);
    }

    #[test]
    fn this_machine_and_the_exceptions_are_reached_directly() {
        for (host, exceptions, is_direct) in [
            ("127.0.0.2:15672", "", true),
            ("LOCALHOST", "", true),
            ("[::1]:1", "", true),
            ("0.0.0.0", "", true),
            ("10.1.2.3", "", false),
            ("10.1.2.3", "a, 10.0.0.0/8", true),
            ("11.1.2.3", "10.0.0.0/8", false),
            ("10.1.2.3", "10.*", true),
            ("[fd00::1]", "fd00::/8", true),
            ("[fd00::1]:1", "[fd00::1]:1", true),
            ("mq.ns.svc", ".svc", true),
            ("mq.ns.svc", "NS.svc", true),
            ("mq.dns.svc", "ns.svc", false),
            ("mq:1", "mq:1", true),
            ("mq:1", "mq:2", false),
            ("mq", "*", true),
        ] {
            let found = proxy(&format!("http://{host}"), &[("HTTP_PROXY", "http://proxy:1"), ("NO_PROXY", exceptions)]);
            assert_eq!(found.is_none(), is_direct, "{host} with {exceptions}");
        }
    }
}
