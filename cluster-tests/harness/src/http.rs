//! GET requests to nodes.

use std::time::Duration;

use anyhow::{Context, Result};
use ureq::Agent;

/// How long a node may take to accept the connection, and again to begin its response.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long the body may take. That of the metrics is large with many queues.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);

/// Requests `path` from `address` (`host:port`), and returns the status and the body.
///
/// # Errors
/// When there is no HTTP response in time.
pub fn get(address: &str, path: &str) -> Result<(u16, String)> {
    get_with(address, path, &[])
}

/// Does the same as [`get`] with more headers, each written as `Name: value`.
///
/// # Errors
/// As [`get`].
pub fn get_with(address: &str, path: &str, headers: &[&str]) -> Result<(u16, String)> {
    let config = Agent::config_builder().proxy(None).http_status_as_error(false).max_redirects(0);
    let config = config.timeout_connect(Some(TIMEOUT)).timeout_recv_response(Some(TIMEOUT));
    let agent = config.timeout_recv_body(Some(BODY_TIMEOUT)).build().new_agent();
    let mut request = agent.get(format!("http://{address}{path}"));
    for header in headers {
        let (name, value) = header.split_once(": ").with_context(|| format!("{header} is not a header"))?;
        request = request.header(name, value);
    }
    let mut response = request.call().with_context(|| format!("GET {address}{path} failed"))?;
    let body = response.body_mut().with_config().lossy_utf8(true).read_to_string();
    Ok((response.status().as_u16(), body.with_context(|| format!("cannot read the body of {address}{path}"))?))
}
