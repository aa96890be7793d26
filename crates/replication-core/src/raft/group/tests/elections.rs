//! One of three voters, with a paused clock, a disk that syncs on demand, and scripted peers.

use std::pin::Pin;

use futures_util::Stream;
use proto::generated::peer::{self as p, message::Kind};

use super::*;
use crate::peers::LinkKind;

/// Far longer than all configured timeouts.
const SLOW_SYNC: Duration = Duration::from_secs(3);
/// Far longer than all timeouts of openraft.
const HOUR: Duration = Duration::from_secs(3600);

struct Script {
    context: Context,
    store: Arc<SimStore>,
    group: Arc<Group<Nothing>>,
    /// What the replica sends to node 2. Node 3 is down.
    sent: Pin<Box<dyn Stream<Item = p::Message>>>,
}

impl Script {
    /// Returns a follower of node 3 in term 1.
    async fn follower() -> Self {
        let store = Arc::new(SimStore::new(SyncMode::Manual));
        let peer = |node| PeerAddress { node: NodeId(node), name: String::new(), address: String::new() };
        let context = context_with(Arc::clone(&store), vec![peer(2), peer(3)]);
        let outbox = context.peers.outbox(NodeId(2), LinkKind::Control).unwrap();
        outbox.open();
        let sent = outbox.batches(LinkKind::Control).flat_map(|batch| futures_util::stream::iter(batch.messages));
        let group = open(&context, None).await;
        let voters = Membership::new_with_defaults(vec![BTreeSet::from([1, 2, 3])], [1, 2, 3]);
        let first = Entry { log_id: first(), payload: EntryPayload::Membership(voters) };
        let append = AppendEntriesRequest { entries: vec![first], ..heartbeat(None) };
        tokio::select! {
            done = group.raft.append_entries(append) => drop(done.unwrap()),
            () = until(|| store.sync() == usize::MAX) => unreachable!("it syncs until the entry is acknowledged"),
        }
        let script = Script { context, store, group, sent: Box::pin(sent) };
        assert!(script.is_heartbeat_answered().await);
        script
    }

    /// Returns a leader in term 2, whose followers answer no append.
    async fn leader() -> Self {
        let mut script = Script::follower().await;
        script.elect_in(2).await;
        script
    }

    /// Grants what the replica asks for, until it leads in this term.
    async fn elect_in(&mut self, term: u64) {
        let (group, store) = (Arc::clone(&self.group), Arc::clone(&self.store));
        let elected = until(|| store.sync() == 0 && group.raft.is_leader() && group.term() == term);
        tokio::select! {
            () = elected => {}
            () = self.grant_all() => {}
        }
    }

    async fn grant_all(&mut self) {
        loop {
            let request = self.next_vote_request().await;
            self.grant(&request);
        }
    }

    /// Returns what the replica sends to node 2 during that time.
    async fn sent_within(&mut self, time: Duration) -> Vec<Kind> {
        let sent = self.sent.by_ref().take_until(tokio::time::sleep(time));
        sent.map(|message| message.kind.unwrap()).collect().await
    }

    async fn is_heartbeat_answered(&self) -> bool {
        matches!(Arc::clone(&self.group).heartbeat(heartbeat(Some(first()))).await, Some(Ok(_)))
    }

    async fn next_vote_request(&mut self) -> p::VoteRequest {
        loop {
            if let Some(Kind::Vote(request)) = self.sent.next().await.unwrap().kind {
                return request;
            }
        }
    }

    fn grant(&self, request: &p::VoteRequest) {
        let reply = p::VoteReply { seq: request.seq, vote: request.vote, granted: true, ..p::VoteReply::default() };
        self.context.asked.answer(Kind::VoteReply(reply));
    }

    /// Asks for the replica's vote in a term, as node 2.
    fn ask(&self, term: u64, pre_vote: bool) -> impl Future<Output = Option<bool>> + use<> {
        let request = VoteRequest::new(Vote::new(term, 2), self.group.log.last_log_id());
        Arc::clone(&self.group)
            .vote(request, VoteKind { is_pre_vote: pre_vote, is_transfer: false })
            .map(|answer| Some(answer?.vote_granted))
    }
}

fn first() -> LogId {
    log_id(0, 3, 0)
}

fn heartbeat(acknowledged: Option<LogId>) -> AppendEntriesRequest<C> {
    let vote = Vote::new_committed(1, 3);
    AppendEntriesRequest { vote, prev_log_id: acknowledged, entries: Vec::new(), leader_commit: None }
}

