//! Operators' changes of offsets and publishing ids while the cluster has data format 2.

use queue::{Mark, StreamQuestion};
use stream::{ENTRIES_MAX, EntryKind, Key, Name, NameHash};
use tokio::time::timeout;
use types::QueueId;

use super::{Broker, LEADER_TIMEOUT, StreamAdminError};

impl Broker {
    pub(super) async fn store_legacy_offset(
        &self,
        stream: QueueId,
        name: &Name,
        offset: u64,
    ) -> Result<(), StreamAdminError> {
        let mark = Mark::from(NameHash::of_entry(stream, EntryKind::Offset, name));
        // This question is not answered while a member could not read a mark.
        let facts =
            self.services.groups().ask_stream(self.group_of_stream(stream)?, stream, StreamQuestion::Mark(mark));
        let facts = timeout(LEADER_TIMEOUT, facts).await.map_err(|_| StreamAdminError::Unavailable)?;
        if usize::try_from(facts.other_marks).unwrap_or(usize::MAX) >= ENTRIES_MAX {
            return Err(StreamAdminError::TooManyNames);
        }
        let commands = std::iter::once(mark.keep_with(stream)).chain(mark.set(offset)).collect();
        self.change_stream(stream, commands).await.map(drop)
    }

    /// The command does not name the stream, so the hash is looked up in the stream's listing first.
    pub(super) async fn delete_legacy_entry(
        &self,
        stream: QueueId,
        kind: EntryKind,
        key: &Key,
    ) -> Result<bool, StreamAdminError> {
        let hash = match key {
            Key::Name(name) => NameHash::of_entry(stream, kind, name),
            Key::Hash(hash) => *hash,
        };
        let before = Some(NameHash::new(hash.bits() - 1)).filter(|before| *before < hash);
        let page = self.stream_entries(stream, kind, before.map(Key::Hash), 1).await?;
        let is_there = page.entries.iter().any(|entry| entry.key == Key::Hash(hash));
        if is_there {
            self.change_stream(stream, vec![Mark::from(hash).clear()]).await?;
        }
        Ok(is_there)
    }
}
