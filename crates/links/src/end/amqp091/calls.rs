//! The methods for the calls that links make.

use amqp_codec::{
    Method,
    methods::{exchange, queue},
};
use broker_core::request::{Binding, Call, DeclareExchange, DeclareQueue, DeleteExchange, DeleteQueue, Destination};

pub(super) fn method(call: Call) -> Method {
    match call {
        Call::DeclareQueue(DeclareQueue { queue, passive, durable, exclusive, auto_delete, arguments, no_wait }) => {
            queue::Declare { queue, passive, durable, exclusive, auto_delete, no_wait, arguments }.into()
        }
        Call::DeleteQueue(DeleteQueue { queue, if_unused, if_empty, no_wait }) => {
            queue::Delete { queue, if_unused, if_empty, no_wait }.into()
        }
        Call::DeclareExchange(declare) => {
            let DeclareExchange { exchange, kind, passive, durable, auto_delete, internal, arguments, no_wait } =
                declare;
            exchange::Declare { exchange, type_: kind, passive, durable, auto_delete, internal, no_wait, arguments }
                .into()
        }
        Call::DeleteExchange(DeleteExchange { exchange, if_unused, no_wait }) => {
            exchange::Delete { exchange, if_unused, no_wait }.into()
        }
        Call::Bind(Binding { source, destination, routing_key, arguments, no_wait }) => match destination {
            Destination::Queue(queue) => {
                queue::Bind { queue, exchange: source, routing_key, no_wait, arguments }.into()
            }
            Destination::Exchange(destination) => {
                exchange::Bind { destination, source, routing_key, no_wait, arguments }.into()
            }
        },
        Call::Unbind(Binding { source, destination, routing_key, arguments, no_wait }) => match destination {
            Destination::Queue(queue) => queue::Unbind { queue, exchange: source, routing_key, arguments }.into(),
            Destination::Exchange(destination) => {
                exchange::Unbind { destination, source, routing_key, no_wait, arguments }.into()
            }
        },
        other => unreachable!("links only declare, bind and delete, and do not call {:?}", other.kind()),
    }
}
