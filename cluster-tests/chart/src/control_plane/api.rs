//! A client of the API server, as far as the tests and the agent of the nodes use it.

use std::{fs, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use anyhow::{Context, Result, bail};
use rustls::crypto::aws_lc_rs::default_provider;
use serde_json::Value;
use ureq::{
    Agent, Body,
    http::{Request, Response},
    tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig},
};

use super::access::{self, ADMIN, AUTHORITY};

/// How long an answer may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The longest list that is read.
const BYTES_MAX: u64 = 64 << 20;

/// A client that may do everything.
#[derive(Clone, Debug)]
pub(super) struct Api {
    agent: Agent,
    server: SocketAddr,
}

impl Api {
    /// For the API server at that address, with the certificates in `folder`.
    ///
    /// # Errors
    /// When there are none.
    pub(super) fn new(server: SocketAddr, folder: &Path) -> Result<Self> {
        let read = |name: String| fs::read(folder.join(&name)).with_context(|| format!("cannot read {name}"));
        let authority = Certificate::from_pem(&read(AUTHORITY.to_owned())?)?;
        let own = Certificate::from_pem(&read(access::file(ADMIN, "crt"))?)?;
        let key = PrivateKey::from_pem(&read(access::file(ADMIN, "key"))?)?;
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(Arc::new(default_provider()))
            .root_certs(RootCerts::new_with_certs(&[authority]))
            .client_cert(Some(ClientCert::new_with_certs(&[own], key)))
            .build();
        let config = Agent::config_builder()
            .proxy(None)
            .timeout_global(Some(TIMEOUT))
            .http_status_as_error(false)
            .tls_config(tls);
        Ok(Api { agent: Agent::from(config.build()), server })
    }

    /// Reads an object; `None` when it does not exist.
    ///
    /// # Errors
    /// When the API server refuses, or does not answer.
    pub(super) fn get(&self, path: &str) -> Result<Option<Value>> {
        match self.send("GET", path, &Value::Null)? {
            (404, _) => Ok(None),
            answer => accepted("GET", path, answer).map(Some),
        }
    }

    /// Reads a list.
    ///
    /// # Errors
    /// When the API server refuses, or does not answer.
    pub(super) fn list(&self, path: &str) -> Result<Vec<Value>> {
        let mut list = self.get(path)?.unwrap_or_default();
        Ok(list["items"].as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    /// Creates an object; it may exist already.
    ///
    /// # Errors
    /// When the API server refuses, or does not answer.
    pub(super) fn create(&self, path: &str, object: &Value) -> Result<Value> {
        match self.send("POST", path, object)? {
            (409, _) => Ok(Value::Null),
            answer => accepted("POST", path, answer),
        }
    }

    /// Changes an object that exists, field by field, and lists by their keys.
    ///
    /// # Errors
    /// When the API server refuses, or does not answer.
    pub(super) fn patch(&self, path: &str, change: &Value) -> Result<()> {
        accepted("PATCH", path, self.send("PATCH", path, change)?).map(drop)
    }

    /// Deletes an object, which may be gone already.
    ///
    /// # Errors
    /// When the API server refuses, or does not answer.
    pub(super) fn delete(&self, path: &str, options: &Value) -> Result<()> {
        match self.send("DELETE", path, options)? {
            (404 | 409, _) => Ok(()),
            answer => accepted("DELETE", path, answer).map(drop),
        }
    }

    /// Sends a request; returns the status and the answer, whatever it is.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub(super) fn send(&self, method: &str, path: &str, body: &Value) -> Result<(u16, Value)> {
        let kind = if method == "PATCH" { "application/strategic-merge-patch+json" } else { "application/json" };
        let request = Request::builder()
            .method(method)
            .uri(format!("https://{}{path}", self.server))
            .header("accept", "application/json")
            .header("content-type", kind);
        let answer = if body.is_null() {
            self.agent.run(request.body(())?)
        } else {
            self.agent.run(request.body(body.to_string())?)
        };
        read(answer.with_context(|| format!("{method} {path}"))?)
    }
}

fn read(mut answer: Response<Body>) -> Result<(u16, Value)> {
    let text = answer.body_mut().with_config().limit(BYTES_MAX).read_to_string()?;
    // What is no JSON (`/readyz` answers `ok`) is returned as it is.
    let value = serde_json::from_str(&text).unwrap_or(Value::String(text));
    Ok((answer.status().as_u16(), value))
}

fn accepted(method: &str, path: &str, (status, answer): (u16, Value)) -> Result<Value> {
    if !(200..300).contains(&status) {
        let reason = answer["message"].as_str().or_else(|| answer.as_str()).unwrap_or_default();
        bail!("{method} {path}: {status} {reason}");
    }
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_refusal_says_why() {
        let refused = accepted("POST", "/x", (403, json!({"kind": "Status", "message": "violates PodSecurity"})));
        assert_eq!(refused.unwrap_err().to_string(), "POST /x: 403 violates PodSecurity");
        let starting = accepted("GET", "/readyz", (500, json!("not yet")));
        assert_eq!(starting.unwrap_err().to_string(), "GET /readyz: 500 not yet");
        assert_eq!(accepted("GET", "/x", (200, json!(1))).unwrap(), 1);
    }
}
