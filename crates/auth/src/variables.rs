//! Variables in the patterns of permissions. Each stands for literal texts, so that nothing in a name can widen a pattern.

use std::fmt::Write;

use crate::{Pattern, PatternError, Spelling};

/// A pattern that matches nothing.
pub(crate) const NOTHING: &str = "a^";

/// The values of `{username}`, `{vhost}` and `{san}` for one client.
#[derive(Clone, Copy, Debug)]
pub struct Variables<'a> {
    /// The user's name.
    pub username: &'a [u8],
    /// The name of the virtual host.
    pub vhost: &'a [u8],
    /// The host names in the client's certificate; `{san}` matches each.
    pub hosts: &'a [String],
}

impl Variables<'_> {
    /// Replaces the variables in a pattern. For a client without host names, a pattern with `{san}` matches nothing.
    pub fn expand(&self, pattern: &str) -> String {
        if self.hosts.is_empty() && has_variable(pattern, "{san}") {
            return NOTHING.to_owned();
        }
        let hosts: Vec<_> = self.hosts.iter().map(|host| escaped(host.as_bytes())).collect();
        let pattern = replace(pattern, "{san}", &format!("(?:{})", hosts.join("|")));
        with_literal(&with_literal(&pattern, "{username}", self.username), "{vhost}", self.vhost)
    }

    /// Does as [`Variables::expand`] for a pattern of routing keys. Without a client id, one with `{client_id}` matches nothing.
    pub fn expand_keys(&self, pattern: &str, client_id: Option<&[u8]>, spelling: Spelling) -> String {
        let lacks_host = self.hosts.is_empty() && has_variable(pattern, "{san}");
        if lacks_host || (client_id.is_none() && has_variable(pattern, "{client_id}")) {
            return NOTHING.to_owned();
        }
        let pattern = spelling.fill(pattern, "{san}", self.hosts);
        let pattern = spelling.fill(&pattern, "{username}", &[self.username]);
        let pattern = spelling.fill(&pattern, "{client_id}", client_id.as_slice());
        // All clients of a virtual host share its name, so neither form can be another's.
        let of_vhost = if spelling == Spelling::Literal { spelling } else { Spelling::Both };
        of_vhost.fill(&pattern, "{vhost}", &[self.vhost])
    }

    /// Checks that a pattern, with its variables, can be used as a permission.
    ///
    /// # Errors
    /// When the pattern is no regular expression, or too large a one.
    pub fn check(pattern: &str) -> Result<(), PatternError> {
        Pattern::new(&Variables { username: b"u", vhost: b"v", hosts: &["h".to_owned()] }.expand(pattern)).map(drop)
    }
}

/// Replaces a variable, such as `{project_name}`, with an expression that matches exactly `value`.
pub fn with_literal(pattern: &str, variable: &str, value: &[u8]) -> String {
    replace(pattern, variable, &escaped(value))
}

fn has_variable(pattern: &str, variable: &str) -> bool {
    replace(pattern, variable, "").len() < pattern.len()
}

/// Behind a backslash a brace is itself, and begins no variable.
pub(crate) fn replace(pattern: &str, variable: &str, expression: &str) -> String {
    let mut parts = pattern.split(variable);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_escaped = out.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
        out.push_str(if is_escaped { variable } else { expression });
        out.push_str(part);
    }
    out
}

/// Returns an expression that matches exactly these bytes.
pub(crate) fn escaped(value: &[u8]) -> String {
    let mut out = String::new();
    for byte in value {
        if byte.is_ascii_alphanumeric() || *byte == b'_' {
            out.push(char::from(*byte));
        } else {
            write!(out, "\\x{byte:02x}").expect("a string takes everything");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_stand_for_their_texts_and_nothing_else() {
        let hosts = ["c1.example".to_owned(), "*.b".to_owned()];
        for (pattern, hosts, name, matches) in [
            (r"^compute\.{san}$", &hosts[..], "compute.c1.example", true),
            (r"^compute\.{san}$", &hosts, "compute.*.b", true),
            (r"^compute\.{san}$", &hosts, "compute.a.b", false),
            (r"^compute\.{san}$", &hosts, "compute.c1-example", false),
            ("^(?!{san})", &[], "a", false),
            ("{san}", &[], "", false),
            ("^{username}{vhost}$", &[], ".*{vhost}/", true),
            ("^{username}$", &[], "a/", false),
            (r"^\{san}$", &[], "{san}", true),
        ] {
            let expanded = Variables { username: b".*{vhost}", vhost: b"/", hosts }.expand(pattern);
            assert_eq!(Pattern::new(&expanded).unwrap().matches(name.as_bytes()), matches, "{pattern} on {name}");
        }
    }
}
