//! Which appends are sent at once, and which are gathered.

use futures_util::FutureExt;
use openraft::EntryPayload;

use super::*;
use crate::{
    log_codec,
    raft_types::{Batch, Entry, Vote},
};

fn id(index: u64) -> LogId {
    log_codec::log_id(1, 1, index)
}

/// A follower that has acknowledged entry 10.
fn follower(spare: &Arc<Gathering>) -> Gather {
    let mut gather = Gather::new(Some(Arc::clone(spare)), Rounds::begin());
    gather.matched(Some(id(10)), Duration::ZERO);
    gather
}

fn request(prev: u64, last: u64, commit: u64) -> Request {
    let entries = (prev + 1..=last).map(|index| Entry { log_id: id(index), payload: EntryPayload::Blank }).collect();
    Request { vote: Vote::new_committed(1, 1), prev_log_id: Some(id(prev)), leader_commit: Some(id(commit)), entries }
}

/// The entry before, the entries and the commit index of what is sent.
fn shape(request: Request) -> (u64, Vec<u64>, u64) {
    let entries = request.entries.iter().map(|entry| entry.log_id.index).collect();
    (request.prev_log_id.unwrap().index, entries, request.leader_commit.unwrap().index)
}

fn offer(gather: &mut Gather, prev: u64, last: u64, commit: u64) -> Option<(u64, Vec<u64>, u64)> {
    gather.offer(request(prev, last, commit), Instant::now()).map(shape)
}

#[test]
fn a_follower_of_the_majority_gets_entries_at_once_and_the_commit_index_with_them() {
    let mut gather = follower(&Arc::default());
    assert_eq!(offer(&mut gather, 10, 10, 10), None);
    assert_eq!(gather.due(), None, "a heartbeat tells of the commit when no entry follows");
    assert_eq!(offer(&mut gather, 10, 11, 10), Some((10, vec![11], 10)));
    assert_eq!(gather.due(), None);
}

#[test]
fn a_follower_that_was_outrun_gets_committed_entries_together_in_the_next_long_period() {
    let mut gather = follower(&Arc::default());
    let start = gather.rounds.after(Instant::now(), LONG_PERIOD);
    for (last, at) in [(12, start), (13, start + PERIOD * 4)] {
        assert!(gather.offer(request(last - 1, last, last - 1), at).is_none());
        assert_eq!(gather.due(), Some(at + PERIOD), "unless the commit is late");
        assert!(gather.offer(request(last, last, last), at).is_none());
        assert_eq!(gather.due(), Some(start + LONG_PERIOD));
    }
    assert_eq!(gather.take(start + LONG_PERIOD).map(shape), Some((11, vec![12, 13], 13)));
    assert_eq!(offer(&mut gather, 13, 14, 13), None);
}

#[test]
fn a_commit_is_late_when_the_spare_follower_would_have_answered() {
    let mut gather = follower(&Arc::default());
    let start = gather.rounds.after(Instant::now(), LONG_PERIOD);
    gather.matched(Some(id(10)), PERIOD * 3);
    assert!(gather.offer(request(10, 11, 11), start).is_none());
    assert!(gather.offer(request(11, 12, 11), start).is_none());
    assert!(gather.offer(request(12, 13, 11), start + PERIOD).is_none());
    assert_eq!(gather.due(), Some(start + PERIOD * 4));
    assert_eq!(gather.take(start + PERIOD * 4).map(shape), Some((10, vec![11, 12, 13], 11)));
    assert_eq!(offer(&mut gather, 13, 14, 11), Some((13, vec![14], 11)));
}

#[test]
fn a_follower_soon_hears_of_the_commit_of_an_urgent_entry_and_of_no_later_one() {
    let group = Arc::<Gathering>::default();
    let mut gather = follower(&group);
    let start = gather.rounds.after(Instant::now(), LONG_PERIOD);
    assert!(gather.offer(request(10, 11, 11), start).is_none());
    assert!(gather.urged().now_or_never().is_none());
    group.urgency.raise_to(11);
    assert!(gather.urged().now_or_never().is_some());
    assert_eq!(gather.due(), Some(start + PERIOD));
    assert_eq!(gather.take(start + PERIOD).map(shape), Some((10, vec![11], 11)));
    assert!(gather.offer(request(11, 12, 12), start + PERIOD).is_none());
    assert_eq!(gather.due(), Some(start + LONG_PERIOD));
}

#[test]
fn a_group_has_one_spare_follower_until_its_stream_ends() {
    let spare = Arc::default();
    let (mut first, mut second) = (follower(&spare), follower(&spare));
    assert_eq!(offer(&mut first, 11, 12, 11), None);
    assert!(offer(&mut second, 11, 12, 11).is_some());
    drop(first);
    assert_eq!(offer(&mut second, 12, 13, 12), None);
}

#[test]
fn a_spare_follower_gets_entries_at_once_again_when_the_others_commit_nothing() {
    let mut gather = follower(&Arc::default());
    assert_eq!(offer(&mut gather, 11, 12, 11), None);
    assert_eq!(gather.take(Instant::now()).map(shape), Some((11, vec![12], 11)));
    assert_eq!(offer(&mut gather, 12, 13, 11), Some((12, vec![13], 11)));
}

#[test]
fn followers_compete_again_after_a_while() {
    let mut gather = follower(&Arc::default());
    let last = 11 + u64::from(TURNS_MAX);
    for prev in 11..last {
        assert_eq!(offer(&mut gather, prev, prev + 1, prev + 1), None);
        assert!(gather.take(Instant::now()).is_some());
    }
    assert!(offer(&mut gather, last, last + 1, last).is_some());
}

#[test]
fn many_or_large_entries_do_not_wait() {
    let mut gather = follower(&Arc::default());
    assert!(offer(&mut gather, 11, 75, 75).is_some());
    assert_eq!(offer(&mut gather, 75, 76, 75), None);
    let mut large = request(76, 77, 76);
    large.entries[0].payload = EntryPayload::Normal(Batch { head: vec![0; BYTES_MAX].into(), ..Batch::default() });
    assert_eq!(gather.offer(large, Instant::now()).map(shape), Some((75, vec![76, 77], 76)));
}

#[test]
fn nothing_waits_before_the_first_answer_or_in_a_group_without_a_spare() {
    assert!(offer(&mut Gather::new(Some(Arc::default()), Rounds::begin()), 10, 10, 10).is_some());
    let mut gather = Gather::new(None, Rounds::begin());
    gather.matched(Some(id(10)), Duration::ZERO);
    assert!(offer(&mut gather, 11, 11, 11).is_some());
}
