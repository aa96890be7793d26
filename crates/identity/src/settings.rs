//! The file that `auth.backends_file` names (`docs/reference/login-backends.md`).

use std::{path::PathBuf, time::Duration};

use serde::Deserialize;

use crate::{http, keystone, oauth2};

/// The settings that all back ends share, and the back ends.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Settings {
    timeout_s: u32,
    cache_s: u32,
    stale_s: u32,
    pub ca: Option<PathBuf>,
    pub allow_plain_http: bool,
    pub internal: Internal,
    pub oauth2: Vec<oauth2::Settings>,
    pub keystone: Vec<keystone::Settings>,
    pub http: Vec<http::Settings>,
}

/// `[internal]`
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Internal {
    pub authorize_by: Option<String>,
}

/// The times that bound the use of a back end and of its answers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Times {
    /// The longest wait for an answer.
    pub timeout: Duration,
    /// The time for which an answer counts without a new question.
    pub fresh: Duration,
    /// The time for which it counts beyond that, while the back end is unavailable.
    pub stale: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            timeout_s: 5,
            cache_s: 300,
            stale_s: 900,
            ca: None,
            allow_plain_http: false,
            internal: Internal::default(),
            oauth2: Vec::new(),
            keystone: Vec::new(),
            http: Vec::new(),
        }
    }
}

impl Settings {
    /// Reads the text. An error names the line and does not quote it, since it may hold a secret.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let settings: Settings = toml::from_str(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            format!("line {}: {}", before.filter(|byte| *byte == b'\n').count() + 1, without_value(error.message()))
        })?;
        if settings.timeout_s == 0 || settings.cache_s == 0 {
            return Err("timeout_s and cache_s have to be at least 1".to_owned());
        }
        Ok(settings)
    }

    pub(crate) fn times(&self) -> Times {
        let [timeout, fresh, stale] =
            [self.timeout_s, self.cache_s, self.stale_s].map(|seconds| Duration::from_secs(seconds.into()));
        Times { timeout, fresh, stale }
    }
}

/// Removes the value from serde's `invalid type: VALUE, expected TYPE`.
fn without_value(message: &str) -> String {
    match message.rsplit_once(", expected ") {
        Some((found, expected)) if found.starts_with("invalid ") => format!("invalid value, expected {expected}"),
        _ => message.to_owned(),
    }
}
