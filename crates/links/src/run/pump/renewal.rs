//! Keeps a quorum queue with `x-expires` from expiring while its shovel does not consume.
//!
//! RabbitMQ renews such a queue only for a consumer or a `basic.get`, and counts each message that is returned towards
//! the delivery limit. So the shovel consumes with a prefetch of one, and forwards the message that it gets.

use super::Pump;
use crate::run::resume::Approach;

impl Pump<'_> {
    /// Starts or ends the consumer that renews the source. Returns whether no other may be started or ended now.
    pub(super) fn renew_source(&mut self) -> bool {
        let Some(reader) = self.source.get() else { return false };
        // A delivery that crosses the cancellation is returned, so that waits until none is on its way.
        if reader.is_renewing && (!self.window.is_empty() || reader.empty_probes > 0) {
            reader.cancel();
        } else if reader.is_renewal_due() && self.window.is_empty() {
            reader.subscribe(self.link, &mut self.saver.progress, Approach::default(), 1);
            reader.is_renewing = reader.is_subscribed;
        }
        reader.is_renewing
    }
}
