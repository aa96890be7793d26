//! Bindings: from an exchange to a queue or to another exchange.

use bytes::Bytes;
use types::{FieldTable, QueueId, ShortStr};

/// The queue or exchange that a binding leads to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// The queue with that id.
    Queue(QueueId),
    /// The exchange of that name, in the same vhost.
    Exchange(ShortStr),
}

/// A binding, which leads messages from an exchange to a queue or to another exchange.
#[derive(Clone, Debug, PartialEq)]
pub struct Binding {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange that the binding starts from.
    pub source: ShortStr,
    /// The queue or exchange that the binding leads to.
    pub destination: Destination,
    /// The binding's routing key.
    pub routing_key: ShortStr,
    /// The binding's arguments, as the client gave them.
    pub arguments: FieldTable,
}

/// A binding, borrowed from the machine. Its vhost is the one that was asked for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BindingRef<'a> {
    /// Name of the exchange that the binding starts from.
    pub source: &'a ShortStr,
    /// The queue or exchange that the binding leads to.
    pub destination: &'a Destination,
    /// The binding's routing key.
    pub routing_key: &'a ShortStr,
    /// The binding's arguments, as the client gave them.
    pub arguments: &'a FieldTable,
}

impl BindingRef<'_> {
    /// Returns a copy of the binding that does not borrow from the machine.
    pub fn to_binding(self, vhost: &ShortStr) -> Binding {
        Binding {
            vhost: vhost.clone(),
            source: self.source.clone(),
            destination: self.destination.clone(),
            routing_key: self.routing_key.clone(),
            arguments: self.arguments.clone(),
        }
    }
}

/// What identifies a binding in its vhost. Ordered by source, so that the bindings that start from an exchange are
/// neighbours.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BindingKey {
    pub(crate) source: ShortStr,
    pub(crate) destination: Destination,
    pub(crate) routing_key: ShortStr,
    /// The arguments as canonical bytes, in which their order makes no difference.
    pub(crate) arguments: Bytes,
}

impl BindingKey {
    /// Returns the key before all others between a source and a destination.
    pub(crate) fn first(source: ShortStr, destination: Destination) -> Self {
        BindingKey { source, destination, routing_key: ShortStr::EMPTY, arguments: Bytes::new() }
    }
}

/// A position among the bindings that lead to one destination. It stays valid when bindings change.
#[derive(Clone, Debug)]
pub struct BindingCursor(pub(crate) BindingKey);

impl BindingCursor {
    /// Returns the position before all bindings to a destination.
    pub fn first(destination: Destination) -> Self {
        BindingCursor(BindingKey::first(ShortStr::EMPTY, destination))
    }

    /// Returns the position of a binding.
    pub fn at(binding: &Binding) -> Self {
        BindingCursor(binding.key())
    }
}
