//! Converts quotas, and the creators of the objects that count against them.

use metadata::{Command, Created, Creator, Quota, Quotas, Record};

use super::{
    command,
    names::{connection_from_wire, connection_to_wire, name},
    record,
};
use crate::generated::metadata::{self as wire, attributed, command::Command as W, created};

pub(super) fn to_wire(quotas: &Quotas) -> Vec<wire::Quota> {
    quotas.iter().map(|(quota, value)| wire::Quota { name: quota.as_str().to_owned(), value }).collect()
}

pub(super) fn from_wire(list: &[wire::Quota]) -> Option<Quotas> {
    let mut quotas = Quotas::default();
    for one in list {
        quotas.replace(Quota::parse(one.name.as_bytes())?, Some(one.value));
    }
    Some(quotas)
}

/// A command that no quota counts is written without its creator.
pub(super) fn attributed_to_wire(creator: &Creator, inner: &Command) -> W {
    let command = match command::to_wire(inner) {
        W::DeclareExchange(declare) => attributed::Command::DeclareExchange(declare),
        W::Bind(bind) => attributed::Command::Bind(bind),
        other => return other,
    };
    W::Attributed(wire::Attributed { creator: Some(creator_to_wire(creator)), command: Some(command) })
}

pub(super) fn attributed_from_wire(attributed: wire::Attributed) -> Option<Command> {
    let inner = match attributed.command? {
        attributed::Command::DeclareExchange(declare) => W::DeclareExchange(declare),
        attributed::Command::Bind(bind) => W::Bind(bind),
    };
    Some(Command::Attributed(creator_from_wire(attributed.creator?)?, Box::new(command::from_wire(inner).ok()?)))
}

pub(super) fn created_to_wire(object: &Created, creator: &Creator) -> wire::Created {
    let object = match object {
        Created::Exchange { vhost, name } => {
            created::Object::Exchange(created::ExchangeName { vhost: vhost.bytes(), name: name.bytes() })
        }
        Created::Binding(binding) => created::Object::Binding(record::binding_to_wire(binding)),
    };
    wire::Created { creator: Some(creator_to_wire(creator)), object: Some(object) }
}

pub(super) fn created_from_wire(created: wire::Created) -> Option<Record> {
    let object = match created.object? {
        created::Object::Exchange(exchange) => {
            Created::Exchange { vhost: name(exchange.vhost)?, name: name(exchange.name)? }
        }
        created::Object::Binding(binding) => Created::Binding(record::binding_from_wire(binding)?),
    };
    Some(Record::Creator(object, creator_from_wire(created.creator?)?))
}

fn creator_to_wire(creator: &Creator) -> wire::Creator {
    wire::Creator { user: creator.user.bytes(), connection: creator.connection.map(connection_to_wire) }
}

fn creator_from_wire(creator: wire::Creator) -> Option<Creator> {
    Some(Creator { user: name(creator.user)?, connection: creator.connection.map(connection_from_wire) })
}
