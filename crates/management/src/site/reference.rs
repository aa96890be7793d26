//! Pages of text: all routes, made from the table that the router is made from, and where to get tools.

use std::{
    fmt::Write,
    sync::{LazyLock, OnceLock},
};

use axum::{
    http::{HeaderValue, StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use sha2::{Digest, Sha256};

use super::guarded;
use crate::route_table::Route;

const STYLE: &str = "body{font:15px/1.5 system-ui,sans-serif;max-width:75rem;margin:2rem auto;padding:0 1rem}\
    table{border-collapse:collapse;width:100%}td{padding:.3rem .8rem .3rem 0;border-top:1px solid #8884;vertical-align:top}\
    td:first-child{white-space:nowrap}td:last-child{white-space:nowrap;opacity:.7}code{font-size:.95em;overflow-wrap:anywhere}";

/// Allows these pages nothing but their own style, which is part of them.
static POLICY: LazyLock<HeaderValue> = LazyLock::new(|| {
    let hash = STANDARD.encode(Sha256::digest(STYLE));
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{hash}'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    HeaderValue::from_str(&policy).expect("base64 is made of visible characters")
});

const TOOLS: &str = "<p><b>rabbitmqadmin</b> works with Quorate unmodified. Download it from \
    <code>https://github.com/rabbitmq/rabbitmqadmin-ng/releases</code>.</p>\
    <p><b>quorate ctl</b> is part of the server's binary. When that is linked as <code>rabbitmqctl</code> or \
    another of RabbitMQ's command line tools, it accepts that tool's commands.</p>";

const NO_TOOL: &str =
    "rabbitmqadmin is not served here. Download it from https://github.com/rabbitmq/rabbitmqadmin-ng/releases\n";

/// Answers with a page that lists all routes.
pub(super) fn routes_page(table: fn() -> Vec<Route>) -> Response {
    static PAGE: OnceLock<String> = OnceLock::new();
    page(PAGE.get_or_init(|| document("The HTTP API", &tables(&table()))))
}

/// Answers with a page that says where to get command line tools.
pub(super) async fn tools_page() -> Response {
    page(&document("Command line tools", TOOLS))
}

/// Answers a script that wants to download the tool from a node, as one could from older releases of RabbitMQ.
pub(super) async fn no_tool() -> Response {
    guarded((StatusCode::NOT_FOUND, NO_TOOL).into_response(), POLICY.clone())
}

fn page(text: &str) -> Response {
    let html = HeaderValue::from_static("text/html; charset=utf-8");
    guarded(([(CONTENT_TYPE, html)], text.to_owned()).into_response(), POLICY.clone())
}

fn document(title: &str, content: &str) -> String {
    format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <meta name=\"color-scheme\" content=\"light dark\"><title>{title} - Quorate</title><style>{STYLE}</style></head>\
         <body><h1>{title}</h1>{content}</body></html>\n"
    )
}

fn tables(routes: &[Route]) -> String {
    let mut text = "<p>Names in paths are percent-encoded: the virtual host <code>/</code> is <code>%2F</code>. \
                    The last column shows the required access. Administrators can use every route.</p>"
        .to_owned();
    for group in routes.chunk_by(|one, next| one.heading == next.heading) {
        let heading = group.first().map_or("", |route| route.heading);
        write!(text, "<h2>{}</h2><table>", escaped(heading)).expect("a text takes all");
        for Route { method, path, access, does, .. } in group {
            let (path, does, access) = (escaped(path), with_code(does), access.word());
            write!(text, "<tr><td>{method}</td><td><code>{path}</code></td><td>{does}</td><td>{access}</td></tr>")
                .expect("a text takes all");
        }
        text.push_str("</table>");
    }
    text
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Sets what stands between backticks as code.
fn with_code(text: &str) -> String {
    let parts = text.split('`').enumerate();
    parts
        .map(|(at, part)| if at % 2 == 0 { escaped(part) } else { format!("<code>{}</code>", escaped(part)) })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_routes_stay_texts() {
        assert_eq!(with_code("a < b `{\"x\": 1}` & c"), "a &lt; b <code>{\"x\": 1}</code> &amp; c");
    }

    #[test]
    fn each_heading_appears_once() {
        let html = tables(&crate::routes());
        for route in crate::routes() {
            assert_eq!(html.matches(&format!("<h2>{}</h2>", route.heading)).count(), 1, "{}", route.heading);
        }
    }

    #[test]
    fn every_route_is_on_the_page() {
        let html = tables(&crate::routes());
        let routes = crate::routes();
        assert!(routes.len() > 100);
        for route in routes {
            assert!(html.contains(&format!("<code>{}</code>", route.path)), "{}", route.path);
        }
    }
}
