//! Decides what a connection does next.

use broker_core::{
    ProtocolConnection, Response,
    driver::{Event, SingleSession},
    request::{Call, Request},
};
use stomp_codec::{Command, Frame, Version};
use types::ShortStr;

use crate::{
    StompConnection,
    connection::Phase,
    error::{End, Error},
    receipts::Barrier,
};

impl StompConnection {
    /// Writes the deliveries that have come, and pauses or resumes further ones.
    pub(crate) fn send_deliveries(&mut self) -> Result<(), Error> {
        while let Some((tag, delivery)) = self.driver.inbox.next_delivery() {
            self.wire.send_message(&tag, delivery)?;
        }
        let must_pause =
            self.driver.has_ended || !matches!(self.phase, Phase::Open) || self.receipts.barrier == Barrier::Draining;
        if must_pause != self.pauses_deliveries {
            self.pauses_deliveries = must_pause;
            self.driver.request(Request::PauseDeliveries(must_pause));
        }
        Ok(())
    }

    /// Adds a call to the requests of the current frame.
    pub(crate) fn call(&mut self, call: Call) {
        self.requests.push_back(Request::Call(call));
    }

    /// Ends the connection with an error for the current frame, unless an earlier frame has ended it.
    pub(crate) fn fail_frame(&mut self, error: Error) {
        if !matches!(self.phase, Phase::Ending(_)) {
            let receipt = self.receipts.fail_frame();
            self.end(End::Failed(Error { receipt, ..error }));
        }
    }

    /// Reads no further frames, and closes the connection after the receipts that it owes.
    pub(crate) fn end(&mut self, end: End) {
        self.phase = Phase::Ending(Box::new(end));
        self.deferred = None;
        self.driver.skip_input();
        self.transactions.abort_all();
        self.requests.clear();
        if self.receipts.barrier == Barrier::Draining {
            // Its call may have been among those requests.
            self.receipts.barrier = Barrier::Due;
        }
    }

    pub(crate) fn close(&mut self, end: End) {
        if self.is_closed() {
            return;
        }
        if let End::ByOperator(error) | End::Failed(error) = &end {
            self.wire.writer.error(error);
        }
        self.phase = Phase::Closed(Box::new(end));
        self.transactions.abort_all();
        self.driver.close();
    }

    /// Begins or ends the barrier, after a flush of the core. Returns whether it has done either.
    pub(crate) fn advance_barrier(&mut self) -> bool {
        match self.receipts.barrier {
            Barrier::Due => {
                // Its answer shows that no acknowledgement waits in the session's backlog.
                self.call(Call::Barrier);
                self.receipts.barrier = Barrier::Draining;
            }
            Barrier::Draining if !self.has_requests() && self.client().in_flight_bytes() == 0 => {
                self.receipts.pass_barrier()
            }
            Barrier::Draining | Barrier::Off => return false,
        }
        true
    }

    pub(crate) fn has_requests(&self) -> bool {
        self.is_calling || !self.requests.is_empty()
    }

