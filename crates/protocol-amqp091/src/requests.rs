//! Translates the events of a channel into the requests of its session.

use amqp_codec::methods::{Method, basic, exchange, queue};
use amqp_connection::Verb;
use broker_core::request::{
    Binding, Body, Call, Cancel, DeclareExchange, DeclareQueue, DeleteExchange, DeleteQueue, Destination, Disposition,
    Get, Prefetch, Publish, Purge, Request, Settled, SettledList, Subscribe,
};
use message::Format;

#[inline]
pub(crate) fn publish(publish: amqp_connection::Publish) -> Request {
    let amqp_connection::Publish { exchange, routing_key, mandatory, properties, body, confirm_seq, transactional } =
        publish;
    let body = body.try_into_bytes().map_or_else(Body::from, Body::from);
    let format = Format::Amqp091;
    Request::Publish(Publish {
        exchange,
        routing_key,
        mandatory,
        format,
        properties,
        body,
        confirm_seq,
        transactional,
        forward: None,
    })
}

pub(crate) fn disposition(verb: Verb) -> Disposition {
    match verb {
        Verb::Ack => Disposition::Ack,
        Verb::Discard => Disposition::Discard,
        Verb::Requeue { failed } => Disposition::Requeue { failed },
    }
}

pub(crate) fn deliveries(list: &amqp_connection::SettledList) -> SettledList {
    list.iter().map(|one| Settled { consumer: one.consumer, queue: one.queue, range: one.range }).collect()
}

/// Returns the request for a method, if the broker carries it out.
pub(crate) fn method(method: Method) -> Option<Request> {
    Some(Request::Call(match method {
        Method::ChannelClose(_) => return Some(Request::Drain),
        Method::BasicConsume(basic::Consume { queue, consumer_tag, no_ack, exclusive, no_wait, arguments, .. }) => {
            Call::Subscribe(Subscribe {
                queue,
                consumer_tag,
                no_ack,
                exclusive,
                arguments,
                no_wait,
                ..Subscribe::default()
            })
        }
        Method::BasicCancel(basic::Cancel { consumer_tag, no_wait }) => Call::Cancel(Cancel { consumer_tag, no_wait }),
        Method::BasicGet(basic::Get { queue, no_ack }) => Call::Get(Get { queue, no_ack }),
        // The connection has refused a `prefetch_size`.
        Method::BasicQos(qos) => Call::SetPrefetch(Prefetch { count: qos.prefetch_count, is_shared: qos.global }),
        Method::TxCommit(_) => Call::Commit,
        Method::TxRollback(_) => Call::Rollback,
        other => of_queue(other)?,
    }))
}

fn of_queue(method: Method) -> Option<Call> {
    Some(match method {
        Method::QueueDeclare(declare) => {
            let queue::Declare { queue, passive, durable, exclusive, auto_delete, no_wait, arguments } = declare;
            Call::DeclareQueue(DeclareQueue { queue, passive, durable, exclusive, auto_delete, arguments, no_wait })
        }
        Method::QueueDelete(queue::Delete { queue, if_unused, if_empty, no_wait }) => {
            Call::DeleteQueue(DeleteQueue { queue, if_unused, if_empty, no_wait })
        }
        Method::QueuePurge(queue::Purge { queue, no_wait }) => Call::Purge(Purge { queue, no_wait }),
        Method::QueueBind(queue::Bind { queue, exchange, routing_key, no_wait, arguments }) => {
            let destination = Destination::Queue(queue);
            Call::Bind(Binding { source: exchange, destination, routing_key, arguments, no_wait })
        }
        Method::QueueUnbind(queue::Unbind { queue, exchange, routing_key, arguments }) => {
            let destination = Destination::Queue(queue);
            Call::Unbind(Binding { source: exchange, destination, routing_key, arguments, no_wait: false })
        }
        other => return of_exchange(other),
    })
}

fn of_exchange(method: Method) -> Option<Call> {
    Some(match method {
        Method::ExchangeDeclare(declare) => {
            let exchange::Declare {
                exchange,
                type_: kind,
                passive,
                durable,
                auto_delete,
                internal,
                no_wait,
                arguments,
            } = declare;
            let declare =
                DeclareExchange { exchange, kind, passive, durable, auto_delete, internal, arguments, no_wait };
            Call::DeclareExchange(declare)
        }
        Method::ExchangeDelete(exchange::Delete { exchange, if_unused, no_wait }) => {
            Call::DeleteExchange(DeleteExchange { exchange, if_unused, no_wait })
        }
        Method::ExchangeBind(exchange::Bind { destination, source, routing_key, no_wait, arguments }) => {
            let destination = Destination::Exchange(destination);
            Call::Bind(Binding { source, destination, routing_key, arguments, no_wait })
        }
        Method::ExchangeUnbind(exchange::Unbind { destination, source, routing_key, no_wait, arguments }) => {
            let destination = Destination::Exchange(destination);
            Call::Unbind(Binding { source, destination, routing_key, arguments, no_wait })
        }
        _ => return None,
    })
}
