//! Client ids, wills, retained messages and leases.
#![allow(clippy::unwrap_used, clippy::as_conversions, reason = "tests")]

use std::collections::BTreeMap;

use proptest::{collection::vec, prelude::*};
use queue::{
    CancelReason, Chunk, ChunkResult, Claim, Command, Earlier, KeyedCommand, Machine, NewRetained, NewWill, Outcome,
    QueueConfig, Quota, Refusal, Reply,
};
use types::{MessageRef, NodeId, ShortStr};

#[path = "support/group.rs"]
#[allow(dead_code, unreachable_pub, clippy::wildcard_enum_match_arm, reason = "shared by tests only")]
mod group;

use group::*;

fn text(text: &str) -> ShortStr {
    ShortStr::truncated(text)
}

/// Applies a command for the session of that node, and restarts the machine from a snapshot.
fn keyed(group: &mut Group, node: u64, command: KeyedCommand) -> (Reply, Outcome) {
    let first = matches!(command, KeyedCommand::Claim(_)).then(|| attach(1, credit(0)));
    let commands = first.into_iter().chain([Command::Keyed { queue: QUEUE, number: 1, command: Box::new(command) }]);
    let mut out = group.entry(&[Chunk { slots: 10_000, ..chunk(session(node, 1), commands.collect()) }]);
    let snapshot = group.machine.snapshot();
    group.machine = Machine::restore(snapshot.clone()).unwrap();
    assert_eq!((group.machine.check(), group.machine.snapshot()), (Ok(()), snapshot));
    let ChunkResult::Applied(mut replies) = out.replies.remove(0).result else { panic!("not applied") };
    (replies.pop().unwrap(), out)
}

fn claim(is_clean: bool, expiry_ms: u64, will_delay_ms: Option<u64>) -> KeyedCommand {
    let will = will_delay_ms.map(|delay_ms| NewWill { slot: 0, size: 5, delay_ms, retained: Some(message("will", 1)) });
    KeyedCommand::Claim(Claim {
        id: text("id"),
        is_clean,
        expiry_ms,
        will,
        quota: Quota { messages: 10_000, bytes: 1 << 20 },
        ..Claim::default()
    })
}

fn message(key: &str, slot: u32) -> NewRetained {
    NewRetained { key: text(key), slot: Some(slot), size: 5, ttl_ms: None }
}

fn retain(retained: Vec<NewRetained>) -> KeyedCommand {
    KeyedCommand::Update { notes: Vec::new(), retained }
}

/// Returns the pages of a whole scan.
fn scan(group: &mut Group, node: u64, pattern: &str) -> Vec<Vec<MessageRef>> {
    let (mut pages, mut next) = (Vec::new(), Some(ShortStr::EMPTY));
    while let Some(from) = next {
        let (Reply::Peeked(page), _) = keyed(group, node, KeyedCommand::Scan { pattern: text(pattern), from }) else {
            panic!("refused")
        };
        next = page.next_key;
        pages.push(page.messages);
    }
    pages
}

fn wills(out: &Outcome) -> usize {
    out.dead_letters.iter().map(|letters| letters.messages.len()).sum()
}

#[test]
fn a_new_owner_gets_the_notes_and_the_old_one_is_cancelled_and_refused() {
    let (mut group, notes) = (Group::new(), vec![(text("a"), "1".into())]);
    let update = KeyedCommand::Update { notes: notes.clone(), retained: Vec::new() };
    for _answer_is_lost in 0..2 {
        assert_eq!(
            keyed(&mut group, 1, claim(false, 50, Some(9))).0,
            Reply::Claimed { earlier: Earlier::Unknown, notes: vec![] }
        );
    }
    keyed(&mut group, 1, update.clone());
    let ((reply, out), mut again) = (keyed(&mut group, 2, claim(false, 50, None)), Outcome::default());
    assert_eq!(reply, Reply::Claimed { earlier: Earlier::Resumed, notes });
    assert_eq!((out.cancelled[0].consumer, out.cancelled[0].reason), (consumer(1), CancelReason::TakenOver));
    group.machine.reissue(&mut again);
    assert_eq!(again.cancelled, out.cancelled);
    assert_eq!(keyed(&mut group, 1, update).0, Reply::Refused(Refusal::NoSuchConsumer));
    group.run(Command::CloseSession);
    assert_eq!((wills(&group.wait(1000)), group.machine.live_messages()), (0, 0));
}

