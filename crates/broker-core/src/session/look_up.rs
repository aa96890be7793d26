//! Answers questions about exchanges, queues and bindings from this node's metadata, for protocols that name a
//! destination before they use it.

use auth::{Access, Kind};
use metadata::{Queue, Refusal};
use types::ShortStr;

use super::{
    Protocol, QueueDescription, Response,
    endpoint::Endpoint,
    request::{Binding, Destination, FindQueue, Purpose, RequestKind},
    shared::Context,
};
use crate::{
    client::Client,
    failure::{self, Failure},
};

pub(super) fn check_exchange(
    cx: &mut Context<'_, impl Protocol>,
    endpoint: &Endpoint,
    name: &ShortStr,
) -> Result<(), Failure> {
    let client = &mut cx.shared.client;
    client.check(Access::Write, Kind::Exchange, name)?;
    let found =
        client.services.tables().read().exchange(client.vhost.as_bytes(), name.as_bytes()).map(|it| it.internal);
    match found {
        None if !name.is_empty() => return Err(Failure::not_found(failure::exchange(name, &client.vhost))),
        Some(true) => {
            let named = failure::exchange(name, &client.vhost);
            return Err(Failure::access_refused(format!("cannot publish to internal {named}")));
        }
        Some(false) | None => {}
    }
    endpoint.send(cx, Response::Done(RequestKind::CheckExchange));
    Ok(())
}

pub(super) fn find_queue(
    cx: &mut Context<'_, impl Protocol>,
    endpoint: &Endpoint,
    FindQueue { queue: name, purpose }: &FindQueue,
) -> Result<(), Failure> {
    let client = &mut cx.shared.client;
    match purpose {
        Purpose::Publish => {
            client.check(Access::Write, Kind::Exchange, &ShortStr::EMPTY)?;
            if client.services.security().checks_default_exchange {
                client.check(Access::Write, Kind::Queue, name)?;
            }
        }
        Purpose::Consume => client.check_resumable(name)?,
        Purpose::Describe => client.check_any(Kind::Queue, name)?,
    }
    let found = {
        let machine = client.services.metadata().read();
        let queue = match machine.queue_for(&client.vhost, name, client.id) {
            Ok(queue) => Some(queue),
            Err(Refusal::NotFound(_)) if cx.knows_all => None,
            Err(refusal @ Refusal::NotFound(_)) => return Err(Failure::from_metadata(&refusal)),
            Err(_) if *purpose != Purpose::Consume => machine.queue(client.vhost.as_bytes(), name.as_bytes()),
            Err(refusal) => return Err(Failure::from_metadata(&refusal)),
        };
        queue.cloned()
    };
    let found = found.map(|queue| Box::new(describe(client, &queue)));
    endpoint.send(cx, Response::Queue(found));
    Ok(())
}

pub(super) fn list_bindings(
    cx: &mut Context<'_, impl Protocol>,
    endpoint: &Endpoint,
    binding: &Binding,
) -> Result<(), Failure> {
    let client = &mut cx.shared.client;
    client.check(Access::Read, Kind::Exchange, &binding.source)?;
    match &binding.destination {
        Destination::Queue(name) => client.check(Access::Write, Kind::Queue, name)?,
        Destination::Exchange(name) => client.check(Access::Write, Kind::Exchange, name)?,
    }
    let found = {
        let (machine, vhost) = (client.services.metadata().read(), client.vhost.as_bytes());
        let destination = match &binding.destination {
            Destination::Queue(name) => {
                machine.queue(vhost, name.as_bytes()).map(|queue| metadata::Destination::Queue(queue.id))
            }
            Destination::Exchange(name) => Some(metadata::Destination::Exchange(name.clone())),
        };
        let all = destination.iter().flat_map(|to| machine.bindings_between(vhost, &binding.source, to));
        all.filter(|found| *found.routing_key == binding.routing_key).map(|found| found.arguments.clone()).collect()
    };
    endpoint.send(cx, Response::Bindings(found));
    Ok(())
}

fn describe(client: &Client, queue: &Queue) -> QueueDescription {
    let groups = client.services.groups();
    QueueDescription {
        name: queue.name.clone(),
        vhost: queue.vhost.clone(),
        kind: queue.declared_type.as_str(),
        is_stream: queue.is_stream(),
        durable: queue.durable,
        exclusive: queue.owner.is_some(),
        auto_delete: queue.auto_delete,
        arguments: queue.arguments.clone(),
        leader: groups.leader_name(queue.group),
        replicas: groups.replica_names(queue.group),
    }
}
