//! RabbitMQ's grammar of scopes: `PREFIX` and then `tag:NAME`, or `configure|read|write:VHOST/NAME[/ROUTING_KEY]`.
//!
//! In the patterns `*` stands for any text and `%2F` for a byte; `{vhost}` and `{CLAIM}` stand for their literal values.

use auth::{Access, wildcard};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use types::ShortStr;

use super::Settings;
use crate::{Question, client::encoded};

/// The permissions of a token, with its claims filled in.
#[derive(Clone)]
pub(crate) struct Scopes(Vec<Scope>);

#[derive(Clone)]
struct Scope {
    access: Access,
    vhost: String,
    name: String,
    routing_key: String,
}

impl Scopes {
    /// Returns the permissions and the tags of a token. Scopes for other servers, and malformed ones, give nothing.
    pub(super) fn of(settings: &Settings, claims: &Value) -> (Self, Vec<ShortStr>) {
        let prefix = settings.scope_prefix.clone().unwrap_or_else(|| format!("{}.", settings.resource_server_id));
        let mut found = Vec::new();
        let usual = ["scope", "authorization.permissions.scopes"];
        for path in usual.into_iter().chain(settings.additional_scopes_key.split_whitespace()) {
            gather(claims, path, (&settings.resource_server_id, &prefix), &mut found);
        }
        let scopes =
            found.iter().flat_map(|scope| settings.scope_aliases.get(scope).unwrap_or(scope).split_whitespace());
        let own = scopes.filter_map(|scope| scope.strip_prefix(&prefix));
        let tags = own.clone().filter_map(|scope| scope.strip_prefix("tag:")).map(ShortStr::truncated).collect();
        (Scopes(own.filter_map(|scope| Scope::parse(scope, claims)).collect()), tags)
    }

    pub(crate) fn allow(&self, vhost: &[u8], question: &Question) -> bool {
        let literal_vhost = encoded(vhost);
        let matches = |pattern: &str, name: &[u8]| {
            let pattern = pattern.replace("{vhost}", &literal_vhost);
            let parts: Vec<Vec<u8>> = pattern.split('*').map(|part| percent_decode_str(part).collect()).collect();
            wildcard::matches_parts(&parts, name)
        };
        self.0.iter().filter(|scope| matches(&scope.vhost, vhost)).any(|scope| match question {
            Question::Vhost(_) => true,
            Question::Resource(access, _, name) => scope.access == *access && matches(&scope.name, name.as_bytes()),
            Question::Topic(access, exchange, key) => {
                scope.access == *access
                    && matches(&scope.name, exchange.as_bytes())
                    && matches(&scope.routing_key, key.as_bytes())
            }
        })
    }
}

impl Scope {
    fn parse(scope: &str, claims: &Value) -> Option<Self> {
        let (access, patterns) = scope.split_once(':')?;
        let access = [Access::Configure, Access::Read, Access::Write].into_iter().find(|one| one.as_str() == access)?;
        let mut patterns = patterns.to_owned();
        for (claim, value) in claims.as_object()?.iter().filter(|(claim, _)| *claim != "vhost" && scope.contains('{')) {
            if let Some(value) = value.as_str() {
                patterns = patterns.replace(&format!("{{{claim}}}"), &encoded(value.as_bytes()));
            }
        }
        let [vhost, name, routing_key] = match patterns.split('/').collect::<Vec<_>>()[..] {
            [vhost, name] => [vhost, name, "*"],
            [vhost, name, key] => [vhost, name, key],
            _ => return None,
        }
        .map(str::to_owned);
        Some(Scope { access, vhost, name, routing_key })
    }
}

/// Collects the scopes at a path such as `realm_access.roles`, through lists. `server` is the id and the prefix of this broker.
fn gather(value: &Value, path: &str, server: (&str, &str), found: &mut Vec<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| gather(item, path, server, found)),
        Value::String(scopes) if path.is_empty() => found.extend(scopes.split_whitespace().map(str::to_owned)),
        // Scopes by the server that they are for, without their prefix.
        Value::Object(_) if path.is_empty() => {
            let mut own = Vec::new();
            gather(&value[server.0], "", server, &mut own);
            found.extend(own.iter().map(|scope| format!("{}{scope}", server.1)));
        }
        // The name of a claim may be a URL, which has dots itself.
        Value::Object(fields) => {
            let (first, rest) = path.split_once('.').filter(|_| !fields.contains_key(path)).unwrap_or((path, ""));
            gather(&value[first], rest, server, found);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use auth::Kind;
    use serde_json::json;

    use super::*;

    fn scopes(settings: &str, claims: &Value) -> (Scopes, Vec<ShortStr>) {
        Scopes::of(&toml::from_str(&format!("name = 'o'\nresource_server_id = 'mq'\n{settings}")).unwrap(), claims)
    }

    #[test]
    fn a_scope_allows_what_its_patterns_match() {
        for (scope, vhost, name, key, is_allowed) in [
            ("mq.read:*/*", "/", "q", Some("k"), true),
            ("mq.write:*/*", "/", "q", None, false),
            ("other.read:*/*", "/", "q", None, false),
            ("read:*/*", "/", "q", None, false),
            ("mq.read:*", "/", "q", None, false),
            ("mq.read:*/*/*/*", "/", "q", None, false),
            ("mq.read:%2F/a*c", "/", "abc", None, true),
            ("mq.read:%2F/a*c", "v", "abc", None, false),
            ("mq.read:*/a%2A", "/", "ab", None, false),
            ("mq.read:*/x/a.*", "/", "x", Some("a.b"), true),
            ("mq.read:*/x/a.*", "/", "x", Some("ab"), false),
            ("mq.read:*/{vhost}-{sub}", "/", "/-*/*", None, true),
            ("mq.read:*/{sub}", "/", "a/b", None, false),
            ("mq.read:*/{vhost}", "*", "a", None, false),
        ] {
            let name = ShortStr::from_static(name);
            let question = match key {
                Some(key) => Question::Topic(Access::Read, name, ShortStr::from_static(key)),
                None => Question::Resource(Access::Read, Kind::Queue, name),
            };
            let (scopes, _) = scopes("", &json!({"scope": scope, "sub": "*/*"}));
            assert_eq!(scopes.allow(vhost.as_bytes(), &question), is_allowed, "{scope}: {question:?}");
        }
    }

    #[test]
    fn scopes_are_found_wherever_issuers_put_them() {
        for (settings, claims) in [
            ("", json!({"scope": "openid mq.tag:t"})),
            ("", json!({"scope": ["openid", "mq.tag:t"], "roles": "mq.tag:u"})),
            ("", json!({"authorization": {"permissions": [{"scopes": ["mq.tag:t"]}]}})),
            ("scope_prefix = ''", json!({"scope": "tag:t"})),
            ("additional_scopes_key = 'x a.b'\nscope_aliases.r = 'y mq.tag:t'", json!({"a": {"b": ["r"]}})),
            ("additional_scopes_key = 'https://a.example/r'", json!({"https://a.example/r": "mq.tag:t"})),
            ("additional_scopes_key = 'a'", json!({"a": {"mq": ["tag:t"], "other": ["tag:u"]}})),
        ] {
            assert_eq!(scopes(settings, &claims).1, [ShortStr::from_static("t")], "{claims}");
        }
    }
}
