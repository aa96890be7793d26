//! Checks a client's rights to topics each time that it uses a subscription (ADR 0067).

use auth::{Access, Kind, Pattern};
use identity::Question;
use message::mqtt;
use metadata::Destination;
use telemetry::audit;
use types::{QueueId, ShortStr};

use super::Client;
use crate::{Failure, QueueUse, QueueUser, names, services::subscriptions::Bindings};

/// A client's right to a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicRight {
    /// It has the right.
    Granted,
    /// Its login back end has to be asked.
    NotAsked,
    /// Its token has expired, or its back end is unavailable. Nothing may be discarded for that.
    Undecided,
    /// It lacks the right.
    Denied,
}

impl Client {
    /// Returns the right to subscribe with a key on the exchange of an MQTT client.
    pub fn right_to_read(&mut self, exchange: &ShortStr, key: &ShortStr) -> TopicRight {
        self.topic_right(Access::Read, exchange, key)
    }

    /// Returns whether the client has lost the right to publish with a key.
    pub fn has_lost_right_to_write(&mut self, exchange: &ShortStr, key: &ShortStr) -> bool {
        self.set_rechecking(true);
        let right = self.topic_right(Access::Write, exchange, key);
        self.set_rechecking(false);
        right == TopicRight::Denied
    }

    /// Returns whether a queue has any binding from an exchange.
    pub fn is_bound(&self, queue: QueueId, exchange: &ShortStr) -> bool {
        let destination = Destination::Queue(queue);
        self.services.metadata().read().bindings_between(self.vhost.as_bytes(), exchange, &destination).next().is_some()
    }

    /// Checks again that the user may read a queue, without waiting for a back end.
    pub fn recheck_readable(&mut self, queue: &ShortStr) -> Result<(), Failure> {
        self.set_rechecking(true);
        let checked = self.check_readable(queue);
        self.set_rechecking(false);
        checked
    }

    /// Returns whether no topic of an MQTT client needs a check. The exchange must be the same in each call.
    #[inline]
    pub fn reads_all_topics(&mut self, exchange: &ShortStr) -> bool {
        if self.external.is_some() {
            return false;
        }
        let version = self.services.access().version();
        if self.topic_cache.as_ref().is_some_and(|cache| cache.version == version) {
            return false;
        }
        if self.reads_all_at == Some(version) {
            return true;
        }
        let who = self.variables();
        let is_limited =
            self.services.metadata().read().topic_permissions(who.username, who.vhost, exchange.as_bytes()).is_some();
        if is_limited || self.check(Access::Read, Kind::Exchange, exchange).is_err() {
            return false;
        }
        self.reads_all_at = Some(version);
        true
    }

    /// Returns whether its client id matches a pattern with the variables of permissions.
    pub fn has_client_id_like(&self, pattern: &str) -> bool {
        let Some(id) = &self.client_id else { return false };
        Pattern::new(&self.variables().expand(pattern)).is_ok_and(|pattern| pattern.matches(id.as_bytes()))
    }

    /// Writes a refusal to the audit log.
    pub fn note_refusal(&self, text: &str) {
        audit::access_refused(&self.who(), text);
    }

    /// Refuses with 403 unless the user may read a queue, and the topics that the queue subscribes to for it.
    pub(crate) fn check_readable(&mut self, queue: &ShortStr) -> Result<(), Failure> {
        self.check_queue(queue, Bindings::ToRead)
    }

    /// Refuses with 403 unless the user's permissions allow a use of a queue.
    pub(crate) fn check_use(&mut self, queue: &ShortStr, purpose: QueueUse) -> Result<QueueUser, Failure> {
        if purpose == QueueUse::Control {
            self.check(purpose.access(), Kind::Queue, queue)?;
            if !self.skips_bindings(queue) {
                let (services, vhost) = (&self.services, &self.vhost);
                let rights =
                    QueueUse::rights_to_control(&services.metadata().read(), services.security(), vhost, queue);
                self.check_all(&rights)?;
            }
        } else {
            self.check_readable(queue)?;
        }
        // It matters only for that queue, and takes a lookup.
        let is_administrator = *queue == metadata::STATE_QUEUE && self.is_administrator();
        Ok(QueueUser { connection: Some(self.id), is_administrator })
    }

