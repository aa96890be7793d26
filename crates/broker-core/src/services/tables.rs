//! The node's routing table, kept in step with metadata.

use std::sync::atomic::{AtomicU64, Ordering};

use metadata::{Destination, Event, ExchangeKind, Machine};
use parking_lot::{RwLock, RwLockReadGuard};
use routing::{HopLimit, NewExchange, QueueRef, Table};
use types::ShortStr;

use crate::message::route::routing_kind;

/// The routing table and its version.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    table: RwLock<Table>,
    version: AtomicU64,
}

impl Tables {
    /// Returns a number that grows with every change. What is looked up after reading it is at least as new.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Locks the table, for one look-up.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Table> {
        self.table.read()
    }

    /// Applies changes of metadata.
    pub(crate) fn apply(&self, events: &[Event]) {
        // Links store their progress often, which must not empty the route caches of all publishers.
        if events.iter().all(|event| matches!(event, Event::ParameterChanged { .. } | Event::MoveChanged { .. })) {
            return;
        }
        let mut table = self.table.write();
        for event in events {
            apply_one(&mut table, event);
        }
        self.version.fetch_add(1, Ordering::AcqRel);
    }

    /// Starts anew from the whole of metadata.
    pub(crate) fn rebuild(&self, machine: &Machine) {
        let rebuilt = from_machine(machine);
        let replaced = std::mem::replace(&mut *self.table.write(), rebuilt);
        self.version.fetch_add(1, Ordering::AcqRel);
        // Outside the lock, since it takes long for a large table.
        drop(replaced);
    }
}

fn apply_one(table: &mut Table, event: &Event) {
    match event {
        Event::VhostCreated { vhost } => drop(table.declare_vhost(vhost)),
        Event::VhostDeleted { vhost } => drop(table.delete_vhost(vhost)),
        Event::ExchangeDeclared { vhost, name, kind, alternate, internal, arguments, history } => {
            table.declare_exchange(
                vhost,
                name,
                &NewExchange {
                    kind: routing_kind(kind.routes_as(arguments)),
                    delayed: *kind == ExchangeKind::DelayedMessage,
                    internal: *internal,
                    history: history.map(|(queue, group)| QueueRef { queue, group }),
                    alternate: usable(vhost, name, alternate.clone()),
                    arguments,
                },
            );
            if *kind == ExchangeKind::FederationUpstream {
                table.set_hop_limit(vhost, name, HopLimit::new(arguments));
            }
        }
        Event::ExchangeChanged { vhost, name, alternate } => {
            table.set_alternate(vhost, name, usable(vhost, name, alternate.clone()));
        }
        Event::ExchangeDeleted { vhost, name } => drop(table.delete_exchange(vhost, name)),
        Event::QueueDeclared { vhost, name, queue, group } => drop(table.declare_queue(vhost, name, *queue, *group)),
        Event::QueueDeleted { vhost, name, queue, .. } => drop(table.delete_queue(vhost, name, *queue)),
        Event::Bound(binding) => {
            table.bind(
                &binding.vhost,
                &routing::Binding {
                    source: &binding.source,
                    destination: routing_destination(&binding.destination),
                    routing_key: &binding.routing_key,
                    arguments: &binding.arguments,
                },
            );
        }
        Event::Unbound(binding) => {
            table.unbind(
                &binding.vhost,
                &routing::Binding {
                    source: &binding.source,
                    destination: routing_destination(&binding.destination),
                    routing_key: &binding.routing_key,
                    arguments: &binding.arguments,
                },
            );
        }
        Event::VhostChanged { .. }
        | Event::UserChanged { .. }
        | Event::UserDeleted { .. }
        | Event::PermissionsChanged { .. }
        | Event::TopicPermissionsChanged { .. }
        | Event::PolicyChanged { .. }
        | Event::QueueSettingsChanged { .. }
        | Event::ParameterChanged { .. }
        | Event::GlobalParameterChanged { .. }
        | Event::MoveChanged { .. }
        | Event::ClusterChanged => {}
    }
}

fn from_machine(machine: &Machine) -> Table {
    let mut table = Table::new();
    for vhost in machine.vhosts() {
        let vhost = &vhost.name;
        table.declare_vhost(vhost);
        for exchange in machine.exchanges(vhost.as_bytes()) {
            let history = machine.history(vhost.as_bytes(), exchange.name.as_bytes());
            table.declare_exchange(
                vhost,
                &exchange.name,
                &NewExchange {
                    kind: routing_kind(exchange.kind.routes_as(&exchange.arguments)),
                    delayed: exchange.kind == ExchangeKind::DelayedMessage,
                    internal: exchange.internal,
                    history: history.map(|queue| QueueRef { queue: queue.id, group: queue.group }),
                    alternate: usable(vhost, &exchange.name, machine.effective_exchange(exchange).alternate),
                    arguments: &exchange.arguments,
                },
            );
            if exchange.kind == ExchangeKind::FederationUpstream {
                table.set_hop_limit(vhost, &exchange.name, HopLimit::new(&exchange.arguments));
            }
        }
        for queue in machine.queues_in_vhost(vhost.as_bytes()) {
            table.declare_queue(vhost, &queue.name, queue.id, queue.address());
        }
        for binding in machine.bindings(vhost.as_bytes()) {
            table.bind(
                vhost,
                &routing::Binding {
                    source: binding.source,
                    destination: routing_destination(binding.destination),
                    routing_key: binding.routing_key,
                    arguments: binding.arguments,
                },
            );
        }
    }
    table
}

fn routing_destination(destination: &Destination) -> routing::Destination<'_> {
    match destination {
        Destination::Queue(queue) => routing::Destination::Queue(*queue),
        Destination::Exchange(name) => routing::Destination::Exchange(name),
    }
}

/// Returns an exchange's alternate, unless a policy would divert the events of all tenants by it.
fn usable(vhost: &ShortStr, exchange: &ShortStr, alternate: Option<ShortStr>) -> Option<ShortStr> {
    alternate.filter(|_| !crate::names::is_event_exchange(vhost, exchange))
}
