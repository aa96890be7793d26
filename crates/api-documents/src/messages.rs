//! The result of deleting, moving or returning messages.

use serde::{Deserialize, Serialize};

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
    /// Their number.
    pub messages: u64,
}

impl MessageReport {
    /// Counts messages. Results are kept sorted.
    pub fn add(&mut self, result: MessageResult) {
        if result.skipped.is_none() {
            self.done += result.messages;
        }
        match self
            .results
            .binary_search_by_key(&(&result.queue, &result.skipped), |known| (&known.queue, &known.skipped))
        {
            Ok(at) => self.results[at].messages += result.messages,
            Err(at) if result.messages > 0 => self.results.insert(at, result),
            Err(_) => {}
        }
    }
}
