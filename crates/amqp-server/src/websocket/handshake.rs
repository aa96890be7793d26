//! Answers the HTTP request that opens a WebSocket (RFC 6455 §4.2).

use std::net::IpAddr;

use bytes::{Buf, Bytes, BytesMut};
use tungstenite::{
    error::{Error, ProtocolError},
    handshake::{
        machine::TryParse,
        server::{Request, create_response, write_response},
    },
    http::{HeaderValue, StatusCode, header, uri::Authority},
};
use types::ShortStr;

use super::Binding;

/// The longest request, which leaves room for a browser's cookies. Unit: bytes.
const REQUEST_BYTES_MAX: usize = 16 * 1024;

/// A request that opens a WebSocket.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Accepted {
    pub(crate) response: Bytes,
    /// Set if its origin is accepted only because it is listed.
    pub(crate) is_from_browser: bool,
    /// Set if a proxy says that it has passed on the request.
    pub(crate) is_proxied: bool,
}

/// Why a request is refused. The text goes to the client and to the log.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("the HTTP request is longer than {REQUEST_BYTES_MAX} bytes")]
    TooLong,
    #[error("this port serves {0}, and takes an HTTP request only as the handshake of a WebSocket")]
    NotWebSocket(&'static str),
    #[error("only version 13 of WebSocket is supported")]
    Version,
    #[error("the WebSocket handshake does not offer the subprotocol '{}'", .0.join("' or '"))]
    Subprotocol(&'static [&'static str]),
    #[error("the origin '{0}' is not listed in websocket.origins")]
    Origin(String),
}

