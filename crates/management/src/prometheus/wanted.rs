//! What a page tells of: all that there is, or what the request names.

use std::collections::HashSet;

use broker_core::Broker;
use metadata::Queue;
use patterns::Expression;
use types::QueueId;

use crate::name_filter::{EXPRESSION_BYTES_MAX, NameFilter, TooSlow};

/// The families, vhosts and queues that are wanted.
#[derive(Debug, Default)]
pub(crate) struct MetricSelection {
    /// `None`: all.
    families: Option<HashSet<String>>,
    /// Empty: all.
    vhosts: HashSet<Vec<u8>>,
    /// `None`: all.
    queue_names: Option<Expression>,
    /// The queues whose names match, once they have been [found](MetricSelection::find_queues).
    queues: HashSet<QueueId>,
}

impl MetricSelection {
    /// Reads what a request names: `family` and `vhost`, each once or several times, and an expression that the names of
    /// queues match. Families that do not exist have no metrics, and neither has a request without families.
    ///
    /// # Errors
    /// When the expression is none, in words.
    pub(crate) fn read(query: Vec<(String, String)>) -> Result<Self, String> {
        let mut wanted = MetricSelection { families: Some(HashSet::new()), ..MetricSelection::default() };
        let mut queue_names = None;
        for (name, value) in query {
            match name.as_str() {
                "family" => _ = wanted.families.get_or_insert_default().insert(value),
                "vhost" => _ = wanted.vhosts.insert(value.into_bytes()),
                "queue" => queue_names = Some(value),
                _ => {}
            }
        }
        // Only the last one counts, and compiling is too costly to do for each.
        wanted.queue_names = queue_names.as_deref().map(expression).transpose()?;
        Ok(wanted)
    }

    /// Matches the names of queues with the expression, if there is one. Blocks for a time in proportion to their number.
    ///
    /// # Errors
    /// When that takes too long.
    pub(crate) fn find_queues(mut self, broker: &Broker) -> Result<Self, TooSlow> {
        if let Some(names) = self.queue_names.as_ref().filter(|_| broker.is_attached()) {
            let mut vhosts: Vec<_> = broker.read_metadata().vhosts().map(|vhost| vhost.name.clone()).collect();
            vhosts.retain(|vhost| self.has_vhost(vhost.as_bytes()));
            self.queues = NameFilter::new(|name: &[u8]| names.matches(name)).queues(broker, &vhosts)?;
        }
        Ok(self)
    }

    /// Returns whether a family is wanted.
    pub(crate) fn has(&self, family: &str) -> bool {
        self.families.as_ref().is_none_or(|all| all.contains(family))
    }

    /// Returns whether one of these families is wanted.
    pub(crate) fn has_any(&self, families: &[&str]) -> bool {
        families.iter().any(|family| self.has(family))
    }

    /// Returns whether a vhost is wanted.
    pub(crate) fn has_vhost(&self, vhost: &[u8]) -> bool {
        self.vhosts.is_empty() || self.vhosts.contains(vhost)
    }

    /// Returns whether a queue is wanted.
    pub(crate) fn has_queue(&self, queue: &Queue) -> bool {
        self.has_vhost(queue.vhost.as_bytes()) && (self.queue_names.is_none() || self.queues.contains(&queue.id))
    }
}

fn expression(text: &str) -> Result<Expression, String> {
    if text.len() > EXPRESSION_BYTES_MAX {
        return Err(format!("queue: the expression has more than {EXPRESSION_BYTES_MAX} bytes"));
    }
    Expression::new(text).map_err(|why| format!("queue: not a regular expression: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &[(&str, &str)]) -> Result<MetricSelection, String> {
        MetricSelection::read(query.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    #[test]
    fn a_request_names_families_vhosts_and_queues() {
        let all = MetricSelection::default();
        assert!(all.has("queue_metrics") && all.has_vhost(b"/") && all.queue_names.is_none());
        let nothing = read(&[]).unwrap();
        assert!(!nothing.has("queue_metrics"));
        let some = read(&[("family", "a"), ("family", "b"), ("vhost", "/"), ("queue", "^or"), ("x", "y")]).unwrap();
        assert!(some.has("a") && some.has_any(&["c", "b"]) && !some.has("c"));
        assert!(some.has_vhost(b"/") && !some.has_vhost(b"v"));
        assert!(some.queue_names.is_some_and(|names| names.matches(b"orders") && !names.matches(b"x")));
    }

    #[test]
    fn what_is_no_expression_is_refused() {
        assert!(read(&[("queue", "(")]).unwrap_err().contains("not a regular expression"));
        assert!(read(&[("queue", &"a".repeat(2000))]).unwrap_err().contains("1024"));
    }
}
