//! The state that a link's task shares with the supervisor: orders and demand go in, and the status comes out.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use replication::{Groups, clock};
use tokio::sync::Notify;
use tracing::{info, warn};
use types::{GroupId, QueueId};

use crate::{Activity, Kind, LinkId, State, plan::Planned};

/// The longest reason that is kept, since other brokers write parts of it. Unit: characters.
const REASON_MAX: usize = 1000;
/// The time for which a `basic.get` counts as a consumer. The messages that come meanwhile wait for the next poll.
const POLL_DEMAND: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Run,
    Stop,
    /// The link stops, and another node continues it.
    HandOver,
    /// The link is not defined any more.
    Remove,
}

#[derive(Debug)]
pub(crate) struct Control {
    id: LinkId,
    pub(crate) activity: Mutex<Activity>,
    order: Mutex<Order>,
    demand: Option<(GroupId, QueueId)>,
    prefetch: u16,
    has_demand: AtomicBool,
    wake: Notify,
}

impl Control {
    pub(crate) fn new(id: &LinkId, planned: &Planned, activity: Activity) -> Self {
        Control {
            id: id.clone(),
            activity: Mutex::new(activity),
            order: Mutex::new(Order::Run),
            demand: planned.demand,
            prefetch: planned.spec.as_ref().map_or(0, |spec| spec.prefetch),
            has_demand: AtomicBool::new(false),
            wake: Notify::new(),
        }
    }

    pub(crate) fn order(&self) -> Order {
        *self.order.lock()
    }

    pub(crate) fn give(&self, order: Order) {
        *self.order.lock() = order;
        self.wake.notify_one();
    }

    /// Waits until the order or the demand may have changed. Cancel safe.
    pub(crate) async fn changed(&self) {
        self.wake.notified().await;
    }

    /// Waits for the order to stop or to remove.
    pub(crate) async fn ended(&self) {
        while self.order() == Order::Run {
            self.changed().await;
        }
    }

    /// Returns whether the destination's consumers want messages: from when their queue is empty until a prefetch of
    /// messages waits in it.
    pub(crate) fn update_demand(&self, groups: &dyn Groups) -> bool {
        let backlog = self.backlog_of_readers(groups);
        let had_demand = self.has_demand.load(Ordering::Relaxed);
        let has_demand = backlog.is_some_and(|ready| ready == 0 || (had_demand && ready < self.prefetch.into()));
        if has_demand != had_demand {
            self.has_demand.store(has_demand, Ordering::Relaxed);
            self.wake.notify_one();
        }
        has_demand
    }

    /// Returns the ready messages of the destination queue, if a client reads from it.
    fn backlog_of_readers(&self, groups: &dyn Groups) -> Option<u64> {
        let (group, queue) = self.demand?;
        match groups.backlog_of_consumers(group, queue) {
            // Queue federation ignores `basic.get`, as in RabbitMQ.
            None if self.id.kind == Kind::Shovel => groups.backlog_of_pollers(group, queue, POLL_DEMAND),
            backlog => backlog,
        }
    }

    /// Sets the state, and logs failures and the recovery from them.
    pub(crate) fn report(&self, state: State, reason: Option<String>) {
        let (mut activity, vhost) = (self.activity.lock(), &self.id.vhost);
        let reason = reason.map(|reason| format!("{reason:.REASON_MAX$}"));
        match (activity.state, state) {
            (_, State::Failed) if activity.reason != reason => {
                warn!(vhost, link = self.id.to_string(), reason, "link failed")
            }
            (State::Starting | State::Failed, State::Running) => {
                info!(vhost, link = self.id.to_string(), "link is running")
            }
            _ => {}
        }
        if activity.state != state {
            activity.since_ms = clock::now().0;
        }
        (activity.state, activity.reason) = (state, reason);
    }
}
