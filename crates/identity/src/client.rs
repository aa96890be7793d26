//! The HTTP client of the back ends. It blocks, follows no redirect and uses no proxy: secrets go only where the
//! settings say.

use std::time::Duration;
use std::{net::IpAddr, sync::Arc};

use auth::url::redacted;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::Value;
use ureq::{
    Agent,
    http::Uri,
    tls::{Certificate, RootCerts, TlsConfig},
};

use crate::{Error, files, settings::Settings};

/// Largest answer that is read. A set of keys or a token without its catalog has a few KiB. Unit: bytes.
const ANSWER_BYTES_MAX: u64 = 1024 * 1024;

/// The header of a request whose body is made by [`form`].
pub(crate) const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");

#[derive(Clone)]
pub(crate) struct Client {
    agent: Agent,
    allows_plain: bool,
    /// Of a POST.
    post_timeout: Duration,
}

/// An answer of any status.
pub(crate) struct Answer {
    /// The address that was asked, without the parts that may hold a password.
    place: String,
    pub status: u16,
    body: Vec<u8>,
}

impl Client {
    pub(crate) fn new(settings: &Settings) -> Result<Self, String> {
        let roots = files::roots(settings.ca.as_deref())?;
        let roots: Vec<_> = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .root_certs(RootCerts::new_with_certs(&roots));
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .timeout_global(Some(settings.times().timeout))
            .http_status_as_error(false)
            .max_redirects(0)
            // A server may close an idle connection just as it is used, which would fail a login.
            .max_idle_connections(0)
            .proxy(None)
            .user_agent("quorate");
        Ok(Client {
            agent: config.build().into(),
            allows_plain: settings.allow_plain_http,
            post_timeout: settings.times().timeout,
        })
    }

    pub(crate) fn with_post_timeout(&self, post_timeout: Duration) -> Self {
        Client { post_timeout, ..self.clone() }
    }

    /// Checks that an address may be asked.
    pub(crate) fn check(&self, url: &str) -> Result<(), String> {
        let shown = redacted(url);
        let uri: Uri = url.parse().map_err(|_| format!("'{shown}' is not a URL"))?;
        let is_local = uri.host().is_some_and(is_loopback);
        match uri.scheme_str() {
            Some("https") => Ok(()),
            Some("http") if is_local || self.allows_plain => Ok(()),
            Some("http") => Err(format!("{shown} has no TLS: use https://, or set allow_plain_http = true")),
            _ => Err(format!("'{shown}' is not a URL that begins with https://")),
        }
    }

    /// Sends a POST if there is a body, else a GET.
    pub(crate) fn ask(&self, url: &str, headers: &[(&str, &str)], body: Option<&str>) -> Result<Answer, Error> {
        let place = redacted(url);
        let failed = |error: ureq::Error| match error {
            // Its text quotes the URL.
            ureq::Error::BadUri(_) => Error::Unavailable(format!("{place} is not a valid URL")),
            error => Error::Unavailable(format!("{place}: {error}")),
        };
        let headers = headers.iter().copied();
        let sent = match body {
            Some(body) => {
                let post = self.agent.post(url).config().timeout_global(Some(self.post_timeout)).build();
                headers.fold(post, |post, (name, value)| post.header(name, value)).send(body)
            }
            None => headers.fold(self.agent.get(url), |get, (name, value)| get.header(name, value)).call(),
        };
        let mut response = sent.map_err(failed)?;
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec().map_err(failed)?;
        Ok(Answer { place, status: response.status().as_u16(), body })
    }
}

impl Answer {
    /// Returns the body of an answer that tells of success.
    pub(crate) fn text(&self) -> Result<&str, Error> {
        if !matches!(self.status, 200 | 201) {
            return Err(self.unusable(&format!("status {}", self.status)));
        }
        std::str::from_utf8(&self.body).map_err(|_| self.unusable("bytes that are not UTF-8"))
    }

    pub(crate) fn json(&self) -> Result<Value, Error> {
        serde_json::from_str(self.text()?).map_err(|_| self.unusable("a body that is not JSON"))
    }

    /// Returns whether the body is the error document of an OpenStack service, not that of a proxy before it.
    pub(crate) fn is_json_error(&self) -> bool {
        serde_json::from_slice(&self.body).is_ok_and(|body: Value| body["error"]["code"] == self.status)
    }

    /// Returns the code and description of an OAuth 2.0 error response (RFC 6749, section 5.2).
    pub(crate) fn oauth_error(&self) -> Option<String> {
        let body: Value = serde_json::from_slice(&self.body).ok()?;
        let code = body["error"].as_str()?;
        Some(match body["error_description"].as_str() {
            Some(description) => format!("{code:.100} ({description:.500})"),
            None => format!("{code:.100}"),
        })
    }

    pub(crate) fn unusable(&self, what: &str) -> Error {
        Error::Unavailable(format!("{} responded with {what}", self.place))
    }
}

/// Returns the header `Authorization` of an OAuth 2.0 client (RFC 6749, section 2.3.1).
pub(crate) fn basic_login(client_id: &str, secret: &str) -> String {
    let pair = [client_id, secret].map(|part| encoded(part.as_bytes())).join(":");
    format!("Basic {}", STANDARD.encode(pair))
}

/// Encodes fields as a form, or as the query of an address.
pub(crate) fn form(fields: &[(&str, &[u8])]) -> String {
    fields.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect::<Vec<_>>().join("&")
}

/// Encodes one value of a form. A space is `%20`, which servers that only percent-decode understand too.
pub(crate) fn encoded(value: &[u8]) -> String {
    form_urlencoded::byte_serialize(value).collect::<String>().replace('+', "%20")
}

/// Returns whether the host of a URL is this machine.
pub(crate) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_form_keeps_every_byte_of_its_values() {
        let fields = [("username", b"a b+&=".as_slice()), ("password", b"\xff-._".as_slice())];
        assert_eq!(super::form(&fields), "username=a%20b%2B%26%3D&password=%FF-._");
    }
}
