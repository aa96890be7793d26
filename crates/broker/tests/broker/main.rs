//! The broker as clients see it: frames go in, frames come out, with the real queue and metadata machines behind.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod access;
mod admin;
mod alarms;
mod amqp10;
mod audit;
mod client;
mod closing;
mod confirms;
mod consume;
mod dead_letter;
mod dead_letter_retries;
mod declare;
mod delayed_exchanges;
mod ended_queues;
mod events;
mod exactly_once;
mod failover;
mod fake;
mod fan_out;
mod firehose;
mod formats;
mod get;
mod history;
mod lifetimes;
mod limits;
mod listing;
mod log;
mod logins;
mod lost;
mod message_options;
mod messages;
mod missing_resources;
mod mqtt;
mod order;
mod parking;
mod parts;
mod pipelined_declares;
mod pipelined_or_sequential;
mod placement;
mod pressure;
mod publish;
mod qos;
mod quotas;
mod reply_to;
mod reserve;
mod rights;
mod scaling;
mod secrets;
mod settle;
mod stomp;
mod stream_protocol;
mod topics;
mod transactions;
mod turns;
mod zeromq;

#[test]
#[expect(deprecated, reason = "the released name keeps working")]
fn programs_may_call_the_handler_of_a_connection_a_session() {
    let of = std::any::TypeId::of::<broker::ConnectionHandler>();
    assert_eq!(of, std::any::TypeId::of::<broker::ConnectionSession>());
}
