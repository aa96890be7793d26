//! Checks what a client may do: by the permissions of an internal user, or by the rights that a back end gives.

use auth::{Access, Kind, Spelling, Variables, text};
use identity::Question;
use types::ShortStr;

use super::{Client, login::User, topic_cache::TopicCache};
use crate::{failure::Failure, names};

/// The state of the tables by which routes were found and checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TablesVersion {
    /// Of the routing tables.
    pub(crate) routes: u64,
    /// Of users and permissions.
    pub(crate) access: u64,
}

impl Client {
    /// Returns whether the client is known to have no use for a stored session: it may neither use the exchange nor read
    /// these queues.
    pub fn lacks_all_rights(&mut self, exchange: &ShortStr, queues: &[ShortStr]) -> bool {
        self.external.is_none()
            && !self.allows(Access::Write, Kind::Exchange, exchange)
            && !self.allows(Access::Read, Kind::Exchange, exchange)
            && !queues.iter().any(|queue| self.allows(Access::Read, Kind::Queue, queue))
    }

    /// Returns whether the client is known to have no right to a queue.
    pub fn lacks_queue(&self, queue: &ShortStr) -> bool {
        [Access::Read, Access::Write, Access::Configure]
            .into_iter()
            .all(|access| self.lacks(access, Kind::Queue, queue))
    }

    /// Returns whether the client is known to have no right to bind a queue to an exchange.
    pub fn lacks_binding(&self, exchange: &ShortStr, queue: &ShortStr) -> bool {
        self.lacks(Access::Read, Kind::Exchange, exchange) || self.lacks(Access::Write, Kind::Queue, queue)
    }

    /// A back end's service is not asked here: see [`Client::learn_rights`].
    fn lacks(&self, access: Access, kind: Kind, name: &ShortStr) -> bool {
        if self.has_all_rights {
            return false;
        }
        if let Some(external) = self.external.as_ref().filter(|external| !external.identity.has_internal_rights()) {
            let question = Question::resource(access, kind, name);
            let learned = || external.learned.iter().flatten().find(|(known, _)| *known == question).map(|it| it.1);
            let known = external.identity.allows(self.vhost.as_bytes(), &question, self.variables().hosts);
            return known.or_else(learned) == Some(false);
        }
        let grants = self.services.grants(&self.user_name(), &self.vhost, self.variables().hosts);
        !grants.is_some_and(|grants| grants.allows(access, kind, name.as_bytes()))
    }

    /// Returns the current version of the tables, which includes changes of this client's own rights.
    pub(crate) fn tables_version(&self) -> TablesVersion {
        TablesVersion {
            routes: self.services.tables().version(),
            access: self.services.access().version() + self.rights_version,
        }
    }

    /// Refuses with 403 unless the user may do that.
    pub(crate) fn check(&mut self, access: Access, kind: Kind, name: &ShortStr) -> Result<(), Failure> {
        if self.allows(access, kind, name) {
            return self.check_events(access, kind, name);
        }
        let text = text::access_refused(access, kind, name.as_bytes(), &self.vhost, &self.user_name());
        let has_expired = self.external.as_ref().is_some_and(|external| external.has_expired);
        Err(Failure::access_refused(if has_expired { text + ": the token has expired" } else { text }))
    }

    fn check_events(&self, access: Access, kind: Kind, name: &ShortStr) -> Result<(), Failure> {
        match names::events_refusal(&self.vhost, access, kind, name) {
            Some(text) if !self.has_all_rights && !self.monitors() => Err(Failure::access_refused(text)),
            Some(_) | None => Ok(()),
        }
    }

    /// Refuses with 403 unless the user may do anything with it.
    pub(crate) fn check_any(&mut self, kind: Kind, name: &ShortStr) -> Result<(), Failure> {
        if self.allows(Access::Write, kind, name) || self.allows(Access::Read, kind, name) {
            return Ok(());
        }
        self.check(Access::Configure, kind, name)
    }

    /// Refuses with 403 unless the user may use that routing key with that topic exchange.
    pub(crate) fn check_topic(&mut self, access: Access, exchange: &ShortStr, key: &ShortStr) -> Result<(), Failure> {
        self.check_reserved_topic(access, exchange, key)?;
        let answer = self.backend_allows(None, || Question::Topic(access, exchange.clone(), key.clone()));
        if answer.unwrap_or_else(|| self.allows_topic(access, exchange, key)) {
            return Ok(());
        }
        let text = text::topic_refused(access, key.as_bytes(), exchange, &self.vhost, &self.user_name());
        Err(Failure::access_refused(text))
    }

