//! Draws the streams of a run, from random numbers of their own, so that the rest of a seed's plan stays the same.

use std::time::Duration;

use rand::{RngExt, SeedableRng, rngs::SmallRng};
use types::{FieldTable, FieldValue, ShortStr};

/// Makes these random numbers differ from the others of the same seed.
const STREAMS: u64 = 0x7374_7265_616d_7321;
/// One of so many seeds has streams. It is odd, so that streams meet every other kind of plan.
const ONE_IN: u64 = 5;

/// The streams of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamsPlan {
    /// The retention of each stream.
    pub(crate) retention: [Retention; 2],
    /// The time at which a cluster that begins with the previous data format switches to the newest; `None` if it begins with that.
    pub(crate) switch_at: Option<Duration>,
}

/// The limit by which a stream drops its oldest messages.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Retention {
    Unlimited,
    Size,
    Age,
}

impl StreamsPlan {
    /// Every other seed with streams switches its data format while clients work.
    pub(super) fn draw(seed: u64, work: Duration) -> Option<Self> {
        let mut random = SmallRng::seed_from_u64(seed ^ STREAMS);
        let limit = if random.random_bool(0.7) { Retention::Size } else { Retention::Age };
        let switch_at = Duration::from_secs(1) + work.mul_f64(random.random_range(0.0..0.5));
        seed.is_multiple_of(ONE_IN).then(|| StreamsPlan {
            retention: [Retention::Unlimited, limit],
            switch_at: seed.is_multiple_of(2 * ONE_IN).then_some(switch_at),
        })
    }
}

impl Retention {
    /// Returns the arguments that declare a stream with this limit.
    pub(crate) fn arguments(self) -> FieldTable {
        let mut arguments = FieldTable::default();
        let mut push = |name, value| arguments.push(ShortStr::from_static(name), value);
        push("x-queue-type", FieldValue::LongStr("stream".into()));
        match self {
            Retention::Unlimited => {}
            Retention::Size => {
                push("x-max-length-bytes", FieldValue::I64(6_400));
                push("x-stream-max-segment-size-bytes", FieldValue::I64(640));
            }
            Retention::Age => push("x-max-age", FieldValue::LongStr("2s".into())),
        }
        arguments
    }

    /// Returns how many of its last messages the stream must keep; `None` for all.
    pub(crate) fn retained_min(self) -> Option<u64> {
        match self {
            Retention::Unlimited => None,
            // A message counts less than 64 bytes, and a segment ends at most one batch of 24 behind its size.
            Retention::Size => Some(60),
            // Clocks jump by an hour.
            Retention::Age => Some(0),
        }
    }
}
