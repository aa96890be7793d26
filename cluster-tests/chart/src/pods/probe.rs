//! Probes: asks a container whether it has started, is ready, and lives, on schedule.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpStream},
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use rustls::crypto::aws_lc_rs::default_provider;
use serde_json::Value;
use ureq::{Agent, tls::TlsConfig};

use super::services::named;

/// A probe of a container, and how it went so far.
#[derive(Debug)]
pub(super) struct Probe {
    pub spec: Value,
    next: Instant,
    failures: u64,
    successes: u64,
}

/// What a probe has found out, with its thresholds taken into account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    Failed,
    /// As before.
    Open,
}

impl Probe {
    /// A probe that a container has; `None` if it has none.
    pub(super) fn of(spec: &Value, now: Instant) -> Option<Self> {
        let delay = Duration::from_secs(number(spec, "initialDelaySeconds", 0));
        spec.is_object().then(|| Probe { spec: spec.clone(), next: now + delay, failures: 0, successes: 0 })
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        now >= self.next
    }

    /// How long an answer may take.
    pub(super) fn timeout(&self) -> Duration {
        Duration::from_secs(number(&self.spec, "timeoutSeconds", 1))
    }

    /// Counts an answer, and plans the next question.
    pub(super) fn count(&mut self, passed: bool, now: Instant) -> Verdict {
        self.next = now + Duration::from_secs(number(&self.spec, "periodSeconds", 10));
        if passed {
            (self.successes, self.failures) = (self.successes + 1, 0);
        } else {
            (self.successes, self.failures) = (0, self.failures + 1);
        }
        if self.successes >= number(&self.spec, "successThreshold", 1) {
            Verdict::Passed
        } else if self.failures >= number(&self.spec, "failureThreshold", 3) {
            Verdict::Failed
        } else {
            Verdict::Open
        }
    }
}

fn number(spec: &Value, name: &str, default: u64) -> u64 {
    spec[name].as_u64().unwrap_or(default)
}

/// Asks a container over the network, as `httpGet` or `tcpSocket` say.
pub(super) fn ask(action: &Value, container: &Value, address: Ipv4Addr, timeout: Duration) -> Result<()> {
    let (http, socket) = (&action["httpGet"], &action["tcpSocket"]);
    let wanted = if http.is_object() { &http["port"] } else { &socket["port"] };
    let port = wanted.as_u64().or_else(|| named(container, wanted.as_str()?)).context("no such port")?;
    let target = SocketAddr::from((address, u16::try_from(port)?));
    if !http.is_object() {
        return Ok(TcpStream::connect_timeout(&target, timeout).map(drop)?);
    }
    let scheme = http["scheme"].as_str().unwrap_or("HTTP").to_lowercase();
    // As the kubelet, it does not look at the certificate.
    let tls = TlsConfig::builder().disable_verification(true);
    let tls = tls.unversioned_rustls_crypto_provider(Arc::new(default_provider())).build();
    let agent =
        Agent::config_builder().proxy(None).tls_config(tls).timeout_global(Some(timeout)).http_status_as_error(false);
    let agent: Agent = agent.build().into();
    let mut request = agent.get(format!("{scheme}://{target}{}", http["path"].as_str().unwrap_or("/")));
    for header in http["httpHeaders"].as_array().into_iter().flatten() {
        let part = |name: &str| header[name].as_str().unwrap_or_default();
        request = request.header(part("name"), part("value"));
    }
    let mut answer = request.call()?;
    let status = answer.status();
    let text = answer.body_mut().read_to_string().unwrap_or_default();
    ensure!(status.as_u16() < 400, "HTTP probe failed with statuscode {status}: {}", text.trim_end());
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn thresholds_decide_and_one_success_forgets_the_failures() {
        let now = Instant::now();
        let mut probe = Probe::of(&json!({"failureThreshold": 2, "periodSeconds": 5}), now).unwrap();
        assert!(probe.is_due(now));
        assert_eq!(probe.count(false, now), Verdict::Open);
        assert!(!probe.is_due(now + Duration::from_secs(4)) && probe.is_due(now + Duration::from_secs(5)));
        assert_eq!(probe.count(true, now), Verdict::Passed);
        assert_eq!(probe.count(false, now), Verdict::Open);
        assert_eq!(probe.count(false, now), Verdict::Failed);
        assert!(Probe::of(&Value::Null, now).is_none());
    }
}
