//! Explains `amq.state` where it appears as a queue. The notes go to standard error, so scripts read the same output.

use std::{
    io::{self, IsTerminal as _},
    thread,
    time::Duration,
};

use serde_json::Value;

use crate::terminal;

const NAME: &str = "amq.state";
/// The time to cancel a deletion. A question would block the scripts that run in a terminal.
const GRACE: Duration = Duration::from_secs(10);

/// Prints a note if a list of queues has the state queue.
pub(super) fn explain(queues: &[Value]) {
    if queues.iter().any(|queue| queue["name"] == NAME) {
        terminal::complain(
            "Note: amq.state holds the MQTT sessions, wills and retained messages of its virtual host. See `quorate ctl mqtt`.",
        );
    }
}

/// Warns if the queue is the state queue, and gives a user at a terminal the time to cancel.
pub(super) fn warn_before_deletion(queue: &str) {
    if queue != NAME {
        return;
    }
    terminal::complain(
        "Warning: deleting amq.state disconnects all MQTT clients of the virtual host, and deletes their session state, their wills and all retained messages.",
    );
    if io::stderr().is_terminal() {
        terminal::complain(&format!("Press Ctrl-C within {} seconds to cancel.", GRACE.as_secs()));
        thread::sleep(GRACE);
    }
}
