//! `Keyed` claims client ids, and stores and finds notes and retained messages.

use types::{MessageRef, QueueId};

use super::Scope;
use crate::{
    KeyedCommand, Machine, NewRetained, NewWill, Outcome, Refusal, Reply, SlotRange,
    format::Rule,
    frozen::Budget,
    keyed::{Record, RetainedChange, Will},
    queue::{Queue, Work},
};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    (queue, number): (QueueId, u32),
    command: &KeyedCommand,
    out: &mut Outcome,
) -> Reply {
    machine.adopt(Rule::ClientIds, out);
    let reply = machine.with_queue(queue, out, |state, work| {
        let reply = apply_to(state, scope, number, command, work);
        state.keyed_due(&mut Budget::of(0), work);
        reply.unwrap_or(Reply::Refused(Refusal::NoSuchConsumer))
    });
    reply.unwrap_or(Reply::Refused(Refusal::NoSuchQueue))
}

fn apply_to(
    state: &mut Queue,
    scope: &Scope,
    number: u32,
    command: &KeyedCommand,
    work: &mut Work<'_>,
) -> Option<Reply> {
    let owner = scope.consumer(number);
    let keyed = state.keyed.as_mut().filter(|keyed| keyed.clients.of_owner(owner).is_some());
    Some(match command {
        KeyedCommand::Claim(claim) => {
            if !state.is_attached(&owner) {
                return None;
            }
            let will = claim.will.as_ref().and_then(|will| will_in(scope, will, work));
            state.claim(owner, claim, will, work)
        }
        KeyedCommand::Release { expiry_ms, keeps_will } => {
            keyed?.clients.change(owner, |client| {
                client.expiry_ms = *expiry_ms;
                client
                    .will
                    .take_if(|_| !keeps_will)
                    .iter()
                    .flat_map(|will| will.records())
                    .for_each(|record| record.release(work));
            });
            Reply::Done
        }
        KeyedCommand::Update { notes, retained } => {
            let keyed = keyed?;
            if !keyed.clients.note(owner, notes) {
                return Some(Reply::Refused(Refusal::TooManyNames));
            }
            let refused = retained.iter().filter(|new| !keyed.retention.apply(change_in(scope, new, work), work));
            let rejected =
                SlotRange::merged(refused.filter_map(|new| Some(SlotRange { first: new.slot?, count: 1 })).collect());
            if rejected.is_empty() { Reply::Done } else { Reply::NotTaken { rejected, missing: Vec::new() } }
        }
        KeyedCommand::Scan { pattern, from } => {
            Reply::Peeked(keyed?.retention.scan(std::slice::from_ref(pattern), from.as_bytes()))
        }
        KeyedCommand::ScanMany { patterns, from } => {
            Reply::Peeked(state.keyed.as_ref()?.retention.scan(patterns, from.as_bytes()))
        }
        KeyedCommand::DeleteRetained { pattern, from } => {
            Reply::Peeked(state.keyed.as_mut()?.retention.delete(pattern.as_bytes(), from.as_bytes(), work))
        }
        KeyedCommand::List { from, part, limit } => {
            Reply::Clients(Box::new(state.keyed.as_ref()?.clients.list(from, part.as_bytes(), *limit, work.now)))
        }
        KeyedCommand::Disconnect { id, discards } => {
            state.disconnect(id, *discards, work);
            Reply::Done
        }
        KeyedCommand::Keep { id } => {
            state.keyed.as_mut()?.clients.keep(id, work.now);
            Reply::Done
        }
    })
}

fn will_in(scope: &Scope, will: &NewWill, work: &mut Work<'_>) -> Option<Will> {
    let record = refer(scope, will.slot, will.size, work)?;
    Some(Will {
        record,
        delay_ms: will.delay_ms,
        retained: will.retained.as_ref().map(|new| change_in(scope, new, work)),
    })
}

fn change_in(scope: &Scope, new: &NewRetained, work: &mut Work<'_>) -> RetainedChange {
    RetainedChange {
        key: new.key.compact(),
        record: new.slot.and_then(|slot| refer(scope, slot, new.size, work)),
        ttl_ms: new.ttl_ms,
    }
}

/// Counts a reference to a slot of the chunk, if the chunk has it.
fn refer(scope: &Scope, slot: u32, size: u32, work: &mut Work<'_>) -> Option<Record> {
    let slot = u32::try_from(scope.slots_before + u64::from(slot)).ok().filter(|_| slot < scope.slots)?;
    work.releaser.add(1).ok().map(|()| Record { at: MessageRef { index: scope.index, slot }, size })
}
