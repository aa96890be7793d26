//! `SetVhostLimit` sets or clears a limit of a vhost.

use crate::{Change, Event, Machine, Refusal, Reply, SetVhostLimit};

pub(crate) fn apply(machine: &mut Machine, c: &SetVhostLimit, events: &mut Vec<Event>) -> Result<Reply, Refusal> {
    let vhost = machine.vhost_mut(&c.vhost).ok_or_else(|| Refusal::NoSuchVhost(c.vhost.clone()))?;
    let change = change(vhost.limits.replace(c.limit, c.value), c.value);
    if change != Change::Unchanged {
        events.push(Event::VhostChanged { vhost: vhost.name.clone() });
    }
    Ok(Reply::Done(change))
}

pub(super) fn change(before: Option<i64>, value: Option<i64>) -> Change {
    match (before, value) {
        (None, Some(_)) => Change::Created,
        (Some(_), None) => Change::Deleted,
        (Some(before), Some(value)) if before != value => Change::Updated,
        (Some(_), Some(_)) | (None, None) => Change::Unchanged,
    }
}
