//! What callers may do with exchanges and queues: what their permissions allow, as through AMQP. Administrators may do everything.

use auth::{Access, Kind, text};
use broker_core::{AdminError, Broker, QueueUse, QueueUser};
use identity::Question;
use metadata::{STATE_QUEUE, Target, senders};
use types::{FieldTable, FieldValue, QueueId, ShortStr};

use super::caller::Caller;
use crate::{app::App, outcome::Failure};

/// AMQP's reply codes.
const ACCESS_REFUSED: u16 = 403;
const NOT_FOUND: u16 = 404;

impl Caller {
    /// Checks that the caller has a permission on an exchange or queue.
    ///
    /// # Errors
    /// 401 when the caller lacks the permission.
    pub(super) async fn may(
        &self,
        app: &App,
        access: Access,
        kind: Kind,
        (vhost, name): (&ShortStr, &ShortStr),
    ) -> Result<(), Failure> {
        self.may_use(app, access, kind, (vhost, name)).await?;
        let Some(user) = self.limited().filter(|_| access == Access::Read && kind == Kind::Queue) else {
            return Ok(());
        };
        self.may_all(app, vhost, app.broker.subscribed_rights(user, vhost, name).await).await
    }

    /// Returns the id of a queue that the caller may use for this, by the rules that hold over AMQP.
    ///
    /// # Errors
    /// As [`Caller::may`] and [`Caller::find_queue`].
    pub(super) async fn use_queue(
        &self,
        app: &App,
        purpose: QueueUse,
        [vhost, name]: &[ShortStr; 2],
    ) -> Result<QueueId, Failure> {
        self.may(app, purpose.access(), Kind::Queue, (vhost, name)).await?;
        if purpose == QueueUse::Control {
            let rights = QueueUse::rights_to_control(&app.broker.read_metadata(), app.broker.security(), vhost, name);
            self.may_all(app, vhost, rights).await?;
        }
        self.find_queue(app, purpose, vhost, name)
    }

    /// Does the same for a caller whose permissions were checked.
    ///
    /// # Errors
    /// 404 for a missing queue, 400 for one that is exclusive or has the state of MQTT, 401 if it takes an administrator.
    pub(super) fn find_queue(
        &self,
        app: &App,
        purpose: QueueUse,
        vhost: &ShortStr,
        name: &ShortStr,
    ) -> Result<QueueId, Failure> {
        let user = QueueUser { connection: None, is_administrator: self.administrates().is_ok() };
        match purpose.find(&app.broker.read_metadata(), vhost, name, user) {
            Ok(queue) => Ok(queue.id),
            Err(failure) if failure.kind.code() == NOT_FOUND && purpose != QueueUse::Take => Err(Failure::not_found()),
            Err(failure)
                if failure.kind.code() != NOT_FOUND && *name == STATE_QUEUE && purpose != QueueUse::Control =>
            {
                Err(Failure::bad_request("this queue has the state of MQTT: use `quorate ctl mqtt`"))
            }
            Err(failure) => Err(refused(AdminError::Refused { code: failure.kind.code(), text: failure.to_string() })),
        }
    }

    /// Returns the queue in which an exchange holds delayed messages. They are for any queue, so using them takes all rights to
    /// the exchange but that to publish.
    ///
    /// # Errors
    /// 404 for a missing exchange, 400 for one that holds no messages, 401 without those rights.
    pub(super) async fn use_held(&self, app: &App, [vhost, name]: &[ShortStr; 2]) -> Result<QueueId, Failure> {
        self.may(app, Access::Configure, Kind::Exchange, (vhost, name)).await?;
        self.may(app, Access::Read, Kind::Exchange, (vhost, name)).await?;
        self.may_use_topic(app, Access::Read, vhost, name, &broker_core::ALL_TOPICS).await?;
        let machine = app.broker.read_metadata();
        machine.exchange(vhost.as_bytes(), name.as_bytes()).ok_or_else(Failure::not_found)?;
        let why = "only the type x-delayed-message does, from data format 6 on";
        let queue = machine.holding_queue(vhost.as_bytes(), name.as_bytes()).map(|queue| queue.id);
        queue.ok_or_else(|| Failure::bad_request(format!("exchange '{name}' holds no messages: {why}")))
    }

    async fn may_all(&self, app: &App, vhost: &ShortStr, questions: Vec<Question>) -> Result<(), Failure> {
        for question in questions {
            tokio::task::coop::consume_budget().await;
            match question {
                Question::Resource(access, kind, name) => self.may_use(app, access, kind, (vhost, &name)).await?,
                Question::Topic(_, source, key) => self.may_use_topic(app, Access::Read, vhost, &source, &key).await?,
                Question::Vhost(_) => {}
            }
        }
        Ok(())
    }

    async fn may_use(
        &self,
        app: &App,
        access: Access,
        kind: Kind,
        (vhost, name): (&ShortStr, &ShortStr),
    ) -> Result<(), Failure> {
        let Some(user) = self.limited() else { return Ok(()) };
        if let Some(text) = broker_core::events_refusal(vhost, access, kind, name).filter(|_| !self.sees_all()) {
            return Err(Failure::access_refused(text));
        }
        match self.deciding() {
            None => app.broker.check_access(user, vhost, access, (kind, name)),
            Some(identity) if identity.find_out(vhost.as_bytes(), &Question::resource(access, kind, name)).await => {
                Ok(())
            }
            Some(_) => Err(text::access_refused(access, kind, name.as_bytes(), vhost, user)),
        }
        .map_err(Failure::access_refused)
    }

