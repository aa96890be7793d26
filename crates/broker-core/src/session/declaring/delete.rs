//! Deletes a queue: from its machine first, which knows whether it is in use, then from metadata.

use metadata::{Refusal as MetadataRefusal, Resource};
use queue::{Refusal, Reply};
use types::ShortStr;

use super::{
    super::{Protocol, Response, caller::Caller, endpoint::Endpoint, request::DeleteQueue, shared::Context},
    Declaring, Deleting, Place, Step,
};
use crate::{FailureKind, QueueUse, failure::Failure, names, services::Turnover};

impl Place {
    /// Refuses to destroy messages while the queue is known to have no majority. `done` says what the client has asked for.
    pub(crate) fn require_majority(
        self,
        cx: &Context<'_, impl Protocol>,
        name: &ShortStr,
        done: &str,
    ) -> Result<(), Failure> {
        let (services, vhost) = (&cx.shared.client.services, &cx.shared.client.vhost);
        if services.lacks_majority(services.groups().group_of(self.group, self.queue)) {
            return Err(Failure::internal(format!(
                "queue '{name}' in vhost '{vhost}' was not {done}: no majority of its replicas can be reached, try again later"
            )));
        }
        Ok(())
    }
}

impl Declaring {
    /// Deletes a queue. One that is not there counts as deleted.
    pub(crate) fn queue_delete(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        delete: &DeleteQueue,
    ) -> Result<(), Failure> {
        let name = names::stripped(&self.last_queue.unless_named(&delete.queue)?);
        let user = cx.shared.client.check_use(&name, QueueUse::Control)?;
        let found = {
            let machine = cx.shared.client.services.metadata().read();
            let queue = QueueUse::Control.find(&machine, &cx.shared.client.vhost, &name, user);
            queue.map(|queue| Place { queue: queue.id, group: queue.address() })
        };
        let place = match found {
            Err(failure) if failure.kind == FailureKind::NotFound && cx.knows_all => {
                endpoint.answer(cx, delete.no_wait, Response::QueueDeleted(0));
                return Ok(());
            }
            found => found?,
        };
        place.require_majority(cx, &name, "deleted")?;
        let DeleteQueue { if_unused, if_empty, no_wait, .. } = *delete;
        let step = Step::Delete(Deleting { place, name, if_unused, if_empty, no_wait, is_again: false });
        self.begin(cx, endpoint, caller, step);
        Ok(())
    }

    /// Removes a queue from metadata that its machine has deleted, or tells why it was not deleted.
    pub(crate) fn deleted(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        deleting: &Deleting,
        reply: &Reply,
    ) -> Result<(), Failure> {
        let resource = || Resource::queue(&cx.shared.client.vhost, &deleting.name);
        let (messages, in_doubt) = match reply {
            Reply::Deleted { messages } => (*messages, None),
            Reply::Refused(Refusal::NoSuchQueue) => (0, deleting.is_again.then(|| deleting.name.clone())),
            Reply::Refused(Refusal::InUse) => return Err(Failure::from_metadata(&MetadataRefusal::InUse(resource()))),
            Reply::Refused(Refusal::NotEmpty) => {
                return Err(Failure::from_metadata(&MetadataRefusal::NotEmpty(resource())));
            }
            _ => return Err(Failure::unexpected_answer()),
        };
        cx.shared.client.services.activities().turn_over(Turnover::QueueDeleted);
        let answer = (!deleting.no_wait).then_some(Response::QueueDeleted(messages));
        self.unlist(cx, endpoint, caller, deleting.place, Step::Unlist { answer, in_doubt });
        Ok(())
    }

    /// Removes a queue from metadata that its machine does not have any more; `step` says what the client gets then.
    pub(crate) fn unlist(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        place: Place,
        step: Step,
    ) {
        let command = metadata::Command::DeleteQueue { queue: place.queue };
        self.propose(cx, endpoint, caller, command, step);
    }
}
