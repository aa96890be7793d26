//! What users may do outside of AMQP: the same permissions hold.

use auth::{Access, Kind, Variables, text};
use identity::Question;
use routing::ExchangeKind;
use types::{FieldTable, ShortStr};

use super::Broker;
use crate::{
    names,
    services::subscriptions::{Bindings, PAGE_BINDINGS, Reader},
};

impl Broker {
    /// Returns the rights that a user needs to read a queue, beside that to the queue itself.
    pub async fn subscribed_rights(&self, user: &ShortStr, vhost: &ShortStr, queue: &ShortStr) -> Vec<Question> {
        let reader = Reader { user, vhost, is_external: true };
        let mut questions = Vec::new();
        let mut from = None;
        loop {
            let page = self.services.subscribed_rights(reader, queue, Bindings::ToRead, from, PAGE_BINDINGS);
            questions.extend(page.questions);
            from = page.next;
            if from.is_none() {
                return questions;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Returns the rights to the topic that a new queue subscribes to by its name or its arguments.
    pub fn defined_rights(&self, vhost: &ShortStr, queue: &ShortStr, arguments: &FieldTable) -> Vec<Question> {
        self.services.defined_rights(vhost, queue, arguments)
    }

    /// Returns whether a routing key is that of a temporary topic, to which only its own connection may subscribe.
    pub fn is_temporary_topic(exchange: &ShortStr, key: &ShortStr) -> bool {
        names::is_temporary_topic(exchange, key)
    }

    /// Checks that the user has a permission on an exchange or queue, which need not be there.
    ///
    /// # Errors
    /// The text with which AMQP clients are refused.
    pub fn check_access(
        &self,
        user: &ShortStr,
        vhost: &ShortStr,
        access: Access,
        (kind, name): (Kind, &ShortStr),
    ) -> Result<(), String> {
        let grants = self.services.grants(user, vhost, &[]);
        if grants.is_some_and(|grants| grants.allows(access, kind, name.as_bytes())) {
            return Ok(());
        }
        Err(text::access_refused(access, kind, name.as_bytes(), vhost, user))
    }
    /// Checks that the user may use a routing key with a topic exchange; with others everybody may use any.
    ///
    /// # Errors
    /// The text with which AMQP clients are refused.
    pub fn check_topic(
        &self,
        user: &ShortStr,
        vhost: &ShortStr,
        access: Access,
        (exchange, key): (&ShortStr, &ShortStr),
    ) -> Result<(), String> {
        let found = self.services.tables().read().exchange(vhost.as_bytes(), exchange.as_bytes()).map(|info| info.kind);
        if found != Some(ExchangeKind::Topic) {
            return Ok(());
        }
        let who = Variables { username: user.as_bytes(), vhost: vhost.as_bytes(), hosts: &[] };
        let pattern = self.services.topic_pattern(&who, None, access, exchange);
        if pattern.is_none_or(|pattern| pattern.matches(key.as_bytes())) {
            return Ok(());
        }
        Err(text::topic_refused(access, key.as_bytes(), exchange, vhost, user))
    }
}
