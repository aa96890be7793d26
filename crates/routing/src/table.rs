//! The routing table of all virtual hosts, and the calls that change it.

use std::collections::BTreeMap;

use types::{FieldTable, GroupId, QueueId, ShortStr};

use crate::{
    exchange::{Exchange, ExchangeKind, NewExchange},
    hops::HopLimit,
    targets::{QueueRef, Target},
};

/// The exchanges, bindings and queue names of all virtual hosts.
///
/// The owner tells the table of each change, in order. The table checks only that the exchanges and queues of a binding
/// were declared before. Bindings should be removed before the exchange or queue that they belong to. Those that are
/// left are removed with it, which takes time in the number of all bindings of the virtual host.
///
/// Each call that changes the table returns whether there was anything to change.
#[derive(Clone, Debug, Default)]
pub struct Table {
    version: u64,
    vhosts: BTreeMap<ShortStr, Vhost>,
    queues: BTreeMap<QueueId, Place>,
}

#[derive(Clone, Copy, Debug)]
struct Place {
    group: GroupId,
    /// How many bindings lead to the queue.
    inbound: usize,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Vhost {
    exchanges: BTreeMap<ShortStr, Exchange>,
    /// All queues by name, which is how the default exchange finds them.
    queues: BTreeMap<ShortStr, QueueRef>,
}

/// The queue or exchange that a binding leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination<'a> {
    /// A queue.
    Queue(QueueId),
    /// An exchange of the same virtual host.
    Exchange(&'a ShortStr),
}

/// A binding: the rule by which an exchange sends messages to a queue or to another exchange.
#[derive(Clone, Copy, Debug)]
pub struct Binding<'a> {
    /// Name of the exchange that the messages come from.
    pub source: &'a ShortStr,
    /// The queue or exchange that the messages go to.
    pub destination: Destination<'a>,
    /// The binding key.
    pub routing_key: &'a ShortStr,
    /// The binding's arguments, which matter to headers exchanges.
    pub arguments: &'a FieldTable,
}

/// What a publisher has to know of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExchangeInfo {
    /// How the exchange chooses destinations.
    pub kind: ExchangeKind,
    /// Whether the exchange is internal, so that clients may not publish to it.
    pub internal: bool,
    /// Whether the exchange is an `x-delayed-message` exchange, at which messages may have to wait before they are
    /// routed on.
    pub delayed: bool,
}

impl Table {
    /// Returns a table without virtual hosts.
    pub fn new() -> Self {
        Table::default()
    }

    /// The version of the table, which grows with each change. While it is the same, what was looked up before is still
    /// true.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns what a publisher has to know of an exchange, if there is one with this name. The default exchange, whose
    /// name is empty, is in every virtual host.
    pub fn exchange(&self, vhost: &[u8], name: &[u8]) -> Option<ExchangeInfo> {
        let vhost = self.vhosts.get(vhost)?;
        if name.is_empty() {
            return Some(ExchangeInfo::DEFAULT);
        }
        vhost.exchanges.get(name).map(Exchange::info)
    }

    /// Returns the queue with this name, if there is one.
    pub fn queue(&self, vhost: &[u8], name: &[u8]) -> Option<QueueRef> {
        self.vhosts.get(vhost)?.queues.get(name).copied()
    }

    /// Returns the group that a queue is in, if the table has the queue.
    pub fn group(&self, queue: QueueId) -> Option<GroupId> {
        self.queues.get(&queue).map(|place| place.group)
    }

    /// Adds a virtual host.
    pub fn declare_vhost(&mut self, vhost: &ShortStr) -> bool {
        self.version += 1;
        if self.vhosts.contains_key(vhost) {
            return false;
        }
        self.vhosts.insert(vhost.compact(), Vhost::default());
        true
    }

    /// Removes a virtual host, with what is left in it.
    pub fn delete_vhost(&mut self, vhost: &ShortStr) -> bool {
        self.version += 1;
        let Some(gone) = self.vhosts.remove(vhost) else { return false };
        for queue in gone.queues.values() {
            self.queues.remove(&queue.queue);
        }
        true
    }

    /// Adds an exchange. If there is one with this name already, it stays as it is.
    pub fn declare_exchange(&mut self, vhost: &ShortStr, name: &ShortStr, new: &NewExchange<'_>) -> bool {
        self.version += 1;
        let Some(vhost) = self.vhosts.get_mut(vhost) else { return false };
        if vhost.exchanges.contains_key(name) {
            return false;
        }
        vhost.exchanges.insert(name.compact(), Exchange::new(new));
        true
    }

    /// Gives an exchange another alternate exchange, or none.
    pub fn set_alternate(&mut self, vhost: &ShortStr, name: &ShortStr, alternate: Option<ShortStr>) -> bool {
        self.version += 1;
        let Some(vhost) = self.vhosts.get_mut(vhost) else { return false };
        let Some(exchange) = vhost.exchanges.get_mut(name) else { return false };
        exchange.alternate = alternate.map(|name| name.compact());
        true
    }

