//! Verdicts on peers.

use capabilities::Level;

use super::*;

const PEER: NodeId = NodeId(2);
const LONG: Duration = Duration::from_secs(3600);

fn at(level: Level) -> Announcement {
    Announcement { level, ..Announcement::default() }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_said_of_a_peer_that_was_never_heard_of() {
    let liveness = Liveness::default();
    assert_eq!(liveness.verdict(PEER, Duration::ZERO), Verdict::Unknown);
    assert!(!liveness.is_up(PEER));
    liveness.seen(PEER, 7, at(Level::OWN));
    assert!(!liveness.is_up(PEER), "it dialled in, but the way to it is not up");
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_is_up_is_here_in_its_latest_incarnation() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Here { boot: 7 });
    liveness.seen(PEER, 9, at(Level::OWN));
    liveness.up(PEER, 8, at(Level::OWN));
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Here { boot: 9 }, "incarnations do not go back");
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_refuses_is_gone_at_once_and_is_here_again_when_it_is_up() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    assert!(liveness.down(PEER, Down::Refused));
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
    liveness.up(PEER, 8, at(Level::OWN));
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Here { boot: 8 });
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_is_known_to_be_gone_stays_so_until_it_speaks() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    liveness.down(PEER, Down::Refused);
    // Its machine goes, too, or another listens at its address.
    liveness.down(PEER, Down::Unreachable);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
    for boot in [7, 8] {
        liveness.seen(PEER, boot, at(Level::OWN));
        assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown, "it is there, and can be reached soon");
        liveness.down(PEER, Down::Refused);
        assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_does_not_listen_is_there_while_it_has_a_stream_open() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    liveness.seen(PEER, 7, at(Level::OWN));
    (0..2).for_each(|_| liveness.stream_opened(PEER, 7));
    liveness.down(PEER, Down::Refused);
    liveness.stream_closed(PEER, 7);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown);
    liveness.stream_closed(PEER, 7);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown, "it did not listen then, and it may now");
    liveness.down(PEER, Down::Refused);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
    // What an earlier incarnation leaves behind says nothing of the next.
    liveness.up(PEER, 8, at(Level::OWN));
    liveness.stream_opened(PEER, 7);
    liveness.down(PEER, Down::Refused);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_was_never_heard_of_may_live_at_another_address() {
    let liveness = Liveness::default();
    liveness.down(PEER, Down::Refused);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown);
    liveness.peers.lock().get_mut(&PEER).unwrap().down_since -= DIALS_IN_WITHIN;
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Gone);
}

#[tokio::test(start_paused = true)]
async fn a_peer_is_unreachable_from_the_first_failure_until_its_link_is_up() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    tokio::time::advance(LONG).await;
    liveness.down(PEER, Down::Unreachable);
    tokio::time::advance(LONG).await;
    liveness.down(PEER, Down::Unreachable);
    assert_eq!(liveness.unreachable_for(PEER), Some(LONG));
    liveness.up(PEER, 7, at(Level::OWN));
    assert_eq!(liveness.unreachable_for(PEER), None);
}

#[tokio::test(start_paused = true)]
async fn a_peer_out_of_reach_is_gone_after_the_grace() {
    let liveness = Liveness::default();
    liveness.up(PEER, 7, at(Level::OWN));
    liveness.down(PEER, Down::Unreachable);
    assert_eq!(liveness.verdict(PEER, LONG), Verdict::Unknown);
    tokio::time::advance(Duration::from_millis(1)).await;
    assert_eq!(liveness.verdict(PEER, Duration::ZERO), Verdict::Gone);
}

#[tokio::test(start_paused = true)]
async fn only_a_change_is_news() {
    let liveness = Liveness::default();
    assert!(!liveness.down(PEER, Down::Unreachable), "it was not up");
    liveness.up(PEER, 7, at(Level::OWN));
    assert!(liveness.down(PEER, Down::Unreachable));
    assert!(!liveness.down(PEER, Down::Unreachable));
    assert!(liveness.down(PEER, Down::Refused), "now it is known to be gone");
    assert!(!liveness.down(PEER, Down::Refused));
    assert!(liveness.up(PEER, 8, at(Level::OWN)), "it was");
    assert!(!liveness.up(PEER, 8, at(Level::OWN)));
}

#[tokio::test(start_paused = true)]
async fn whoever_waits_is_woken_by_a_change() {
    let liveness = Liveness::default();
    let changes: [fn(&Liveness); 3] = [
        |liveness| assert!(!liveness.up(PEER, 1, at(Level::OWN))),
        |liveness| assert!(liveness.down(PEER, Down::Refused)),
        |liveness| liveness.seen(PEER, 2, at(Level::OWN)),
    ];
    for change in changes {
        let woken = tokio::time::timeout(Duration::from_secs(30), async {
            tokio::join!(liveness.changed(), async { change(&liveness) })
        });
        woken.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_is_silent_since_it_was_heard_from_last_and_one_that_was_never_heard_since_the_start() {
    let liveness = Liveness::default();
    let second = Duration::from_secs(1);
    tokio::time::advance(second).await;
    liveness.up(PEER, 7, at(Level::OWN));
    assert_eq!(liveness.silent_for(PEER), Duration::ZERO);
    liveness.down(PEER, Down::Unreachable);
    tokio::time::advance(second).await;
    assert_eq!([PEER, NodeId(3)].map(|node| liveness.silent_for(node)), [second, 2 * second]);
    // It cannot be reached, and yet it is there.
    liveness.seen(PEER, 7, at(Level::OWN));
    assert_eq!(liveness.silent_for(PEER), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn after_a_founding_the_level_of_a_peer_is_awaited_until_it_reports() {
    let liveness = Liveness::default();
    assert!(!liveness.awaits_level(PEER, LONG), "in an existing cluster it may be gone for good");
    liveness.set_founding();
    liveness.down(PEER, Down::Refused);
    assert!(liveness.awaits_level(PEER, LONG), "it is still opening its groups");
    assert!(!liveness.awaits_level(PEER, Duration::ZERO));
    liveness.seen(PEER, 7, at(Level::OWN));
    assert!(!liveness.awaits_level(PEER, LONG));
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_is_still_being_dialled_is_not_lost() {
    let liveness = Liveness::default();
    assert!(!liveness.is_lost(PEER), "this node has just started");
    liveness.down(PEER, Down::Refused);
    tokio::time::advance(LONG).await;
    assert!(liveness.is_lost(PEER));

    liveness.seen(PEER, 7, at(Level::OWN));
    assert!(!liveness.is_lost(PEER), "it has dialled in, and the link to it is on its way");
    liveness.up(PEER, 7, at(Level::OWN));
    liveness.down(PEER, Down::Unreachable);
    assert!(!liveness.is_lost(PEER));
    tokio::time::advance(RECONNECTS_WITHIN * 2).await;
    assert!(liveness.is_lost(PEER));

    liveness.up(PEER, 8, at(Level::OWN));
    liveness.down(PEER, Down::Refused);
    assert!(liveness.is_lost(PEER), "its process has ended");
}
