//! What holds for all requests: how large they may be, whether the connection goes on after the answer, how errors look
//! that no handler has made, and `OPTIONS`.

use axum::{
    body::{Body, to_bytes},
    extract::{ConnectInfo, MatchedPath, OriginalUri, Request},
    http::{HeaderMap, HeaderValue, StatusCode, Version, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use tower_http::compression::{CompressionLayer, CompressionLevel, predicate::SizeAbove};

use crate::{
    body_limits::{DEFINITIONS_BYTES_MAX, PUBLISH_BYTES_MAX, REQUEST_BODY_BYTES_MAX, RESTORE_BYTES_MAX},
    listener::Peer,
    metrics,
    outcome::{Failure, failure},
};

/// Longest text of an error that no handler has made. Unit: bytes.
const ERROR_BYTES_MAX: usize = 64 * 1024;

/// Smallest answer that is compressed: below it fits into one packet as it is. Unit: bytes.
const COMPRESSED_BYTES_MIN: u64 = 1024;

/// What each answer under `/api` says of itself, as in RabbitMQ.
const API_HEADERS: [(header::HeaderName, HeaderValue); 2] = [
    (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
    (header::VARY, HeaderValue::from_static("accept, accept-encoding, origin")),
];

/// Refuses requests that are too large, counts answers, and says whether the connection goes on.
pub(crate) async fn around(request: Request, next: Next) -> Response {
    // Paths that nobody serves share one label, so that a client cannot grow the metrics.
    let route = request.extensions().get::<MatchedPath>().map_or("none", MatchedPath::as_str).to_owned();
    let is_api = request.uri().path().starts_with("/api/");
    let peer = request.extensions().get::<ConnectInfo<Peer>>().map(|peer| peer.0.clone());
    let goes_on = goes_on(request.version(), request.headers());
    let (mut response, is_read) = if let Some(bytes_max) = exceeded_limit(&request) {
        (Failure::too_large(bytes_max).into_response(), false)
    } else {
        if let Some(peer) = &peer {
            peer.begin();
        }
        (next.run(request).await, true)
    };
    if is_api {
        response = in_json(response).await;
        for (name, value) in API_HEADERS {
            response.headers_mut().entry(name).or_insert(value);
        }
    }
    metrics::count_request(route, response.status().as_u16());
    if !(is_read && goes_on && peer.is_some_and(|peer| peer.rest())) {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Compresses answers for clients that take gzip. A list of thousands of queues shrinks to a tenth.
pub(crate) fn compression() -> CompressionLayer<SizeAbove> {
    CompressionLayer::new().quality(CompressionLevel::Fastest).compress_when(SizeAbove::new(COMPRESSED_BYTES_MIN))
}

/// Answers a path that nobody serves.
pub(crate) async fn no_such_path(OriginalUri(uri): OriginalUri) -> Response {
    if uri.path().starts_with("/api/") {
        return Failure::not_found().into_response();
    }
    failure(StatusCode::NOT_FOUND, "no such path")
}

/// Answers a method that a path does not have.
pub(crate) async fn no_such_method(OriginalUri(uri): OriginalUri) -> Response {
    if uri.path().starts_with("/api/") {
        let (status, what) = (StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        return Failure::of(status, what, what).into_response();
    }
    failure(StatusCode::METHOD_NOT_ALLOWED, "this method is not supported here")
}

/// Whether the client understands that the connection goes on after the answer. Some scripts read to its end: they say
/// nothing of it, nor of themselves.
fn goes_on(version: Version, headers: &HeaderMap) -> bool {
    let connection = headers.get(header::CONNECTION).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let says = |word: &str| connection.split(',').any(|there| there.trim().eq_ignore_ascii_case(word));
    !says("close") && (says("keep-alive") || (version == Version::HTTP_11 && headers.contains_key(header::USER_AGENT)))
}

/// Answers `OPTIONS` with the methods that a path has, given the answer that it does not have this one. To be called
/// outside of all routers, which name the methods last.
pub(crate) fn options(refusal: Response) -> Response {
    let methods = refusal.headers().get(header::ALLOW).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if refusal.status() != StatusCode::METHOD_NOT_ALLOWED || methods.is_empty() {
        return refusal;
    }
    (StatusCode::OK, [(header::ALLOW, format!("{methods},OPTIONS"))]).into_response()
}

/// Gives errors that the framework has made, in plain text, the form of all others.
async fn in_json(response: Response) -> Response {
    let kind = response.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if !response.status().is_client_error() || !kind.starts_with("text/plain") {
        return response;
    }
    let status = match response.status() {
        StatusCode::UNPROCESSABLE_ENTITY => StatusCode::BAD_REQUEST,
        status => status,
    };
    let text = to_bytes(Body::new(response.into_body()), ERROR_BYTES_MAX).await.unwrap_or_default();
    Failure::of(status, "bad_request", String::from_utf8_lossy(&text)).into_response()
}

/// Returns the limit on the body if the `Content-Length` exceeds it. Unit: bytes.
fn exceeded_limit(request: &Request) -> Option<usize> {
    let length = request.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok());
    let path = request.uri().path();
    let is_definitions = path.starts_with("/api/definitions") || path.starts_with("/api/all-configuration");
    let most = match path {
        _ if is_definitions => DEFINITIONS_BYTES_MAX,
        path if path.starts_with("/api/quorate/restore/") => RESTORE_BYTES_MAX,
        path if path.ends_with("/publish") => PUBLISH_BYTES_MAX,
        _ => REQUEST_BODY_BYTES_MAX,
    };
    length.is_some_and(|text| text.parse::<usize>().is_ok_and(|bytes| bytes > most)).then_some(most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_goes_on_for_clients_that_know_of_it() {
        for (version, headers, expected) in [
            (Version::HTTP_11, &[("user-agent", "curl/8")][..], true),
            (Version::HTTP_11, &[("user-agent", "curl/8"), ("connection", "Close")], false),
            (Version::HTTP_11, &[], false),
            (Version::HTTP_11, &[("connection", "x, Keep-Alive")], true),
            (Version::HTTP_10, &[("user-agent", "ab")], false),
        ] {
            let pairs = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            let map: HeaderMap = pairs.collect();
            assert_eq!(goes_on(version, &map), expected, "{version:?} {headers:?}");
        }
    }
}