    /// Checks that the caller may declare it with these arguments: messages that go on from it to the exchange that
    /// `argument` names are as good as moved by hand.
    ///
    /// # Errors
    /// As [`Caller::may`].
    pub(super) async fn may_declare(
        &self,
        app: &App,
        kind: Kind,
        named: (&ShortStr, &ShortStr),
        arguments: &FieldTable,
    ) -> Result<(), Failure> {
        self.may(app, Access::Configure, kind, named).await?;
        let (vhost, name) = (named.0.as_bytes(), named.1.as_bytes());
        let (argument, is_there) = match kind {
            Kind::Exchange => ("alternate-exchange", app.broker.read_metadata().exchange(vhost, name).is_some()),
            Kind::Queue => ("x-dead-letter-exchange", app.broker.read_metadata().queue(vhost, name).is_some()),
        };
        if is_there {
            return Ok(());
        }
        let Some(next) = arguments.get(argument).and_then(FieldValue::as_str) else { return Ok(()) };
        // A longer name is refused as such.
        let Ok(next) = ShortStr::copy_from(next) else { return Ok(()) };
        self.may(app, Access::Read, kind, named).await?;
        if kind == Kind::Queue {
            self.may_all(app, named.0, app.broker.defined_rights(named.0, named.1, arguments)).await?;
        }
        if let Some(target) = app.broker.security().dead_letter_target(arguments) {
            self.may(app, Access::Write, Kind::Queue, (named.0, &target)).await?;
        }
        self.may(app, Access::Write, Kind::Exchange, (named.0, &next)).await
    }

    /// Checks that the caller may bind the destination to the source with that routing key, or undo that.
    ///
    /// # Errors
    /// As [`Caller::may`].
    pub(super) async fn may_bind(
        &self,
        app: &App,
        vhost: &ShortStr,
        (source, destination): (&ShortStr, &Target),
        key: &ShortStr,
    ) -> Result<(), Failure> {
        let (kind, name) = match destination {
            Target::Queue(name) => (Kind::Queue, name),
            Target::Exchange(name) => (Kind::Exchange, name),
        };
        self.may(app, Access::Write, kind, (vhost, name)).await?;
        if kind == Kind::Queue {
            self.refuse_subscription(name)?;
        }
        self.may(app, Access::Read, Kind::Exchange, (vhost, source)).await?;
        self.may_use_topic(app, Access::Read, vhost, source, key).await
    }

    /// Checks the caller's topic permission for a routing key or a binding key.
    ///
    /// # Errors
    /// As [`Caller::may`].
    pub(super) async fn may_use_topic(
        &self,
        app: &App,
        access: Access,
        vhost: &ShortStr,
        source: &ShortStr,
        key: &ShortStr,
    ) -> Result<(), Failure> {
        let Some(user) = self.limited() else { return Ok(()) };
        if Broker::is_temporary_topic(source, key) {
            return Err(Failure::access_refused(format!("the temporary topic '{key}' belongs to a connection")));
        }
        let is_topic = app.broker.read_metadata().is_topic_exchange(vhost.as_bytes(), source.as_bytes());
        let question = Question::Topic(access, source.clone(), key.clone());
        let spelling = app.broker.security().external_spelling(user, source);
        let allows = async |identity: &identity::Identity| match identity.allows_as(
            vhost.as_bytes(),
            &question,
            &[],
            spelling,
        ) {
            Some(answer) => answer,
            None => identity.find_out(vhost.as_bytes(), &question).await,
        };
        match self.deciding() {
            None => app.broker.check_topic(user, vhost, access, (source, key)),
            Some(identity) if !is_topic || allows(identity).await => Ok(()),
            Some(_) => Err(text::topic_refused(access, key.as_bytes(), source, vhost, user)),
        }
        .map_err(Failure::access_refused)
    }

    /// Checks that the caller may move messages into a queue: as a publisher to the default exchange may, and past
    /// `require-origin` only as an administrator.
    ///
    /// # Errors
    /// As [`Caller::may`].
    pub(super) async fn may_move_to(&self, app: &App, vhost: &ShortStr, name: &ShortStr) -> Result<(), Failure> {
        self.may(app, Access::Write, Kind::Exchange, (vhost, &ShortStr::EMPTY)).await?;
        self.refuse_subscription(name)?;
        if app.broker.security().checks_default_exchange {
            self.may(app, Access::Write, Kind::Queue, (vhost, name)).await?;
        }
        let machine = app.broker.read_metadata();
        let policies =
            machine.queue(vhost.as_bytes(), name.as_bytes()).and_then(|queue| machine.applied_to_queue(queue));
        policies.and_then(|policies| policies.value(senders::REQUIRED)).map_or(Ok(()), |_| self.administrates())
    }

    fn refuse_subscription(&self, queue: &ShortStr) -> Result<(), Failure> {
        let refusal = self.limited().and_then(|_| broker_core::subscription_refusal(queue));
        refusal.map_or(Ok(()), |text| Err(Failure::access_refused(text)))
    }

    /// Returns the user whose permissions count; `None` for administrators.
    fn limited(&self) -> Option<&ShortStr> {
        self.user.as_ref().filter(|_| self.administrates().is_err())
    }
}

/// Refuses to act on something that is not there.
pub(super) fn missing(what: &str) -> Failure {
    Failure::of(axum::http::StatusCode::NOT_FOUND, "not_found", format!("{what}_not_found"))
}

/// Refuses a change of exchanges, queues or bindings as RabbitMQ does: a 404 names what is missing.
pub(super) fn refused(error: AdminError) -> Failure {
    match error {
        AdminError::Refused { code: NOT_FOUND, text } => {
            Failure::of(axum::http::StatusCode::NOT_FOUND, "not_found", text)
        }
        AdminError::Refused { code: ACCESS_REFUSED, text } => Failure::access_refused(text),
        error => error.into(),
    }
}
