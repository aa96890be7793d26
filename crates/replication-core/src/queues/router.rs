//! Sends each command to the group that has its queue now, so that sessions need not know of moves (ADR 0061).
//!
//! A request waits while one of its queues is being handed over, while one of its groups changes its epoch, while the disks
//! have no [`Allowance`] for its messages, and between its steps. Later requests of its session to the same address wait behind it.

mod holdings;
mod places;
mod split;
mod steps;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use metadata::Event;
use parking_lot::{Mutex, RwLock};
use queue::{CancelReason, Cancelled, Command, Move, Refusal, Reply};
use tokio::sync::{Notify, oneshot, watch};
use types::{Blob, ConsumerKey, GroupId, NodeId, QueueId, SessionId};

use self::{
    holdings::{Holding, Holdings},
    places::Places,
};
use super::{
    client::{Encoding, GroupClient, TICKS_MAX},
    request::{Request, Waiter},
};
use crate::{
    api::{AckOrder, Answer, ChunkReplies, MetadataObserver, Sessions},
    peers::room::Allowance,
    raft::batcher::Route,
};

/// This node's clients of all groups, and the requests that cannot be given to one yet.
pub struct Router {
    node: NodeId,
    boot: u64,
    route: Arc<dyn Route>,
    sessions: Arc<dyn Sessions>,
    /// Hears of the metadata after the router.
    observer: Arc<dyn MetadataObserver>,
    allowance: Arc<Allowance>,
    /// Locked before the clients and the holdings.
    state: Arc<RwLock<State>>,
    clients: RwLock<BTreeMap<GroupId, Arc<GroupClient>>>,
    holdings: Arc<Mutex<Holdings>>,
    wake: Arc<Notify>,
    changes: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    places: Places,
    /// Each with the number of ticks for which it has waited.
    waiting: VecDeque<(Request, u32)>,
    /// The sessions and addresses of those.
    blocked: BTreeSet<(SessionId, GroupId)>,
    /// The connections and addresses of the steps among them. A client may go on with another channel, or acknowledge there what
    /// it has published the result of.
    stepping: BTreeSet<(usize, GroupId)>,
    /// Set if one of them waits for the allowance.
    lacks_allowance: bool,
}

impl State {
    fn is_idle(&self) -> bool {
        self.places.is_settled() && self.waiting.is_empty()
    }

    fn take_waiting(&mut self) -> VecDeque<(Request, u32)> {
        self.blocked.clear();
        self.stepping.clear();
        std::mem::take(&mut self.waiting)
    }

    fn must_wait(&self, request: &Request) -> bool {
        self.blocked.contains(&(request.origin.session, request.origin.address))
            || request.lane().is_some_and(|lane| self.stepping.contains(&lane))
            || request.awaits_step()
            || self.places.holds(request)
    }
}

impl Router {
    pub(crate) fn new(
        node: NodeId,
        boot: u64,
        route: Arc<dyn Route>,
        sessions: Arc<dyn Sessions>,
        observer: Arc<dyn MetadataObserver>,
        allowance: Arc<Allowance>,
    ) -> Self {
        Router {
            node,
            boot,
            route,
            sessions,
            observer,
            allowance,
            state: Arc::default(),
            clients: RwLock::default(),
            holdings: Arc::default(),
            wake: Arc::default(),
            changes: watch::Sender::default(),
        }
    }

    pub(crate) fn client(&self, group: GroupId) -> Arc<GroupClient> {
        if let Some(client) = self.clients.read().get(&group) {
            return Arc::clone(client);
        }
        Arc::clone(self.clients.write().entry(group).or_insert_with(|| {
            let client =
                GroupClient::new(group, self.node, self.boot, Arc::clone(&self.route), Arc::clone(&self.sessions));
            let (state, holdings) = (Arc::clone(&self.state), Arc::clone(&self.holdings));
            let holders = move |group| {
                let places = &state.read().places;
                let is_here = |address, queue| places.group_of(address, queue) == group;
                places.has_epoch(group).then(|| holdings.lock().holders(is_here))
            };
            Arc::new(client.of_router(Arc::clone(&self.wake), Box::new(holders)))
        }))
    }

    /// Returns the clients of all groups to which this node has sent anything.
    pub fn clients(&self) -> BTreeMap<GroupId, Arc<GroupClient>> {
        self.clients.read().clone()
    }

    /// Returns the group to which this node sends the commands for a queue.
    pub(crate) fn group_of(&self, address: GroupId, queue: QueueId) -> GroupId {
        self.state.read().places.group_of(address, queue)
    }

    /// Returns whether no request waits here, or would.
    pub(crate) fn is_idle(&self) -> bool {
        self.state.read().is_idle()
    }

    /// Returns the addresses of the requests that wait here.
    pub fn waiting_for(&self) -> BTreeSet<GroupId> {
        self.state.read().waiting.iter().map(|(request, _)| request.origin.address).collect()
    }

