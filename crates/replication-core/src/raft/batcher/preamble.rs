//! A chunk that goes ahead of all others once it is due, without an entry of its own.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use super::{Batcher, State, Submission};

#[derive(Debug)]
pub(super) struct Preamble {
    is_due: Arc<AtomicBool>,
    submission: Submission,
}

impl Batcher {
    /// Puts a chunk at the start of this term's first entry that is proposed after `is_due` has been set.
    pub(crate) fn set_preamble(&self, is_due: Arc<AtomicBool>, submission: Submission) {
        self.state.lock().preamble = Some(Preamble { is_due, submission });
    }
}

impl State {
    pub(super) fn take_due_preamble(&mut self) -> Option<Submission> {
        let preamble = self.preamble.take_if(|preamble| preamble.is_due.load(Ordering::Acquire))?;
        Some(preamble.submission)
    }
}
