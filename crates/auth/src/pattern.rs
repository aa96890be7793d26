//! Permission patterns: regular expressions that are matched anywhere in a name, as in RabbitMQ.
//!
//! The crate `patterns` decides what an expression may contain. It matches all of them in linear time, so that no
//! user's pattern can stall a node. A pattern that cannot be compiled matches nothing.

use std::{
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};

use patterns::{Expression, LookAround};
use regex::bytes::Regex;
use types::fair::FairCache;

/// Most compiled patterns that are kept; with more, the user with the most loses one. Patterns with `{client_id}` can
/// exceed it, so connections cache their own results.
const CACHED_MAX: usize = 1024;
/// A pattern of this age is evicted first. Uses are not recorded, so that lookups can share the lock.
const IDLE_AFTER: Duration = Duration::from_secs(60);

/// Why a text cannot be used as a permission pattern: it is no regular expression, or too large a one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a regular expression that can be used as a permission: {0}")]
pub struct PatternError(String);

/// A compiled permission pattern.
#[derive(Clone, Debug)]
pub enum Pattern {
    /// The pattern is `.*` or the like, and matches every name.
    Everything,
    /// The pattern cannot be compiled, and matches no name.
    Nothing,
    /// Any other expression without look-around.
    Regex(Regex),
    /// Any other expression with look-around.
    LookAround(LookAround),
}

impl Pattern {
    /// Compiles a pattern. The empty pattern stands for `^$`, which matches only the empty name.
    ///
    /// # Errors
    /// When the text is no regular expression, or too large a one.
    pub fn new(text: &str) -> Result<Self, PatternError> {
        let text = match text {
            ".*" | "^.*$" | "^.*" | ".*$" => return Ok(Pattern::Everything),
            "" => "^$",
            text => text,
        };
        match Expression::new(text) {
            Ok(Expression::Plain(regex)) => Ok(Pattern::Regex(regex)),
            Ok(Expression::LookAround(automaton)) => Ok(Pattern::LookAround(automaton)),
            Err(error) => Err(PatternError(error.to_string())),
        }
    }

    /// Whether the pattern matches anywhere in the name.
    pub fn matches(&self, name: &[u8]) -> bool {
        match self {
            Pattern::Everything => true,
            Pattern::Nothing => false,
            Pattern::Regex(regex) => regex.is_match(name),
            Pattern::LookAround(automaton) => automaton.matches(name),
        }
    }
}

/// A cache of compiled patterns by their texts, shared by all sessions of a node.
#[derive(Debug)]
pub struct PatternCache(RwLock<FairCache<UserName, Arc<str>, Arc<Pattern>>>);

type UserName = Arc<[u8]>;

impl Default for PatternCache {
    fn default() -> Self {
        PatternCache(RwLock::new(FairCache::new(CACHED_MAX, IDLE_AFTER)))
    }
}

impl PatternCache {
    /// Returns an empty cache.
    pub fn new() -> Self {
        PatternCache::default()
    }

    /// Returns the compiled pattern, from the cache if it is there. For a text that cannot be compiled, returns a
    /// pattern that matches nothing.
    pub fn get(&self, text: &str) -> Arc<Pattern> {
        self.get_for(b"", text)
    }

    /// Does as [`PatternCache::get`], and counts a new entry against the user's share of the cache.
    pub fn get_for(&self, user: &[u8], text: &str) -> Arc<Pattern> {
        if let Some(known) = self.0.read().unwrap_or_else(PoisonError::into_inner).peek(text) {
            return Arc::clone(known);
        }
        let pattern = Arc::new(Pattern::new(text).unwrap_or(Pattern::Nothing));
        let mut known = self.0.write().unwrap_or_else(PoisonError::into_inner);
        known.insert(user.into(), text.into(), Arc::clone(&pattern), Instant::now());
        pattern
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        PatternCache::new().get(pattern).matches(name.as_bytes())
    }

    #[test]
    fn a_pattern_matches_anywhere_in_the_name() {
        assert!(matches("tasks", "my-tasks-1"));
        assert!(!matches("^tasks", "my-tasks-1"));
        assert!(matches("^(tasks|results)$", "results"));
        assert!(matches(".*", "") && matches(".*", "anything\nat all"));
        assert!(matches("(?i)tasks", "TASKS"));
        assert!(matches(r"^(?!amq\.)", "tasks") && !matches(r"^(?!amq\.)", "amq.direct"));
    }

    #[test]
    fn the_empty_pattern_matches_the_empty_name_alone() {
        assert!(matches("", ""));
        assert!(!matches("", "tasks"));
        assert!(matches("^$", "") && !matches("^$", "tasks"));
    }

    #[test]
    fn names_that_are_not_text_are_matched_as_bytes() {
        let pattern = Pattern::new("^q.$").unwrap();
        assert!(pattern.matches(b"q\xff"));
    }

    #[test]
    fn what_is_no_expression_is_an_error_and_matches_nothing() {
        for text in ["(", "[a", "a{1000000000}", r"(back)\1", "((a{100}){100}){100}"] {
            assert!(Pattern::new(text).is_err(), "{text}");
            assert!(!matches(text, text), "{text}");
        }
    }

    #[test]
    fn the_cache_stays_bounded_and_right() {
        let cache = PatternCache::new();
        for i in 0..3 * CACHED_MAX {
            let text = format!("^{i}$");
            assert!(cache.get(&text).matches(i.to_string().as_bytes()));
            assert!(!cache.get(&text).matches(b"x"));
        }
        assert!(cache.0.read().unwrap().iter().count() <= CACHED_MAX);
    }

    #[test]
    fn many_patterns_of_one_user_evict_none_of_another() {
        let cache = PatternCache::new();
        let kept = cache.get_for(b"light", "^tasks");
        for number in 0..CACHED_MAX {
            cache.get_for(b"heavy", &number.to_string());
        }
        assert!(Arc::ptr_eq(&kept, &cache.get_for(b"light", "^tasks")));
    }
}
