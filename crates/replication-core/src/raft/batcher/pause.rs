//! Keeps a leader from proposing, so that its group stays in one state. Chunks wait meanwhile.

use std::sync::{Arc, atomic::Ordering};

use super::Batcher;

/// Ends when it is dropped.
#[derive(Debug)]
pub struct Pause {
    batcher: Arc<Batcher>,
    /// The count of changes when nothing was in flight any more.
    idle_at: Option<u64>,
}

impl Batcher {
    /// Begins a pause. Deferred acks are proposed first, so that the state does not keep their messages.
    pub fn pause(self: &Arc<Self>) -> Pause {
        let mut state = self.state.lock();
        if !self.is_paused() && state.deferral.take().is_some() {
            state.before_pause = state.queue.len();
            self.wake.notify_one();
        }
        self.pauses.fetch_add(1, Ordering::Relaxed);
        Pause { batcher: Arc::clone(self), idle_at: None }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.pauses.load(Ordering::Relaxed) > 0 && !crate::injected_bugs::backup_without_pause()
    }

    pub(super) fn note_change(&self) {
        self.changes.send_modify(|count| *count += 1);
    }
}

impl Pause {
    /// Waits until the proposals in flight are applied. Returns the term in which this node leads, if it does.
    pub async fn idle(&mut self) -> Option<u64> {
        let mut changes = self.batcher.changes.subscribe();
        loop {
            {
                let state = self.batcher.state.lock();
                self.idle_at = Some(*changes.borrow_and_update());
                let is_idle = state.in_flight.is_empty() && state.before_pause == 0;
                if is_idle || !self.batcher.is_paused() {
                    return state.leading;
                }
            }
            changes.changed().await.ok()?;
        }
    }

    /// Returns whether the group is as [`Pause::idle`] has found it. To be called under the lock of its machine.
    pub fn is_unchanged(&self) -> bool {
        self.idle_at == Some(*self.batcher.changes.borrow())
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        let _state = self.batcher.state.lock();
        self.batcher.pauses.fetch_sub(1, Ordering::Relaxed);
        self.batcher.wake.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use types::{Blob, Timestamp};

    use super::{super::Submission, *};

    #[test]
    fn nothing_is_proposed_until_the_last_pause_ends() {
        let batcher = Arc::new(Batcher::default());
        let proposes = || {
            batcher.push(Submission::new("c".into(), Blob::default()));
            batcher.next(Timestamp::default).is_some()
        };
        batcher.lead(3, Timestamp::default());
        assert!(proposes());
        let (mut pause, other) = (batcher.pause(), batcher.pause());
        assert_eq!(pause.idle().now_or_never(), None);
        batcher.applied();
        assert_eq!(pause.idle().now_or_never(), Some(Some(3)));
        drop(other);
        assert!(!proposes() && pause.is_unchanged());
        batcher.lead(4, Timestamp::default());
        assert!(!proposes() && !pause.is_unchanged());
        drop(pause);
        assert!(proposes());
    }
}
