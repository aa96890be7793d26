//! What a browser is shown: the management page, a reference of the API, and where to get the command line tools.
//!
//! None of it needs a login, since all of it is the same on every node; the page logs in when it asks the API.

mod reference;

use axum::{
    body::Body,
    extract::Path,
    http::{
        HeaderMap, HeaderName, HeaderValue, StatusCode,
        header::{
            ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG,
            IF_NONE_MATCH, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
        },
    },
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use page::File;

use crate::route_table::{Access::Everybody, Route, Routes};

/// What the page may do in a browser: nothing that does not come from this node.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
     base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

/// Returns the routes of this file. `table` returns all routes of the server, for the page that lists them.
pub(crate) fn routes(table: fn() -> Vec<Route>) -> Routes {
    let routes_page = move || async move { reference::routes_page(table) };
    Routes::new("Management UI")
        .at("/")
        .get(Everybody, "Serves the management UI", index)
        .at("/index.html")
        .get(Everybody, "Serves the management UI", index)
        .at("/icon.svg")
        .get(Everybody, "Serves the icon of the management UI", icon)
        .at("/assets/{*file}")
        .get(Everybody, "Serves a static file of the management UI", asset)
        .at("/api")
        .get(Everybody, "Lists all routes as HTML", routes_page)
        .at("/api/index.html")
        .get(Everybody, "Lists all routes as HTML", routes_page)
        .at("/cli")
        .get(Everybody, "Shows where to download command line tools", reference::tools_page)
        .at("/cli/index.html")
        .get(Everybody, "Shows where to download command line tools", reference::tools_page)
        .at("/cli/rabbitmqadmin")
        .get(Everybody, "Returns 404 with the download address of `rabbitmqadmin`", reference::no_tool)
}

/// Answers with the page itself.
pub(crate) async fn index(headers: HeaderMap) -> Response {
    serve("index.html", &headers)
}

/// Answers with the icon that browsers show beside the page's title.
pub(crate) async fn icon(headers: HeaderMap) -> Response {
    serve("icon.svg", &headers)
}

/// Answers with one of the files that the page consists of.
pub(crate) async fn asset(Path(file): Path<String>, headers: HeaderMap) -> Response {
    serve(&format!("assets/{file}"), &headers)
}

fn serve(path: &str, headers: &HeaderMap) -> Response {
    let Some(file) = page::file(path) else {
        return guarded((StatusCode::NOT_FOUND, "no such file\n").into_response(), POLICY);
    };
    let cached = if file.is_immutable() { "public, max-age=31536000, immutable" } else { "no-cache" };
    let mut response =
        if has_it(headers, file) { StatusCode::NOT_MODIFIED.into_response() } else { whole(headers, file) };
    let more = [(ETAG, file.etag), (CACHE_CONTROL, cached), (VARY, "accept-encoding")];
    response.headers_mut().extend(more.map(|(name, value)| (name, HeaderValue::from_static(value))));
    guarded(response, POLICY)
}

fn whole(headers: &HeaderMap, file: &File) -> Response {
    let packed = takes_gzip(headers) && file.gzip.len() < file.bytes.len();
    let bytes = if packed { file.gzip } else { file.bytes };
    let mut response = Response::new(Body::from(Bytes::from_static(bytes)));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(file.content_type));
    if packed {
        response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    response
}

/// Adds the headers that keep a browser from doing more with an answer than is meant.
fn guarded(mut response: Response, policy: HeaderValue) -> Response {
    let fixed: [(HeaderName, HeaderValue); 3] = [
        (CONTENT_SECURITY_POLICY, policy),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    ];
    response.headers_mut().extend(fixed);
    response
}

/// Whether the browser has this very content. A proxy that compresses marks the tag as a weak one.
fn has_it(headers: &HeaderMap, file: &File) -> bool {
    let tags = headers.get_all(IF_NONE_MATCH).iter().filter_map(|value| value.to_str().ok());
    tags.flat_map(|tags| tags.split(','))
        .map(str::trim)
        .any(|tag| tag.trim_start_matches("W/") == file.etag || tag == "*")
}

fn takes_gzip(headers: &HeaderMap) -> bool {
    let codings = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    codings.flat_map(|codings| codings.split(',')).any(|coding| {
        let (name, quality) = coding.split_once(';').unwrap_or((coding, ""));
        let refused = quality.trim().strip_prefix("q=").is_some_and(|quality| quality.parse() == Ok(0.0));
        name.trim().eq_ignore_ascii_case("gzip") && !refused
    })
}

#[cfg(test)]
mod tests;
