//! Rounds: backups that leave out what their reader has (ADR 0080).

use std::{collections::BTreeSet, pin::Pin, sync::atomic::Ordering, time::Duration};

use archive::{Base, Manifest, Mark, Origin};
use futures_util::future::{join_all, select_ok};
use metadata::Restart;
use proto::generated::peer::{BackupReply, BackupRequest, backup_request::Step};
use replication_core::api::BoxFuture;

use super::{Backup, BackupError, PAUSES_MS, Scope, request};
use crate::node::{Inner, Replication};

/// The time for which a follower waits until all nodes know of its round.
const TELL_TIMEOUT: Duration = Duration::from_secs(1);
/// The time for which it waits until one node recalls its last round. Giving up costs a full copy.
const RECALL_TIMEOUT: Duration = Duration::from_secs(10);

impl Replication {
    /// Takes a cut as [`Replication::backup`] does, whose archive leaves out what `base` has. It has everything if `base`
    /// is of another history.
    ///
    /// Rounds repeat, so longer pauses would stall the cluster. Shard groups that cannot take part within the shortest are
    /// left out.
    ///
    /// # Errors
    /// When the metadata cannot take part, or a leader fails during the cut.
    pub fn backup_round(&self, mut base: Base) -> BoxFuture<Result<Backup, BackupError>> {
        let this = self.clone();
        Box::pin(async move {
            if !this.0.recalls(&base).await {
                base = Base::default();
            }
            let mut backup = this.cut(PAUSES_MS[0], Scope::Round(&base)).await?;
            let is_continued = backup.manifest.origin.as_ref().is_some_and(|now| continues(now, &base.origin));
            if !base.origin.marks.is_empty() && !is_continued {
                drop(backup);
                base = Base::default();
                backup = this.cut(PAUSES_MS[0], Scope::Round(&base)).await?;
            }
            let note = BackupRequest { base_id: base.id, ..request(backup.manifest.id, Step::NoteRound) };
            // One node that has noted it is enough, and without any the next round is a full copy.
            join_all(this.0.ask_all_nodes(&note, TELL_TIMEOUT)).await;
            Ok(backup)
        })
    }

    /// Tells all nodes the time of a round that a follower has stored. A node that misses it hears of the next.
    pub fn note_stored_round(&self, stored_ms: u64) -> BoxFuture<()> {
        let inner = self.0.clone();
        Box::pin(async move {
            join_all(inner.ask_all_nodes(&BackupRequest { stored_ms, ..request(0, Step::End) }, TELL_TIMEOUT)).await;
        })
    }

    /// Returns the time of the last stored round of which this node has heard since its start; zero if there is none.
    pub fn stored_round_ms(&self) -> u64 {
        self.0.backups.stored_ms.load(Ordering::Relaxed)
    }
}

impl Inner {
    /// Returns whether an earlier round is of this cluster's history, as far as that shows before a cut.
    async fn recalls(&self, base: &Base) -> bool {
        let generation = self.host.meta.read().cluster().generation;
        base.origin.cluster_id == self.identity.cluster_id
            && base.origin.generation == generation
            && select_ok(self.ask_all_nodes(&request(base.id, Step::RecallRound), RECALL_TIMEOUT)).await.is_ok()
    }

    /// Returns the answer of each node, this one included.
    fn ask_all_nodes(
        &self,
        request: &BackupRequest,
        limit: Duration,
    ) -> Vec<Pin<Box<impl Future<Output = Result<BackupReply, BackupError>> + use<'_>>>> {
        let nodes = BTreeSet::from_iter(self.host.peers.nodes().into_iter().chain([self.identity.node]));
        nodes.into_iter().map(|node| Box::pin(self.ask_backup(node, request.clone(), limit))).collect()
    }
}

/// Collects the marks of a cut. A group that is left out keeps its mark in the base, and one without queues has the default.
pub(super) fn origin(
    inner: &Inner,
    base: &Base,
    manifest: &Manifest,
    cuts: &[BackupReply],
) -> Result<Origin, BackupError> {
    if cuts.iter().any(|cut| cut.marks.is_empty() && cut.left_out.is_empty()) {
        return Err(BackupError("the version of a node has no rounds; upgrade it".to_owned()));
    }
    let mark_of = |group| {
        if manifest.left_out.contains(&group) {
            return base.of_group(group).map_or_else(Mark::default, |(mark, _)| mark);
        }
        let mark = cuts.iter().flat_map(|cut| &cut.marks).find(|mark| mark.group == group && mark.next_index > 0);
        mark.map_or_else(Mark::default, |mark| Mark { term: mark.term, next_index: mark.next_index })
    };
    Ok(Origin {
        cluster_id: inner.identity.cluster_id.to_vec(),
        generation: cuts.iter().map(|cut| cut.generation).max().unwrap_or(0),
        marks: (0..=manifest.shards).map(mark_of).collect(),
    })
}

/// Returns whether the log indexes of an earlier round of this cluster still name the same entries.
///
/// A restart of the metadata alone shows only in its term. A group that went back has come from a copy of its disks.
fn continues(now: &Origin, earlier: &Origin) -> bool {
    let goes_on = |(now, earlier): (&Mark, &Mark)| {
        [now, earlier].contains(&&Mark::default())
            || (now.term >= earlier.term
                && now.next_index >= earlier.next_index
                && Restart::round_after(now.term) == Restart::round_after(earlier.term))
    };
    now.generation == earlier.generation
        && now.marks.len() >= earlier.marks.len()
        && now.marks.iter().zip(&earlier.marks).all(goes_on)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_state_of_the_same_history_continues_a_round() {
        let at = |generation, term, next_index| Origin {
            generation,
            marks: vec![Mark { term, next_index }],
            ..Origin::default()
        };
        for now in [at(1, 5, 50), at(1, 6, 60), at(1, 0, 0)] {
            assert!(continues(&now, &at(1, 5, 50)), "{now:?}");
        }
        for now in [at(2, 5, 50), at(1, 4, 60), at(1, 6, 49), at(1, metadata::term_of_round(1), 60)] {
            assert!(!continues(&now, &at(1, 5, 50)), "{now:?}");
        }
    }
}
