//! Fetches, for a leader, the bodies of entries that it has to send and cannot read.
//!
//! A new leader sends its last entries even to followers that have them, and commits nothing before. So it cannot wait
//! for their repair, which needs them applied, and perhaps later ones too. The copies stay in memory: on the disk, a later
//! leader may replace an entry that is not committed.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use proto::generated::peer::{BodyCopy, body_copy::State};
use storage::LogRecord;
use tokio::time::timeout;

use super::{ENTRIES_MAX, ROUND, Repairer, search::verified};
use crate::{log_codec, peers::wire};

/// How long the replicas may take to answer. The group commits nothing meanwhile.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

impl Repairer {
    /// Runs until the future is dropped.
    pub(super) async fn borrow_bodies(&self) {
        let bodies = &self.group.bodies;
        loop {
            let Some(mut heads) = bodies.unsendable_heads() else {
                bodies.found_unsendable().await;
                continue;
            };
            heads.truncate(ENTRIES_MAX);
            if !heads.is_empty() {
                join_all(self.group.other_replicas().into_iter().map(|peer| self.borrow_from(peer, &heads))).await;
            }
            timeout(ROUND, bodies.found_unsendable()).await.ok();
        }
    }

    async fn borrow_from(&self, peer: types::NodeId, heads: &[LogRecord]) {
        let indexes = heads.iter().map(|head| head.index).collect();
        let Some(reply) = self.ask(peer, indexes, ANSWER_TIMEOUT).await else {
            return self.group.bodies.await_silent_replica();
        };
        for (head, copy) in heads.iter().zip(reply.copies) {
            if let Some(blob) = blob_for(head, copy) {
                self.group.bodies.keep_borrowed(head, blob);
            }
        }
    }
}

/// Returns the blob to send with an entry, if the copy is of that entry.
///
/// A copy without a log id is of the committed entry. If that is another one, this one is never committed, with any blob.
fn blob_for(head: &LogRecord, copy: BodyCopy) -> Option<Bytes> {
    let own = log_codec::record_log_id(head).ok()?;
    if copy.log_id.is_some_and(|id| wire::log_id_from(id) != own) {
        return None;
    }
    match copy.state() {
        State::Found => verified(copy).map(|blob| blob.as_bytes().clone()),
        State::Consumed => Some(Bytes::new()),
        State::Missing | State::Unspecified => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{super::supply::found, *};
    use crate::{
        bodies::tests::blob,
        raft_types::{Entry, Payload},
    };

    #[test]
    fn a_copy_is_borrowed_only_from_the_same_entry_or_the_committed_one() {
        let id = |term| log_codec::log_id(term, 1, 7);
        let head = log_codec::record(&Entry { log_id: id(3), payload: Payload::Blank });
        let borrowed = |term: Option<u64>| {
            blob_for(&head, BodyCopy { log_id: term.map(|term| wire::log_id(&id(term))), ..found(&blob(7, 5)) })
        };
        let bytes = Some(blob(7, 5).as_bytes().clone());
        assert_eq!([Some(3), None, Some(2)].map(borrowed), [bytes.clone(), bytes, None]);
    }
}
