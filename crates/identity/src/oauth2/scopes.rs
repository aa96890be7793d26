//! RabbitMQ's grammar of scopes: `PREFIX` and then `tag:NAME`, or `configure|read|write:VHOST/NAME[/ROUTING_KEY]`.
//!
//! Only a scope with the third part allows routing keys of a topic exchange. `claims` finds the scopes in a token, and
//! `pattern` reads and matches their parts.

mod claims;
mod pattern;

use std::collections::BTreeSet;

use auth::{Access, Spelling};
use serde_json::Value;
use types::ShortStr;

use self::pattern::{Claims, Pattern};
use super::Settings;
use crate::{Error, Question, refused};

/// The largest total length of a token's patterns once its claims are filled in: four times that of the largest token.
/// It bounds the memory of a cached login and the work of a permission check. Unit: bytes.
const EXPANDED_BYTES_MAX: usize = 256 * 1024;

/// The permissions of a token, with its claims filled in.
#[derive(Clone)]
pub(crate) struct Scopes(Vec<Scope>);

#[derive(Clone)]
struct Scope {
    access: Access,
    vhost: Pattern,
    name: Pattern,
    routing_key: Option<Pattern>,
    /// The same with each name as one level of an MQTT topic.
    topic: Option<Pattern>,
}

impl Scopes {
    /// Returns the permissions and the tags of a token. Scopes for other servers, and malformed ones, give nothing.
    pub(super) fn of(settings: &Settings, claims: &Value) -> Result<(Self, Vec<ShortStr>), Error> {
        let prefix = settings.scope_prefix.clone().unwrap_or_else(|| format!("{}.", settings.resource_server_id));
        let found = claims::scopes(settings, claims);
        let aliased = found.iter().filter_map(|scope| settings.scope_aliases.get(scope));
        let all = found.iter().map(String::as_str).chain(aliased.flat_map(|scopes| scopes.split_whitespace()));
        let own: BTreeSet<_> = all.filter_map(|scope| scope.strip_prefix(&prefix)).collect();
        let tags = own.iter().filter_map(|scope| scope.strip_prefix("tag:")).map(ShortStr::truncated).collect();
        let (mut scopes, mut budget) = (Vec::new(), EXPANDED_BYTES_MAX);
        let claims = Claims { values: claims, names: &settings.preferred_username_claims, spelling: Spelling::Literal };
        for scope in own {
            scopes.extend(Scope::parse(scope, claims, &mut budget));
            if budget == 0 {
                return Err(refused(format!("the token's scopes expand to {EXPANDED_BYTES_MAX} bytes or more")));
            }
        }
        Ok((Scopes(scopes), tags))
    }

    pub(crate) fn allow(&self, vhost: &[u8], question: &Question, spelling: Spelling) -> bool {
        let matches = |pattern: &Pattern, name: &ShortStr| pattern.matches(name.as_bytes(), vhost);
        self.0.iter().filter(|scope| scope.vhost.matches(vhost, vhost)).any(|scope| match question {
            Question::Vhost(_) => true,
            Question::Resource(access, _, name) => scope.access == *access && matches(&scope.name, name),
            Question::Topic(access, exchange, key) => {
                let literal = scope.routing_key.iter().filter(|_| spelling != Spelling::Level);
                let level = scope.topic.iter().filter(|_| spelling != Spelling::Literal);

                scope.access == *access
                    && matches(&scope.name, exchange)
                    && literal.chain(level).any(|keys| matches(keys, key))
            }
        })
    }
}

impl Scope {
    fn parse(scope: &str, claims: Claims<'_>, budget: &mut usize) -> Option<Self> {
        let (access, patterns) = scope.split_once(':')?;
        let access = [Access::Configure, Access::Read, Access::Write].into_iter().find(|one| one.as_str() == access)?;
        let mut second_budget = *budget;
        let literal = Pattern::parse_all(patterns, claims, budget)?;
        let level = Pattern::parse_all(patterns, Claims { spelling: Spelling::Level, ..claims }, &mut second_budget)?;
        let (mut patterns, topic) = (literal.into_iter(), level.into_iter().nth(2));
        let scope =
            Scope { access, vhost: patterns.next()?, name: patterns.next()?, routing_key: patterns.next(), topic };
        patterns.next().is_none().then_some(scope)
    }
}

#[cfg(test)]
mod tests;
