//! Turns a seed's plan into one with MQTT devices, with the same faults.

use std::time::Duration;

use rand::{RngExt, rngs::SmallRng};

use super::Plan;

/// The pauses of devices grow with each such period of a plan, so that a long plan has no more traffic than a short one.
const PERIOD: Duration = Duration::from_secs(12);
/// The longest pause of a device just before a fault. Unit: milliseconds.
const BURST_PAUSE_MS_MAX: u64 = 60;

impl Plan {
    pub(super) fn draw_mqtt(&mut self) {
        self.has_mqtt = true;
        self.replace_usual_clients();
    }

    /// Draws the time of a client's next action: after a pause of up to `pause_max`, or just before the next fault.
    pub(crate) fn next_action_at(&self, now: Duration, pause_max: Duration, random: &mut SmallRng) -> Duration {
        let periods = self.work.div_duration_f64(PERIOD).max(1.0);
        let mut pause = pause_max.mul_f64(periods * random.random::<f64>());
        if random.random() {
            pause = pause.min(self.until_burst(now));
        }
        now + pause + Duration::from_millis(random.random_range(0..BURST_PAUSE_MS_MAX))
    }
}
