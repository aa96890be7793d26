//! `Rebind` adds and removes many bindings in one log entry.

use types::Timestamp;

use crate::{Change, Command, Event, Machine, Reply};

pub(crate) fn apply(machine: &mut Machine, changes: &[Command], now: Timestamp) -> (Reply, Vec<Event>) {
    let mut all = Vec::new();
    for change in changes {
        let (reply, events) = machine.apply(change, now);
        all.extend(events);
        // The unbind that follows must not remove a binding whose replacement was refused.
        if matches!(reply, Reply::Refused(_)) {
            return (reply, all);
        }
    }
    (Reply::Done(if all.is_empty() { Change::Unchanged } else { Change::Updated }), all)
}
