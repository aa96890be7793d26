//! Tells the requests that come from this machine from those that only pass through it.

use std::{net::IpAddr, sync::LazyLock};

use axum::{
    extract::ConnectInfo,
    http::{Extensions, HeaderMap, header, uri::Authority},
};

use super::Peer;

static HOST_NAME: LazyLock<String> =
    LazyLock::new(|| rustix::system::uname().nodename().to_string_lossy().into_owned());

/// Returns whether a program on this machine has made the request for itself.
pub(crate) fn is_local(headers: &HeaderMap, extensions: &Extensions) -> bool {
    let from = extensions.get::<ConnectInfo<Peer>>().map(|peer| peer.0.address.ip().to_canonical());
    from.is_some_and(|from| from.is_loopback()) && !is_relayed(headers, &HOST_NAME)
}

/// A proxy adds a header, or passes on the `Host` that its client has used. So does a web page whose owner has pointed its
/// name at this machine.
fn is_relayed(headers: &HeaderMap, host_name: &str) -> bool {
    let is_own = |host: &str| match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => {
            let host = host.trim_end_matches('.').to_ascii_lowercase();
            host == "localhost" || host.ends_with(".localhost") || host.eq_ignore_ascii_case(host_name)
        }
    };
    let names_this_machine = |value: &[u8]| Authority::try_from(value).is_ok_and(|authority| is_own(authority.host()));
    headers.keys().any(|name| auth::is_proxy_header(name.as_str()))
        || headers.get_all(header::HOST).iter().any(|value| !names_this_machine(value.as_bytes()))
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};

    use super::*;

    #[test]
    fn a_request_is_relayed_if_a_proxy_says_so_or_its_host_is_another() {
        let is_so = |name, value| {
            is_relayed(&HeaderMap::from_iter([(HeaderName::from_static(name), HeaderValue::from_static(value))]), "mq1")
        };
        for host in ["localhost", "LOCALHOST:15672", "a.localhost", "127.0.0.2:1", "[::1]:1", "0.0.0.0", "MQ1:15672"] {
            assert!(!is_so("host", host), "{host}");
        }
        for host in ["page.example", "localhost.example", "mq1.example", "203.0.113.7:80", "a b"] {
            assert!(is_so("host", host), "{host}");
        }
        for name in ["forwarded", "x-forwarded-for", "x-forwarded-proto", "x-real-ip"] {
            assert!(is_so(name, "127.0.0.1"), "{name}");
        }
    }
}
