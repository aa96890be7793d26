//! Declares a queue: it comes into metadata, then into the machine of its group; one that is there must be
//! equivalent, and is asked for its depth.

use metadata::Reply as MetadataReply;
use queue::{Command, Reply};
use replication::create_command;
use types::ShortStr;

use super::{
    super::{Protocol, Response, caller::Caller, endpoint::Endpoint, request::DeclareQueue, shared::Context},
    Declaring, DeclaringQueue, Place, Step, prepare_queue,
};
use crate::{
    failure::{self, Failure},
    names, reply_to,
    services::Turnover,
};

impl Declaring {
    /// Declares a queue.
    pub(crate) fn queue_declare(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declare: DeclareQueue,
    ) -> Result<(), Failure> {
        if reply_to::is_reserved(declare.queue.as_bytes()) {
            return self.declare_replies(cx, endpoint, caller, names::stripped(&declare.queue), declare.no_wait);
        }
        let prepared = if declare.passive {
            prepare_queue::declare_passively(cx, names::stripped(&declare.queue), declare.no_wait)?
        } else {
            prepare_queue::declare(cx, declare)?
        };
        self.carry_out(cx, endpoint, caller, prepared)
    }

    /// Proposes the queue to metadata.
    pub(crate) fn declare_again(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: DeclaringQueue,
    ) -> Result<(), Failure> {
        let Some(command) = declaring.command.as_deref() else {
            // It must be there, and the one that was there is gone: there may be another by now.
            let prepared = prepare_queue::declare_passively(cx, declaring.name, declaring.no_wait)?;
            return self.carry_out(cx, endpoint, caller, prepared);
        };
        let command = metadata::Command::DeclareQueue(command.clone());
        self.propose(cx, endpoint, caller, command, Step::Declare(declaring));
        Ok(())
    }

    /// Has a queue's machine make it, now that it is in metadata, or asks for its depth if it was there.
    pub(crate) fn declared(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        mut declaring: DeclaringQueue,
        reply: &MetadataReply,
    ) -> Result<(), Failure> {
        let MetadataReply::Queue { queue, group, created } = *reply else {
            return Err(Failure::internal("unexpected answer from the metadata group"));
        };
        let place = Place::of(&cx.shared.client.services.metadata().read(), queue, group);
        if created {
            declaring.is_new = true;
            self.create(cx, endpoint, caller, declaring, place);
        } else {
            self.inspect(cx, endpoint, caller, declaring, place);
        }
        Ok(())
    }

    /// Has the queue's machine make it, with the settings that are in force.
    pub(crate) fn create(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: DeclaringQueue,
        place: Place,
    ) {
        let command = {
            let machine = cx.shared.client.services.metadata().read();
            machine.queue_by_id(place.queue).map(|queue| create_command(&machine, queue.id))
        };
        match command {
            Some(command) => self.ask(cx, endpoint, caller, (place.group, command), Step::Create(declaring, place)),
            None => self.is_gone(cx, endpoint, caller, declaring, place),
        }
    }

    /// Goes on when the queue was deleted, or has ended, before its machine was told of it. What was there before this
    /// declaration is replaced; what it made itself was there: somebody else's queue of that name is none of its
    /// business.
    fn is_gone(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: DeclaringQueue,
        place: Place,
    ) {
        if declaring.is_new {
            self.answer_declare(cx, endpoint, caller, &declaring, (0, 0));
        } else {
            self.replace(cx, endpoint, caller, declaring, place);
        }
    }

    /// Answers when the queue's machine has it. If it had it before and has ended it, removes it from metadata, to be
    /// declared anew.
    pub(crate) fn created(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        (declaring, place): (DeclaringQueue, Place),
        reply: &Reply,
    ) -> Result<(), Failure> {
        match reply {
            Reply::Done => {
                self.answer_declare(cx, endpoint, caller, &declaring, (0, 0));
                Ok(())
            }
            Reply::Refused(queue::Refusal::NoSuchQueue) => {
                self.is_gone(cx, endpoint, caller, declaring, place);
                Ok(())
            }
            _ => Err(Failure::unexpected_answer()),
        }
    }

