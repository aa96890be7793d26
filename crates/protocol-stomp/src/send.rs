//! SEND, and the messages that are refused.

use broker_core::request::{Call, Publish, Request};
use bytes::Bytes;
use message::Format;
use stomp_codec::Frame;
use types::ShortStr;

use crate::{
    StompConnection,
    destination::{Destination, Kind, TEMP_QUEUE},
    error::{End, Error},
    headers,
    transactions::Action,
};

impl StompConnection {
    pub(crate) fn on_send(&mut self, frame: Frame) -> Result<(), Error> {
        let Destination { kind, exchange, key, .. } = self.destination(&frame)?;
        if frame.header("message-id").is_some() {
            return Err(Error::header("message-id", "not be set in SEND: use 'amqp-message-id'"));
        }
        let mut properties = message::stomp::to_properties(&frame.headers)
            .map_err(|error| Error::new("Invalid header", error.to_string()))?;
        if let Some(name) = properties.reply_to.take_if(|name| name.as_bytes().starts_with(TEMP_QUEUE.as_bytes())) {
            properties.reply_to = self.temp_queue(&name)?;
            if properties.reply_to.is_none() {
                self.deferred = Some(frame);
                return Ok(());
            }
        }
        if kind == Kind::Queue
            && let Some(declaration) = self.declared.declare(&frame, &key)?
        {
            self.call(Call::DeclareQueue(declaration));
        }
        let transactional = frame.header("transaction").is_some();
        // A transaction may last, and a slice keeps a whole receive buffer alive.
        let body = if transactional { Bytes::copy_from_slice(&frame.body) } else { frame.body.clone() };
        let publish = Publish {
            exchange,
            routing_key: key,
            mandatory: matches!(kind, Kind::Queue | Kind::ExistingQueue),
            format: Format::Amqp091,
            properties: properties.to_bytes(),
            body: body.into(),
            confirm_seq: (!transactional).then(|| self.receipts.publish()),
            transactional,
            forward: None,
        };
        if transactional {
            self.driver.core.client_mut().check_holdings().map_err(|failure| Error::from(&failure))?;
            self.transactions.limit_to(self.driver.core.client().transaction_bytes_max());
            return self.transactions.add(&frame, Action::Publish(Box::new(publish), self.receipts.defer()));
        }
        self.requests.push_back(Request::Publish(publish));
        Ok(())
    }

    pub(crate) fn destination(&self, frame: &Frame) -> Result<Destination, Error> {
        Destination::parse(headers::required(frame, "destination")?, &self.config.topic_exchange)
    }

    /// A message without a number is part of a COMMIT that has asked for a receipt.
    pub(crate) fn on_missing_queue(&mut self, number: Option<u64>, queue: &ShortStr) {
        self.declared.invalidate(queue);
        if number.is_none_or(|number| self.receipts.id_of(number).is_some()) {
            let text = format!("NOT_FOUND - no queue '{queue}' in vhost '{}'", self.driver.core.client().vhost());
            self.on_refused(number, Error::new("not_found", text));
        }
    }

    pub(crate) fn on_refused(&mut self, number: Option<u64>, error: Error) {
        let Some(number) = number else { return self.fail_frame(error) };
        let receipt = self.receipts.id_of(number);
        if self.receipts.refuse(number) {
            self.end(End::Failed(Error { receipt, ..error }));
        }
    }
}