    /// Returns a receiver that is notified when the moves in the metadata or [`Router::group_of`] may have changed.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Does as [`Groups::submit`](crate::api::Groups::submit), always through the log.
    pub(crate) fn submit(&self, address: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob) {
        if address.local_node().is_some() {
            return self.client(address).submit(encoding(&commands), session, token, commands, blob);
        }
        let request = Request { blob, ..Request::new(address, session, commands) }.with_token(token);
        if steps::is_wide(&request) {
            steps::of(request, &self.sessions, &self.wake).into_iter().for_each(|step| self.accept(step));
        } else {
            self.accept(request);
        }
    }

    /// Submits acks and credit that may wait for the group's next entry.
    pub(crate) fn submit_acks(
        &self,
        address: GroupId,
        session: SessionId,
        token: u64,
        commands: Vec<Command>,
        order: AckOrder,
    ) {
        let mut request = Request::new(address, session, commands).with_token(token);
        request.origin.may_wait = true;
        request.origin.ack_order = order;
        self.accept(request);
    }

    /// Submits a command of this node at once. The future returns its reply, or `None` if that is not known.
    pub fn ask(&self, address: GroupId, command: Command, blob: Blob) -> impl Future<Output = Option<Reply>> + use<> {
        // The steps of a move must not wait behind a question about its queue.
        let session = SessionId { node: self.node, serial: 1 + u64::from(command.queues().next().is_some()) };
        let (sender, replies) = oneshot::channel();
        self.accept(
            Request { blob, ..Request::new(address, session, vec![command]) }
                .with_callback(|replies| drop(sender.send(replies))),
        );
        async {
            let Ok(ChunkReplies::Applied(mut answers)) = replies.await else { return None };
            if let Answer::Reply(reply) = answers.pop()? { Some(reply) } else { None }
        }
    }

    /// Does as [`GroupClient::tick`] for all requests. Messages that have waited too long here are dropped.
    pub(crate) fn tick(&self) {
        self.clients().values().for_each(|client| client.tick());
        let (mut late, mut interrupted) = (Vec::new(), BTreeSet::new());
        self.state.write().waiting.retain_mut(|(request, ticks)| {
            *ticks = ticks.saturating_add(1);
            let (origin, has_messages) = (&mut request.origin, request.blob.slot_count() > 0);
            // Later messages go too: after them, a stream would take the repeated earlier ones for duplicates.
            let is_late =
                *ticks > TICKS_MAX || (has_messages && interrupted.contains(&(origin.session, origin.address)));
            let is_dropped = is_late && has_messages && origin.closes.is_empty();
            late.extend(origin.waiter.take_if(|_| is_late));
            interrupted.extend(is_dropped.then_some((origin.session, origin.address)));
            !is_dropped
        });
        self.retry_allowance(&mut late);
        Waiter::fail_all(late, &*self.sessions);
    }

    fn retry_allowance(&self, refused: &mut Vec<Waiter>) {
        let mut state = self.state.write();
        if std::mem::take(&mut state.lacks_allowance) {
            self.retry_waiting(&mut state, refused);
        }
    }

    /// Sends the steps whose turn has come, and what has waited behind them.
    fn continue_steps(&self) {
        let (mut state, mut refused) = (self.state.write(), Vec::new());
        self.retry_waiting(&mut state, &mut refused);
        drop(state);
        Waiter::fail_all(refused, &*self.sessions);
    }

    fn retry_waiting(&self, state: &mut State, refused: &mut Vec<Waiter>) {
        // As long as a group applies their steps, the requests of a connection do not time out.
        let mut advancing = BTreeSet::new();
        for (request, ticks) in state.take_waiting() {
            let (lane, has_advanced) = (request.lane(), request.follows_applied_step());
            let ticks = if lane.is_some_and(|lane| advancing.contains(&lane)) { 0 } else { ticks };
            let is_sent = self.dispatch_or_wait(state, (request, ticks), refused);
            if is_sent && has_advanced {
                advancing.extend(lane);
            }
        }
    }

    fn is_allowed(&self, request: &Request) -> bool {
        request.blob.slot_count() == 0 || self.allowance.take(request.blob.as_bytes().len())
    }

