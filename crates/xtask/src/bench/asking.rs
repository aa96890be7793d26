//! Somebody who looks at the cluster while it works, as monitoring and the management page do.

use std::{
    num::NonZeroU32,
    sync::atomic::{AtomicUsize, Ordering},
    sync::mpsc::{RecvTimeoutError, Sender, channel},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};
use harness::http;

/// What is asked, in turn, each time of another node.
const PATHS: [&str; 5] =
    ["/api/overview", "/metrics", "/api/queues?page=1&page_size=100", "/api/nodes", "/api/channels?page=1"];

/// `guest:guest`, who may ask on this machine.
pub(super) const LOGIN: &str = "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=";

/// Counts the loads, so that short ones do not all get the same request.
static LOADS: AtomicUsize = AtomicUsize::new(0);

/// A thread that asks.
pub(super) struct Asking {
    /// Ends the thread when it is dropped.
    end: Sender<()>,
    thread: JoinHandle<Result<()>>,
}

impl Asking {
    /// Begins to ask the nodes with these addresses, so often a second.
    pub(super) fn begin(nodes: Vec<String>, rate: NonZeroU32) -> Self {
        let (end, ended) = channel();
        let thread = thread::spawn(move || {
            let period = Duration::from_secs(1) / rate.get();
            let mut due = Instant::now() + period / 2;
            for (path, node) in
                PATHS.iter().cycle().zip(nodes.iter().cycle()).skip(LOADS.fetch_add(1, Ordering::Relaxed))
            {
                ensure!(due.elapsed() < Duration::from_secs(1), "the nodes do not answer {rate} requests a second");
                if ended.recv_timeout(due.saturating_duration_since(Instant::now())) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
                due += period;
                let (status, text) = http::get_with(node, path, &[LOGIN])?;
                ensure!(status == 200, "{node}{path} answered {status}: {text}");
            }
            Ok(())
        });
        Asking { end, thread }
    }

    /// Stops asking.
    ///
    /// # Errors
    /// When a question was not answered.
    pub(super) fn end(self) -> Result<()> {
        drop(self.end);
        self.thread.join().map_err(|_| anyhow!("the thread that asks has panicked"))?
    }
}
