//! The problems of the quotas and queues that a caller may see.

use std::cmp::Reverse;

use api_documents::{Problem, ProblemObject, Problems};
use metadata::{Measure, Quota, Tenant, subscriptions};
use types::QueueId;

use super::LISTED_MAX;
use crate::{
    api::caller::Caller,
    app::App,
    limit_usage::{Level, LimitUsage},
    problems::{Kind, MESSAGES_PARKED, QUEUE_STUCK, QUOTA_FILLS, QUOTA_FULL, SESSION_IDLE},
    words::{counted, size, span},
};

/// A queue with consumers is stuck if its oldest message is older. Unit: seconds.
const HEAD_AGE_MAX_S: u64 = 3600;
/// An MQTT session without a connection is listed if its oldest message is older. Unit: seconds.
const SESSION_AGE_MAX_S: u64 = 7 * 24 * 3600;

pub(super) fn add(app: &App, caller: &Caller, all: &mut Problems) {
    let limits = LimitUsage::in_force(&app.broker, |machine, tenant| match tenant {
        Tenant::Vhost(name) => caller.knows(machine, name.as_bytes()),
        Tenant::User(name) => caller.sees_all() || caller.user.as_ref() == Some(name),
    });
    all.problems.extend(limits.iter().filter_map(of_quota));

    let stuck = app.statistics.queues_older_than(HEAD_AGE_MAX_S, true);
    add_queues(app, caller, all, QUEUE_STUCK, stuck, |age_s| {
        format!("has consumers, but its oldest message is {} old", span(age_s))
    });
    add_queues(app, caller, all, MESSAGES_PARKED, app.statistics.queues_with_parked(), |parked| {
        format!("has {}", counted(parked, "parked message"))
    });
    let mut idle = app.statistics.queues_older_than(SESSION_AGE_MAX_S, false);
    let machine = app.broker.read_metadata();
    idle.retain(|(queue, _)| {
        machine.queue_by_id(*queue).is_some_and(|it| subscriptions::is_session(it.name.as_bytes()))
    });
    drop(machine);
    add_queues(app, caller, all, SESSION_IDLE, idle, |age_s| {
        format!("belongs to an MQTT session that is offline, and its oldest message is {} old", span(age_s))
    });
}

/// Adds a problem for each queue, those with the highest figures first. `what` describes a queue by its figure.
fn add_queues(
    app: &App,
    caller: &Caller,
    all: &mut Problems,
    kind: Kind,
    mut queues: Vec<(QueueId, u64)>,
    what: impl Fn(u64) -> String,
) {
    queues.sort_unstable_by_key(|(queue, figure)| (Reverse(*figure), *queue));
    let machine = app.broker.read_metadata();
    let queues = queues.into_iter().filter_map(|(queue, figure)| Some((machine.queue_by_id(queue)?, figure)));
    let mut known = queues.filter(|(queue, _)| !queue.is_state() && caller.knows(&machine, queue.vhost.as_bytes()));
    all.problems.extend(known.by_ref().take(LISTED_MAX).map(|(queue, figure)| {
        let (vhost, name) = (queue.vhost.to_string(), queue.name.to_string());
        let rest = format!("'{name}' in virtual host '{vhost}' {}.", what(figure));
        if queue.is_history {
            kind.of(ProblemObject::Vhost { name: vhost }, format!("Exchange {rest}"))
        } else {
            kind.of(ProblemObject::Queue { vhost, name }, format!("Queue {rest}"))
        }
    }));
    all.omitted += known.count();
}

/// Returns what a quota does to its tenant, if it holds the clients back until somebody acts.
fn effect(quota: Quota, Level { value, usage }: Level) -> Option<&'static str> {
    match quota.measure() {
        // Publishers are blocked from 99 % on.
        Measure::StoredBytes if value.saturating_sub(usage) > value / 100 => None,
        Measure::StoredBytes if quota.is_per_connection() => Some("at least one of its publishers is blocked"),
        Measure::StoredBytes => Some("its publishers are blocked"),
        Measure::PublishRate | Measure::PublishByteRate => (value == 0).then_some("its publishers are blocked"),
        Measure::DeclareRate => (value == 0).then_some("its declarations are blocked"),
        Measure::ConnectionRate => (value == 0).then_some("its new connections are refused"),
        // A client is told at once which declaration is too many, and can do everything else.
        Measure::Exchanges | Measure::Bindings => None,
    }
}

fn of_quota(limit: &LimitUsage) -> Option<Problem> {
    let level @ Level { value, usage } = limit.level?;
    // The other limits count connections, channels and queues. Being at those is normal, as for a device with one connection.
    let quota = Quota::parse(limit.name.as_bytes())?;
    let effect = effect(quota, level);
    if effect.is_none() && (value == 0 || u128::from(usage) * 5 <= u128::from(value) * 4) {
        return None;
    }
    let (owner, object) = match &limit.tenant {
        Tenant::Vhost(name) => (format!("Virtual host '{name}'"), ProblemObject::Vhost { name: name.to_string() }),
        Tenant::User(name) => (format!("User '{name}'"), ProblemObject::User { name: name.to_string() }),
    };
    let amount = |number: u64| if limit.name.contains("-byte") { size(number) } else { number.to_string() };
    let parts = limit.parts.iter().flatten().filter(|(_, bytes)| *bytes > 0);
    let parts: Vec<String> =
        parts.map(|(part, bytes)| format!("{} {}", part.replace('_', " "), size(*bytes))).collect();
    let parts = if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) };
    let used = format!("{owner} uses {} of its quota {} of {}{parts}", amount(usage), limit.name, amount(value));
    Some(match effect {
        Some(effect) => QUOTA_FULL.of(object, format!("{used}, so {effect}.")),
        None => QUOTA_FILLS.of(object, format!("{used}.")),
    })
}

#[cfg(test)]
mod tests {
    use types::ShortStr;

    use super::*;

    #[test]
    fn a_quota_is_full_when_it_holds_clients_back() {
        for (name, value, usage, expected) in [
            ("max-stored-bytes", 1000, 800, ""),
            ("max-stored-bytes", 1000, 989, "quota_fills"),
            ("max-stored-bytes", 1000, 990, "quota_full"),
            ("max-stored-bytes-per-connection", 1000, 990, "quota_full"),
            ("max-stored-bytes-per-connection", 0, 0, "quota_full"),
            ("max-publish-rate", 10, 10, "quota_fills"),
            ("max-publish-rate", 0, 0, "quota_full"),
            ("max-publish-byte-rate-per-connection", 0, 0, "quota_full"),
            ("max-declare-rate", 0, 0, "quota_full"),
            ("max-connection-rate", 0, 0, "quota_full"),
            ("max-exchanges", 0, 0, ""),
            ("max-connections", 1, 1, ""),
        ] {
            let tenant = Tenant::User(ShortStr::from_static("u"));
            let problem = of_quota(&LimitUsage { tenant, name, level: Some(Level { value, usage }), parts: None });
            assert_eq!(problem.map(|problem| problem.kind).unwrap_or_default(), expected, "{name}: {usage} of {value}");
        }
    }
}