    /// Makes an exchange drop the messages that exceed a limit. Returns whether the exchange exists.
    pub fn set_hop_limit(&mut self, vhost: &ShortStr, name: &ShortStr, limit: HopLimit) -> bool {
        self.version += 1;
        let Some(exchange) = self.vhosts.get_mut(vhost).and_then(|vhost| vhost.exchanges.get_mut(name)) else {
            return false;
        };
        exchange.hop_limit = Some(Box::new(limit));
        true
    }

    /// Removes an exchange, with the bindings that start from it or lead to it.
    pub fn delete_exchange(&mut self, vhost: &ShortStr, name: &ShortStr) -> bool {
        self.version += 1;
        let Some(there) = self.vhosts.get_mut(vhost) else { return false };
        let Some(gone) = there.exchanges.remove(name) else { return false };
        if gone.inbound > 0 {
            there.forget(&Target::Exchange(name.clone()));
        }
        for target in gone.targets() {
            if let Some(inbound) = self.inbound(vhost, &target) {
                *inbound -= 1;
            }
        }
        true
    }

    /// Adds a queue. If there is one with this name already, it stays as it is.
    pub fn declare_queue(&mut self, vhost: &ShortStr, name: &ShortStr, queue: QueueId, group: GroupId) -> bool {
        self.version += 1;
        let Some(vhost) = self.vhosts.get_mut(vhost) else { return false };
        if vhost.queues.contains_key(name) {
            return false;
        }
        vhost.queues.insert(name.compact(), QueueRef { queue, group });
        self.queues.insert(queue, Place { group, inbound: 0 });
        true
    }

    /// Removes a queue, with the bindings that lead to it. Does nothing when another queue has the name.
    pub fn delete_queue(&mut self, vhost: &ShortStr, name: &ShortStr, queue: QueueId) -> bool {
        self.version += 1;
        let Some(vhost) = self.vhosts.get_mut(vhost) else { return false };
        if vhost.queues.get(name).is_none_or(|there| there.queue != queue) {
            return false;
        }
        vhost.queues.remove(name);
        if let Some(place) = self.queues.remove(&queue)
            && place.inbound > 0
        {
            vhost.forget(&Target::Queue(QueueRef { queue, group: place.group }));
        }
        true
    }

    /// Adds a binding. The table does not notice repeats, so the caller has to add each binding only once.
    pub fn bind(&mut self, vhost: &ShortStr, binding: &Binding<'_>) -> bool {
        self.version += 1;
        let Some(target) = self.look_up(binding.destination) else { return false };
        if !self.vhosts.get(vhost).is_some_and(|vhost| vhost.exchanges.contains_key(binding.source)) {
            return false;
        }
        let Some(inbound) = self.inbound(vhost, &target) else { return false };
        *inbound += 1;
        let exchange = self.source(vhost, binding.source).expect("it was there");
        exchange.bind(&binding.routing_key.compact(), binding.arguments, &target);
        true
    }

    /// Removes a binding.
    pub fn unbind(&mut self, vhost: &ShortStr, binding: &Binding<'_>) -> bool {
        self.version += 1;
        let Some(target) = self.look_up(binding.destination) else { return false };
        let Some(exchange) = self.source(vhost, binding.source) else { return false };
        if !exchange.unbind(binding.routing_key, binding.arguments, &target) {
            return false;
        }
        if let Some(inbound) = self.inbound(vhost, &target) {
            *inbound -= 1;
        }
        true
    }

    /// Returns the counter of the bindings that lead to `target`.
    fn inbound(&mut self, vhost: &ShortStr, target: &Target) -> Option<&mut usize> {
        match target {
            Target::Queue(queue) => self.queues.get_mut(&queue.queue).map(|place| &mut place.inbound),
            Target::Exchange(name) => self.source(vhost, name).map(|exchange| &mut exchange.inbound),
        }
    }

    pub(crate) fn vhost(&self, name: &[u8]) -> Option<&Vhost> {
        self.vhosts.get(name)
    }

    fn source(&mut self, vhost: &ShortStr, name: &ShortStr) -> Option<&mut Exchange> {
        self.vhosts.get_mut(vhost)?.exchanges.get_mut(name)
    }

    fn look_up(&self, destination: Destination<'_>) -> Option<Target> {
        match destination {
            Destination::Queue(queue) => self.group(queue).map(|group| Target::Queue(QueueRef { queue, group })),
            Destination::Exchange(name) => Some(Target::Exchange(name.compact())),
        }
    }
}

impl Vhost {
    /// Removes all bindings that lead to `target`.
    fn forget(&mut self, target: &Target) {
        for exchange in self.exchanges.values_mut() {
            exchange.forget(target);
        }
    }

    pub(crate) fn exchange(&self, name: &[u8]) -> Option<&Exchange> {
        self.exchanges.get(name)
    }

    pub(crate) fn queue(&self, name: &[u8]) -> Option<QueueRef> {
        self.queues.get(name).copied()
    }
}