    /// Returns whether it is an administrator, or acts for the node itself.
    pub(crate) fn administers(&self) -> bool {
        self.has_all_rights || self.is_administrator()
    }

    fn is_administrator(&self) -> bool {
        self.has_any_tag(&["administrator"])
    }

    /// Returns whether the user may learn of all tenants.
    pub(super) fn monitors(&self) -> bool {
        self.has_any_tag(&["administrator", "monitoring"])
    }

    fn has_any_tag(&self, wanted: &[&str]) -> bool {
        let tags = match &self.external {
            Some(external) => Some(self.services.tags_of(&external.identity)),
            None => self.services.metadata().read().user(self.user_name().as_bytes()).map(|user| user.tags.clone()),
        };
        tags.iter().flatten().any(|tag| wanted.iter().any(|wanted| tag == *wanted))
    }

    /// Does as [`Client::check_readable`] before a subscription is resumed or replaced. Its owner may replace it after losing its topic.
    pub(crate) fn check_resumable(&mut self, queue: &ShortStr) -> Result<(), Failure> {
        self.check_queue(queue, Bindings::OfOthers)
    }

    /// Returns whether it has logged in with a client id of MQTT.
    pub fn has_client_id(&self) -> bool {
        self.client_id.is_some()
    }

    /// Refuses the topics that no permission grants.
    pub(super) fn check_reserved_topic(
        &self,
        access: Access,
        exchange: &ShortStr,
        key: &ShortStr,
    ) -> Result<(), Failure> {
        if access == Access::Read && names::is_temporary_topic(exchange, key) {
            let owner = self
                .services
                .metadata()
                .read()
                .queue(self.vhost.as_bytes(), key.as_bytes())
                .and_then(|queue| queue.owner);
            if owner.is_some_and(|owner| owner != self.id) {
                return Err(Failure::access_refused(format!(
                    "the temporary topic '{key}' belongs to another connection"
                )));
            }
        }
        if access == Access::Write
            && mqtt::is_system_key(key.as_bytes())
            && !self.has_all_rights
            && *exchange == self.services.security().mqtt_exchange
            && !self.is_bridge_state(key)
        {
            return Err(Failure::access_refused(
                "topics below $SYS are reserved for the broker: publish to another topic",
            ));
        }
        Ok(())
    }

    /// Checks several rights. A back end is asked about all of them in one round.
    pub(crate) fn check_all(&mut self, questions: &[Question]) -> Result<(), Failure> {
        for (at, question) in questions.iter().enumerate() {
            let Err(failure) = self.check_one(question) else { continue };
            if let Some(external) = self.external.as_mut().filter(|external| !external.unanswered.is_empty()) {
                external.unanswered = questions[at..].to_vec();
            }
            return Err(failure);
        }
        Ok(())
    }

    /// Returns whether a refusal of one of these questions may not be the back end's decision.
    pub(crate) fn is_undecided(&self, questions: &[Question]) -> bool {
        let Some(external) = &self.external else { return false };
        external.has_expired
            || questions.iter().any(|question| external.identity.is_undecided(self.vhost.as_bytes(), question))
    }

    fn check_one(&mut self, question: &Question) -> Result<(), Failure> {
        match question {
            Question::Resource(access, kind, name) => self.check(*access, *kind, name),
            Question::Topic(access, exchange, key) => self.check_topic(*access, exchange, key),
            Question::Vhost(_) => self.check_vhost_access(&self.vhost.clone()),
        }
    }

    fn topic_right(&mut self, access: Access, exchange: &ShortStr, key: &ShortStr) -> TopicRight {
        for question in [
            Question::resource(access, Kind::Exchange, exchange),
            Question::Topic(access, exchange.clone(), key.clone()),
        ] {
            if self.check_one(&question).is_ok() {
                continue;
            }
            if self.external.as_mut().is_some_and(|external| external.unanswered.pop().is_some()) {
                return TopicRight::NotAsked;
            }
            return if self.is_undecided(&[question]) { TopicRight::Undecided } else { TopicRight::Denied };
        }
        TopicRight::Granted
    }

    /// Any protocol may carry a bridge's state, since links forward it.
    fn is_bridge_state(&self, key: &ShortStr) -> bool {
        mqtt::bridge_of(key.as_bytes())
            .is_some_and(|bridge| self.client_id.as_ref().is_none_or(|id| bridge == id.as_bytes()))
    }
}
