//! The HTTP client: one request after another to one node.

use std::{env, fmt, io, time::Duration};

use auth::url::redacted;
use serde_json::Value;
use ureq::{Agent, Body, Proxy, http::Response};

use crate::{address, proxy, target::Target, terminal};

/// How long a request may take unless the caller sets a time; an import of definitions may need long.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(600);
/// How long the node may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest answer that is read. Unit: bytes.
const ANSWER_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// The reasons with which RabbitMQ's API, and so ours, calls it a bad request that somebody or something is not there.
const NOT_THERE: [&str; 3] = ["vhost_or_user_not_found", "vhost_not_found", "no_such_user"];

/// The cause in [`Error::Unreachable`] when no process listens at the address.
const CONNECTION_REFUSED: &str = "io: Connection refused";

/// Why a request to the node failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No connection to the node came about, or it broke before the answer was complete.
    #[error("cannot reach the node at {node}: {why}")]
    Unreachable {
        /// The URL of the node's HTTP API.
        node: String,
        /// The cause, in words.
        why: String,
    },
    /// The address or the files for TLS do not work. Holds what is wrong, in words.
    #[error("{0}")]
    Setting(String),
    /// The node at this URL did not answer in time.
    #[error("the node at {0} did not answer in time")]
    Timeout(String),
    /// No user was given, and this data directory holds no token.
    #[error(
        "cannot log in: there is no token in {0}; use --user and --password, or --data-dir with the data directory of a node on this machine"
    )]
    NoCredentials(String),
    /// The node refused the credentials, or what they may do does not suffice (status 401). Holds the reason.
    #[error("access refused: {0}")]
    Refused(String),
    /// The node found nothing at this path of the API (status 404); `missing` says in words what the path names.
    #[error("not found: {0}")]
    NotFound(String),
    /// The node answered with any other status that means failure.
    #[error("{reason}")]
    Failed {
        /// The status code of HTTP.
        status: u16,
        /// The reason that the node gave.
        reason: String,
    },
}

impl Error {
    /// Returns whether the connection was refused, which means that no process listens at the node's address.
    pub fn is_connection_refused(&self) -> bool {
        matches!(self, Error::Unreachable { why, .. } if why == CONNECTION_REFUSED)
    }
}

type Result<T> = std::result::Result<T, Error>;

/// A client of one node's HTTP API. Requests wait for their answers.
#[derive(Clone)]
pub struct Client {
    agent: Agent,
    /// The URL that is requested, which may have a password.
    base: String,
    /// The URL as it is shown.
    node: String,
    authorization: Option<String>,
    shows_warnings: bool,
    data_dir: String,
}

impl Client {
    /// Makes a client for the node and the credentials in `target`; each request may take as long as `timeout`.
    /// A node on another machine is reached through the proxy that the environment names.
    ///
    /// # Errors
    /// [`Error::Setting`], when a file for TLS is missing or wrong.
    pub fn new(target: &Target, timeout: Duration) -> Result<Self> {
        Self::with_proxy(target, timeout, |url| proxy::for_url(url, |name| env::var(name).ok()))
    }

