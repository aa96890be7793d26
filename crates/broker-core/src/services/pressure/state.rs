//! Holds back the virtual hosts whose queues and bindings take much of a node's memory, while that is short.
//!
//! Without this they would raise the alarm, which blocks the publishers of all.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use metadata::{Measure, Tenant};
use types::{GroupId, ShortStr};

use super::{
    BINDING_BYTES, HOLD_ABOVE_PERCENT, HOLDER_BYTES_MIN, HOLDERS_PERCENT, MemoryUse, QUEUE_BYTES, STOP_ABOVE_PERCENT,
};
use crate::{
    Holding, TimeSlice,
    services::{Services, mailbox::Mail, registry::ConnectionEntry},
};

const MEASURED_EACH: Duration = Duration::from_millis(500);

/// What is known while memory is short.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The memory of the largest virtual host; `None` before it is measured. Unit: bytes.
    pub(super) largest: Option<usize>,
    pub(super) held: Vec<ShortStr>,
}

impl Services {
    /// Drops read-ahead and measures the virtual hosts while memory is short.
    pub(super) async fn watch_state(self: Arc<Self>) {
        while let Some(MemoryUse { used, limit }) = self.pressure.measure().filter(|memory| memory.is_short()) {
            let has_read_ahead =
                |entry: &ConnectionEntry| entry.client.holdings.get(Holding::Deliveries) > HOLDER_BYTES_MIN;
            self.registry().post_to(has_read_ahead, || Mail::DropReadAhead);
            let sizes = self.memory_by_vhost().await;
            let percent = limit / 100;
            let was_holding = !self.pressure.state.lock().held.is_empty();
            let is_due = used >= percent * if was_holding { STOP_ABOVE_PERCENT } else { HOLD_ABOVE_PERCENT };
            let large = sizes.iter().filter(|(_, bytes)| is_due && **bytes > HOLDERS_PERCENT * percent);
            let mut held: Vec<ShortStr> = large.map(|(vhost, _)| vhost.clone()).collect();
            if held.len() == sizes.len() {
                // Nobody else would gain, so the alarm decides.
                held.clear();
            }
            self.note_state(State { largest: Some(sizes.into_values().max().unwrap_or(0)), held });
            self.check_memory();
            tokio::time::sleep(MEASURED_EACH).await;
        }
        self.note_state(State::default());
        self.pressure.end_shortage();
    }

    fn note_state(&self, state: State) {
        let held = state.held.clone();
        let before = std::mem::replace(&mut *self.pressure.state.lock(), state).held;
        if held == before {
            return;
        }
        for vhost in held.iter().filter(|vhost| !before.contains(vhost)) {
            let vhost = vhost.to_string_lossy();
            tracing::warn!(
                vhost,
                "the queues and bindings of a virtual host take much of the memory, its publishers are blocked"
            );
        }
        if held.is_empty() && self.alarm().is_none() {
            *self.excused_bytes.lock() = 0;
        }
        self.registry().broadcast(|| Mail::AlarmChanged);
    }

    /// Returns about the memory of each virtual host that has queues. Unit: bytes.
    async fn memory_by_vhost(&self) -> BTreeMap<ShortStr, usize> {
        let mut sizes: BTreeMap<ShortStr, usize> = BTreeMap::new();
        let mut slice = TimeSlice::begin();
        for group in self.groups().shards().into_iter().chain([GroupId::local(self.config().node)]) {
            let mut page = self.groups().sizes(group, None);
            while let Some(last) = page.last().map(|size| size.queue) {
                for size in page {
                    if let Some(queue) = self.metadata().read().queue_by_id(size.queue) {
                        *sizes.entry(queue.vhost.clone()).or_default() += usize::try_from(size.memory).unwrap_or(0);
                    }
                }
                if slice.is_over() {
                    slice.pass().await;
                }
                page = self.groups().sizes(group, Some(last));
            }
        }
        let machine = self.metadata().read();
        for vhost in machine.vhosts().map(|vhost| &vhost.name) {
            let queues = machine.queue_count(vhost.as_bytes());
            let bindings = machine.objects_of(&Tenant::Vhost(vhost.clone()), Measure::Bindings);
            if queues > 0 {
                let bindings = usize::try_from(bindings).unwrap_or(0);
                *sizes.entry(vhost.clone()).or_default() += queues * QUEUE_BYTES + bindings * BINDING_BYTES;
            }
        }
        sizes
    }
}
