//! Which bodies are loaded, and how many at once.

use parking_lot::Mutex;
use storage::{LogStore, sim::BlobDamage};

use super::*;
use crate::bodies::tests::{blob, replica};

const MIB: usize = 1024 * 1024;

/// A store in which each entry has one message of that size; remembers what was read.
struct Store {
    size: usize,
    read: Mutex<Vec<u64>>,
}

impl Blobs for Store {
    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error> {
        self.read.lock().push(index);
        Ok(Some(blob(index, self.size).as_bytes().clone()))
    }

    fn delete(&self, _: Vec<u64>) {}

    fn is_in_memory(&self) -> bool {
        false
    }
}

fn bodies(size: usize) -> (Arc<Store>, Bodies) {
    let store = Arc::new(Store { size, read: Mutex::default() });
    (Arc::clone(&store), Bodies::new(GroupId(1), store, Arc::default()))
}

async fn ask(bodies: &mut Bodies, index: u64) -> Option<usize> {
    bodies.record(&MessageRef { index, slot: 0 }).await.ok().map(|record| record.len())
}

#[tokio::test]
async fn what_comes_next_is_read_with_it_as_far_as_it_is_not_too_much() {
    let (store, mut bodies) = bodies(6 * MIB);
    bodies.expect([1, 1, 2, 3, 4, 2, 5].into_iter());
    for (index, read) in [(1, 3), (1, 3), (2, 3), (3, 3), (4, 5), (2, 5), (5, 5)] {
        assert!(ask(&mut bodies, index).await.is_some_and(|size| size > 6 * MIB));
        assert_eq!(store.read.lock().len(), read, "after entry {index}: {:?}", store.read.lock());
    }
}

#[tokio::test]
async fn a_body_that_cannot_be_read_is_awaited_until_it_is_repaired_or_lost() {
    let (store, replica) = replica();
    let mut bodies = Bodies::new(GroupId(1), replica.clone(), Arc::default());
    let message = |index| MessageRef { index, slot: 0 };
    assert!([1, 3].iter().all(|index| store.damage_blob(GroupId(1), *index, BlobDamage::Unreadable)));
    bodies.expect([1, 3, 5].into_iter());
    assert_eq!(bodies.record(&message(1)).await, Err(Unavailable::Awaited));
    assert!(replica.faults().lacks(3), "what comes next is repaired with it");
    assert!(bodies.record(&message(5)).await.is_ok());
    store.replace_blobs(GroupId(1), vec![(1, blob(1, 10).as_bytes().clone())], 0);
    replica.repaired(1);
    replica.faults().give_up(3);
    assert_eq!(bodies.record(&message(1)).await.ok(), blob(1, 10).kept_record(0));
    assert_eq!(bodies.record(&message(3)).await, Err(Unavailable::Lost));
}

#[tokio::test]
async fn backlogs_that_take_turns_read_each_entry_once() {
    let (store, mut bodies) = bodies(64 * 1024);

    for index in (0..500).map(|page| page * 7 % 50 + 1) {
        bodies.expect([index].into_iter());
        assert!(ask(&mut bodies, index).await.is_some());
        bodies.rest();
    }
    assert_eq!(store.read.lock().len(), 50);
}
