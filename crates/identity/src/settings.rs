//! The file that `auth.backends_file` names (`docs/reference/login-backends.md`).

use std::{path::PathBuf, time::Duration};

use serde::Deserialize;

use crate::{http, keystone, ldap, oauth2, values};

/// The settings that all back ends share, and the back ends.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Settings {
    #[serde(deserialize_with = "values::seconds")]
    timeout_s: u32,
    #[serde(deserialize_with = "values::seconds")]
    cache_s: u32,
    #[serde(deserialize_with = "values::seconds")]
    stale_s: u32,
    pub ca: Option<PathBuf>,
    #[serde(deserialize_with = "values::switch")]
    pub allow_plain_http: bool,
    #[serde(deserialize_with = "values::switch")]
    pub allow_plain_ldap: bool,
    pub internal: Internal,
    pub oauth2: Vec<oauth2::Settings>,
    pub keystone: Vec<keystone::Settings>,
    pub ldap: Vec<ldap::Settings>,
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
            allow_plain_ldap: false,
            internal: Internal::default(),
            oauth2: Vec::new(),
            keystone: Vec::new(),
            ldap: Vec::new(),
            http: Vec::new(),
        }
    }
}

impl Settings {
    /// Reads the text. An error names the line and does not quote it, since it may hold a secret.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let settings: Settings = toml::from_str(text).map_err(|error| {
            let line = types::text::line_at(text.as_bytes(), error.span().map_or(0, |span| span.start));
            let hint = text.lines().nth(line - 1).and_then(pasting_fault).map(|fault| format!(" ({fault})"));
            format!("line {line}: {}{}", without_value(error.message()), hint.unwrap_or_default())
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

/// Names what a line has kept from a web page or a word processor, which is hard to see in an editor.
fn pasting_fault(line: &str) -> Option<&'static str> {
    if line.starts_with("```") {
        Some("the line is a Markdown code fence: remove it")
    } else if line.contains(|c: char| (c.is_whitespace() && !c.is_ascii()) || c == '\u{200b}') {
        Some("the line has a non-breaking or invisible space: replace it with an ordinary one")
    } else if line.contains(['\u{2018}', '\u{2019}', '\u{201c}', '\u{201d}']) {
        Some("the line has curly quotes: replace them with straight ones")
    } else {
        None
    }
}

/// Removes the value from serde's `invalid type: VALUE, expected TYPE`.
fn without_value(message: &str) -> String {
    match message.rsplit_once(", expected ") {
        Some((found, expected)) if found.starts_with("invalid ") => format!("invalid value, expected {expected}"),
        _ => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_switches_may_be_in_quotes() {
        let settings = Settings::parse("timeout_s = '7'\ncache_s = 8\nallow_plain_http = 'True'").unwrap();
        assert_eq!((settings.timeout_s, settings.cache_s, settings.stale_s), (7, 8, 900));
        assert!(settings.allow_plain_http && !settings.allow_plain_ldap);
    }

    #[test]
    fn empty_names_and_pasted_characters_are_reported_with_their_line() {
        for (text, said) in [
            ("[[http]]\nname = ''", "the value is empty"),
            ("[[ldap]]\nname = ' '", "the value is empty"),
            ("[[oauth2]]\nresource_server_id = ''", "the value is empty"),
            ("[[oauth2]]\naccepted_issuers = ['a', '']", "the value is empty"),
            ("[[keystone]]\nrule = [{ role = '' }]", "the value is empty"),
            ("\ntimeout_s = '5 s'", "whole number of seconds"),
            ("\nallow_plain_http = 'perhaps'", "true or false"),
            ("\ntimeout_s\u{a0}= 5", "non-breaking"),
            ("\nca = \u{201c}ca.pem\u{201d}", "curly quotes"),
            ("\n```toml", "code fence"),
        ] {
            let error = Settings::parse(text).map(drop).unwrap_err();
            assert!(error.starts_with("line 2: ") && error.contains(said), "{text}: {error}");
        }
    }
}