#[test]
fn a_takeover_publishes_the_will_unless_the_session_goes_on_within_its_delay() {
    for (delay_ms, expiry_ms, is_clean, published, earlier) in [
        (0, 50, false, 1, Earlier::Resumed),
        (9, 50, false, 0, Earlier::Resumed),
        (9, 0, false, 1, Earlier::Ended),
        (9, 50, true, 1, Earlier::Ended),
    ] {
        let mut group = Group::new();
        keyed(&mut group, 1, claim(false, expiry_ms, Some(delay_ms)));
        let (reply, out) = keyed(&mut group, 2, claim(is_clean, 0, None));
        assert_eq!((reply, wills(&out)), (Reply::Claimed { earlier, notes: vec![] }, published));
        assert_eq!(scan(&mut group, 2, "will").concat().len(), published);
    }
}

#[test]
fn the_will_of_a_dead_node_follows_its_delay_or_the_end_of_its_session() {
    for (delay_ms, expiry_ms) in [(30, u64::MAX), (900, 30)] {
        let mut group = Group::new();
        keyed(&mut group, 1, claim(true, expiry_ms, Some(delay_ms)));
        assert_eq!(wills(&group.wait(5000)), 0);
        group.run(Command::NodeDown { node: NodeId(1), boot: 1, sessions_up_to: 9 });
        assert_eq!([29, 1, 99_999].map(|ms| wills(&group.wait(ms))), [0, 1, 0]);
        group.run(Command::Purge { queue: QUEUE });
        group.run(Command::ConfigureQueue { queue: QUEUE, config: QueueConfig::default() });
        assert_eq!(group.machine.stats(QUEUE).unwrap().dead_letters.waiting, 1);
    }
}

#[test]
fn a_release_drops_the_will_and_sets_the_expiry() {
    for (wait_ms, earlier) in [(69, Earlier::Resumed), (70, Earlier::Ended), (60_000, Earlier::Unknown)] {
        let mut group = Group::new();
        keyed(&mut group, 1, claim(true, 10, Some(0)));
        keyed(&mut group, 1, KeyedCommand::Release { expiry_ms: 70, keeps_will: false });
        group.run(Command::CloseSession);
        assert_eq!((wills(&group.wait(wait_ms)), group.machine.live_messages()), (0, 0));
        assert_eq!(keyed(&mut group, 2, claim(false, 0, None)).0, Reply::Claimed { earlier, notes: vec![] });
    }
}

#[test]
fn a_scan_matches_words_and_is_bounded() {
    let mut group = Group::new();
    keyed(&mut group, 1, claim(true, 0, None));
    keyed(
        &mut group,
        1,
        retain(
            [".a", "a", "a.", "a.b", "a.b.c", "ab"]
                .into_iter()
                .zip(0..)
                .map(|(key, slot)| message(key, slot))
                .collect(),
        ),
    );
    for (pattern, slots) in [
        ("a", &[1][..]),
        ("a.#", &[1, 2, 3, 4]),
        ("*", &[1, 5]),
        ("*.*", &[0, 2, 3]),
        (".#", &[0]),
        ("a.*.c", &[4]),
        ("b", &[]),
    ] {
        assert_eq!(
            Vec::from_iter(scan(&mut group, 1, pattern).concat().iter().map(|found| found.slot)),
            slots,
            "{pattern}"
        );
    }
    keyed(&mut group, 1, retain((0..4200).map(|n| message(&format!("z.{}.{n}", n / 100), n)).collect()));
    let mut sizes = |pattern| Vec::from_iter(scan(&mut group, 1, pattern).iter().map(Vec::len));
    assert_eq!(sizes("z.7.*"), [64, 36]);
    assert_eq!(sizes("*.*.999"), [1], "it seeks over the siblings of a literal word");
    assert_eq!(sizes("z.*.*.x"), [0, 0], "it has to look at every key, in two pages");
}

