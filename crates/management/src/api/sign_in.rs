//! Single sign-on: the routes through which the management UI reaches an OpenID provider (ADR 0068).

use axum::{
    extract::{Query, Request, State},
    http::{HeaderValue, StatusCode, header},
};
use bytes::Bytes;
use identity::{Provider, SignInError};
use serde::Deserialize;
use serde_json::json;

use super::{body::receive, foreign::is_foreign};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found},
    route_table::{Access::Everybody, Routes},
};

/// The query of these routes.
#[derive(Debug, Deserialize)]
struct Selection {
    #[serde(default)]
    provider: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Logins")
        .at("/quorate/sign-in")
        .get(Everybody, "Shows the endpoints, client id and scopes for single sign-on at `provider`", show)
        .at("/quorate/sign-in/token")
        .post(Everybody, "Exchanges the form's authorization code or refresh token for tokens at `provider`", token)
        .at("/quorate/sign-in/revoke")
        .post(Everybody, "Revokes the refresh token in the form field `token` at `provider`", revoke)
}

async fn show(State(app): State<App>, Query(selection): Query<Selection>) -> Outcome {
    let provider = selection.find(&app)?;
    let metadata = provider.metadata().await?;
    found(&json!({
        "metadata": *metadata,
        "client_id": provider.client_id(),
        "scopes": provider.scopes(),
        "authorization_parameters": provider.authorization_parameters(),
    }))
}

async fn token(State(app): State<App>, Query(selection): Query<Selection>, request: Request) -> Outcome {
    let provider = selection.find(&app)?;
    let (form, origin) = form_and_origin(request).await?;
    let mut response = found(&provider.tokens(&form, origin.as_deref()).await?)?;
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

async fn revoke(State(app): State<App>, Query(selection): Query<Selection>, request: Request) -> Outcome {
    let provider = selection.find(&app)?;
    let (form, origin) = form_and_origin(request).await?;
    provider.revoke(&form, origin.as_deref()).await?;
    // RFC 7009 has 200 here, not 204.
    found(&json!({}))
}

async fn form_and_origin(request: Request) -> Result<(Bytes, Option<String>), Failure> {
    if is_foreign(request.method(), request.headers()) {
        return Err(Failure::not_authorized("cross-site requests are not allowed"));
    }
    let origin = request.headers().get(header::ORIGIN).and_then(|origin| origin.to_str().ok()).map(str::to_owned);
    Ok((receive(request).await?, origin))
}

impl Selection {
    fn find<'a>(&self, app: &'a App) -> Result<&'a Provider, Failure> {
        let provider = app.login_methods.providers.iter().find(|provider| provider.name() == self.provider);
        let reason = "this node has no such identity provider; /api/auth lists its providers";
        provider.ok_or_else(|| Failure::of(StatusCode::NOT_FOUND, "not_found", reason))
    }
}

impl From<SignInError> for Failure {
    fn from(error: SignInError) -> Self {
        match error {
            SignInError::Invalid(_) | SignInError::Refused(_) => Failure::bad_request(error.to_string()),
            SignInError::Unavailable(_) => Failure::unavailable(error.to_string()),
        }
    }
}
