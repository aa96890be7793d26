//! Carries out the calls about a client id, in the state queue of the virtual host (ADR 0062).

mod queues;
mod rebind;
mod retained;
mod takeover;

use auth::{Access, Kind};
use bytes::Bytes;
use metadata::STATE_QUEUE;
use queue::{Command, ConsumerOptions, KeyedCommand, NewWill, Refusal, Reply};
use replication::{Answer, create_command};
use types::ShortStr;

use self::retained::Outcome;
pub(crate) use self::takeover::Waits;
use super::{
    Protocol, Response,
    caller::Caller,
    declaring::{Place, Step},
    order::Session,
    request::{Claim, Publish, StateCall, StateResponse},
    shared::{Context, Shared},
};
use crate::{
    Client,
    failure::{self, Failure},
};

/// The number of the consumer that owns a session's client id. It has no credit.
pub(super) const OWNER: u32 = u32::MAX;

/// A call that waits for its answer.
#[derive(Debug)]
pub(crate) struct Asked {
    call: Box<StateCall>,
    /// Of each retained message of an update.
    outcomes: Vec<Outcome>,
    /// Set if a claim has come with the command that creates the state queue.
    creates: bool,
}

impl Session {
    /// `is_verified` says that this node has just applied all committed metadata.
    pub(super) fn state_call(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        call: Box<StateCall>,
        is_verified: bool,
    ) -> Result<(), Failure> {
        if matches!(*call, StateCall::Claim(_)) && !self.enter_state_queue(cx.shared) {
            let command = queues::declare_state_queue(&cx.shared.client)?;
            self.declaring.propose(
                cx,
                &self.endpoint,
                caller,
                command,
                Step::State(Asked { call, outcomes: Vec::new(), creates: false }),
            );
            return Ok(());
        }
        let (place, mut outcomes) = (self.state_queue.ok_or_else(client_id_lost)?, Vec::new());
        // The queue's declarer may not have created it yet. Stale metadata could bring back a deleted one.
        let creates =
            matches!(*call, StateCall::Claim(_)) && (is_verified || cx.shared.client.services.metadata().has_lease());
        let command = match &*call {
            StateCall::Claim(claim) => self.claim(cx.shared, place, claim, creates)?,
            &StateCall::Release { expiry_ms, keeps_will } => KeyedCommand::Release { expiry_ms, keeps_will },
            StateCall::Update { notes, retained, conditions } => {
                let notes = permitted_notes(&mut cx.shared.client, notes, conditions)?;
                let retained = retained::store_all(cx.shared, &mut self.endpoint, place, retained, &mut outcomes)?;
                KeyedCommand::Update { notes, retained }
            }
            StateCall::Scan(scan) => retained::scan(&mut cx.shared.client, scan)?,
            StateCall::Survey { queues, exchange } => return queues::survey(cx, &self.endpoint, queues, exchange),
            StateCall::Authorize { exchange, key } => {
                cx.shared.client.check(Access::Read, Kind::Exchange, exchange)?;
                cx.shared.client.check_topic(Access::Read, exchange, key)?;
                self.endpoint.send(cx, Response::State(StateResponse::Done));
                return Ok(());
            }
            StateCall::Rebind(changes) => return self.rebind(cx, caller, changes),
            StateCall::SetArguments(queue, arguments) => {
                self.set_arguments(cx, caller, *queue, arguments.clone());
                return Ok(());
            }
            StateCall::RevokeLease { queue, holder } => {
                self.revoke_lease(cx, queue, *holder);
                return Ok(());
            }
            StateCall::DropQueue(name) => return self.drop_queue(cx, caller, name),
            StateCall::Lease { consumer_tag, ms } => {
                self.change_lease(cx, consumer_tag, *ms);
                return Ok(());
            }
        };
        let command = Command::Keyed { queue: place.queue, number: OWNER, command: Box::new(command) };
        self.declaring.ask(
            cx,
            &mut self.endpoint,
            caller,
            (place.group, command),
            Step::State(Asked { call, outcomes, creates }),
        );
        Ok(())
    }

