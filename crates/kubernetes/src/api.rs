//! Requests to the Kubernetes API, as the pod's service account.

use std::{env, fs, path::PathBuf, sync::Arc, time::Duration};

use rustls::crypto::aws_lc_rs::default_provider;
use serde_json::Value;
use ureq::{
    Agent, Body,
    http::Response,
    tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem},
};

/// Where Kubernetes puts the service account's files into each container.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// How long a request may take: hooks have little time, and the next try comes soon.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Largest answer that is read; the objects are a few KB. Unit: bytes.
const ANSWER_BYTES_MAX: u64 = 1024 * 1024;

/// Why the Kubernetes API gave no answer.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This is no pod, or one without a service account.
    #[error("this process is not running in a pod with a service account: {0}")]
    NoPod(String),
    /// The object is not there (404), or the service account is not allowed to see it any more (401, 403).
    #[error("{path}: {status}")]
    Refused {
        /// The path that was asked for.
        path: String,
        /// The status code of HTTP.
        status: u16,
    },
    /// The API cannot be reached, or its answer cannot be used.
    #[error("the Kubernetes API does not answer: {0}")]
    Unavailable(String),
}

/// The API, and the namespace of this pod.
#[derive(Clone, Debug)]
pub(crate) struct Api {
    agent: Agent,
    url: String,
    account: PathBuf,
}

impl Api {
    /// Finds the API by what Kubernetes tells each container.
    ///
    /// # Errors
    /// [`Error::NoPod`], with what is missing.
    pub(crate) fn of_pod() -> Result<Self, Error> {
        let variable = |name: &str| env::var(name).map_err(|_| Error::NoPod(format!("{name} is not set")));
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        Self::new(&host, &port, PathBuf::from(ACCOUNT))
    }

    fn new(host: &str, port: &str, account: PathBuf) -> Result<Self, Error> {
        let read = |name: &str| {
            let file = account.join(name);
            fs::read_to_string(&file).map_err(|error| Error::NoPod(format!("cannot read {}: {error}", file.display())))
        };
        let authority = read("ca.crt")?;
        let authorities: Vec<Certificate<'static>> = parse_pem(authority.as_bytes())
            .filter_map(|item| match item {
                Ok(PemItem::Certificate(certificate)) => Some(certificate),
                _ => None,
            })
            .collect();
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(Arc::new(default_provider()))
            .root_certs(RootCerts::new_with_certs(&authorities))
            .build();
        let agent = Agent::config_builder()
            .timeout_global(Some(TIMEOUT))
            .http_status_as_error(false)
            .max_redirects(0)
            // The API has an address within the cluster. A proxy in the environment is meant for the way out.
            .proxy(None)
            .tls_config(tls)
            .build();
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let namespace = read("namespace")?;
        let url = format!("https://{host}:{port}/{{group}}/namespaces/{}", namespace.trim());
        Ok(Api { agent: agent.into(), url, account })
    }

    /// Reads an object of the pod's namespace. `group` is `api/v1` or `apis/...`, `name` such as `configmaps/x`.
    pub(crate) fn get(&self, group: &str, name: &str) -> Result<Value, Error> {
        self.answer(name, self.agent.get(self.path(group, name)).header("authorization", self.bearer()?).call())
    }

    /// Changes an object by a merge patch.
    pub(crate) fn patch(&self, group: &str, name: &str, patch: &Value) -> Result<Value, Error> {
        let request = self.agent.patch(self.path(group, name)).header("authorization", self.bearer()?);
        let request = request.header("content-type", "application/merge-patch+json");
        self.answer(name, request.send(patch.to_string()))
    }

    /// Creates an object, and fails if one of that name exists with different values.
    ///
    /// This is a server-side apply, because a Role can restrict it to one name, which it cannot do for a POST. Each call
    /// is a field manager of its own, so concurrent calls conflict and do not overwrite each other.
    pub(crate) fn create(&self, group: &str, name: &str, object: &Value) -> Result<Value, Error> {
        let path = format!("{}?fieldManager=quorate-{:016x}", self.path(group, name), rand::random::<u64>());
        let request = self.agent.patch(path).header("authorization", self.bearer()?);
        let request = request.header("content-type", "application/apply-patch+yaml");
        self.answer(name, request.send(object.to_string()))
    }

    fn path(&self, group: &str, name: &str) -> String {
        format!("{}/{name}", self.url.replace("{group}", group))
    }

    /// The token is read anew each time, since Kubernetes replaces it every hour.
    fn bearer(&self) -> Result<String, Error> {
        let token = fs::read_to_string(self.account.join("token"));
        let token = token.map_err(|error| Error::NoPod(format!("cannot read the service account's token: {error}")))?;
        Ok(format!("Bearer {}", token.trim()))
    }

    fn answer(&self, name: &str, answer: Result<Response<Body>, ureq::Error>) -> Result<Value, Error> {
        let mut answer = answer.map_err(|error| Error::Unavailable(error.to_string()))?;
        let text = answer.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_string();
        document(name, answer.status().as_u16(), &text.map_err(|error| Error::Unavailable(error.to_string()))?)
    }
}

/// Reads an answer about the object `name`.
pub(crate) fn document(name: &str, status: u16, text: &str) -> Result<Value, Error> {
    match (status, serde_json::from_str::<Value>(text)) {
        (200..=299, parsed) => parsed.map_err(|error| Error::Unavailable(format!("{name}: {error}"))),
        // A 404 that is not JSON comes from something in front of the API, and says nothing about the object.
        (401 | 403, _) | (404, Ok(Value::Object(_))) => Err(Error::Refused { path: name.to_owned(), status }),
        (_, parsed) => {
            let reason = parsed.ok().and_then(|body| body["message"].as_str().map(|message| format!(": {message}")));
            Err(Error::Unavailable(format!("{name}: status {status}{}", reason.unwrap_or_default())))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_without_a_service_account_is_told_which_file_is_missing() {
        let folder = tempfile::tempdir().unwrap();
        let missing = || Api::new("::1", "6443", folder.path().to_owned()).unwrap_err().to_string();
        assert!(missing().contains("ca.crt"), "{}", missing());
        fs::write(folder.path().join("ca.crt"), "").unwrap();
        assert!(missing().contains("namespace"), "{}", missing());
        fs::write(folder.path().join("namespace"), "mq\n").unwrap();
        let api = Api::new("::1", "6443", folder.path().to_owned()).unwrap();
        assert_eq!(api.path("api/v1", "configmaps/x"), "https://[::1]:6443/api/v1/namespaces/mq/configmaps/x");
        assert!(api.get("api/v1", "configmaps/x").unwrap_err().to_string().contains("token"));
    }
}
