//! Rules that turn Keystone's roles into virtual hosts, permissions and tags. A user has what any rule gives, and no more.

use auth::{Variables, wildcard, with_literal};
use serde::Deserialize;
use serde_json::Value;

use super::text;
use crate::{grants::Grant, values};

/// The variables of a rule, and where a token has their values.
const VARIABLES: [(&str, &str); 4] = [
    ("{user_name}", "/user/name"),
    ("{user_id}", "/user/id"),
    ("{project_name}", "/project/name"),
    ("{project_id}", "/project/id"),
];

/// `[[keystone.rule]]`
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rule {
    #[serde(deserialize_with = "values::text")]
    role: String,
    #[serde(default, deserialize_with = "values::text")]
    project: Option<String>,
    #[serde(default, deserialize_with = "values::switch")]
    system: bool,
    #[serde(default, deserialize_with = "values::text")]
    project_domain: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    user: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    user_domain: Option<String>,
    #[serde(default, deserialize_with = "values::text")]
    vhost: Option<String>,
    configure: Option<String>,
    write: Option<String>,
    read: Option<String>,
    topic_write: Option<String>,
    topic_read: Option<String>,
    #[serde(default, deserialize_with = "values::texts")]
    tags: Vec<String>,
}

impl Rule {
    pub(super) fn check(&self) -> Result<(), String> {
        if self.project.is_some() == self.system {
            return Err("set either a project (\"*\" for any) or system = true, but not both".to_owned());
        }
        let part = serde_json::json!({"name": "n", "id": "i"});
        let example = self.filled_in(&serde_json::json!({"user": part, "project": part}));
        example.iter().cloned().try_for_each(|mut rule| {
            rule.patterns().try_for_each(|pattern| Variables::check(pattern).map_err(|why| why.to_string()))
        })
    }

    /// Whoever administers another domain chooses the names in it, so only `Default` counts unless the rule says otherwise.
    fn applies_to(&self, token: &Value) -> bool {
        let is = |pattern: &Option<String>, default, pointer| {
            let name = token.pointer(pointer).and_then(Value::as_str);
            name.is_some_and(|name| wildcard::matches(pattern.as_deref().unwrap_or(default), name.as_bytes()))
        };
        let is_in_scope = if self.system {
            token["system"]["all"] == true
        } else {
            is(&self.project, "", "/project/name") && is(&self.project_domain, "Default", "/project/domain/name")
        };
        is_in_scope
            && roles(token).any(|role| role.eq_ignore_ascii_case(&self.role))
            && is(&self.user, "*", "/user/name")
            && is(&self.user_domain, "Default", "/user/domain/name")
    }

    /// Returns `None` when the rule has a variable for which the token has no value.
    fn filled_in(&self, token: &Value) -> Option<Rule> {
        let mut rule = self.clone();
        for (variable, pointer) in VARIABLES {
            let value = text(token, pointer);
            let is_in_vhost = self.vhost.as_ref().is_some_and(|vhost| vhost.contains(variable));
            if value.is_empty() && (is_in_vhost || rule.patterns().any(|pattern| pattern.contains(variable))) {
                return None;
            }
            rule.patterns().for_each(|pattern| *pattern = with_literal(pattern, variable, value.as_bytes()));
            if is_in_vhost {
                rule.vhost = rule.vhost.map(|vhost| vhost.replace(variable, value));
            }
        }
        Some(rule)
    }

    fn patterns(&mut self) -> impl Iterator<Item = &mut String> {
        let Rule { configure, write, read, topic_write, topic_read, .. } = self;
        [configure, write, read, topic_write, topic_read].into_iter().flatten()
    }

    fn grant(&self, token: &Value) -> Option<Grant> {
        let Rule { vhost, configure, write, read, tags, .. } = self.filled_in(token)?;
        // The form of a name in a routing key depends on the client's protocol.
        let (topic_write, topic_read) = (self.topic_write.clone(), self.topic_read.clone());
        let names = VARIABLES.map(|(variable, pointer)| (variable, text(token, pointer).to_owned())).into();
        Some(Grant { vhost: vhost.into_iter().collect(), configure, write, read, topic_write, topic_read, names, tags })
    }
}

/// Returns the grants of the rules that apply to a token, with its values filled in.
pub(super) fn grants(rules: &[Rule], token: &Value) -> Vec<Grant> {
    rules.iter().filter(|rule| rule.applies_to(token)).filter_map(|rule| rule.grant(token)).collect()
}

/// Returns the names of a token's roles.
pub(super) fn roles(token: &Value) -> impl Iterator<Item = &str> {
    token["roles"].as_array().into_iter().flatten().filter_map(|role| role["name"].as_str())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use auth::{Access, Kind};
    use serde_json::json;
    use types::ShortStr;

    use super::*;
    use crate::{Question, grants::Granted};

    fn granted(rule: &str, [user_domain, project_domain]: [&str; 2]) -> Granted {
        let token = json!({
            "user": {"name": "c.1", "domain": {"name": user_domain}}, "roles": [{"name": "Service"}],
            "project": {"name": "nova", "domain": {"name": project_domain}},
        });
        Granted::new(grants(&[toml::from_str(&rule.replace("; ", "\n")).unwrap()], &token), &Arc::default())
    }

    #[test]
    fn a_rule_applies_only_with_its_role_scope_and_domains() {
        for (rule, domains, applies) in [
            ("role = 'service'; project = 'nova'", ["Default"; 2], true),
            ("role = 'admin'; project = 'nova'", ["Default"; 2], false),
            ("role = 'service'; project = 'nov'", ["Default"; 2], false),
            ("role = 'service'; system = true", ["Default"; 2], false),
            ("role = 'service'; project = '*'", ["Default", "tenant"], false),
            ("role = 'service'; project = '*'", ["tenant", "Default"], false),
            ("role = 'service'; project = '*'; user_domain = 'ten*'", ["tenant", "Default"], true),
            ("role = 'service'; project = '*'; user = 'd*'", ["Default"; 2], false),
            ("role = 'service'; project = '*'; read = '^{project_id}'", ["Default"; 2], false),
        ] {
            assert_eq!(!granted(rule, domains).is_empty(), applies, "{rule} in {domains:?}");
        }
    }

    #[test]
    fn a_rule_gives_its_patterns_in_its_vhost() {
        let rule =
            "role = 'service'; project = '*'; vhost = '{project_name}'; read = '^{user_name}$'; topic_read = '^k$'";
        let granted = granted(rule, ["Default"; 2]);
        let allows = |vhost, question| {
            granted.allow(&Variables { username: b"", vhost, hosts: &[] }, &question, auth::Spelling::Literal)
        };
        let queue = |access, name| Question::Resource(access, Kind::Queue, ShortStr::from_static(name));
        let topic = |key| Question::Topic(Access::Read, ShortStr::from_static("c.1"), ShortStr::from_static(key));
        assert!(allows(b"nova", queue(Access::Read, "c.1")) && allows(b"nova", topic("k")));
        assert!(!allows(b"/", queue(Access::Read, "c.1")) && !allows(b"nova", topic("l")));
        assert!(!allows(b"nova", queue(Access::Read, "c-1")) && !allows(b"nova", queue(Access::Write, "c.1")));
    }
}