    /// Refuses with 530 unless the user may enter the virtual host.
    pub(super) fn check_vhost_access(&mut self, vhost: &ShortStr) -> Result<(), Failure> {
        let (user, from) = (self.user_name(), self.peer.ip());
        let is_allowed = self.backend_allows(Some(vhost), || Question::Vhost(from)).unwrap_or_else(|| {
            self.services.metadata().read().permissions(user.as_bytes(), vhost.as_bytes()).is_some()
        });
        if is_allowed { Ok(()) } else { Err(Failure::not_allowed(text::vhost_refused(vhost, &user))) }
    }

    /// Refuses with 406 a message that says it comes from another user, unless the user may say so.
    pub(crate) fn check_user_id(&self, user_id: &ShortStr) -> Result<(), Failure> {
        match &self.user {
            Some(User { name, is_impersonator: false }) if user_id != name => Err(Failure::of_user_id(user_id, name)),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns a name for a queue that the server names. A back end that is asked about it is asked about the same
    /// name until [`Client::name_is_used`].
    pub(crate) fn draw_name(&mut self) -> ShortStr {
        let draw = || names::generate("amq.gen");
        self.external.as_mut().map_or_else(draw, |external| external.drawn_name.get_or_insert_with(draw).clone())
    }

    /// Notes that a queue gets the name that was drawn.
    pub(crate) fn name_is_used(&mut self) {
        self.external.iter_mut().for_each(|external| external.drawn_name = None);
    }

    /// Begins or ends checks of things that were allowed before, and cannot wait for a back end.
    pub(crate) fn set_rechecking(&mut self, is_rechecking: bool) {
        self.external.iter_mut().for_each(|external| external.is_rechecking = is_rechecking);
        self.ask_doubts();
    }

    /// Forgets what the user may do, and the routes that were allowed, to look them up anew.
    pub(crate) fn forget_grants(&mut self) {
        self.grants = None;
        self.topic_cache = None;
        self.rights_version += 1;
    }

    /// Returns the values of the variables in patterns.
    pub(crate) fn variables(&self) -> Variables<'_> {
        Variables {
            username: self.user.as_ref().map_or(&[], |user| user.name.as_bytes()),
            vhost: self.vhost.as_bytes(),
            hosts: self.certified.as_ref().map_or(&[], |certified| &certified.hosts),
        }
    }

    fn allows(&mut self, access: Access, kind: Kind, name: &ShortStr) -> bool {
        if let Some(is_allowed) = self.backend_allows(None, || Question::resource(access, kind, name)) {
            return is_allowed;
        }
        let version = self.services.access().version();
        if self.grants.as_ref().is_none_or(|(at, _)| *at != version) {
            self.grants = Some((version, self.services.grants(&self.user_name(), &self.vhost, self.variables().hosts)));
        }
        let grants = self.grants.as_ref().and_then(|(_, grants)| grants.as_ref());
        grants.is_some_and(|grants| grants.allows(access, kind, name.as_bytes()))
    }

    fn allows_topic(&mut self, access: Access, exchange: &ShortStr, key: &ShortStr) -> bool {
        let version = self.services.access().version();
        self.topic_cache.take_if(|cache| cache.version != version);
        if let Some(answer) = self.topic_cache.as_ref().and_then(|cache| cache.get(access, exchange, key)) {
            return answer;
        }
        let client_id = self.client_id.as_ref().map(ShortStr::as_bytes);
        let Some(pattern) = self.services.topic_pattern(&self.variables(), client_id, access, exchange) else {
            return true;
        };
        let cache = self.topic_cache.get_or_insert_with(|| Box::new(TopicCache::new(version)));
        cache.decide(access, exchange, key, pattern)
    }

    /// Returns the back end's answer for that virtual host, or the open one; `None`: internal permissions decide. An
    /// answer that is not known yet is no, and the question is noted for the caller who tries again.
    fn backend_allows(&mut self, vhost: Option<&ShortStr>, question: impl FnOnce() -> Question) -> Option<bool> {
        if self.has_all_rights {
            return Some(true);
        }
        let external = self.external.as_mut()?;
        if external.has_expired || external.identity.has_internal_rights() {
            return external.has_expired.then_some(false);
        }
        let (question, hosts) = (question(), self.certified.as_ref().map_or(&[][..], |certified| &certified.hosts));
        let spelling = match &question {
            _ if self.client_id.is_some() => Spelling::Level,
            Question::Topic(_, exchange, _) => {
                self.services.security().external_spelling(&external.identity.name, exchange)
            }
            _ => Spelling::Literal,
        };
        let vhost = vhost.unwrap_or(&self.vhost).as_bytes();
        let answer = external.identity.allows_as(vhost, &question, hosts, spelling);
        match answer {
            None if external.is_rechecking => external.doubts.push(question),
            None => external.unanswered = vec![question],
            Some(false) if external.is_rechecking => return Some(external.identity.is_undecided(vhost, &question)),
            Some(_) => {}
        }
        Some(answer.unwrap_or(external.is_rechecking))
    }
}