    /// Does as [`Client::new`], but never uses a proxy. This is for probes and hooks, which run beside the nodes.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn direct(target: &Target, timeout: Duration) -> Result<Self> {
        Self::with_proxy(target, timeout, |_| None)
    }

    fn with_proxy(target: &Target, timeout: Duration, proxy: fn(&str) -> Option<Proxy>) -> Result<Self> {
        let url = address::url(&target.node, target.tls.authority().is_some()).map_err(Error::Setting)?;
        let node = redacted(&url);
        let config = Agent::config_builder()
            // Without a user the client sends the token of a node on this machine, whichever of its names the URL has.
            .proxy(target.user.as_ref().and_then(|_| proxy(&url)))
            .timeout_global(Some(timeout))
            .timeout_connect(Some(CONNECT_TIMEOUT.min(timeout)))
            .http_status_as_error(false);
        Ok(Client {
            agent: target.tls.agent(&node, config).map_err(Error::Setting)?,
            base: url.trim_end_matches('/').to_owned(),
            node: node.trim_end_matches('/').to_owned(),
            authorization: target.authorization(),
            shows_warnings: true,
            data_dir: target.data_dir.display().to_string(),
        })
    }

    /// Returns a client that does not print the warnings in the headers of answers.
    pub(crate) fn without_warnings(self) -> Self {
        Client { shows_warnings: false, ..self }
    }

    /// The node's address, without the scheme.
    pub(crate) fn node(&self) -> &str {
        self.node.split_once("://").map_or(&*self.node, |(_, authority)| authority)
    }

    /// Reads the JSON document at a path below `/api`.
    ///
    /// # Errors
    /// When the node cannot be reached, or refuses.
    pub fn get(&self, path: &str) -> Result<Value> {
        let request = self.agent.get(self.url(path)).header("authorization", self.authorization()?);
        self.document(path, request.call())
    }

    /// Reads a JSON document, or else a text, within `timeout`.
    pub(crate) fn get_any(&self, path: &str, timeout: Duration) -> Result<Value> {
        let request = self.agent.get(self.url(path)).header("authorization", self.authorization()?);
        match request.config().timeout_global(Some(timeout)).build().call() {
            Ok(mut answer) if answer.status().is_success() && answer.body().mime_type() == Some("text/plain") => {
                let unreachable =
                    |why: ureq::Error| Error::Unreachable { node: self.node.clone(), why: why.to_string() };
                answer.body_mut().read_to_string().map(Value::from).map_err(unreachable)
            }
            other => self.document(path, other),
        }
    }

    /// Asks whether the node is `live`, `ready`, or through with its `startup`; it answers that without credentials.
    ///
    /// # Errors
    /// When it is not, or does not answer.
    pub fn health(&self, what: &str) -> Result<()> {
        let path = format!("/healthz/{what}");
        self.document(&path, self.agent.get(format!("{}{path}", self.base)).call()).map(drop)
    }

    /// Sends `body` with PUT.
    ///
    /// # Errors
    /// When the node cannot be reached, or refuses.
    pub fn put(&self, path: &str, body: &Value) -> Result<()> {
        self.put_for(path, body).map(drop)
    }

    /// Sends `body` with PUT; returns the node's answer.
    pub(crate) fn put_for(&self, path: &str, body: &Value) -> Result<Value> {
        let request = self.agent.put(self.url(path)).header("authorization", self.authorization()?);
        self.document(path, request.header("content-type", "application/json").send(body.to_string()))
    }

    /// Sends `body` with POST; returns the node's answer.
    ///
    /// # Errors
    /// When the node cannot be reached, or refuses.
    pub fn post_for(&self, path: &str, body: &Value) -> Result<Value> {
        let request = self.agent.post(self.url(path)).header("authorization", self.authorization()?);
        self.document(path, request.header("content-type", "application/json").send(body.to_string()))
    }

    /// Posts the content of a JSON file unread: the node checks it, and says what is wrong with it.
    pub(crate) fn post_file(&self, path: &str, content: &[u8]) -> Result<()> {
        let request = self.agent.post(self.url(path)).header("authorization", self.authorization()?);
        // A node that refuses the size or the login closes the connection unread, which would hide its answer.
        let request = request.header("expect", "100-continue");
        self.document(path, request.header("content-type", "application/json").send(content)).map(drop)
    }

    /// Sends bytes with POST.
    ///
    /// # Errors
    /// When the node cannot be reached, or refuses.
    pub fn post_bytes(&self, path: &str, body: &[u8]) -> Result<()> {
        let request = self.agent.post(self.url(path)).header("authorization", self.authorization()?);
        self.document(path, request.header("expect", "100-continue").send(body)).map(drop)
    }

    /// Sends a POST, and returns the answer's body, which may take `timeout` to read.
    pub(crate) fn download(&self, path: &str, body: &[u8], timeout: Duration) -> Result<impl io::Read + use<>> {
        let request = self.agent.post(self.url(path)).header("authorization", self.authorization()?);
        match request.config().timeout_global(Some(timeout)).build().send(body) {
            Ok(answer) if answer.status().is_success() => Ok(answer.into_body().into_reader()),
            failure => self.document(path, failure).and_then(|_| Err(Error::NotFound(path.to_owned()))),
        }
    }

    /// Deletes what a path names. If that is a connection, the node tells its client the `reason`.
    ///
    /// # Errors
    /// When the node cannot be reached, or refuses.
    pub fn delete(&self, path: &str, reason: Option<&str>) -> Result<()> {
        let mut request = self.agent.delete(self.url(path)).header("authorization", self.authorization()?);
        if let Some(reason) = reason {
            request = request.header("x-reason", reason);
        }
        self.document(path, request.call()).map(drop)
    }

    /// Deletes what a path names; returns the node's answer.
    pub(crate) fn delete_for(&self, path: &str) -> Result<Value> {
        let request = self.agent.delete(self.url(path)).header("authorization", self.authorization()?);
        self.document(path, request.call())
    }

    /// Sends `body` with DELETE.
    pub(crate) fn delete_with(&self, path: &str, body: &Value) -> Result<()> {
        let request =
            self.agent.delete(self.url(path)).header("authorization", self.authorization()?).force_send_body();
        self.document(path, request.header("content-type", "application/json").send(body.to_string())).map(drop)
    }

    fn authorization(&self) -> Result<&str> {
        self.authorization.as_deref().ok_or_else(|| Error::NoCredentials(self.data_dir.clone()))
    }

    fn url(&self, path: &str) -> String {
        format!("{}/api/{path}", self.base)
    }

    fn document(&self, path: &str, answer: std::result::Result<Response<Body>, ureq::Error>) -> Result<Value> {
        let unreachable = |why: String| Error::Unreachable { node: self.node.clone(), why };
        let mut answer = answer.map_err(|error| match error {
            // Whoever does not even accept the connection is not there.
            ureq::Error::Timeout(ureq::Timeout::Connect) => unreachable(error.to_string()),
            ureq::Error::Timeout(_) => Error::Timeout(self.node.clone()),
            ureq::Error::Io(error) => unreachable(reason(&error)),
            ureq::Error::Rustls(error) => unreachable(tls::why(&io::Error::other(error))),
            // Its text quotes the URL.
            ureq::Error::BadUri(_) => unreachable("the URL is not valid".to_owned()),
            other => unreachable(other.to_string()),
        })?;
        for warning in answer.headers().get_all("warning").iter().filter(|_| self.shows_warnings) {
            terminal::complain(&format!("Warning: {}", warning_text(&String::from_utf8_lossy(warning.as_bytes()))));
        }
        let status = answer.status().as_u16();
        let text = answer.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_string();
        let text = text.map_err(|error| unreachable(error.to_string()))?;
        let value = serde_json::from_str(&text).unwrap_or(Value::Null);
        let reason = || match (value["reasons"].as_array(), value["refused"].as_array()) {
            (Some(reasons), _) => reasons.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("; "),
            (None, Some(refused)) => partly_done(&value, refused),
            (None, None) => value["reason"].as_str().or_else(|| value["error"].as_str()).unwrap_or(&text).to_owned(),
        };
        match status {
            200..=299 => Ok(value),
            401 => Err(Error::Refused(reason())),
            404 => Err(Error::NotFound(path.to_owned())),
            400 if value["reason"].as_str().is_some_and(|reason| NOT_THERE.contains(&reason)) => {
                Err(Error::NotFound(path.to_owned()))
            }
            // Health checks answer with what is wrong.
            503 if value["status"] == "failed" => Ok(value),
            status => Err(Error::Failed { status, reason: reason() }),
        }
    }
}

