//! The queues of client ids: the state queue, and those that a client's last connection has left.

use auth::{Access, Kind};
use identity::Question;
use metadata::{DeclareQueue, Destination, STATE_QUEUE};
use queue::{Command, Handover};
use types::{FieldTable, FieldValue, GroupId, QueueId, ShortStr};

use crate::{
    changes::place_queue,
    client::Client,
    failure::Failure,
    session::{
        Protocol, Response,
        caller::Caller,
        declaring::Step,
        endpoint::Endpoint,
        order::Session,
        request::{Claim, StateResponse, SurveyedQueue},
        shared::Context,
    },
};

const DONE: Response = Response::State(StateResponse::Done);

/// Returns the declaration of the state queue, which rejects all published messages.
pub(super) fn declare_state_queue(client: &Client) -> Result<metadata::Command, Failure> {
    let (config, machine) = (client.services.config(), client.services.metadata().read());
    let arguments = [
        ("x-queue-type", FieldValue::LongStr("classic".into())),
        ("x-max-length", FieldValue::I32(0)),
        ("x-overflow", FieldValue::LongStr("reject-publish".into())),
    ];
    let mut declare = DeclareQueue {
        vhost: client.vhost.clone(),
        name: STATE_QUEUE,
        server_named: true,
        durable: true,
        auto_delete: false,
        exclusive: false,
        default_type: None,
        replicas: None,
        arguments: FieldTable(arguments.map(|(name, value)| (ShortStr::from_static(name), value)).into()),
        connection: client.id,
        home: config.home(),
        group: GroupId::local(config.node),
    };
    place_queue(client.services.groups(), &machine, config.default_replicas, &mut declare);
    if declare.group.local_node().is_some() {
        return Err(Failure::internal("the cluster has no queue groups yet, try again later"));
    }
    Ok(metadata::Command::DeclareQueue(declare))
}

/// Refuses a claim before it ends or evicts a session whose queues the client may not use.
pub(super) fn check_claim(client: &mut Client, claim: &Claim) -> Result<(), Failure> {
    let access = if claim.is_clean { Access::Configure } else { Access::Read };
    for name in &claim.queues {
        let exists = client.services.metadata().read().queue(client.vhost.as_bytes(), name.as_bytes()).is_some();
        if exists {
            client.check(access, Kind::Queue, name)?;
        }
    }
    Ok(())
}

/// Returns what the client may do with the session if that is of a user who was deleted.
pub(super) fn handover(client: &mut Client, claim: &Claim) -> Result<Handover, Failure> {
    if claim.is_clean {
        return Ok(Handover::Resume);
    }
    let reads_all = client.reads_all_topics(&claim.exchange);
    let (mut to_resume, mut to_discard) = (Vec::new(), Vec::new());
    let (machine, vhost) = (client.services.metadata().read(), client.vhost.as_bytes());
    for queue in claim.queues.iter().filter_map(|name| machine.queue(vhost, name.as_bytes())) {
        to_discard.push(Question::resource(Access::Configure, Kind::Queue, &queue.name));
        to_resume.push(Question::resource(Access::Read, Kind::Exchange, &claim.exchange));
        for binding in machine.bindings_to(vhost, &Destination::Queue(queue.id)) {
            if *binding.source != claim.exchange {
                to_resume.push(Question::resource(Access::Read, Kind::Exchange, binding.source));
            } else if reads_all {
                continue;
            }
            if machine.is_topic_exchange(vhost, binding.source.as_bytes()) {
                to_resume.push(Question::Topic(Access::Read, binding.source.clone(), binding.routing_key.clone()));
            }
        }
    }
    drop(machine);
    for (needs, handover) in [(to_resume, Handover::Resume), (to_discard, Handover::Discard)] {
        match client.check_all(&needs) {
            Ok(()) => return Ok(handover),
            Err(failure) if client.has_unanswered() => return Err(failure),
            Err(_) if client.is_undecided(&needs) => break,
            Err(_) => {}
        }
    }
    Ok(Handover::Refuse)
}

pub(super) fn survey(
    cx: &mut Context<'_, impl Protocol>,
    endpoint: &Endpoint,
    names: &[ShortStr],
    exchange: &ShortStr,
) -> Result<(), Failure> {
    if !cx.knows_all {
        // The client is not told: the call is repeated with the newest metadata.
        return Err(Failure::not_found("current metadata"));
    }
    let found = {
        let (machine, vhost) = (cx.shared.client.services.metadata().read(), cx.shared.client.vhost.as_bytes());
        let describe = |queue: &metadata::Queue| {
            let destination = Destination::Queue(queue.id);
            let bindings = machine.bindings_between(vhost, exchange, &destination);
            let bindings = bindings.map(|binding| (binding.routing_key.clone(), binding.arguments.clone())).collect();
            SurveyedQueue {
                id: queue.id,
                name: queue.name.clone(),
                is_durable: queue.durable,
                arguments: queue.arguments.clone(),
                bindings,
            }
        };
        names.iter().filter_map(|name| machine.queue(vhost, name.as_bytes())).map(describe).collect()
    };
    endpoint.send(cx, Response::State(StateResponse::Surveyed(found)));
    Ok(())
}

impl Session {
    /// Removes a queue from the metadata, which its group follows.
    pub(super) fn drop_queue(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        name: &ShortStr,
    ) -> Result<(), Failure> {
        let client = &mut cx.shared.client;
        client.check(Access::Configure, Kind::Queue, name)?;
        let found =
            client.services.metadata().read().queue(client.vhost.as_bytes(), name.as_bytes()).map(|queue| queue.id);
        match found.map(|queue| metadata::Command::DeleteQueue { queue }) {
            Some(command) => {
                self.declaring.propose(cx, &self.endpoint, caller, command, Step::Change { answer: Some(DONE) })
            }
            None => self.endpoint.send(cx, DONE),
        }
        Ok(())
    }

    pub(super) fn set_arguments(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        caller: Caller,
        queue: QueueId,
        arguments: FieldTable,
    ) {
        let command = metadata::Command::SetQueueArguments { queue, arguments };
        self.declaring.propose(cx, &self.endpoint, caller, command, Step::Change { answer: Some(DONE) });
    }

    /// The response does not wait: a shared queue without a majority must not keep a client out that has left it.
    pub(super) fn revoke_lease(&mut self, cx: &mut Context<'_, impl Protocol>, name: &ShortStr, holder: u64) {
        let machine = cx.shared.client.services.metadata().read();
        let found = machine.queue(cx.shared.client.vhost.as_bytes(), name.as_bytes());
        let place = found.map(|queue| (queue.address(), queue.id));
        drop(machine);
        if let Some((group, queue)) = place {
            self.endpoint.chunk(cx.shared, group).push(Command::RevokeLease { queue, holder });
        }
        self.endpoint.send(cx, DONE);
    }

    /// The consumer's end follows in the same group, so the response need not wait.
    pub(super) fn change_lease(&mut self, cx: &mut Context<'_, impl Protocol>, tag: &ShortStr, ms: u64) {
        let consumers = &self.consuming.consumers;
        if let Some(number) = consumers.number_of(tag)
            && let Some(consumer) = consumers.get(number)
        {
            self.endpoint.chunk(cx.shared, consumer.group).push(Command::Lease {
                queue: consumer.queue,
                number,
                ms,
                evicts: false,
                holder: None,
            });
        }
        self.endpoint.send(cx, DONE);
    }
}
