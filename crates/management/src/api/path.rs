//! The names in a request's path, byte for byte: AMQP's names need not be UTF-8.

use axum::{
    extract::{FromRequestParts, MatchedPath},
    http::request::Parts,
};
use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use types::ShortStr;

use crate::{app::App, outcome::Failure};

/// What the default exchange is called in paths, where nothing cannot stand.
const DEFAULT_EXCHANGE: &str = "amq.default";

/// What is encoded in a path.
const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The parts of the path that the route leaves open, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Names<const N: usize>(pub(crate) [ShortStr; N]);

impl<const N: usize> FromRequestParts<App> for Names<N> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _app: &App) -> Result<Self, Failure> {
        let names = open_parts(parts).into_iter().map(name).collect::<Result<Vec<_>, _>>()?;
        names.try_into().map(Names).map_err(|_| Failure::not_found())
    }
}

/// Returns the parts of a request's path that its route leaves open, decoded.
pub(crate) fn open_parts(parts: &Parts) -> Vec<Bytes> {
    read(route_of(parts), parts.uri.path())
}

/// Returns the route that serves a request, with names in braces for what it leaves open.
pub(crate) fn route_of(parts: &Parts) -> &str {
    parts.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str)
}

/// Returns a part of a path as a name.
///
/// # Errors
/// 400 when it is longer than 255 bytes.
pub(crate) fn name(part: Bytes) -> Result<ShortStr, Failure> {
    ShortStr::from_bytes(part).map_err(|_| Failure::bad_request("a name is longer than 255 bytes"))
}

/// Returns the name of an exchange that a path names.
pub(crate) fn exchange(name: ShortStr) -> ShortStr {
    if name == DEFAULT_EXCHANGE { ShortStr::EMPTY } else { name }
}

/// Encodes a text as forms do: a space is `+`, and but for letters, digits, dot, hyphen and underscore all is `%XX`.
pub(crate) fn form_encoded(text: &[u8]) -> String {
    // RabbitMQ escapes `*` too, and clients keep the `properties_key` of a binding.
    form_urlencoded::byte_serialize(text).collect::<String>().replace('*', "%2A")
}

/// Decodes a text that was encoded as forms do.
pub(crate) fn form_decoded(text: &str) -> Vec<u8> {
    percent_decode_str(&text.replace('+', " ")).collect()
}

/// Encodes a name for a path.
pub(crate) fn path_encoded(text: &[u8]) -> String {
    percent_encode(text, PATH).to_string()
}

fn read(route: &str, path: &str) -> Vec<Bytes> {
    let route = route.trim_end_matches('/').rsplit('/');
    let both = route.zip(path.trim_end_matches('/').rsplit('/'));
    let open = both.filter(|(part, _)| part.starts_with('{'));
    let mut parts: Vec<Bytes> = open.map(|(_, text)| percent_decode_str(text).collect()).collect();
    parts.reverse();
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_byte_for_byte() {
        let route = "/api/bindings/{vhost}/e/{source}/q/{destination}";
        let names = read(route, "/bindings/%2F/e/a%2fb%20+/q/%FF%25/");
        assert_eq!(names, [&b"/"[..], b"a/b +", b"\xff%"]);
        assert!(name(Bytes::from("n".repeat(255))).is_ok() && name(Bytes::from("n".repeat(256))).is_err());
    }

    #[test]
    fn forms_have_a_plus_for_a_space() {
        for (plain, encoded) in
            [("a b", "a+b"), ("*.paid.#", "%2A.paid.%23"), ("~", "%7E"), ("a+b%", "a%2Bb%25"), ("-_", "-_")]
        {
            assert_eq!(form_encoded(plain.as_bytes()), encoded);
            assert_eq!(form_decoded(encoded), plain.as_bytes());
        }
        assert_eq!((form_encoded(b"\xff"), form_decoded("%FF")), ("%FF".to_owned(), vec![0xff]));
        assert_eq!(path_encoded(b"a b+/"), "a%20b%2B%2F");
    }
}
