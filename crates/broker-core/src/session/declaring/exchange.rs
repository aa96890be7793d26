//! Declares and deletes exchanges: changes of metadata alone.

use auth::{Access, Kind};
use metadata::{Command, DeclareExchange, DeleteExchange, ExchangeKind, Refusal, Resource};
use types::{FieldTable, FieldValue, ShortStr};

use super::{
    super::{
        Protocol, Response,
        caller::Caller,
        endpoint::Endpoint,
        request::{self, RequestKind},
        shared::Context,
    },
    Declaring, Step,
    prepared::{Prepared, There},
};
use crate::{failure::Failure, names};

impl Declaring {
    /// Declares an exchange.
    pub(crate) fn exchange_declare(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        declare: request::DeclareExchange,
    ) -> Result<(), Failure> {
        if declare.passive {
            check_passively(cx, &names::stripped(&declare.exchange))?;
            endpoint.answer(cx, declare.no_wait, Response::Done(RequestKind::DeclareExchange));
            return Ok(());
        }
        let prepared = prepare_declare(cx, declare)?;
        self.carry_out(cx, endpoint, caller, prepared)
    }

    /// Deletes an exchange. One that is not there counts as deleted.
    pub(crate) fn exchange_delete(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        caller: Caller,
        delete: &request::DeleteExchange,
    ) -> Result<(), Failure> {
        let name = names::stripped(&delete.exchange);
        refuse_default(&name)?;
        if names::is_reserved(&name) {
            return Err(Failure::from_metadata(&Refusal::SystemExchange(Resource::exchange(
                &cx.shared.client.vhost,
                &name,
            ))));
        }
        cx.shared.client.check(Access::Configure, Kind::Exchange, &name)?;
        if name == cx.shared.client.services.security().mqtt_exchange {
            // The subscriptions of all devices go with it.
            cx.shared.client.check_topic(Access::Read, &name, &crate::ALL_TOPICS)?;
        }
        let vhost = cx.shared.client.vhost.clone();
        let is_there =
            cx.shared.client.services.metadata().read().exchange(vhost.as_bytes(), name.as_bytes()).is_some();
        if !is_there && !cx.knows_all {
            return Err(Failure::from_metadata(&Refusal::NotFound(Resource::exchange(&vhost, &name))));
        }
        if !is_there {
            endpoint.answer(cx, delete.no_wait, Response::Done(RequestKind::DeleteExchange));
            return Ok(());
        }
        let command = Command::DeleteExchange(DeleteExchange { vhost, name, if_unused: delete.if_unused });
        let answer = (!delete.no_wait).then_some(Response::Done(RequestKind::DeleteExchange));
        self.propose(cx, endpoint, caller, command, Step::Change { answer });
        Ok(())
    }
}

/// Checks the declaration of an exchange, and looks up what is there of the exchange.
pub(crate) fn prepare_declare(
    cx: &mut Context<'_, impl Protocol>,
    declare: request::DeclareExchange,
) -> Result<Prepared, Failure> {
    let name = names::stripped(&declare.exchange);
    if ExchangeKind::parse(declare.kind.as_bytes()).is_none() {
        return Err(Failure::from_metadata(&Refusal::UnknownExchangeType(declare.kind)));
    }
    refuse_default(&name)?;
    cx.shared.client.check(Access::Configure, Kind::Exchange, &name)?;
    let command = Command::DeclareExchange(DeclareExchange {
        vhost: cx.shared.client.vhost.clone(),
        name: name.clone(),
        kind: declare.kind.compact(),
        durable: declare.durable,
        auto_delete: declare.auto_delete,
        internal: declare.internal,
        arguments: declare.arguments.clone(),
        history: None,
    });
    let there = look_up(cx, &command)?;
    if there != There::Same(()) {
        check_alternate_rights(cx, &name, &declare.arguments)?;
    }
    let answer = (!declare.no_wait).then_some(Response::Done(RequestKind::DeclareExchange));
    Ok(Prepared::Change { command: Box::new(command), answer, there })
}

/// What is there of what a client declares.
fn look_up(cx: &Context<'_, impl Protocol>, command: &Command) -> Result<There<()>, Failure> {
    let machine = cx.shared.client.services.metadata().read();
    let over_quota = || machine.check_creator(&cx.shared.client.creator(), command).err();
    match machine.refusal_now(command).or_else(over_quota) {
        // A node that is cut off may not know yet that what differs is gone: a majority decides.
        Some(Refusal::Inequivalent(_)) => Ok(There::Differs),
        Some(refusal) => Err(Failure::from_metadata(&refusal)),
        None if machine.answer_if_unchanged(command).is_some() => Ok(There::Same(())),
        None => Ok(There::Nothing),
    }
}

/// Refuses to declare, delete or bind the default exchange.
pub(crate) fn refuse_default(name: &ShortStr) -> Result<(), Failure> {
    if name.is_empty() { Err(Failure::from_metadata(&Refusal::DefaultExchange)) } else { Ok(()) }
}

fn check_passively(cx: &mut Context<'_, impl Protocol>, name: &ShortStr) -> Result<(), Failure> {
    refuse_default(name)?;
    cx.shared.client.check_any(Kind::Exchange, name)?;
    let vhost = &cx.shared.client.vhost;
    let machine = cx.shared.client.services.metadata().read();
    match machine.exchange(vhost.as_bytes(), name.as_bytes()) {
        Some(_) => Ok(()),
        None => Err(Failure::from_metadata(&Refusal::NotFound(Resource::exchange(vhost, name)))),
    }
}

/// Who declares an exchange with an alternate must be able to move messages there by hand.
fn check_alternate_rights(
    cx: &mut Context<'_, impl Protocol>,
    name: &ShortStr,
    arguments: &FieldTable,
) -> Result<(), Failure> {
    let Some(FieldValue::LongStr(alternate)) = arguments.get("alternate-exchange") else { return Ok(()) };
    let Ok(alternate) = ShortStr::from_bytes(alternate.clone()) else { return Ok(()) };
    cx.shared.client.check(Access::Read, Kind::Exchange, name)?;
    cx.shared.client.check(Access::Write, Kind::Exchange, &alternate)
}
