//! Binds and unbinds queues and exchanges: changes of metadata alone.

use auth::{Access, Kind};
use metadata::{Bind, Command, Refusal, Resource, Unbind};
use routing::ExchangeKind;

use super::{
    super::{
        Protocol, Response,
        request::{Binding, Destination},
        shared::Context,
    },
    Declaring,
    exchange::refuse_default,
    prepared::{Prepared, There},
};
use crate::{failure::Failure, names, reply_to};

impl Declaring {
    /// Checks a new binding, and looks up whether it exists.
    pub(crate) fn prepare_bind(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        binding: Binding,
    ) -> Result<Prepared, Failure> {
        let answer = (!binding.no_wait).then(|| Response::Done(binding.bind_kind()));
        let asked = self.resolve(binding)?;
        check_rights(cx, &asked)?;
        // A queue that is being declared will be there.
        let awaited = match &asked.destination {
            Destination::Queue(name) if self.operations.declares_queue(name) => Some(name.clone()),
            Destination::Queue(_) | Destination::Exchange(_) => None,
        };
        let command = Command::Bind(Bind {
            vhost: cx.shared.client.vhost.clone(),
            source: asked.source,
            destination: asked.destination,
            routing_key: asked.routing_key,
            arguments: asked.arguments,
            connection: cx.shared.client.id,
        });
        let machine = cx.shared.client.services.metadata().read();
        let is_awaited =
            |what: &Resource| awaited.is_some_and(|name| *what == Resource::queue(&cx.shared.client.vhost, &name));
        let over_quota = || machine.check_creator(&cx.shared.client.creator(), &command).err();
        let there = match machine.refusal_now(&command).or_else(over_quota) {
            Some(Refusal::NotFound(what)) if is_awaited(&what) => There::Nothing,
            Some(refusal) => return Err(Failure::from_metadata(&refusal)),
            None if machine.answer_if_unchanged(&command).is_some() => There::Same(()),
            None => There::Nothing,
        };
        Ok(Prepared::Change { command: Box::new(command), answer, there })
    }

    /// Fills in the queue that was declared last, and gives the names memory of their own.
    fn resolve(&self, binding: Binding) -> Result<Binding, Failure> {
        let (destination, routing_key) = match &binding.destination {
            Destination::Queue(named) => {
                let queue = self.last_queue.unless_named(named)?;
                let has_no_key = named.is_empty() && binding.routing_key.is_empty();
                let key = if has_no_key { queue.clone() } else { binding.routing_key.compact() };
                (Destination::Queue(names::stripped(&queue)), key)
            }
            Destination::Exchange(name) => {
                (Destination::Exchange(names::stripped(name)), binding.routing_key.compact())
            }
        };
        Ok(Binding { source: names::stripped(&binding.source), destination, routing_key, ..binding })
    }

    /// Checks the removal of a binding.
    pub(crate) fn prepare_unbind(
        &self,
        cx: &mut Context<'_, impl Protocol>,
        binding: Binding,
    ) -> Result<Prepared, Failure> {
        let answer = (!binding.no_wait).then(|| Response::Done(binding.unbind_kind()));
        let asked = self.resolve(binding)?;
        // An MQTT client may end a subscription whose topic it has lost. Any other would gain the messages that wait in its queue.
        if !cx.shared.client.has_client_id() {
            check_rights(cx, &asked)?;
        }
        let command = Command::Unbind(Unbind {
            vhost: cx.shared.client.vhost.clone(),
            source: asked.source,
            destination: asked.destination,
            routing_key: asked.routing_key,
            arguments: asked.arguments,
            connection: cx.shared.client.id,
        });
        if let Some(refusal) = cx.shared.client.services.metadata().read().refusal_now(&command) {
            return Err(Failure::from_metadata(&refusal));
        }
        Ok(Prepared::Change { command: Box::new(command), answer, there: There::Nothing })
    }
}

fn check_rights(cx: &mut Context<'_, impl Protocol>, asked: &Binding) -> Result<(), Failure> {
    match &asked.destination {
        Destination::Queue(name) if reply_to::is_reserved(name.as_bytes()) => {
            let text = "cannot bind or unbind to a volatile (direct reply-to) queue";
            return Err(Failure::access_refused(text));
        }
        Destination::Queue(name) => {
            let client = &mut cx.shared.client;
            client.check(Access::Write, Kind::Queue, name)?;
            // An MQTT client binds only its own queues.
            if !client.has_client_id()
                && let Some(text) = names::subscription_refusal(name)
                && !client.administers()
            {
                return Err(Failure::access_refused(text));
            }
        }
        Destination::Exchange(name) => {
            cx.shared.client.check(Access::Write, Kind::Exchange, name)?;
            refuse_default(name)?;
        }
    }
    refuse_default(&asked.source)?;
    cx.shared.client.check(Access::Read, Kind::Exchange, &asked.source)?;
    let (vhost, source) = (cx.shared.client.vhost.as_bytes(), asked.source.as_bytes());
    let kind = cx.shared.client.services.tables().read().exchange(vhost, source).map(|info| info.kind);
    match kind {
        Some(ExchangeKind::Topic) => cx.shared.client.check_topic(Access::Read, &asked.source, &asked.routing_key),
        Some(_) | None => Ok(()),
    }
}
