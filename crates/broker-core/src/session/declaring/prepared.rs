//! A declaration that was checked, before it is begun: what it declares, and what is there of that.

use metadata::Command;
use types::{FieldTable, FieldValue};

use super::{
    super::{Protocol, Response, shared::Context},
    DeclaringQueue, Place,
    operations::{Declaration, Declared},
};

/// The most that the arguments of a declaration that is begun ahead of its turn may weigh. With the node's limit of how
/// many there are it bounds what they cost. Unit: bytes.
const ARGUMENT_BYTES_MAX: usize = 4096;

/// What is there of what is declared, as far as this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum There<T> {
    /// Nothing.
    Nothing,
    /// Just that.
    Same(T),
    /// Something else of that name: the declaration will probably be refused.
    Differs,
}

/// A declaration that was checked, and what it comes to as far as this node knows.
#[derive(Clone, Debug)]
pub(crate) enum Prepared {
    /// Changes metadata.
    Change {
        /// What is proposed.
        command: Box<Command>,
        /// What the client gets then. `None`: it said no-wait.
        answer: Option<Response>,
        /// Whether it is so already.
        there: There<()>,
    },
    /// Declares a queue.
    Declare {
        /// What.
        declaring: DeclaringQueue,
        /// Where it is, if it is there already.
        there: There<Place>,
    },
}

impl Prepared {
    /// Forgets what was there when it was made: that may not be so any more.
    pub(crate) fn forget_what_was_known(&mut self) {
        match self {
            Prepared::Change { there, .. } => *there = There::Nothing,
            Prepared::Declare { there, .. } => *there = There::Nothing,
        }
    }

    /// Returns whether it will probably be refused.
    pub(crate) fn differs(&self) -> bool {
        match self {
            Prepared::Change { there, .. } => *there == There::Differs,
            Prepared::Declare { there, .. } => *there == There::Differs,
        }
    }

    /// Returns what it has to do with other declarations.
    pub(crate) fn declaration(&self) -> Declaration {
        let (is_unbind, is_exclusive, declared) = match self {
            Prepared::Declare { declaring, .. } => {
                let is_exclusive = declaring.command.as_deref().is_some_and(|command| command.exclusive);
                (false, is_exclusive, Declared::Queue(declaring.name.clone()))
            }
            Prepared::Change { command, .. } => match &**command {
                Command::DeclareExchange(declare) => (false, false, Declared::Exchange(declare.name.clone())),
                Command::Unbind(_) => (true, false, Declared::Nothing),
                _ => (false, false, Declared::Nothing),
            },
        };
        Declaration { is_unbind, is_exclusive, declared }
    }

    /// Returns whether it weighs too much to be begun ahead of its turn.
    pub(crate) fn is_large(&self) -> bool {
        let arguments = match self {
            Prepared::Declare { declaring, .. } => declaring.command.as_deref().map(|command| &command.arguments),
            Prepared::Change { command, .. } => match &**command {
                Command::DeclareExchange(declare) => Some(&declare.arguments),
                Command::Bind(bind) => Some(&bind.arguments),
                Command::Unbind(unbind) => Some(&unbind.arguments),
                _ => None,
            },
        };
        arguments.is_some_and(|arguments| weight(arguments) > ARGUMENT_BYTES_MAX)
    }

    /// Returns whether what is bound gets the history of its exchange: done anew, the binding would be there, and the
    /// history would not come.
    pub(crate) fn brings_history(&self, cx: &Context<'_, impl Protocol>) -> bool {
        let Prepared::Change { command, .. } = self else { return false };
        let Command::Bind(bind) = &**command else { return false };
        let machine = cx.shared.client.services.metadata().read();
        machine.history(bind.vhost.as_bytes(), bind.source.as_bytes()).is_some()
    }
}

/// About what a table occupies; tables and arrays in it are not looked into, but taken for large. Unit: bytes.
fn weight(table: &FieldTable) -> usize {
    let of_value = |value: &FieldValue| match value {
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => bytes.len(),
        FieldValue::Array(_) | FieldValue::Table(_) => ARGUMENT_BYTES_MAX,
        _ => 0,
    };
    table.0.iter().map(|(name, value)| size_of::<FieldValue>() + name.as_bytes().len() + of_value(value)).sum()
}
