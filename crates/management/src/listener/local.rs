//! Tells the requests that come from this machine from those that only pass through it.

use axum::{
    extract::ConnectInfo,
    http::{Extensions, HeaderMap, HeaderName, HeaderValue, Uri, header},
};

use super::Peer;

/// Returns whether a program on this machine has made the request for itself. HTTP/2 has the host in the URI.
pub(crate) fn is_local(uri: &Uri, headers: &HeaderMap, extensions: &Extensions) -> bool {
    let from = extensions.get::<ConnectInfo<Peer>>().map(|peer| peer.0.address.ip().to_canonical());
    let hosts =
        headers.get_all(header::HOST).into_iter().map(HeaderValue::as_bytes).chain(uri.host().map(str::as_bytes));
    from.is_some_and(|from| from.is_loopback())
        && !auth::is_relayed(headers.keys().map(HeaderName::as_str), hosts, telemetry::host::name())
}
