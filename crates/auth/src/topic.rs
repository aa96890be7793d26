//! Topic permissions: which routing keys a user may use with a topic exchange.
//!
//! Patterns may hold variables, such as `{username}`, which stand for the literal text of the user's name, virtual host
//! or client id. Nothing in a name can widen a pattern.

use std::sync::Arc;

use crate::{
    pattern::{Pattern, PatternCache},
    permission::Access,
    spelling::Spelling,
    variables::Variables,
};

/// The values of the variables in a user's topic patterns.
#[derive(Clone, Copy, Debug)]
pub struct TopicContext<'a> {
    /// The user's name, for `{username}`.
    pub username: &'a [u8],
    /// The name of the virtual host, for `{vhost}`.
    pub vhost: &'a [u8],
    /// The client id that MQTT clients have, for `{client_id}`. Without one, patterns with this variable match nothing.
    pub client_id: Option<&'a [u8]>,
}

impl TopicContext<'_> {
    /// Replaces the variables in a pattern and compiles it, or takes it from the cache.
    pub fn compile(&self, cache: &PatternCache, pattern: &str) -> Arc<Pattern> {
        let who = Variables { username: self.username, vhost: self.vhost, hosts: &[] };
        cache.get_for(self.username, &who.expand_keys(pattern, self.client_id, Spelling::Literal))
    }
}

/// A user's permissions for the routing keys of one topic exchange, as compiled patterns. A user without topic
/// permissions for an exchange may use all routing keys; that is for the caller to decide.
#[derive(Clone, Debug)]
pub struct TopicGrants {
    write: Arc<Pattern>,
    read: Arc<Pattern>,
}

impl TopicGrants {
    /// Replaces the variables in a user's patterns and compiles them, or takes them from the cache.
    pub fn new(cache: &PatternCache, context: &TopicContext<'_>, write: &str, read: &str) -> Self {
        TopicGrants { write: context.compile(cache, write), read: context.compile(cache, read) }
    }

    /// Whether the user may publish with the routing key ([`Access::Write`]) or bind with it ([`Access::Read`]).
    /// [`Access::Configure`] is always allowed, since it has nothing to do with routing keys.
    pub fn allows(&self, access: Access, routing_key: &[u8]) -> bool {
        match access {
            Access::Write => self.write.matches(routing_key),
            Access::Read => self.read.matches(routing_key),
            Access::Configure => true,
        }
    }
}

/// Checks that a pattern, with its variables, can be used as a topic permission.
///
/// # Errors
/// When the pattern is no regular expression, or too large a one.
pub fn check_topic_pattern(pattern: &str) -> Result<(), crate::PatternError> {
    Variables::check(&Spelling::Literal.fill(pattern, "{client_id}", &["c"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTEXT: TopicContext<'_> = TopicContext { username: b"ann", vhost: b"/", client_id: None };

    fn allows(pattern: &str, context: &TopicContext<'_>, key: &[u8]) -> bool {
        TopicGrants::new(&PatternCache::new(), context, pattern, "^$").allows(Access::Write, key)
    }

    #[test]
    fn publishing_and_binding_have_their_own_patterns() {
        let grants = TopicGrants::new(&PatternCache::new(), &CONTEXT, r"^w\.", r"^r\.");
        assert!(grants.allows(Access::Write, b"w.1") && !grants.allows(Access::Write, b"r.1"));
        assert!(grants.allows(Access::Read, b"r.1") && !grants.allows(Access::Read, b"w.1"));
        assert!(!TopicGrants::new(&PatternCache::new(), &CONTEXT, "", "").allows(Access::Write, b"w"), "empty is ^$");
    }

    #[test]
    fn variables_stand_for_the_one_who_asks() {
        assert!(allows(r"^{username}\.", &CONTEXT, b"ann.1"));
        assert!(!allows(r"^{username}\.", &CONTEXT, b"bob.1"));
        assert!(allows("^{vhost}{username}$", &CONTEXT, b"/ann"));
        let with_id = TopicContext { client_id: Some(b"id-1"), ..CONTEXT };
        assert!(allows("^{client_id}$", &with_id, b"id-1") && !allows("^{client_id}$", &with_id, b"id_1"));
        assert!(!allows("^{client_id}$|.*", &CONTEXT, b"anything"), "without an id nothing is allowed");
    }

    #[test]
    fn a_name_cannot_widen_a_pattern() {
        for name in [&b".+"[..], b"a|b", b"(", b"{vhost}", b"\xff"] {
            let context = TopicContext { username: name, ..CONTEXT };
            assert!(allows("^{username}$", &context, name), "{name:?}");
            assert!(!allows("^{username}$", &context, b"a"), "{name:?}");
        }
    }

    #[test]
    fn a_name_with_a_wildcard_matches_no_key() {
        for name in [&b".*"[..], b"#", b"a.#"] {
            let context = TopicContext { username: name, ..CONTEXT };
            assert!(!allows("^{username}$", &context, name), "{name:?}");
            assert!(allows("^({username}|public)$", &context, b"public"), "{name:?}");
        }
    }

    #[test]
    fn other_braces_stay_repetitions() {
        assert!(allows("^a{2}{username}{1}$", &CONTEXT, b"aaann"));
        assert!(check_topic_pattern(r"^{username}-a{2,3}\.{client_id}").is_ok());
        assert!(check_topic_pattern("({username}").is_err());
    }

    #[test]
    fn variables_may_stand_in_look_around() {
        assert!(check_topic_pattern(r"^(?!{username}\.)").is_ok());
        assert!(allows(r"^(?!{username}\.)", &CONTEXT, b"bob.1") && !allows(r"^(?!{username}\.)", &CONTEXT, b"ann.1"));
    }
}
