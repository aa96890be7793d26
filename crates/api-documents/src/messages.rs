//! The results of publishing, searching, deleting, moving and returning messages.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The result of a publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// Whether a queue has taken the message.
    pub routed: bool,
}

/// The part of a search that one request has done.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SearchPage {
    /// The messages that match.
    pub messages: Vec<Value>,
    /// The number of messages that were examined.
    pub examined: u64,
    /// The cursor for the next request; `None` at the end of the queue.
    pub next: Option<String>,
}

/// The progress of one request, or the sum of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageReport {
    /// The number of messages that were examined.
    pub examined: u64,
    /// The number of those that match.
    pub matched: u64,
    /// The number of those that have left the queue, or would in a dry run.
    pub done: u64,
    /// The matching messages by destination and result.
    pub results: Vec<MessageResult>,
    /// The cursor for the next request; `None` at the end of the queue, and after a failure.
    pub next: Option<String>,
    /// The failure that has ended the run. More messages than `done` may have left the queue.
    pub stopped: Option<String>,
}

/// Messages with the same destination and result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageResult {
    /// Their destination, if they have one.
    pub queue: Option<String>,
    /// The reason why they were skipped, if they were.
    pub skipped: Option<String>,
    /// Set if only their `x-death` header names the destination. Any publisher can write that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unverified: bool,
    /// Their number.
    pub messages: u64,
}

impl MessageResult {
    fn key(&self) -> (Option<&str>, Option<&str>, bool) {
        (self.queue.as_deref(), self.skipped.as_deref(), self.unverified)
    }
}

impl MessageReport {
    /// Counts messages. Results are kept sorted.
    pub fn add(&mut self, result: MessageResult) {
        if result.skipped.is_none() {
            self.done += result.messages;
        }
        match self.results.binary_search_by_key(&result.key(), MessageResult::key) {
            Ok(at) => self.results[at].messages += result.messages,
            Err(at) if result.messages > 0 => self.results.insert(at, result),
            Err(_) => {}
        }
    }
}
