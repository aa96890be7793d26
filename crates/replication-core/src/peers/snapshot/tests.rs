//! A snapshot that comes whole is installed, and no other.

use std::pin::Pin;

use futures_util::stream;
use openraft::{
    impls::EmptyNode,
    raft::{
        AppendEntriesRequest, AppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use parking_lot::Mutex;
use prost::Message as _;
use storage::{
    LogRecord, LogStore,
    sim::{BlobDamage, SimStore, SyncMode},
};

use super::*;
use crate::{
    api::BoxFuture,
    log_codec::log_id,
    peers::{MESSAGE_BYTES_MAX, Port},
    raft_types::{SnapshotMeta, StoredMembership},
};

/// Notes what is installed.
#[derive(Default)]
struct Group {
    blobs: Mutex<Vec<(u64, Bytes)>>,
    checked: Mutex<Vec<u64>>,
    installed: Mutex<Vec<SnapshotOf<C, SnapshotData>>>,
}

impl Port for Group {
    fn stream_append(
        self: Arc<Self>,
        _: ReceiverStream<AppendEntriesRequest<C>>,
    ) -> Pin<Box<dyn Stream<Item = Option<AppendResult<C>>> + Send>> {
        Box::pin(stream::empty())
    }

    fn heartbeat(self: Arc<Self>, _: AppendEntriesRequest<C>) -> BoxFuture<Option<AppendResult<C>>> {
        Box::pin(async { None })
    }

    fn has_applied(&self, index: u64) -> bool {
        index <= LIVE[0]
    }

    fn snapshot_part(&self, _: u64) {}

    fn vote(
        self: Arc<Self>,
        _: VoteRequest<C>,
        _: crate::peers::server::VoteKind,
    ) -> BoxFuture<Option<VoteResponse<C>>> {
        Box::pin(async { None })
    }

    fn transfer(&self, _: TransferLeaderRequest<C>) -> BoxFuture<Option<TransferLeaderResponse<C>>> {
        Box::pin(async { None })
    }

    fn install(self: Arc<Self>, vote: Vote, snapshot: SnapshotOf<C, SnapshotData>) -> BoxFuture<Result<Vote, String>> {
        self.installed.lock().push(snapshot);
        Box::pin(async move { Ok(vote) })
    }

    fn check_blobs(&self, indexes: Vec<u64>) {
        self.checked.lock().extend(indexes);
    }

    fn put_blobs(&self, blobs: Vec<(u64, Bytes)>) -> BoxFuture<Intake> {
        self.blobs.lock().extend(blobs);
        Box::pin(async { Intake::Stored })
    }
}

fn bytes(name: u64) -> Bytes {
    crate::bodies::tests::blob(name, PART_BYTES).as_bytes().clone()
}

/// Three segments of as many parts, with the blobs of two entries of three: the messages of one are consumed.
const SEGMENTS: u64 = 3;
const LIVE: [u64; 3] = [4, 5, 6];

fn segments() -> Vec<(u64, Bytes)> {
    (0..SEGMENTS).map(|key| (key, bytes(key))).collect()
}

/// Returns what a leader sends, with this damage to the first of its blobs.
async fn sent(damage: Option<BlobDamage>) -> Vec<Received> {
    sent_from(0, damage).await
}

async fn sent_from(kept_below: u64, damage: Option<BlobDamage>) -> Vec<Received> {
    let (group, store) = (GroupId(1), Arc::new(SimStore::new(SyncMode::Immediate)));
    let record = |index| LogRecord { index, head: "head".into(), blob: bytes(index) };
    store.append(group, LIVE.map(record).to_vec(), Box::new(drop));
    assert!(store.damage_blob(group, LIVE[1], BlobDamage::Missing));
    assert!(damage.is_none_or(|damage| store.damage_blob(group, LIVE[0], damage)));
    let bodies = Arc::new(BodyStore::new(group, store));
    bodies.attach(Box::new(|index| Some(index != LIVE[1])), Arc::default(), 9);
    let source = Live { indexes: Arc::new(|| LIVE.to_vec()), bodies };
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(1, 2, 9)),
        last_membership: StoredMembership::new(None, openraft::Membership::<u64, EmptyNode>::default()),
    };
    let start = p::SnapshotStart {
        hello: None,
        group: 1,
        vote: Some(wire::vote(&Vote::new_committed(1, 2))),
        meta: log_codec::snapshot_meta_bytes(&meta),
        live: LIVE.to_vec(),
        segments: Some(SEGMENTS),
        kept_below,
    };
    let (sender, parts) = mpsc::channel(100);
    feed(sender, start, LIVE.to_vec(), &segments(), &source).await.ok();
    ReceiverStream::new(parts).map(Ok).collect().await
}

async fn take(parts: Vec<Received>, group: &Arc<Group>) -> Result<Vote, Status> {
    let mut parts = stream::iter(parts);
    let start = start(&mut parts).await?;
    receive(start, parts, group.clone()).await
}

#[tokio::test]
async fn a_whole_snapshot_is_installed() {
    let group = Arc::new(Group::default());
    assert_eq!(take(sent(None).await, &group).await.unwrap(), Vote::new_committed(1, 2));
    let installed = group.installed.lock();
    assert_eq!(installed.len(), 1);
    assert_eq!(*installed[0].snapshot.segments, segments());
    assert_eq!(installed[0].snapshot.live, LIVE);
    assert_eq!(*group.blobs.lock(), [(4, bytes(4)), (6, bytes(6))]);
    assert_eq!(*group.checked.lock(), [5]);
}

#[tokio::test]
async fn a_snapshot_whose_sender_gives_up_is_not_installed() {
    let whole = sent(None).await.len();
    for kept in 0..whole - 1 {
        let group = Arc::new(Group::default());
        let parts = sent(None).await.into_iter().take(kept).collect();
        take(parts, &group).await.unwrap_err();
        assert!(group.installed.lock().is_empty(), "{kept} of {whole} parts");
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_whose_sender_lacks_a_body_is_not_installed() {
    for damage in [BlobDamage::Unreadable, BlobDamage::Missing] {
        let group = Arc::new(Group::default());
        let error = take(sent(Some(damage)).await, &group).await.unwrap_err();
        assert_eq!(error.code(), Code::Aborted);
        assert!(group.installed.lock().is_empty());
    }
}

#[tokio::test]
async fn a_snapshot_of_a_version_that_does_not_say_how_much_comes_is_installed_as_it_is() {
    let mut parts = sent(None).await;
    if let Ok(p::SnapshotPart { part: Some(Part::Start(start)) }) = &mut parts[0] {
        start.segments = None;
    }
    let group = Arc::new(Group::default());
    take(parts, &group).await.unwrap();
    assert_eq!(group.installed.lock().len(), 1);
}

#[test]
fn a_part_with_as_many_indexes_as_there_may_be_fits_into_a_message() {
    let part = p::SnapshotLive { indexes: vec![u64::MAX; PART_INDEXES] };
    assert!(part.encoded_len() < MESSAGE_BYTES_MAX / 2, "the start has the membership besides");
}

#[tokio::test]
async fn bodies_that_the_receiver_has_are_kept_and_not_sent() {
    let group = Arc::new(Group::default());
    assert!(take(sent_from(6, None).await, &group).await.is_err(), "it has not applied entry 5");
    take(sent_from(5, None).await, &group).await.unwrap();
    assert_eq!(group.installed.lock()[0].snapshot.live, LIVE);
    assert_eq!(*group.blobs.lock(), [(6, bytes(6))]);
    assert_eq!(*group.checked.lock(), [5]);
}