#[test]
fn an_evicting_lease_takes_held_messages_back_in_order_and_replaces_other_leases() {
    let lease =
        |ms| vec![attach(1, prefetch(2)), Command::Lease { queue: QUEUE, number: 1, ms, evicts: true, holder: None }];
    let mut group = Group::new();
    let index = group.publish(3);
    group.batch(me(), lease(9000));
    let (_, out) = group.batch(session(2, 1), lease(40));
    let interrupted = [0, 1].map(|slot| queue::Delivered { is_interrupted: true, ..again(index, slot, 0) });
    assert_eq!(out.deliveries[0].messages, interrupted, "a takeover is no failure");
    assert_eq!(out.cancelled[0].consumer, consumer(1));
    assert_eq!(group.run(lease(0).remove(1)), Reply::Refused(Refusal::NoSuchConsumer));
    group.machine = Machine::restore(group.machine.snapshot()).unwrap();
    group.act_as(session(2, 1), Command::CloseSession);
    assert_eq!([39, 1].map(|ms| group.wait(ms).ended.len()), [0, 1]);
}

#[test]
fn a_shared_queue_ends_with_its_longest_lease_and_a_restore_does_not_shorten_that() {
    let mut group = Group::new();
    for (number, ms) in [(1, 100), (2, 0)] {
        group.batch(
            me(),
            vec![attach(number, prefetch(1)), Command::Lease { queue: QUEUE, number, ms, evicts: false, holder: None }],
        );
    }
    group.run(Command::Detach { queue: QUEUE, number: 1 });
    group.wait(60);
    (group.now, group.index) = (1_000_000, 100);
    let mut restored = queue::OfflineMachine::new(group.machine.clone(), |_| true);
    restored.leave_cluster(types::Timestamp(group.now));
    group.machine = Machine::clone(&restored);
    assert_eq!([39, 1].map(|ms| group.wait(ms).ended.len()), [0, 1]);
}

proptest! {
    #[test]
    fn retained_messages_are_the_last_that_fit_the_quota_and_have_not_expired(
        steps in vec((0..6_u8, 0..9_u32, proptest::option::of(1..30_u64)), 0..40),
    ) {
        let (mut group, mut model) = (Group::new(), BTreeMap::<u8, (u64, u32, u64)>::new());
        keyed(&mut group, 1, KeyedCommand::Claim(Claim { quota: Quota { messages: 4, bytes: 20 }, ..Claim::default() }));
        for (key, size, ttl_ms) in steps {
            let new = NewRetained { key: text(&key.to_string()), slot: (size > 0).then_some(0), size, ttl_ms };
            let (reply, mut next) = (keyed(&mut group, 1, retain(vec![new])).0, model.clone());
            next.insert(key, (group.index, size, ttl_ms.map_or(u64::MAX, |ms| group.now + ms)));
            next.retain(|_, one| one.1 > 0);
            let fits = next.len() <= 4 && next.values().map(|one| one.1).sum::<u32>() <= 20;
            prop_assert_eq!(reply == Reply::Done, fits);
            model = if fits { next } else { model };
            group.wait(3);
            model.retain(|_, one| one.2 > group.now);
            let found = scan(&mut group, 1, "#").concat().into_iter().map(|found| found.index);
            prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(model.values().map(|one| one.0)));
            prop_assert_eq!(group.machine.live_messages(), model.len() as u64);
        }
    }
}

#[test]
fn retained_messages_are_counted_and_no_conditional_delete_removes_the_state() {
    let mut group = Group::new();
    keyed(&mut group, 1, claim(false, 50, None));
    keyed(&mut group, 1, retain(vec![message("a", 0), message("b", 1), message("a", 2)]));
    group.run(Command::CloseSession);
    for if_empty in [true, false] {
        group.run(Command::DeleteQueue { queue: QUEUE, if_unused: !if_empty, if_empty });
    }
    let stats = group.machine.stats(QUEUE).unwrap();
    assert_eq!((stats.ready, stats.ready_bytes), (2, 10));
}
