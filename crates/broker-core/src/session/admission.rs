//! Passes the requests of a session through its [`Gate`](crate::Gate).

use std::time::Duration;

use super::{
    Connection, Protocol,
    order::Session,
    request::{Call, Disposition, Request},
    shared::Context,
};
use crate::{Demand, holdings::table_bytes};

impl Session {
    /// Executes a request, unless an alarm, a quota or an earlier request holds it back.
    #[inline]
    pub(crate) fn admit(&mut self, cx: &mut Context<'_, impl Protocol>, request: Request) {
        if self.gate.is_open_for(&cx.shared.client) || self.endpoint.has_failed {
            return self.accept(cx, request);
        }
        if matches!(&request, Request::Publish(publish) if publish.transactional) {
            cx.shared.client.note_transaction();
        }
        let bytes = request.content_bytes();
        let demand = match &request {
            Request::Publish(publish) if !cx.shared.has_own_gate => {
                // Where publishers have credit, their messages also wait in the client, so no order can be kept.
                let lets_acks_pass = publish.transactional || cx.shared.client.uses_credit();
                Demand::Publish { messages: 1, bytes, lets_acks_pass }
            }
            Request::Settle { .. } if cx.shared.has_own_gate => Demand::Ordered,
            Request::Call(call) if call.is_declaration() => Demand::Declare(1),
            Request::Settle { disposition: Disposition::Ack | Disposition::Discard, transactional: false, .. } => {
                Demand::Acknowledge
            }
            Request::Call(Call::Commit) if !cx.shared.has_own_gate => Demand::Commit,
            Request::PauseDeliveries(_) => Demand::Free,
            Request::Drain => {
                self.gate.close();
                self.release(cx);
                return self.accept(cx, request);
            }
            _ => Demand::Ordered,
        };
        let passed = self.gate.offer(&mut cx.shared.client, demand, bytes, request);
        cx.pass_client_events();
        match passed {
            Some(request) => self.accept(cx, request),
            None => self.release(cx),
        }
    }

    /// Executes the held requests that may pass now.
    fn release(&mut self, cx: &mut Context<'_, impl Protocol>) {
        while let Some(request) = self.gate.release(&mut cx.shared.client) {
            self.accept(cx, request);
            if cx.shared.time_slices.current.is_over() {
                cx.shared.client.retry_in(Duration::ZERO);
                break;
            }
        }
        cx.pass_client_events();
    }
}

impl Connection {
    /// Lets all sessions execute the held requests that may pass now, and those that drain continue.
    pub(super) fn release_held(&mut self, protocol: &mut impl Protocol) {
        if self.shared.client.is_long_gone() {
            for session in self.channels.values_mut().chain(&mut self.lingering) {
                session.stop_consuming(&mut self.shared);
            }
        }
        let sessions = self.channels.values_mut().chain(&mut self.lingering);
        for session in sessions.filter(|session| !session.gate.is_empty() || session.endpoint.is_draining) {
            session.touch(&mut self.shared.touched);
            let cx = &mut Context::new(&mut self.shared, protocol);
            session.release(cx);
            session.close_if_drained(cx);
        }
    }
}

impl Call {
    /// Returns whether it may create a queue, an exchange or a binding.
    pub(super) fn is_declaration(&self) -> bool {
        match self {
            Call::DeclareQueue(declare) => !declare.passive,
            Call::DeclareExchange(declare) => !declare.passive,
            Call::Bind(_) => true,
            _ => false,
        }
    }
}

impl Request {
    /// Returns the size of the parts that a client can make large. Unit: bytes.
    pub(super) fn content_bytes(&self) -> usize {
        match self {
            Request::Publish(publish) => publish.properties.len() + publish.body.len(),
            Request::Call(Call::DeclareQueue(declare)) => table_bytes(&declare.arguments),
            Request::Call(Call::DeclareExchange(declare)) => table_bytes(&declare.arguments),
            Request::Call(Call::Bind(binding) | Call::Unbind(binding)) => table_bytes(&binding.arguments),
            Request::Call(Call::Subscribe(subscribe)) => table_bytes(&subscribe.arguments),
            _ => 0,
        }
    }
}
