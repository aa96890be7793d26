//! `ParkDead` parks dead letters that have nowhere to go, and `TryParked` has them sent again.

use capabilities::Capability;
use types::{QueueId, SeqRange};

use crate::{Machine, Outcome, ParkCause, Reply};

pub(super) fn park(
    machine: &mut Machine,
    queue: QueueId,
    ranges: &[SeqRange],
    cause: ParkCause,
    out: &mut Outcome,
) -> Reply {
    machine.adopt(Capability::Parking, out);
    machine.with_queue(queue, out, |state, _| state.park_dead(ranges, cause));
    Reply::Done
}

pub(super) fn try_again(machine: &mut Machine, queue: QueueId, out: &mut Outcome) -> Reply {
    machine.with_queue(queue, out, |state, _| state.try_parked());
    Reply::Done
}
