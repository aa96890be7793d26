//! The moving average of a queue's messages in and out, over about half a minute.

use broker_core::statistics::Count;

use super::tracked::Tracked;

/// The newest sample has a weight of one in so many.
const SAMPLES: u64 = 6;

const COUNTED: [Count; 5] = [Count::Publish, Count::Deliver, Count::DeliverNoAck, Count::Get, Count::GetNoAck];

/// The average. Unit: messages per 1000 seconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AverageRate(u64);

impl AverageRate {
    /// Adds what has changed in the tick that has just ended, which took so many seconds.
    pub(crate) fn sample(&mut self, tracked: &Tracked, seconds: u64) {
        let messages: u64 = tracked.before.as_ref().map_or(0, |before| {
            let counted = Count::ALL.iter().enumerate().filter(|(_, count)| COUNTED.contains(count));
            counted.map(|(at, _)| tracked.now[at].saturating_sub(before[at])).sum()
        });
        self.0 = self.0 / SAMPLES * (SAMPLES - 1) + messages.saturating_mul(1000) / seconds.max(1) / SAMPLES;
    }

    pub(crate) fn per_second(self) -> u64 {
        self.0.saturating_add(500) / 1000
    }
}
