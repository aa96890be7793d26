//! Changes of metadata, as events. Who made a change is not known here: RabbitMQ's word for that is `unknown`.

use metadata::{Binding, Destination, Event, Machine};
use types::{ShortStr, Timestamp};

use super::{Events, Fields, Known};
use crate::services::Services;

impl Events {
    /// Tells of changes, if this node is the one that does. The machine is in the state after them.
    pub(crate) fn tell_changes(&self, services: &Services, machine: &Machine, events: &[Event]) {
        let Some(backend) = services.attached() else { return };
        let is_teller = backend.groups.shards().first().is_some_and(|first| backend.groups.is_leader(*first));
        for event in events {
            if let Event::UserChanged { user } = event {
                self.user_changed(services, machine, user, is_teller);
            } else if let Event::UserDeleted { user } = event {
                self.users.lock().remove(user);
            }
            if is_teller {
                tell_change(services, machine, event);
            }
        }
    }

    fn user_changed(&self, services: &Services, machine: &Machine, name: &ShortStr, is_teller: bool) {
        let Some(user) = machine.user(name.as_bytes()) else { return };
        let now = Known::of(user);
        let before = self.users.lock().insert(name.clone(), now.clone());
        if !is_teller {
            return;
        }
        let Some(before) = before else {
            services.tell("user.created", named(name));
            return;
        };
        match (&before.password, &now.password) {
            (Some(_), None) => services.tell("user.password.cleared", named(name)),
            (old, new) if old != new => services.tell("user.password.changed", named(name)),
            _ => {}
        }
        if before.tags != now.tags {
            services.tell("user.tags.set", |fields| {
                named(name)(fields);
                let tags: Vec<String> = now.tags.iter().map(ShortStr::to_string).collect();
                fields.string("tags", &tags.join(","));
            });
        }
    }
}

fn tell_change(services: &Services, machine: &Machine, event: &Event) {
    match event {
        Event::VhostCreated { vhost } => services.tell("vhost.created", named(vhost)),
        Event::VhostDeleted { vhost } => services.tell("vhost.deleted", named(vhost)),
        Event::UserDeleted { user } => services.tell("user.deleted", named(user)),
        Event::PermissionsChanged { user, vhost } => tell_permissions(services, machine, user, vhost),
        Event::TopicPermissionsChanged { user, vhost } => {
            services.tell("topic.permission.created", in_vhost("user", user, vhost));
        }
        Event::ExchangeDeclared { vhost, name, .. } => services.tell("exchange.created", |fields| {
            in_vhost("name", name, vhost)(fields);
            if let Some(exchange) = machine.exchange(vhost.as_bytes(), name.as_bytes()) {
                fields.string("type", exchange.kind.as_str());
                fields.flag("durable", exchange.durable);
                fields.flag("auto_delete", exchange.auto_delete);
                fields.flag("internal", exchange.internal);
                fields.table("arguments", exchange.arguments.clone());
            }
        }),
        Event::ExchangeDeleted { vhost, name } => services.tell("exchange.deleted", in_vhost("name", name, vhost)),
        Event::QueueDeclared { vhost, name, queue, .. } => services.tell("queue.created", |fields| {
            in_vhost("name", name, vhost)(fields);
            if let Some(queue) = machine.queue_by_id(*queue) {
                fields.flag("durable", queue.durable);
                fields.flag("auto_delete", queue.auto_delete);
                fields.flag("exclusive", queue.owner.is_some());
                fields.table("arguments", queue.arguments.clone());
                fields.string("type", &format!("rabbit_{}_queue", queue.type_name()));
            }
        }),
        Event::QueueDeleted { vhost, name, .. } => services.tell("queue.deleted", in_vhost("name", name, vhost)),
        Event::Bound(binding) => services.tell("binding.created", bound(machine, binding)),
        Event::Unbound(binding) => services.tell("binding.deleted", bound(machine, binding)),
        Event::PolicyChanged { vhost, name, operator } => tell_policy(services, machine, vhost, name, *operator),
        Event::ParameterChanged { component, .. } if metadata::senders::is_hidden(component) => {}
        Event::ParameterChanged { vhost, component, name } => services.tell("parameter.set", |fields| {
            in_vhost("name", name, vhost)(fields);
            fields.text("component", component);
        }),
        Event::UserChanged { .. }
        | Event::VhostChanged { .. }
        | Event::ExchangeChanged { .. }
        | Event::QueueSettingsChanged { .. }
        | Event::GlobalParameterChanged { .. }
        | Event::MoveChanged { .. }
        | Event::ClusterChanged => {}
    }
}

fn tell_permissions(services: &Services, machine: &Machine, user: &ShortStr, vhost: &ShortStr) {
    let Some(permissions) = machine.permissions(user.as_bytes(), vhost.as_bytes()) else {
        services.tell("permission.deleted", in_vhost("user", user, vhost));
        return;
    };
    services.tell("permission.created", |fields| {
        in_vhost("user", user, vhost)(fields);
        fields.string("configure", &permissions.configure);
        fields.string("write", &permissions.write);
        fields.string("read", &permissions.read);
    });
}

fn tell_policy(services: &Services, machine: &Machine, vhost: &ShortStr, name: &ShortStr, operator: bool) {
    let Some(policy) = machine.policy(vhost.as_bytes(), name.as_bytes(), operator) else {
        services.tell("policy.cleared", in_vhost("name", name, vhost));
        return;
    };
    services.tell("policy.set", |fields| {
        in_vhost("name", name, vhost)(fields);
        fields.string("pattern", policy.pattern.text());
        fields.string("apply-to", policy.apply_to.as_str());
        fields.number("priority", policy.priority);
        fields.table("definition", policy.definition.clone());
    });
}

/// Tells that the node's alarm was raised or cleared.
pub(crate) fn tell_alarm(services: &Services, reason: Option<&ShortStr>) {
    let event = if reason.is_some() { "alarm.set" } else { "alarm.cleared" };
    services.tell(event, |fields| {
        if let Some(reason) = reason {
            fields.text("reason", reason);
        }
        fields.text("node", &services.config().node_name);
    });
}

/// Returns a time as headers have it.
pub(crate) fn milliseconds(at: Timestamp) -> i64 {
    i64::try_from(at.0).unwrap_or(i64::MAX)
}

fn named(name: &ShortStr) -> impl FnOnce(&mut Fields) {
    move |fields| {
        fields.text("name", name);
        fields.string("user_who_performed_action", "unknown");
    }
}

fn in_vhost(what: &'static str, name: &ShortStr, vhost: &ShortStr) -> impl FnOnce(&mut Fields) {
    move |fields| {
        fields.text(what, name);
        fields.text("vhost", vhost);
        fields.string("user_who_performed_action", "unknown");
    }
}

fn bound(machine: &Machine, binding: &Binding) -> impl FnOnce(&mut Fields) {
    move |fields| {
        fields.text("source_name", &binding.source);
        fields.string("source_kind", "exchange");
        match &binding.destination {
            Destination::Queue(queue) => {
                let name = machine.queue_by_id(*queue).map(|queue| queue.name.clone()).unwrap_or_default();
                fields.text("destination_name", &name);
                fields.string("destination_kind", "queue");
            }
            Destination::Exchange(name) => {
                fields.text("destination_name", name);
                fields.string("destination_kind", "exchange");
            }
        }
        fields.text("routing_key", &binding.routing_key);
        fields.table("arguments", binding.arguments.clone());
        fields.text("vhost", &binding.vhost);
        fields.string("user_who_performed_action", "unknown");
    }
}
