//! Who asks, and what tools ask first: `/api/login`, `/api/auth`, `/api/version`, `/api/extensions`.

use axum::{
    extract::{Query, Request, State},
    http::{HeaderValue, Uri, header},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde_json::json;

use super::{body::receive, caller::Caller};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Everybody, User},
        Routes,
    },
};

/// What a page sends for somebody who logs in.
#[derive(Debug, Deserialize)]
struct Credentials {
    username: String,
    password: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Logins")
        .at("/login")
        .post(
            Everybody,
            "Checks the form fields `username` and `password`, and returns the user's name and tags",
            log_in,
        )
        .delete(Everybody, "Returns 204: the node keeps no login sessions", log_out)
        .at("/auth")
        .get(Everybody, "Shows how users sign in to the management UI", auth)
        .at("/version")
        .get(Everybody, "Shows the RabbitMQ version that the API is compatible with", version)
        .at("/extensions")
        .get(User, "Returns an empty list: the management UI has no plugins", extensions)
}

async fn log_in(State(app): State<App>, request: Request) -> Outcome {
    let (mut parts, body) = request.into_parts();
    let form = receive(Request::from_parts(parts.clone(), body)).await?;
    let Credentials { username, password } = credentials(&form)
        .ok_or_else(|| Failure::bad_request("the request's body has to be a form with 'username' and 'password'"))?;
    let pair = STANDARD.encode(format!("{username}:{password}"));
    // As if the request had come with them.
    let header = HeaderValue::from_str(&format!("Basic {pair}")).map_err(|_| Failure::login_refused())?;
    parts.headers.insert(header::AUTHORIZATION, header);
    let caller = Caller::authenticate(&parts, &app, User).await?;
    let name = caller.user.as_ref().map_or(username, ToString::to_string);
    found(&json!({
        "token": {"type": "basic", "value": pair},
        "user": {"name": name, "tags": caller.tags(), "is_internal_user": caller.is_internal()},
    }))
}

/// Reads a form, which is encoded as the query of an address is.
fn credentials(form: &[u8]) -> Option<Credentials> {
    let uri: Uri = format!("/?{}", std::str::from_utf8(form).ok()?.trim()).parse().ok()?;
    Query::try_from_uri(&uri).ok().map(|Query(credentials)| credentials)
}

async fn log_out() -> Outcome {
    no_content()
}

async fn auth(State(app): State<App>) -> Outcome {
    let methods = &app.login_methods;
    if methods.providers.is_empty() && methods.shows_password_form() {
        return found(&json!({"oauth_enabled": false}));
    }
    let providers: Vec<_> =
        methods.providers.iter().map(|provider| json!({"name": provider.name(), "label": provider.label()})).collect();
    found(&json!({
        "oauth_enabled": !providers.is_empty(),
        "oauth_disable_basic_auth": !methods.shows_password_form(),
        "providers": providers,
    }))
}

async fn version(State(app): State<App>) -> Outcome {
    found(&app.statistics.rabbitmq_version())
}

async fn extensions() -> Outcome {
    found(&json!([]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_has_name_and_password() {
        let read = |form: &str| credentials(form.as_bytes()).map(|read| (read.username, read.password));
        let pair = |name: &str, password: &str| Some((name.to_owned(), password.to_owned()));
        assert_eq!(read("username=ann&password=a%26b+c%C3%BC"), pair("ann", "a&b cü"));
        assert_eq!(read("password=x&username=%2F&more=1\r\n"), pair("/", "x"));
        assert_eq!(read("username=ann"), None);
        assert_eq!(read(r#"{"username": "ann", "password": "x"}"#), None);
        assert_eq!(credentials(b"username=\xff&password=x").map(|read| read.username), None);
    }
}
