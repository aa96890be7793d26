//! The problems of the quotas and queues that a caller may see.

use std::cmp::Reverse;

use api_documents::{Problem, ProblemObject, Problems};
use metadata::Tenant;

use super::LISTED_MAX;
use crate::{
    api::caller::Caller,
    app::App,
    limit_usage::{Level, LimitUsage},
    problems::{QUEUE_STUCK, QUOTA_FILLS, QUOTA_FULL},
    words::{size, span},
};

/// A queue with consumers is stuck if its oldest message is older. Unit: seconds.
const HEAD_AGE_MAX_S: u64 = 3600;

pub(super) fn add(app: &App, caller: &Caller, all: &mut Problems) {
    let limits = LimitUsage::in_force(&app.broker, |machine, tenant| match tenant {
        Tenant::Vhost(name) => caller.knows(machine, name.as_bytes()),
        Tenant::User(name) => caller.sees_all() || caller.user.as_ref() == Some(name),
    });
    all.problems.extend(limits.iter().filter_map(|limit| of_quota(app, limit)));

    let mut stuck = app.statistics.queues_older_than(HEAD_AGE_MAX_S);
    stuck.sort_unstable_by_key(|(queue, age_s)| (Reverse(*age_s), *queue));
    let machine = app.broker.read_metadata();
    let queues = stuck.into_iter().filter_map(|(queue, age_s)| Some((machine.queue_by_id(queue)?, age_s)));
    let mut known = queues.filter(|(queue, _)| !queue.is_state() && caller.knows(&machine, queue.vhost.as_bytes()));
    all.problems.extend(known.by_ref().take(LISTED_MAX).map(|(queue, age_s)| {
        let (vhost, name, age) = (queue.vhost.to_string(), queue.name.to_string(), span(age_s));
        let cause =
            format!("Queue '{name}' in virtual host '{vhost}' has consumers, but its oldest message is {age} old.");
        QUEUE_STUCK.of(ProblemObject::Queue { vhost, name }, cause)
    }));
    all.omitted += known.count();
}

fn of_quota(app: &App, limit: &LimitUsage) -> Option<Problem> {
    let Level { value, usage } = limit.level?;
    let is_full = limit.parts.is_some() && app.broker.is_quota_full(&limit.tenant);
    // Being at one of these limits is normal, as for a device with its one connection.
    let is_count = matches!(limit.name, "max-connections" | "max-channels" | "max-queues");
    if !is_full && (is_count || value == 0 || u128::from(usage) * 5 <= u128::from(value) * 4) {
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
    Some(if is_full {
        QUOTA_FULL.of(object, format!("{used}, so its publishers are blocked."))
    } else {
        QUOTA_FILLS.of(object, format!("{used}."))
    })
}
