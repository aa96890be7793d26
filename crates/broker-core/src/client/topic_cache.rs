//! One connection's cache of topic permissions.
//!
//! With `{client_id}` each device has a pattern of its own, so no shared cache holds them all. A compiled pattern is
//! much larger than an answer: only a connection with many routing keys keeps one.

use std::sync::Arc;

use auth::{Access, Pattern};
use types::ShortStr;

const ANSWERS_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct TopicCache {
    /// The version of the permissions that it is valid for.
    pub(super) version: u64,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    access: Access,
    exchange: ShortStr,
    known: Known,
}

#[derive(Debug)]
enum Known {
    Answer { key: ShortStr, is_allowed: bool },
    Pattern(Arc<Pattern>),
}

impl TopicCache {
    pub(super) fn new(version: u64) -> Self {
        TopicCache { version, entries: Vec::new() }
    }

    /// Returns whether a routing key is allowed, if that is known.
    pub(super) fn get(&self, access: Access, exchange: &ShortStr, asked: &ShortStr) -> Option<bool> {
        let mut entries = self.entries.iter().filter(|entry| entry.access == access && entry.exchange == *exchange);
        entries.find_map(|entry| match &entry.known {
            Known::Answer { key, is_allowed } => (key == asked).then_some(*is_allowed),
            Known::Pattern(pattern) => Some(pattern.matches(asked.as_bytes())),
        })
    }

    /// Returns whether the pattern allows a routing key, and remembers that.
    pub(super) fn decide(
        &mut self,
        access: Access,
        exchange: &ShortStr,
        key: &ShortStr,
        pattern: Arc<Pattern>,
    ) -> bool {
        let is_allowed = pattern.matches(key.as_bytes());
        let known = if self.entries.len() < ANSWERS_MAX {
            Known::Answer { key: key.compact(), is_allowed }
        } else {
            self.entries.clear();
            Known::Pattern(pattern)
        };
        self.entries.push(Entry { access, exchange: exchange.compact(), known });
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> ShortStr {
        ShortStr::from_bytes(text.to_owned().into()).unwrap()
    }

    #[test]
    fn an_answer_holds_for_its_access_exchange_and_key_and_keeps_no_pattern() {
        let pattern = Arc::new(Pattern::new("^own").unwrap());
        let mut cache = TopicCache::new(0);
        assert!(cache.decide(Access::Write, &name("x"), &name("own"), Arc::clone(&pattern)));
        assert!(!cache.decide(Access::Write, &name("x"), &name("other"), Arc::clone(&pattern)));
        assert_eq!(cache.get(Access::Write, &name("x"), &name("own")), Some(true));
        assert_eq!(cache.get(Access::Write, &name("x"), &name("other")), Some(false));
        assert_eq!(cache.get(Access::Read, &name("x"), &name("own")), None);
        assert_eq!(cache.get(Access::Write, &name("y"), &name("own")), None);
        assert_eq!(Arc::strong_count(&pattern), 1);
    }

    #[test]
    fn a_connection_with_many_keys_keeps_the_pattern_instead_of_answers() {
        let pattern = Arc::new(Pattern::new("^own").unwrap());
        let mut cache = TopicCache::new(0);
        for number in 0..=ANSWERS_MAX {
            cache.decide(Access::Write, &name("x"), &name(&format!("own.{number}")), Arc::clone(&pattern));
        }
        assert_eq!(cache.entries.len(), 1);
        assert_eq!(cache.get(Access::Write, &name("x"), &name("own.new")), Some(true));
        assert_eq!(cache.get(Access::Write, &name("x"), &name("other")), Some(false));
        assert_eq!(cache.get(Access::Read, &name("x"), &name("own.new")), None);
    }
}
