//! Tells systemd how far the node is, where a unit of `Type=notify` runs it. Elsewhere nothing happens.

use std::sync::atomic::{AtomicBool, Ordering};

use sd_notify::NotifyState;

/// Whether systemd takes the node for started.
static IS_STARTED: AtomicBool = AtomicBool::new(false);

/// Tells what the node does, for `systemctl status`.
pub(crate) fn status(text: &str) {
    tell(&[NotifyState::Status(text)]);
}

/// Tells that the node is started: it serves clients, or waits for other machines, on which the same command has to be
/// given first. So neither a script that starts one node after the other waits for ever, nor a service that needs a
/// single node comes too early.
pub(crate) fn started() {
    if !IS_STARTED.swap(true, Ordering::Relaxed) {
        tell(&[NotifyState::Ready]);
    }
}

/// Tells that the node is about to stop.
pub(crate) fn stopping() {
    tell(&[NotifyState::Stopping]);
}

fn tell(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::debug!(%error, "cannot notify systemd");
    }
}