    fn replace(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: DeclaringQueue,
        place: Place,
    ) {
        // They may have bound it as it was.
        self.operations.void_after(caller.operation);
        let command = metadata::Command::DeleteQueue { queue: place.queue };
        self.propose(cx, endpoint, caller, command, Step::Replace(declaring));
    }

    /// Asks the machine of a queue that is there for its depth; its time to expire begins anew.
    pub(super) fn inspect(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: DeclaringQueue,
        place: Place,
    ) {
        endpoint.chunk(cx.shared, place.group).push(Command::Touch { queue: place.queue });
        self.begin(cx, endpoint, caller, Step::Inspect(declaring, place));
    }

    /// Answers with the depth that the queue's machine has told. Makes a queue that metadata has and its machine has
    /// not: its declarer died between the two.
    pub(crate) fn inspected(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        (declaring, place): (DeclaringQueue, Place),
        reply: &Reply,
    ) -> Result<(), Failure> {
        let is_reply_queue = reply_to::is_reply_queue(place.queue);
        match reply {
            Reply::Depth { .. } if is_reply_queue => {
                self.answer_declare(cx, endpoint, caller, &declaring, (0, 1));
                Ok(())
            }
            Reply::Refused(queue::Refusal::NoSuchQueue) if is_reply_queue => {
                Err(Failure::not_found(failure::queue(&declaring.name, &cx.shared.client.vhost)))
            }
            Reply::Depth { messages, consumers } => {
                self.answer_declare(cx, endpoint, caller, &declaring, (*messages, *consumers));
                Ok(())
            }
            // It may have been deleted and forgotten there. Made again, it would take messages that nobody can consume.
            Reply::Refused(queue::Refusal::NoSuchQueue) if !cx.shared.client.services.metadata().has_lease() => {
                self.operations.set(caller, Step::Verify(declaring, place));
                cx.shared.client.await_metadata(endpoint.address(), caller.operation);
                Ok(())
            }
            Reply::Refused(queue::Refusal::NoSuchQueue) => {
                self.create(cx, endpoint, caller, declaring, place);
                Ok(())
            }
            _ => Err(Failure::unexpected_answer()),
        }
    }

    /// Declares the name of a direct reply-to queue, which only asks whether it is there, passive or not.
    fn declare_replies(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        name: ShortStr,
        no_wait: bool,
    ) -> Result<(), Failure> {
        let declaring = DeclaringQueue { name, no_wait, command: None, is_new: false };
        if declaring.name == reply_to::QUEUE {
            self.last_queue.set(&declaring.name);
            self.answer_declare(cx, endpoint, caller, &declaring, (0, 1));
            return Ok(());
        }
        let target = reply_to::target(declaring.name.as_bytes()).flatten();
        let groups = cx.shared.client.services.groups();
        match target.filter(|(_, group)| reply_to::may_exist(groups, *group)) {
            Some((queue, group)) => {
                self.last_queue.set(&declaring.name);
                self.begin(cx, endpoint, caller, Step::Inspect(declaring, Place { queue, group }));
                Ok(())
            }
            None => Err(Failure::not_found(failure::queue(&declaring.name, &cx.shared.client.vhost))),
        }
    }

    /// Answers the declaration.
    fn answer_declare(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declaring: &DeclaringQueue,
        (messages, consumers): (u64, u32),
    ) {
        let activities = cx.shared.client.services.activities();
        activities.turn_over(Turnover::QueueDeclared);
        if declaring.is_new {
            activities.turn_over(Turnover::QueueCreated);
        }
        let answer = Response::QueueDeclared { queue: declaring.name.clone(), messages, consumers };
        self.finish(cx, endpoint, caller, (!declaring.no_wait).then_some(answer));
    }
}
