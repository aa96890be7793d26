//! Carries out the operations of `/management` by calls to the core.

use amqp10_connection::LinkId;
use broker_core::{
    Response,
    request::{Binding, Call, DeclareQueue, FindQueue, Purpose},
};
use types::ShortStr;

use super::{
    operation::Operation,
    reply::{Reply, hash_of},
};
use crate::{Amqp10Connection, errors, link::Step};

impl Amqp10Connection {
    pub(super) fn serve(&mut self, id: LinkId, operation: Operation) -> Step {
        match operation {
            Operation::Queue(declare) if declare.passive => self.declare_and_describe(id, declare, 200),
            Operation::Queue(declare) => self.ask(id, describe(&declare.queue), move |this, response| {
                this.declare_and_describe(id, declare, if response == Response::Queue(None) { 201 } else { 200 })
            }),
            Operation::Call(call) => self.serve_call(id, call),
            Operation::ListBindings(binding) => {
                self.ask(id, Call::ListBindings(binding.clone()), move |this, response| {
                    let Response::Bindings(found) = response else { return Err(errors::unexpected_response()) };
                    this.finish_request(id, Reply::bindings(&binding, &found))
                })
            }
            Operation::Unbind(binding, hash) if hash.is_empty() => self.serve_call(id, Call::Unbind(binding)),
            Operation::Unbind(binding, hash) => {
                self.ask(id, Call::ListBindings(binding.clone()), move |this, response| {
                    let Response::Bindings(found) = response else { return Err(errors::unexpected_response()) };
                    match found.into_iter().find(|arguments| hash_of(arguments) == hash) {
                        Some(arguments) => this.serve_call(id, Call::Unbind(Binding { arguments, ..binding })),
                        None => this.finish_request(id, Reply::NO_CONTENT),
                    }
                })
            }
            Operation::SetToken(_) if self.token_request.is_some() => {
                self.send_reply(id, &Reply::refusal(409, "another token is being checked; try again"))
            }
            Operation::SetToken(token) => {
                self.token_request = Some(id);
                self.core.client_mut().update_secret(token, &ShortStr::EMPTY);
                self.core.on_client_events(&mut self.wire);
                Ok(())
            }
        }
    }

    /// Makes a call, and continues with its response. A failure is the reply.
    fn ask(&mut self, id: LinkId, call: Call, then: impl FnOnce(&mut Self, Response) -> Step + Send + 'static) -> Step {
        let not_found = if matches!(call, Call::Bind(_) | Call::Unbind(_)) { 400 } else { 404 };
        self.try_call(id, call, move |this, result| match result {
            Ok(response) => then(this, response),
            Err(failed) => this.finish_request(id, Reply::of_failure(&failed.failure, not_found)),
        })
    }

    fn serve_call(&mut self, id: LinkId, call: Call) -> Step {
        self.ask(id, call, move |this, response| match response {
            Response::QueueDeleted(count) | Response::Purged(count) => {
                this.finish_request(id, Reply::message_count(count))
            }
            _ => this.finish_request(id, Reply::NO_CONTENT),
        })
    }

    fn declare_and_describe(&mut self, id: LinkId, declare: DeclareQueue, status: u16) -> Step {
        self.ask(id, Call::DeclareQueue(declare), move |this, response| {
            let Response::QueueDeclared { queue, messages, consumers } = response else {
                return Err(errors::unexpected_response());
            };
            this.ask(id, describe(&queue), move |this, response| {
                let reply = match response {
                    Response::Queue(Some(found)) => Reply::queue(status, *found, messages, consumers),
                    _ => Reply::refusal(404, &this.no_queue(&queue).description.unwrap_or_default()),
                };
                this.finish_request(id, reply)
            })
        })
    }
}

fn describe(queue: &ShortStr) -> Call {
    Call::FindQueue(FindQueue { queue: queue.clone(), purpose: Purpose::Describe })
}