impl Refusal {
    /// Returns the HTTP response.
    pub(crate) fn response(&self) -> Bytes {
        let status = match self {
            Refusal::TooLong => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Refusal::NotWebSocket(_) | Refusal::Subprotocol(_) => StatusCode::BAD_REQUEST,
            Refusal::Version => StatusCode::UPGRADE_REQUIRED,
            Refusal::Origin(_) => StatusCode::FORBIDDEN,
        };
        let body = format!("{self}\n");
        let length = body.len();
        Bytes::from(format!(
            "HTTP/1.1 {status}\r\nConnection: close\r\nSec-WebSocket-Version: 13\r\n\
             Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        ))
    }

    fn of(error: &Error, binding: &Binding) -> Self {
        match error {
            Error::Protocol(ProtocolError::MissingSecWebSocketVersionHeader) => Refusal::Version,
            _ => Refusal::NotWebSocket(binding.protocol),
        }
    }
}

/// Takes a request from the front of `bytes`, and returns the response. Returns `None` while the request is incomplete.
pub(crate) fn accept(bytes: &mut BytesMut, binding: &Binding, origins: &[String]) -> Result<Option<Accepted>, Refusal> {
    let refusal = |error: Error| Refusal::of(&error, binding);
    let Some((length, request)) = Request::try_parse(&bytes[..bytes.len().min(REQUEST_BYTES_MAX)]).map_err(refusal)?
    else {
        return if bytes.len() < REQUEST_BYTES_MAX { Ok(None) } else { Err(Refusal::TooLong) };
    };
    bytes.advance(length);
    let mut response = create_response(&request).map_err(refusal)?;
    let values = |name| request.headers().get_all(name).into_iter().map(HeaderValue::as_bytes);
    let is_listed = |origin: &[u8]| origins.iter().any(|listed| listed.as_bytes().eq_ignore_ascii_case(origin));
    let host = values(header::HOST).next().unwrap_or_default();
    let foreign = || values(header::ORIGIN).filter(|origin| !is_own_address(origin, host));
    if let Some(origin) = foreign().find(|origin| !is_listed(origin)) {
        return Err(Refusal::Origin(ShortStr::truncated(&String::from_utf8_lossy(origin)).to_string_lossy()));
    }
    let offered = || values(header::SEC_WEBSOCKET_PROTOCOL).flat_map(|list| list.split(|byte| *byte == b','));
    let chosen = binding.subprotocols.iter().find(|known| offered().any(|name| name.trim_ascii() == known.as_bytes()));
    if let Some(chosen) = chosen {
        response.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(chosen));
    } else if !binding.is_text || offered().next().is_some() {
        return Err(Refusal::Subprotocol(binding.subprotocols));
    }
    let mut text = Vec::new();
    write_response(&mut text, &response).map_err(refusal)?;
    let is_from_browser = foreign().next().is_some();
    let is_proxied = auth::is_relayed(
        request.headers().keys().map(|name| name.as_str()),
        values(header::HOST),
        telemetry::host::name(),
    );
    Ok(Some(Accepted { response: text.into(), is_from_browser, is_proxied }))
}

/// Returns whether an origin is the address that the client has connected to, which libraries such as Netty send. No web
/// page has that origin, because the port serves none. A DNS name does not count: its owner can serve a page under it, and
/// then point the name at this node.
fn is_own_address(origin: &[u8], host: &[u8]) -> bool {
    let address = origin.strip_prefix(b"http://").or_else(|| origin.strip_prefix(b"https://"));
    let is_fixed =
        |name: &str| name.eq_ignore_ascii_case("localhost") || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    address.is_some_and(|address| address.eq_ignore_ascii_case(host))
        && Authority::try_from(host).is_ok_and(|host| is_fixed(host.host()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::{WEB_AMQP, WEB_MQTT};

    /// The example of RFC 6455 §1.3, with further header lines.
    fn request(lines: &str) -> String {
        format!(
            "GET /any/path HTTP/1.1\r\nHost: broker\r\nUpgrade: websocket\r\nConnection: keep-alive, Upgrade\r\n\
             Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n{lines}\r\n"
        )
    }

    fn answer(request: &str) -> Result<Option<Accepted>, Refusal> {
        accept(&mut BytesMut::from(request), &WEB_AMQP, &["https://app.example".to_owned()])
    }

    #[test]
    fn a_request_is_answered_when_it_is_complete_and_later_bytes_stay() {
        let request = request("Sec-WebSocket-Protocol: binary, AMQPWSB10, amqp\r\n");
        for length in 0..request.len() {
            assert_eq!(answer(request.get(..length).unwrap()), Ok(None), "{length}");
        }
        let mut bytes = BytesMut::from(&*format!("{request}rest"));
        let response =
            String::from_utf8(accept(&mut bytes, &WEB_AMQP, &[]).unwrap().unwrap().response.to_vec()).unwrap();
        assert!(response.starts_with("HTTP/1.1 101 "), "{response}");
        assert!(response.contains("sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"), "{response}");
        assert!(response.contains("sec-websocket-protocol: amqp\r\n"), "{response}");
        assert_eq!(bytes, "rest");
    }

    #[test]
    fn every_foreign_origin_of_a_request_has_to_be_listed() {
        let from = |origin: &str| answer(&request(&format!("Sec-WebSocket-Protocol: amqp\r\nOrigin: {origin}\r\n")));
        assert!(matches!(from("https://APP.example"), Ok(Some(_))));
        for origin in ["http://app.example", "https://app.example:8443", "https://app.example.org", "null", ""] {
            assert_eq!(from(origin), Err(Refusal::Origin(origin.to_owned())));
        }
        assert_eq!(from("https://app.example\r\nOrigin: null"), Err(Refusal::Origin("null".to_owned())));
    }

    #[test]
    fn the_brokers_own_address_needs_no_listing_unless_it_is_a_dns_name() {
        for (host, origin, is_accepted) in [
            ("localhost:5672", "http://localhost:5672", true),
            ("192.0.2.7:5671", "https://192.0.2.7:5671", true),
            ("[::1]:5672", "http://[::1]:5672", true),
            ("localhost:5672", "http://localhost:8080", false),
            ("localhost:5672", "http://localhost", false),
            ("127.0.0.1:5672", "http://192.0.2.7:5672", false),
            ("broker.example:5672", "http://broker.example:5672", false),
            ("localhost.example:5672", "http://localhost.example:5672", false),
            ("127.0.0.1.example:5672", "http://127.0.0.1.example:5672", false),
            ("", "http://", false),
        ] {
            let request = request(&format!("Sec-WebSocket-Protocol: amqp\r\nOrigin: {origin}\r\n"));
            assert_eq!(
                answer(&request.replace("Host: broker", &format!("Host: {host}"))).is_ok(),
                is_accepted,
                "{origin}"
            );
        }
    }

    #[test]
    fn the_preferred_one_of_the_offered_subprotocols_is_chosen() {
        for (offered, chosen) in [("mqttv3.1, mqtt", "mqtt"), ("amqp,mqttv3.1", "mqttv3.1")] {
            let mut bytes = BytesMut::from(&*request(&format!("Sec-WebSocket-Protocol: {offered}\r\n")));
            let response = accept(&mut bytes, &WEB_MQTT, &[]).unwrap().unwrap().response;
            assert!(String::from_utf8_lossy(&response).contains(&format!("protocol: {chosen}\r\n")), "{response:?}");
        }
    }

    #[test]
    fn other_requests_are_refused_with_their_reason() {
        for (request, refusal) in [
            ("GET / HTTP/1.1\r\nHost: broker\r\n\r\n".to_owned(), Refusal::NotWebSocket("AMQP")),
            ("GET / HTTP/1.0\r\n\r\n".to_owned(), Refusal::NotWebSocket("AMQP")),
            ("GET \0\0\0\0".to_owned(), Refusal::NotWebSocket("AMQP")),
            (request("").replace("Version: 13", "Version: 8"), Refusal::Version),
            (request(""), Refusal::Subprotocol(&["amqp"])),
            (request("Sec-WebSocket-Protocol: mqtt, amqp2\r\n"), Refusal::Subprotocol(&["amqp"])),
            (request(&format!("Cookie: {}\r\n", "a".repeat(REQUEST_BYTES_MAX))), Refusal::TooLong),
        ] {
            assert_eq!(answer(&request), Err(refusal));
        }
    }
}
