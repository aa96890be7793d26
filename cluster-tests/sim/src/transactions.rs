//! Counts the unfinished transactions of a running cluster, in the state machines that a backup copies.

use anyhow::Result;
use archive::{Item, Reader};
use replication::Replication;

use crate::agents::backups::download;

/// Returns the number of prepared transactions and of decisions in all groups. A restore would end them, so this reads the
/// archive itself.
pub(crate) async fn count_unfinished(replication: &Replication) -> Result<usize> {
    let archive = download(replication.backup()).await?;
    let mut reader = Reader::open(archive.as_slice())?;
    let (mut groups, mut segments) = (Vec::new(), Vec::new());
    while let Some(item) = reader.next_item()? {
        match item {
            Item::Segment(key, segment) => segments.push((key, segment)),
            Item::Blob(..) | Item::Live(_) => {}
            Item::End => groups.push(std::mem::take(&mut segments)),
        }
    }
    let mut count = 0;
    // The first group has the metadata.
    for segments in groups.into_iter().skip(1) {
        let machine = queue::Machine::restore(segments)?;
        count += machine.prepared().len() + machine.decisions().count();
    }
    Ok(count)
}
