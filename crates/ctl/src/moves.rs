//! Waits for the move of a queue to another group.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{
    client::{Client, Error},
    output::text,
    terminal::{complain, visible},
};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Returns the queue at `path` once its move has ended, or `None` after the timeout. Failed attempts are reported on
/// standard error; the cluster repeats them.
pub(crate) fn wait(client: &Client, path: &str, timeout: Option<Duration>) -> Result<Option<Value>, Error> {
    let (start, mut reported) = (Instant::now(), Value::Null);
    loop {
        let queue = client.get(&format!("{path}?disable_stats=true"))?;
        if queue["move"].is_null() {
            return Ok(Some(queue));
        }
        if timeout.is_some_and(|timeout| start.elapsed() >= timeout) {
            return Ok(None);
        }
        let error = &queue["move"]["error"];
        if !error.is_null() && *error != reported {
            complain(&format!("warning: the move failed and will be retried: {}", visible(&text(error))));
            reported = error.clone();
        }
        thread::sleep(POLL_INTERVAL);
    }
}
