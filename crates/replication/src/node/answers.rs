//! The questions of other nodes that are about Raft itself. Whoever administers the node answers all others.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use types::NodeId;

use super::{Inner, backup, disks, figures, quorum, recovery};
use crate::api::{BoxFuture, PeerAnswer};

/// Answers the questions of other nodes.
pub(super) struct Answers {
    pub(super) inner: Weak<Inner>,
    pub(super) others: Arc<dyn PeerAnswer>,
}

impl PeerAnswer for Answers {
    fn answer(&self, from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        if question.starts_with(backup::QUESTION)
            && let Some(inner) = self.inner.upgrade()
        {
            return Box::pin(backup::answer(inner, question));
        }
        if question.starts_with(disks::QUESTION)
            && let Some(inner) = self.inner.upgrade()
        {
            return Box::pin(disks::answer(inner, question));
        }
        if question.starts_with(recovery::QUESTION)
            && let Some(inner) = self.inner.upgrade()
        {
            return Box::pin(recovery::answer(inner, question));
        }
        let answer: fn(&Inner, &[u8]) -> Bytes = if question == quorum::QUESTION {
            |inner, _| inner.tell_caught_up()
        } else if question.starts_with(figures::QUESTION) {
            Inner::tell_log
        } else {
            return self.others.answer(from, question);
        };
        let answer = self.inner.upgrade().map(|inner| answer(&inner, &question)).unwrap_or_default();
        Box::pin(std::future::ready(answer))
    }
}
