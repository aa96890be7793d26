//! Logins with a simple bind to an LDAP directory. Rules turn the user's groups into tags and permissions.
//!
//! `servers` connects, `directory` binds and searches, `rules` grants, and `dn` compares the names of groups.

mod directory;
mod dn;
mod rules;
mod servers;

use std::{path::PathBuf, sync::Arc};

use auth::{Credentials, PatternCache};
use origin::Authority;
use serde::Deserialize;

pub(crate) use self::servers::Shared;
use self::{directory::Directory, rules::Rule, servers::Servers};
use crate::{
    Error, Identity,
    grants::Granted,
    login::{Verify, user_name},
    refused,
    rights::Rights,
    token::contains_token,
    values,
};

/// The longest password that is sent. Servers close the connection on a large bind, which would look like an outage.
/// Unit: bytes.
const PASSWORD_BYTES_MAX: usize = 1024;

const USERNAME: &str = "{username}";

/// `[[ldap]]`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    #[serde(deserialize_with = "values::text")]
    pub name: String,
    pub authorize_by: Option<String>,
    #[serde(deserialize_with = "values::texts")]
    servers: Vec<String>,
    #[serde(default, deserialize_with = "values::switch")]
    starttls: bool,
    #[serde(default, deserialize_with = "values::path")]
    ca: Option<PathBuf>,
    #[serde(default, deserialize_with = "values::path")]
    certificate: Option<PathBuf>,
    #[serde(default, deserialize_with = "values::path")]
    key: Option<PathBuf>,
    #[serde(default, deserialize_with = "values::text")]
    user_dn_pattern: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    user_base: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    user_attribute: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    user_filter: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    bind_dn: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    bind_password: Option<String>,
    #[serde(default, deserialize_with = "values::path")]
    bind_password_file: Option<PathBuf>,
    #[serde(default, deserialize_with = "values::text")]
    group_base: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    group_filter: Option<String>,
    #[serde(default, deserialize_with = "values::switch")]
    nested_groups: bool,
    #[serde(default)]
    rule: Vec<Rule>,
}

pub(crate) struct Ldap {
    servers: Servers,
    directory: Directory,
    rules: Vec<Rule>,
    patterns: Arc<PatternCache>,
}

impl Ldap {
    pub(crate) fn new(settings: Settings, shared: Shared<'_>) -> Result<Self, String> {
        let (servers, directory) = (Servers::new(&settings, shared)?, Directory::new(&settings)?);
        if settings.rule.is_empty() && settings.authorize_by.is_none() {
            return Err("nobody could log in: add a [[ldap.rule]], or set authorize_by".to_owned());
        }
        for (number, rule) in (1..).zip(&settings.rule) {
            rule.check(settings.authorize_by.is_some()).map_err(|why| format!("rule {number}: {why}"))?;
        }
        Ok(Ldap { servers, directory, rules: settings.rule, patterns: Arc::default() })
    }
}

impl Verify for Ldap {
    fn authority(&self) -> Authority {
        Authority::Ldap
    }

    fn takes(&self, credentials: &Credentials) -> bool {
        !credentials.user.is_empty() && !contains_token(&credentials.password)
    }

    fn verify(&self, credentials: &Credentials) -> Result<Identity, Error> {
        let (name, password) = checked(credentials)?;
        let user = self.servers.log_in(&self.directory, name, password)?;
        let granted = Granted::new(self.rules.iter().flat_map(|rule| rule.grants(&user)).collect(), &self.patterns);
        if granted.is_empty() && !self.rules.is_empty() {
            let (name, count) = (&user.name, user.groups.len());
            return Err(refused(format!("no rule applies to '{name}', who was found in {count} groups")));
        }
        let tags = granted.tags();
        Ok(Identity { tags, ..Identity::new(user_name(&user.name)?, Authority::Ldap, Rights::Rules(granted)) })
    }
}

/// Returns the name and the password, if they are safe to send in a bind.
fn checked(credentials: &Credentials) -> Result<(&str, &str), Error> {
    let name = credentials.user.as_str().filter(|name| name.trim() == *name && !name.contains(char::is_control));
    let name = name.ok_or_else(|| refused("the user name is not UTF-8, or has control characters or outer spaces"))?;
    match std::str::from_utf8(&credentials.password) {
        // A bind without a password is anonymous, and succeeds for any name (RFC 4513, section 5.1.2).
        Ok("") => Err(refused("the password is empty")),
        // Servers that are written in C may end the password at a NUL.
        Ok(password) if password.len() <= PASSWORD_BYTES_MAX && !password.contains('\0') => Ok((name, password)),
        _ => {
            Err(refused(format!("the password is not UTF-8, has a NUL, or is longer than {PASSWORD_BYTES_MAX} bytes")))
        }
    }
}

/// Refuses RabbitMQ's `${name}`, which would leave a `$` before the value.
fn check_no_dollar(setting: &str, text: &str) -> Result<(), String> {
    if text.contains("${") {
        return Err(format!("{setting}: write variables without $, as in {USERNAME}"));
    }
    Ok(())
}

/// Checks that a setting has only the `known` variables.
fn check_variables(setting: &str, text: &str, known: &[&str]) -> Result<(), String> {
    check_no_dollar(setting, text)?;
    if known.iter().fold(text.to_owned(), |rest, variable| rest.replace(variable, "")).contains('{') {
        return Err(format!("{setting} has an unknown variable: it takes only {}", known.join(" and ")));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