    /// Repeats a call whose answer was lost, or for which the state queue was declared.
    pub(super) fn state_call_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        Asked { call, .. }: Asked,
        is_verified: bool,
    ) -> Result<(), Failure> {
        let result = self.state_call(cx, caller, call.clone(), is_verified);
        result.or_else(|failure| self.ask_backend(cx, super::request::Call::State(call).into(), failure))
    }

    pub(super) fn state_answered(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        asked: Asked,
        answer: Answer,
    ) -> Result<(), Failure> {
        if matches!(answer, Answer::Reply(Reply::Refused(Refusal::InUse))) {
            self.claim_later(cx, caller, asked);
            return Ok(());
        }
        if let StateCall::Claim(claim) = &*asked.call {
            match &answer {
                // Only a user of the cluster's own is known to be gone.
                Answer::Reply(Reply::Refused(Refusal::ExclusiveUse))
                    if !self.is_owner_gone() && cx.shared.client.services.security().backends.is_empty() =>
                {
                    return self.ask_for_owner(cx, caller, claim.id.clone(), asked);
                }
                Answer::Reply(Reply::Clients(page)) if self.note_owner(&cx.shared.client, &claim.id, page) => {
                    return self.state_call_again(cx, caller, asked, false);
                }
                Answer::Reply(Reply::Refused(Refusal::NoSuchQueue)) if !asked.creates => {
                    self.declaring.operations.set(caller, Step::State(asked));
                    cx.shared.client.await_metadata(self.endpoint.address(), caller.operation);
                    return Ok(());
                }
                _ => {}
            }
        }
        let response = match (*asked.call, answer) {
            (_, Answer::Reply(Reply::Refused(Refusal::TooManyNames))) => {
                let queue = failure::queue(&STATE_QUEUE, &cx.shared.client.vhost);
                return Err(Failure::not_allowed(format!("{queue} has no room for more session state")));
            }
            (StateCall::Claim(claim), Answer::Reply(Reply::Refused(Refusal::ExclusiveUse) | Reply::Clients(_))) => {
                return Err(Failure::access_refused(format!(
                    "the session of client id '{}' belongs to another user: use another id, or discard that session",
                    claim.id
                )));
            }
            (_, Answer::Reply(Reply::Refused(_))) => return Err(client_id_lost()),
            (_, Answer::Reply(Reply::Claimed { earlier, notes })) => {
                self.claim_granted();
                StateResponse::Claimed { earlier, notes }
            }
            (StateCall::Update { .. }, Answer::Reply(reply)) => {
                retained::updated(&cx.shared.client, asked.outcomes, &reply)
            }
            (StateCall::Scan(scan), Answer::Peeked(page)) => retained::scanned(cx, &scan, page)?,
            (StateCall::Scan(_), Answer::Repairing { retry_after }) => StateResponse::Repairing { retry_after },
            (_, Answer::Reply(Reply::Done)) => StateResponse::Done,
            _ => return Err(Failure::unexpected_answer()),
        };
        self.endpoint.send(cx, Response::State(response));
        Ok(())
    }

    pub(super) fn client_id_lost(&mut self, cx: &mut Context<'_, impl Protocol>) {
        if !self.endpoint.has_failed {
            self.fail(cx, &client_id_lost(), Caller::default());
        }
    }

    pub(super) fn leave_state_queue(&mut self, shared: &Shared) {
        if let Some(place) = self.state_queue.take() {
            shared.client.services.registry().unwatch(place.queue, self.endpoint.key(OWNER));
        }
    }

    /// Returns false if the virtual host has no state queue.
    fn enter_state_queue(&mut self, shared: &Shared) -> bool {
        let (services, vhost) = (&shared.client.services, shared.client.vhost.as_bytes());
        if self.state_queue.is_none()
            && let Some(queue) = services.metadata().read().queue(vhost, STATE_QUEUE.as_bytes())
        {
            self.state_queue = Some(Place { queue: queue.id, group: queue.address() });
            services.registry().watch(queue.id, self.endpoint.key(OWNER));
        }
        self.state_queue.is_some()
    }

    /// Attaches the owner, and returns the command that has to follow in the same chunk.
    fn claim(
        &mut self,
        shared: &mut Shared,
        place: Place,
        claim: &Claim,
        creates: bool,
    ) -> Result<KeyedCommand, Failure> {
        queues::check_claim(&mut shared.client, claim)?;
        let handover =
            if self.is_owner_gone() { queues::handover(&mut shared.client, claim)? } else { queue::Handover::Refuse };
        claim.will.iter().try_for_each(|will| retained::check_publish(&mut shared.client, &will.publish))?;
        let create = {
            // It may have been deleted since this session found it.
            let machine = shared.client.services.metadata().read();
            (creates && machine.queue_by_id(place.queue).is_some()).then(|| create_command(&machine, place.queue))
        };
        let endpoint = &mut self.endpoint;
        endpoint.holds_in(place.group);
        let chunk = endpoint.chunk(shared, place.group);
        if let Some(create) = create {
            chunk.push(create);
        }
        chunk.push(Command::Attach { queue: place.queue, number: OWNER, options: ConsumerOptions::default() });
        let will = claim.will.as_ref().map(|will| {
            let (slot, size) = retained::write(&mut shared.client, chunk, &will.publish);
            let retained = will.is_retained.then(|| retained::store(&mut shared.client, chunk, &will.publish));
            NewWill { slot, size, delay_ms: will.delay_ms, retained }
        });
        let Claim { is_clean, expiry_ms, quota, .. } = *claim;
        let will_key = claim.will.as_ref().map(|will| will.publish.routing_key.clone()).unwrap_or_default();
        let user = Some(queue::SessionUser { name: shared.client.user_name(), will_key });
        Ok(KeyedCommand::Claim(queue::Claim {
            id: claim.id.clone(),
            is_clean,
            expiry_ms,
            will,
            quota,
            user,
            handover,
            ..self.waiting_claim(&mut shared.client)
        }))
    }
}

/// Returns the notes without those of messages that the client may not publish. Fails if a back end has to be asked.
fn permitted_notes(
    client: &mut Client,
    notes: &[(ShortStr, Bytes)],
    conditions: &[(usize, Publish)],
) -> Result<Vec<(ShortStr, Bytes)>, Failure> {
    let mut denied = Vec::new();
    for (at, publish) in conditions {
        // One call may ask a back end only a few questions, which would not suffice for all topics.
        let checked = if client.external.is_some() {
            client.check(Access::Write, Kind::Exchange, &publish.exchange)
        } else {
            retained::check_publish(client, publish)
        };
        match checked {
            Err(failure) if client.has_unanswered() => return Err(failure),
            Err(_) => denied.push(*at),
            Ok(()) => {}
        }
    }
    Ok(notes
        .iter()
        .enumerate()
        .filter(|(at, _)| denied.binary_search(at).is_err())
        .map(|(_, note)| note.clone())
        .collect())
}

fn client_id_lost() -> Failure {
    Failure::internal(format!("the client id was taken over, or queue '{STATE_QUEUE}' has lost it: reconnect"))
}
