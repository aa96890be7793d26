//! Lets SIGTERM and SIGINT end a command that runs as process 1, as every command does in a container.
//!
//! Linux drops the signals for which that process has no handler. The container would run on until it is killed at the
//! end of its grace period.

use std::{
    process,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use anyhow::{Context, Result};
use signal_hook::{
    consts::{SIGINT, SIGTERM},
    flag,
};

/// A shell reports a process that a signal has ended with this plus the signal's number.
const SIGNALLED: i32 = 128;

/// Cleared once the command listens for both signals itself.
static EXITS_AT_ONCE: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| Arc::new(AtomicBool::new(true)));

/// Whether a stop signal ends a command normally or interrupts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It runs until it is stopped, so that is a success.
    Service,
    /// Its work is unfinished.
    Job,
    /// The same, but it handles SIGINT itself.
    InterruptibleJob,
}

/// Has the signals end process 1 at once, as they end any other process. No destructor runs.
pub(crate) fn exit_on_signals(kind: Kind) -> Result<()> {
    if process::id() != 1 {
        return Ok(());
    }
    let signals: &[i32] = if kind == Kind::InterruptibleJob { &[SIGTERM] } else { &[SIGTERM, SIGINT] };
    for &signal in signals {
        let code = if kind == Kind::Service { 0 } else { SIGNALLED + signal };
        flag::register_conditional_shutdown(signal, code, Arc::clone(&EXITS_AT_ONCE))
            .context("cannot listen for signals")?;
    }
    Ok(())
}

/// Leaves both signals to the listeners that the command has installed.
pub(crate) fn leave_signals_to_command() {
    EXITS_AT_ONCE.store(false, Ordering::SeqCst);
}