impl fmt::Debug for Client {
    /// Leaves out the credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("node", &self.node).finish_non_exhaustive()
    }
}

/// Why a connection failed: what is wrong with a certificate is said as the node says it.
fn reason(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::ConnectionRefused {
        return CONNECTION_REFUSED.to_owned();
    }
    let is_tls = error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>());
    if is_tls { tls::why(error) } else { format!("io: {error}") }
}

/// The text of a header `warning`: `299 agent "text"`.
fn warning_text(header: &str) -> &str {
    header.split_once('"').map_or(header, |(_, text)| text.trim_end_matches('"'))
}

/// Describes an import of which the node refused some items.
fn partly_done(answer: &Value, refused: &[Value]) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut lines = vec![format!("imported {} items, the node refused these:", answer["imported"])];
    lines.extend(refused.iter().map(|one| format!("  {}: {}", text(&one["item"]), text(&one["reason"]).trim_end())));
    let listed = u64::try_from(refused.len()).unwrap_or(u64::MAX);
    if let Some(count) = answer["refused_count"].as_u64().filter(|count| *count > listed) {
        lines.push(format!("  and {} more", count - listed));
    }
    let warnings = answer["warnings"].as_array().into_iter().flatten();
    lines.extend(warnings.map(|warning| format!("Warning: {}", text(warning))));
    lines.join("\n")
}

/// Encodes a name as one segment of a URL's path.
pub fn part(name: &str) -> String {
    let mut part = String::with_capacity(name.len());
    for byte in name.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => part.push(char::from(byte)),
            _ => part.push_str(&format!("%{byte:02X}")),
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_that_was_done_in_part_names_each_item() {
        let answer = serde_json::json!({
            "imported": 2, "refused": [{"item": "queue 'q'", "reason": "no"}, {"item": "queues[1]", "reason": "bad\n"}],
            "warnings": ["w"], "refused_count": 5,
        });
        let lines =
            "imported 2 items, the node refused these:\n  queue 'q': no\n  queues[1]: bad\n  and 3 more\nWarning: w";
        assert_eq!(partly_done(&answer, answer["refused"].as_array().unwrap()), lines);
        assert_eq!(warning_text("299 quorate \"it's so\""), "it's so");
    }

    #[test]
    fn names_are_written_as_one_part_of_a_path() {
        assert_eq!(part("/"), "%2F");
        assert_eq!(part("a b%ü"), "a%20b%25%C3%BC");
    }
}
