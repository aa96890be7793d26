//! The virtual hosts, permissions and tags that the rules of a back end grant. A user has the union of their grants.

use std::sync::Arc;

use auth::{Access, PatternCache, Spelling, Variables, wildcard};
use types::ShortStr;

use crate::Question;

/// The rights that one rule grants to one user.
#[derive(Clone)]
pub(crate) struct Grant {
    /// The literal parts of a virtual host's name, with any text between them. Without parts, no name matches.
    pub vhost: Vec<String>,
    pub configure: Option<String>,
    pub write: Option<String>,
    pub read: Option<String>,
    pub topic_write: Option<String>,
    pub topic_read: Option<String>,
    /// The back end's own variables in those two patterns, with their values.
    pub names: Vec<(&'static str, String)>,
    pub tags: Vec<String>,
}

/// All grants of one user.
#[derive(Clone)]
pub(crate) struct Granted {
    grants: Vec<Grant>,
    patterns: Arc<PatternCache>,
}

impl Grant {
    /// Returns the pattern of names and that of routing keys.
    fn of(&self, access: Access) -> (Option<&str>, Option<&str>) {
        match access {
            Access::Configure => (self.configure.as_deref(), None),
            Access::Write => (self.write.as_deref(), self.topic_write.as_deref()),
            Access::Read => (self.read.as_deref(), self.topic_read.as_deref()),
        }
    }
}

impl Granted {
    pub(crate) fn new(grants: Vec<Grant>, patterns: &Arc<PatternCache>) -> Self {
        Granted { grants, patterns: Arc::clone(patterns) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.grants.is_empty()
    }

    /// Returns each tag once, in the order of the rules.
    pub(crate) fn tags(&self) -> Vec<ShortStr> {
        let mut tags = Vec::new();
        for tag in self.grants.iter().flat_map(|grant| &grant.tags).map(|tag| ShortStr::truncated(tag)) {
            if !tags.contains(&tag) {
                tags.push(tag);
            }
        }
        tags
    }

    pub(crate) fn allow(&self, who: &Variables<'_>, question: &Question, spelling: Spelling) -> bool {
        let matches = |pattern: &str, name: &ShortStr| {
            self.patterns.get_for(who.username, &who.expand(pattern)).matches(name.as_bytes())
        };
        let mut here = self.grants.iter().filter(|grant| wildcard::matches_parts(&grant.vhost, who.vhost));
        here.any(|grant| match question {
            Question::Vhost(_) => true,
            Question::Resource(access, _, name) => grant.of(*access).0.is_some_and(|names| matches(names, name)),
            Question::Topic(access, exchange, key) => {
                let (names, keys) = grant.of(*access);
                let has_key = |keys: &str| {
                    let mut keys = who.expand_keys(keys, None, spelling);
                    for (variable, name) in &grant.names {
                        keys = spelling.fill(&keys, variable, &[name]);
                    }
                    self.patterns.get_for(who.username, &keys).matches(key.as_bytes())
                };
                names.is_some_and(|names| matches(names, exchange)) && keys.is_none_or(has_key)
            }
        })
    }
}
