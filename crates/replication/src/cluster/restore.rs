//! Makes a new cluster of one node from a backup (ADR 0060). Other nodes join it as they would any cluster.

mod contents;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
    sync::{Arc, mpsc},
};

use bytes::Bytes;
use capabilities::DataFormat;
use metadata::{Cluster, Command, Home, Moves, NodeGone, Record};
use proto::generated::peer::FoundRequest;
use replication_core::{
    api::BoxFuture,
    config::Config,
    log_codec,
    raft_types::{Entry, Membership, Payload, SnapshotMeta, StoredMembership, Vote},
};
use storage::{Checkpoint, Completion, InstalledSnapshot, LogStore};
use types::{GroupId, NodeId, Timestamp};

pub use self::contents::{Contents, Part, Totals};
pub(super) use self::contents::{drop_commands, take_offline};
use super::{
    founding::{Founding, FoundingError},
    recover::{RecoverError, ask_if_running},
};

/// The size of the blobs that are given to the store at once. Unit: bytes.
const BATCH_BYTES: usize = 8 * 1024 * 1024;

/// The reason why a backup cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The archive is not whole.
    #[error(transparent)]
    Archive(#[from] archive::Error),
    /// The checksums match, but the content cannot be decoded.
    #[error("cannot read group {group} of the backup, which may need a later version of Quorate: {why}")]
    Unreadable {
        /// The group.
        group: GroupId,
        /// The decoding error.
        why: String,
    },
    /// The configuration does not describe this node.
    #[error(transparent)]
    Founding(#[from] FoundingError),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] RecoverError),
}

/// Returns the address of a configured node that belongs to a cluster of this name, if one answers.
///
/// # Errors
/// When such a node runs and cannot be asked.
pub fn running_member(config: Config) -> BoxFuture<Result<Option<String>, RecoverError>> {
    Box::pin(async move {
        let request = FoundRequest { cluster_name: config.cluster_name.clone(), ..FoundRequest::default() };
        for address in config.founders.iter().map(|founder| &founder.address).chain(&config.seeds) {
            let reply = ask_if_running(&*config.environment.network, address, request.clone()).await?;
            if reply.is_some_and(|reply| !reply.cluster_id.is_empty()) {
                return Ok(Some(address.clone()));
            }
        }
        Ok(None)
    })
}

/// Writes a backup into an empty store, which is of no use if this fails. Blocks until all is durable.
///
/// # Errors
/// When the archive is damaged, the configuration lacks this node's address, or the disk fails.
pub fn into_store(
    contents: &mut Contents<&mut dyn Read>,
    config: &Config,
    store: &Arc<dyn LogStore>,
) -> Result<Totals, Error> {
    let (node, now) =
        (Founding::found_alone(config, contents.manifest().shards, store)?, config.environment.clock.now());
    let mut metadata = without_members(&contents.metadata, contents.generation(), node, now)?;
    metadata.apply(&Command::adopt(DataFormat::PREVIOUS), now);
    install(store, (GroupId::META, node), 0, proto::metadata::encode_snapshot(&metadata), Vec::new())?;
    let (mut batch, mut bytes) = (BTreeMap::<GroupId, Vec<_>>::new(), 0);
    contents.read_shards(now, &mut |group, part| {
        if let Part::Blob { index, blob, .. } = &part {
            bytes += blob.as_bytes().len();
            batch.entry(group).or_default().push((*index, blob.as_bytes().clone()));
            if bytes < BATCH_BYTES {
                return Ok(());
            }
        }
        wait(|done| store.barrier(done)).map_err(RecoverError::from)?;
        for (group, blobs) in std::mem::take(&mut batch) {
            store.put_blobs(group, blobs);
        }
        bytes = 0;
        if let Part::State(queues) = part {
            install(store, (group, node), queues.next_index() - 1, queues.snapshot(), queues.live_indexes())?;
        }
        Ok(())
    })
}

/// Returns the metadata without the old cluster's nodes. The queues in their memory end, or begin anew on this one.
pub(super) fn without_members(
    metadata: &metadata::Machine,
    generation: u64,
    node: NodeId,
    now: Timestamp,
) -> Result<metadata::Machine, Error> {
    let records = metadata.records().filter_map(|record| match record {
        Record::Zones(_) | Record::Cluster(_) => None,
        Record::Moves(Moves { last_attempt, epochs, .. }) => {
            Some(Record::Moves(Moves { last_attempt, epochs, ..Moves::default() }))
        }
        other => Some(other),
    });
    let cluster = Cluster { added: metadata.cluster().added.clone(), generation, ..Cluster::default() };
    let records = records.flat_map(|record| {
        let is_head = matches!(record, Record::Head { .. });
        [record].into_iter().chain(is_head.then(|| Record::Cluster(cluster.clone())))
    });
    let mut machine =
        metadata::Machine::from_records(records).map_err(|why| contents::unreadable(GroupId::META, why))?;
    for home in metadata.local_homes() {
        machine.apply(&Command::NodeGone(NodeGone { home, heir: Some(Home { node, boot: 0 }) }), now);
    }
    Ok(machine)
}

fn install(
    store: &Arc<dyn LogStore>,
    (group, node): (GroupId, NodeId),
    up_to: u64,
    segments: Vec<(u64, Bytes)>,
    live: Vec<u64>,
) -> Result<(), RecoverError> {
    let last_log_id = Some(log_codec::log_id(1, node.0, up_to));
    let alone = Membership::new_with_defaults(vec![BTreeSet::from([node.0])], [node.0]);
    let meta = SnapshotMeta { last_log_id, last_membership: StoredMembership::new(last_log_id, alone.clone()) };
    let checkpoint = Checkpoint { meta: log_codec::snapshot_meta_bytes(&meta), segments };
    let last_purged = log_codec::log_id_bytes(last_log_id.as_ref());
    wait(|done| store.install_snapshot(group, InstalledSnapshot { up_to, last_purged, checkpoint, live }, done))?;
    let entry = Entry { log_id: log_codec::log_id(2, node.0, up_to + 1), payload: Payload::Membership(alone) };
    wait(|done| store.save_vote(group, log_codec::vote_bytes(&Vote::new(2, node.0)), done))?;
    Ok(wait(|done| store.append(group, vec![log_codec::record(&entry)], done))?)
}

fn wait(queue: impl FnOnce(Completion)) -> Result<(), storage::Error> {
    let (sender, done) = mpsc::sync_channel(1);
    queue(Box::new(move |result| drop(sender.send(result))));
    done.recv().map_err(|_| storage::Error::Closed)?
}
