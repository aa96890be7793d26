//! Returns a link's messages to their queue before another node continues the link, or the queue of a deleted link is
//! checked for messages.
//!
//! Closing the source returns them too, but does not wait until the queue has them, which takes long while it moves.

use std::time::Duration;

use tokio::time::sleep;

use super::{Order, Pump, Reader, Side};
use crate::{end::Error, setup, spec::Source};

const REQUEUE_TIMEOUT: Duration = Duration::from_secs(20);

impl Pump<'_> {
    /// Requeues what is not acknowledged, if the link is being handed over or removed. The consumer has to be
    /// cancelled already.
    pub(super) async fn hand_over(&mut self) {
        let Some(reader) = self.source.get() else { return };
        // A stream is read again from the stored offset, and AMQP 1.0 has no request that a queue answers in order.
        if reader.reads_stream() || matches!(self.link.spec.source, Source::Address(_)) || reader.end().discards_input()
        {
            return;
        }
        let has_own_queue = !matches!(self.link.spec.source, Source::Queue(_));
        let is_needed = |order| order == Order::HandOver || (order == Order::Remove && has_own_queue);
        let overruled = async {
            while is_needed(self.control.order()) {
                self.control.changed().await;
            }
        };
        // The source is closed next in any case, which returns the messages too.
        tokio::select! {
            biased;
            () = overruled => {}
            _ = requeue(reader) => {}
            () = sleep(REQUEUE_TIMEOUT) => {}
        }
    }
}

async fn requeue(reader: &mut Reader) -> Result<(), Error> {
    if reader.is_probing() {
        reader.end().skip_to_depth().await?;
    }
    // The first answer follows the last delivery, and the second one the requeue.
    round_trip(reader).await?;
    reader.end().requests().requeue();
    round_trip(reader).await
}

async fn round_trip(reader: &mut Reader) -> Result<(), Error> {
    let inspect = setup::inspect(&reader.source.queue);
    reader.end().requests().call(inspect);
    reader.end().skip_to_depth().await
}