#[tokio::test(start_paused = true)]
async fn a_candidate_wins_in_one_term_and_the_time_of_one_sync_though_votes_take_seconds() {
    let mut script = Script::follower().await;
    let pre_vote = script.next_vote_request().await;
    assert!(pre_vote.pre_vote);
    script.grant(&pre_vote);
    let early = script.next_vote_request().await;
    assert!(!early.pre_vote && script.store.pending() > 0, "the voter writes its vote at the same time");
    script.grant(&early);
    tokio::time::sleep(SLOW_SYNC).await;
    assert!(!script.group.raft.is_leader(), "its own vote is not durable");
    script.store.sync();
    let request = script.next_vote_request().await;
    assert_eq!((request.pre_vote, request.vote), (false, early.vote));
    tokio::time::sleep(SLOW_SYNC * 2).await;
    script.grant(&request);
    until(|| script.group.raft.is_leader()).await;
    assert_eq!(script.group.term(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_follower_answers_heartbeats_while_its_disk_is_slow_and_votes_only_after_the_lease() {
    let script = Script::follower().await;
    let entry = Entry { log_id: log_id(1, 3, 1), payload: EntryPayload::Blank };
    let append = AppendEntriesRequest { entries: vec![entry], ..heartbeat(Some(first())) };
    assert!(tokio::time::timeout(SLOW_SYNC, script.group.raft.append_entries(append)).await.is_err());
    assert!(script.is_heartbeat_answered().await && script.store.pending() > 0);
    assert_eq!((script.ask(2, true).await, script.ask(2, false).await), (Some(false), Some(false)));
    tokio::time::sleep(script.context.config.timers.election_max).await;
    assert_eq!(script.ask(2, true).await, Some(true));
    script.group.health.set_stalled(true);
    assert!(!script.is_heartbeat_answered().await, "a disk that hangs is no part of a majority");
}

#[tokio::test(start_paused = true)]
async fn a_voter_lets_no_election_overtake_the_one_that_it_is_writing_a_vote_for() {
    let script = Script::follower().await;
    tokio::time::sleep(script.context.config.timers.election_max).await;
    let mut vote = Box::pin(script.ask(2, false));
    assert!(tokio::time::timeout(SLOW_SYNC, &mut vote).await.is_err(), "the vote is granted before it is durable");
    assert_eq!(script.ask(3, true).await, Some(false));
    script.store.sync();
    assert_eq!(vote.await, Some(true));
    assert!(!script.is_heartbeat_answered().await, "it has voted for a later leader");
    assert_eq!(script.ask(3, true).await, Some(false), "other voters may be as slow");
    tokio::time::sleep(SLOW_SYNC * 2).await;
    assert_eq!(script.ask(3, true).await, Some(true));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_lacks_what_it_has_acknowledged_neither_answers_nor_votes_nor_stands() {
    let mut script = Script::follower().await;
    assert!(Arc::clone(&script.group).heartbeat(heartbeat(Some(log_id(1, 3, 7)))).await.is_none());
    assert_eq!(script.group.history.reverted().await.witness, NodeId(3));
    assert!(tokio::time::timeout(SLOW_SYNC, script.next_vote_request()).await.is_err());
    assert_eq!((script.ask(2, true).await, script.ask(2, false).await), (None, None));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_hears_nobody_asks_only_for_pre_votes_and_keeps_its_term() {
    let mut script = Script::follower().await;
    let sent = script.sent_within(HOUR).await;
    assert!(!sent.is_empty() && sent.iter().all(|kind| matches!(kind, Kind::Vote(request) if request.pre_vote)));
    assert_eq!((script.group.term(), script.store.pending()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn the_only_voter_of_a_group_in_a_cluster_is_not_elected_before_it_has_heard_another_clock() {
    let first_run = context();
    let group = open(&first_run, Some(BTreeSet::from([NODE]))).await;
    until(|| group.raft.is_leader() && group.applied() > 0).await;
    let term = group.term();
    first_run.shutdown.request("the node restarts");
    group.raft.shutdown().await.unwrap();

    let context = Context { store: first_run.store, ..context() };
    context.health.set_needs_peers(true);
    let group = open(&context, None).await;
    tokio::time::sleep(HOUR).await;
    assert_eq!((group.term(), group.raft.is_leader()), (term, false));
    context.health.heard(NodeId(2), &p::Health { clock_ms: 1, ..p::Health::default() });
    until(|| group.raft.is_leader()).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_offers_its_leadership_only_to_a_voter_that_answers() {
    let mut script = Script::leader().await;
    let group = Arc::clone(&script.group);
    assert_eq!(group.offer_to([NodeId(2), NodeId(3)]).await, None);
    assert!(!script.sent_within(SLOW_SYNC).await.iter().any(|kind| matches!(kind, Kind::Transfer(_))));

    let heir = tokio::select! {
        heir = group.offer_to([NodeId(3), NodeId(2)]) => heir,
        () = script.grant_all() => None,
    };
    assert_eq!(heir, Some(NodeId(2)));
    assert!(script.sent_within(PAUSE).await.iter().any(|kind| matches!(kind, Kind::Transfer(to) if to.to == 2)));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_stores_nothing_is_not_waited_for_longer_than_usual() {
    let script = Script::leader().await;
    assert_eq!(tokio::time::timeout(SLOW_SYNC, script.group.await_log_at(NodeId(2))).await, Ok(false));
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_transfer_nobody_takes_up_is_elected_again_after_a_pre_vote() {
    let mut script = Script::leader().await;
    let group = Arc::clone(&script.group);
    tokio::select! {
        _ = group.offer_to([NodeId(2)]) => {}
        () = script.grant_all() => {}
    }
    script.sent_within(SLOW_SYNC).await;
    assert_eq!(group.term(), 2, "no majority would vote for it");
    // That is long before openraft's own timeout. It steps down into term 3.
    tokio::time::timeout(SLOW_SYNC, script.elect_in(4)).await.unwrap();
    assert!(!group.is_offered_to(NodeId(2)));
}