    /// Returns whether there was something to do.
    pub(crate) fn next_step(&mut self) -> bool {
        if !self.driver.inbox.has_events() && !self.has_requests() && self.deferred.is_none() {
            self.receipts.end_frame();
        }
        while let Some(id) = self.receipts.take_due() {
            self.wire.writer.frame(Command::Receipt, None, |head| head.header("receipt-id", id));
        }
        if let Some(event) = self.driver.inbox.next_event() {
            self.on_event(event);
        } else if self.is_calling || self.driver.is_behind {
            return false;
        } else if let Some(request) = self.requests.pop_front() {
            self.is_calling = matches!(request, Request::Call(_));
            self.driver.request(request);
        } else if let Phase::Ending(end) = &self.phase {
            if self.receipts.is_empty() {
                self.close(End::clone(end));
            }
            return false;
        } else {
            return !self.is_stalled()
                && self.read_frame().unwrap_or_else(|error| {
                    self.client().note_error();
                    self.fail_frame(error);
                    true
                });
        }
        true
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Client(event) => self.on_client_event(event).unwrap_or_else(|error| self.fail_frame(error)),
            Event::Response(response) => self.on_response(response),
            Event::Confirmed(numbers, true) => self.receipts.confirm(numbers),
            Event::Confirmed(numbers, false) => {
                let text = "a queue is full or has no majority, and has not confirmed the message";
                self.on_refused(Some(numbers.first), Error::new("Message refused", text));
            }
            Event::Returned(number, queue) => self.on_missing_queue(number, &queue),
            Event::Refused(number, failure) => self.on_refused(number, Error::from(&failure)),
            Event::ConsumerEnded(tag) => {
                self.on_cancelled(&tag, "its queue was deleted, or the user may no longer read it")
            }
            Event::ConsumerTimedOut(tag, timeout_ms) => {
                self.on_cancelled(&tag, &format!("a message was not acknowledged within {timeout_ms} ms"))
            }
            Event::TakenOver | Event::Contested => {}
            Event::Failed(failure, request) => {
                let receipt = request.and_then(|_| self.receipts.fail_frame());
                self.close(End::Failed(Error { receipt, ..Error::from(&failure) }));
            }
        }
    }

    fn on_cancelled(&mut self, tag: &ShortStr, reason: &str) {
        let text = format!("the subscription '{tag}' has ended: {reason}");
        self.close(End::Failed(Error::new("Server cancelled subscription", text)));
    }

    fn on_response(&mut self, response: Response) {
        self.is_calling = false;
        match response {
            Response::Failed(failure) => self.fail_frame(Error::from(&failure)),
            Response::QueueDeclared { queue, .. } => self.last_declared = queue,
            Response::Cancelled(tag) => {
                if let Some(queue) = self.wire.subscriptions.remove(&tag).and_then(|subscription| subscription.queue) {
                    self.declared.invalidate(&queue);
                }
            }
            _ => {}
        }
    }

    /// Returns whether there was a frame, or the end of the input.
    fn read_frame(&mut self) -> Result<bool, Error> {
        if let Some(frame) = self.deferred.take() {
            return self.on_send(frame).map(|()| true);
        }
        match self
            .driver
            .next_input(|input| self.decoder.decode(input, self.wire.writer.version, self.frame_bytes_max))?
        {
            Some(frame) => self.on_frame(frame)?,
            None if self.driver.is_exhausted() => {
                self.end(End::ByClient("the client closed its socket without DISCONNECT"))
            }
            None => return Ok(self.release_receipts()),
        }
        Ok(true)
    }

    /// Returns whether there were receipts in open transactions for which the client waits.
    fn release_receipts(&mut self) -> bool {
        if self.unfinished_bytes() > 0 || self.client().is_held_back() {
            self.transactions.note_frame();
            return false;
        }
        let awaited = self.transactions.take_awaited(self.driver.now);
        let are_any = !awaited.is_empty();
        awaited.into_iter().for_each(|id| self.receipts.add_to_commit(Some(id)));
        are_any
    }

    fn on_frame(&mut self, mut frame: Frame) -> Result<(), Error> {
        let is_new = matches!(self.phase, Phase::New);
        if is_new && matches!(frame.command, Command::Connect | Command::Stomp) {
            return self.on_connect(frame);
        }
        if self.wire.writer.version == Version::V10 {
            frame.trim_values();
        }
        self.transactions.note_frame();
        self.receipts.begin_frame(frame.header("receipt"));
        let illegal = |text: &str| Err(Error::new("Illegal command", text));
        match frame.command {
            _ if is_new => illegal("the first frame must be CONNECT or STOMP"),
            Command::Send => self.on_send(frame),
            Command::Ack | Command::Nack => self.on_ack(&frame),
            Command::Subscribe => self.on_subscribe(&frame),
            Command::Unsubscribe => self.on_unsubscribe(&frame),
            Command::Begin => {
                self.driver.core.client_mut().note_transaction();
                self.transactions.begin(&frame)
            }
            Command::Commit => self.on_commit(&frame),
            Command::Abort => self.transactions.end(&frame).map(drop),
            Command::Disconnect => {
                self.end(End::ByClient("the client sent DISCONNECT"));
                Ok(())
            }
            Command::Connect | Command::Stomp => illegal("a connection may have only one CONNECT"),
            Command::Connected | Command::Message | Command::Receipt | Command::Error => {
                illegal("only a server may send this frame")
            }
        }
    }
}
