//! Consumed and missing bodies are different answers.

use storage::{
    LogRecord,
    sim::{BlobDamage, SimStore, SyncMode},
};
use types::{BlobBuilder, RecordParts};

use super::*;

const GROUP: GroupId = GroupId(1);

/// Returns a blob with one message of that size.
pub(crate) fn blob(index: u64, size: usize) -> Blob {
    let mut blob = BlobBuilder::default();
    let body = [Bytes::from(vec![u8::try_from(index).unwrap(); size])];
    blob.push(&RecordParts { exchange: b"", routing_key: b"", properties: b"", body: &body });
    blob.finish()
}

/// Returns the bodies of a replica with the entries 1 to 9. It has applied those up to 7, and consumed the even ones.
pub(crate) fn replica() -> (Arc<SimStore>, Arc<BodyStore>) {
    let store = Arc::new(SimStore::new(SyncMode::Immediate));
    let record = |index| LogRecord { index, head: "head".into(), blob: blob(index, 10).as_bytes().clone() };
    store.append(GROUP, (1..10).map(record).collect(), Box::new(drop));
    let bodies = Arc::new(BodyStore::new(GROUP, store.clone()));
    bodies.attach(Box::new(|index| (index <= 7).then_some(index % 2 == 1)), Arc::default(), 9);
    (store, bodies)
}

fn sent(bodies: &BodyStore, from: u64) -> Vec<(u64, bool)> {
    let records = bodies.read_log(from..10, usize::MAX, 0).unwrap();
    records.iter().map(|record| (record.index, !record.blob.is_empty())).collect()
}

#[test]
fn only_the_machine_says_that_bodies_are_consumed() {
    for damage in [BlobDamage::Missing, BlobDamage::Unreadable] {
        let (store, bodies) = replica();
        assert!(store.damage_blob(GROUP, 2, damage) && store.damage_blob(GROUP, 3, damage));
        assert_eq!(
            [1, 2, 3].map(|index| bodies.read(index)),
            [Body::Found(blob(1, 10)), Body::Consumed, Body::Awaited]
        );
        assert_eq!(bodies.faults().due(Instant::now(), 10), [3]);
        assert_eq!(bodies.faults().is_damage(3), damage == BlobDamage::Unreadable, "a later entry may consume it");
        bodies.faults().give_up(3);
        assert_eq!(bodies.read(3), Body::Lost);
    }
}

#[test]
fn a_follower_gets_no_entry_without_bodies_that_are_needed() {
    for damage in [BlobDamage::Missing, BlobDamage::Unreadable] {
        let (store, bodies) = replica();
        assert!(store.damage_blob(GROUP, 2, damage) && store.damage_blob(GROUP, 5, damage));
        assert_eq!(sent(&bodies, 1), [(1, true), (2, false), (3, true), (4, true)]);
        assert_eq!(sent(&bodies, 5), []);
        store.replace_blobs(GROUP, vec![(5, blob(5, 10).as_bytes().clone())], 0);
        bodies.repaired(5);
        assert_eq!(sent(&bodies, 5).len(), 5);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_entry_that_is_never_committed_stops_the_store() {
    let (store, bodies) = replica();
    store.damage_blob(GROUP, 9, BlobDamage::Unreadable);
    assert_eq!(sent(&bodies, 8), [(8, true)]);
    assert!(!store.has_failed());
    tokio::time::advance(Duration::from_secs(10)).await;
    assert_eq!(sent(&bodies, 9), []);
    assert!(store.has_failed());
}

#[test]
fn entries_that_readers_wait_for_are_repaired_first() {
    let (store, bodies) = replica();
    bodies.suspect([1, 3, 5], Duration::ZERO);
    store.damage_blob(GROUP, 7, BlobDamage::Unreadable);
    assert_eq!(bodies.read(7), Body::Awaited);
    assert_eq!(bodies.faults().due(Instant::now(), 2), [1, 7]);
}

#[test]
fn a_round_that_decides_nothing_keeps_the_replicas_that_have_not_answered() {
    let (mut faults, now) = (Faults::default(), Instant::now());
    faults.verify(3, now);
    faults.not_supplied(3, now, vec![types::NodeId(2)]);
    faults.give_up(3);
    faults.postpone(3, now);
    assert!(!faults.is_lost_everywhere(3), "stream readers would skip it");
    faults.not_supplied(3, now, Vec::new());
    assert!(faults.is_lost_everywhere(3));
}

#[test]
fn a_damaged_entry_is_read_again_only_after_a_while_or_on_request() {
    let (mut faults, now) = (Faults::default(), Instant::now());
    faults.verify(3, now);
    faults.read_failed(3, now, false);
    faults.postpone(3, now);
    assert!(faults.has_just_failed(3, now + Duration::from_secs(29)));
    assert!(!faults.has_just_failed(3, now + Duration::from_secs(30)));
    faults.retry_all(now);
    assert!(!faults.has_just_failed(3, now));
}

#[test]
fn a_lost_entry_is_sent_without_its_bodies_only_while_it_blocks_the_group_and_an_operator_allows_it() {
    let (store, bodies) = replica();
    store.damage_blob(GROUP, 3, BlobDamage::Unreadable);
    assert_eq!(bodies.read(3), Body::Awaited);
    bodies.faults().give_up(3);
    bodies.faults().waive();
    bodies.faults().set_blocking(true);
    assert_eq!(sent(&bodies, 3), []);
    bodies.faults().waive();
    assert_eq!(sent(&bodies, 3)[0], (3, false));
    bodies.faults().set_blocking(false);
    assert_eq!(sent(&bodies, 3), []);
}

#[test]
fn an_unreadable_entry_does_not_stop_a_follower_that_has_it() {
    let (store, bodies) = replica();
    assert!([3, 7].into_iter().all(|index| store.damage_blob(GROUP, index, BlobDamage::Unreadable)));
    let records = bodies.read_log(3..10, usize::MAX, 4).unwrap();
    assert_eq!(Vec::from_iter(records.iter().map(|record| record.blob.is_empty())), [true, false, false, false]);
}

#[test]
fn a_read_that_may_pass_is_repeated_soon_and_decides_nothing_for_half_a_minute() {
    let (mut faults, began) = (Faults::default(), Instant::now());
    let at = |seconds| began + Duration::from_secs(seconds);
    faults.verify(1, began);
    faults.read_failed(1, began, true);
    assert!(!faults.has_just_failed(1, at(1)));
    faults.read_failed(1, at(20), true);
    assert_eq!([24, 25].map(|now| faults.has_just_failed(1, at(now))), [true, false]);
    assert_eq!([29, 30].map(|now| faults.may_return(1, at(now))), [true, false]);
}