    /// Sends the requests that wait, as soon as they may go, until the future is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.wake.notified().await;
            self.follow_fences();
            self.release();
            self.continue_steps();
        }
    }

    fn accept(&self, mut request: Request) {
        let (mut refused, state) = (Vec::new(), self.state.read());
        if state.is_idle() && !request.awaits_step() && self.is_allowed(&request) {
            Holdings::follow(&self.holdings, &mut request);
            self.dispatch(&state.places, request, &mut refused);
            drop(state);
        } else {
            drop(state);
            request.origin.connection = self.sessions.connection_key(request.origin.session);
            let mut state = self.state.write();
            Holdings::follow(&self.holdings, &mut request);
            self.dispatch_or_wait(&mut state, (request, 0), &mut refused);
        }
        Waiter::fail_all(refused, &*self.sessions);
    }

    /// Returns whether the request was sent.
    fn dispatch_or_wait(&self, state: &mut State, (request, ticks): (Request, u32), refused: &mut Vec<Waiter>) -> bool {
        if !state.must_wait(&request) {
            if self.is_allowed(&request) {
                self.dispatch(&state.places, request, refused);
                return true;
            }
            state.lacks_allowance = true;
        }
        state.blocked.insert((request.origin.session, request.origin.address));
        if request.origin.previous_step.is_some() {
            state.stepping.extend(request.lane());
        }
        state.waiting.push_back((request, ticks));
        false
    }

    fn dispatch(&self, places: &Places, request: Request, refused: &mut Vec<Waiter>) {
        let mut send =
            |(group, part): (GroupId, Request)| refused.extend(self.client(group).send(encoding(&part.commands), part));
        match places.only_group(&request) {
            Some(group) => send((group, request)),
            None => split::by_group(request, places, &self.sessions).into_iter().for_each(send),
        }
    }

    fn release(self: &Arc<Self>) {
        let (mut state, mut taken_back, mut refused) = (self.state.write(), Vec::new(), Vec::new());
        let Some(resumed) = state.places.advance(|group, epoch| {
            self.client(group).enter_epoch(epoch).map(|requests| taken_back.extend(requests)).is_some()
        }) else {
            return;
        };
        let mut holdings: Vec<Holding> =
            resumed.iter().flat_map(|queue| self.holdings.lock().of_queue(*queue)).collect();
        let waiting = state.take_waiting();
        // What a group has refused was submitted before all that waits for the same queues.
        let unsent: Vec<_> = taken_back.into_iter().map(|request| (request, 0)).chain(waiting).collect();
        // A session that was ended must hear of it before its next acks are reported as committed.
        holdings::undo(&mut holdings, unsent.iter().map(|(request, _)| request));
        for request in holdings.into_iter().map(|holding| (self.resume(holding), 0)).chain(unsent) {
            self.dispatch_or_wait(&mut state, request, &mut refused);
        }
        drop(state);
        Waiter::fail_all(refused, &*self.sessions);
        if !resumed.is_empty() {
            self.changes.send_replace(());
        }
    }

    /// Returns the request with which a session goes on in a queue that was inactive. Deliveries and reports of its pace may
    /// have been lost. And a group to which this node has never sent anything may have ended the session without fencing it.
    fn resume(self: &Arc<Self>, holding: Holding) -> Request {
        let (router, Holding { session, address, queue, .. }) = (Arc::downgrade(self), &holding);
        let (session, queue) = (*session, *queue);
        let checks = holding.consumers.iter().map(|number| Move::Check { queue, number: *number });
        let commands = [Move::Reissue { queue }].into_iter().chain(checks).map(Command::Move).collect();
        Request::new(*address, session, commands).with_callback(move |replies| {
            let Some(router) = router.upgrade() else { return };
            let ChunkReplies::Applied(answers) = replies else {
                let again = router.holdings.lock().refresh(holding);
                return again.into_iter().for_each(|holding| router.accept(router.resume(holding)));
            };
            for (number, answer) in holding.consumers.into_iter().zip(answers.into_iter().skip(1)) {
                if answer == Answer::Reply(Reply::Refused(Refusal::NoSuchConsumer)) {
                    router.sessions.cancelled(Cancelled {
                        consumer: ConsumerKey { session, number },
                        queue,
                        reason: CancelReason::SessionLost { queue },
                    });
                }
            }
        })
    }

    /// Repeats the ends of sessions that a fence has dropped.
    fn follow_fences(&self) {
        for client in self.clients().values() {
            client.take_unclosed().into_iter().flatten().for_each(|request| self.accept(request));
        }
    }

    fn notify(&self) {
        self.wake.notify_one();
        self.changes.send_replace(());
    }
}

impl MetadataObserver for Router {
    fn changed(&self, machine: &metadata::Machine, events: &[Event]) {
        for event in events {
            match *event {
                Event::MoveChanged { queue } => {
                    self.state.write().places.follow(machine, queue);
                    self.notify();
                }
                Event::QueueDeleted { queue, group, .. } if group.local_node().is_none() => {
                    self.holdings.lock().forget(queue);
                    if self.state.read().places.knows(queue) {
                        self.state.write().places.follow(machine, Some(queue));
                        self.notify();
                    }
                }
                _ => {}
            }
        }
        self.observer.changed(machine, events);
    }

    fn replaced(&self, machine: &metadata::Machine) {
        let used = self.holdings.lock().queues();
        self.state.write().places.follow_all(machine, used);
        self.notify();
        self.observer.replaced(machine);
    }
}

fn encoding(commands: &[Command]) -> Encoding {
    if proto::chunk::has_fan_out(commands) { Encoding::TargetSets } else { Encoding::Plain }
}

#[cfg(test)]
mod tests;
