//! Starts and stops the links that this node owns.
//!
//! A link's owner is the leader of a shard group, so links fail over as queues do. If two nodes run a link for a moment,
//! they are two consumers of its source, and nothing is lost.

mod claims;
mod peers;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use broker_core::Broker;
use parking_lot::Mutex;
use replication::{PeerAsk, clock};
use telemetry::{Shutdown, TaskKind};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, sleep_until},
};
use types::GroupId;

use self::claims::Claims;
use crate::{
    Activity, Config, Environment, LinkId, State,
    end::Pool,
    metrics,
    plan::{Plan, Planned},
    run::{Control, Link, Memory, Node, Order},
};

/// The interval at which leaders and the demand of consumers are looked at.
const INTERVAL: Duration = Duration::from_millis(100);
/// With thousands of links the interval grows up to this, so that looking takes no more time than planning may.
const INTERVAL_MAX: Duration = Duration::from_millis(500);
/// Planning takes at most one part in this many of the time.
const PLAN_TIME_SHARE: u32 = 20;
/// The time that a link's last owner gets for returning its messages, even if it cannot be asked for its claim.
const TAKEOVER_DELAY: Duration = Duration::from_secs(1);

/// The shovels and federation links of a cluster, as one node runs and sees them.
pub struct Links {
    node: Arc<Node>,
    peers: Arc<dyn PeerAsk>,
    claims: Arc<Claims>,
    tasks: Mutex<BTreeMap<LinkId, Task>>,
    /// The plan that runs.
    planned: Mutex<Arc<Plan>>,
}

/// A link that this node owns, or whose task has yet to end.
struct Task {
    planned: Planned,
    control: Arc<Control>,
    handle: JoinHandle<()>,
    /// The last version of the link that was valid and had an owner. It knows what there is to remove.
    link: Option<Link>,
}

impl Links {
    /// Makes the links of a node. None runs before [`Links::run`].
    pub fn new(broker: Arc<Broker>, peers: Arc<dyn PeerAsk>, config: Config) -> Arc<Self> {
        Links::with_environment(broker, peers, config, Environment::default())
    }

    /// As [`Links::new`], for a simulation.
    pub fn with_environment(
        broker: Arc<Broker>,
        peers: Arc<dyn PeerAsk>,
        config: Config,
        environment: Environment,
    ) -> Arc<Self> {
        metrics::count_states(std::iter::empty());
        Arc::new(Links {
            claims: Arc::new(Claims::new(broker.config().node, Arc::clone(&peers))),
            node: Arc::new(Node { broker, config, environment, memory: Memory::new(), pool: Pool::default() }),
            peers,
            tasks: Mutex::default(),
            planned: Mutex::default(),
        })
    }

    /// Runs this node's links until the shutdown, and then waits for them to stop. The node has to have caught up
    /// with the metadata.
    pub async fn run(self: Arc<Self>, shutdown: Shutdown) {
        let mut changes = self.node.broker.changes_except_bindings();
        let (mut plan, mut plan_at) = (self.replan().await, Instant::now());
        while !shutdown.is_triggered() {
            let mut earlier = None;
            if plan_at <= Instant::now() && changes.has_changed().unwrap_or(false) {
                changes.mark_unchanged();
                let begin = Instant::now();
                earlier = Some(std::mem::replace(&mut plan, self.replan().await));
                plan_at = begin + (begin.elapsed() * PLAN_TIME_SHARE).min(2 * TAKEOVER_DELAY);
            }
            let begin = Instant::now();
            let is_idle = self.reconcile(&plan, earlier.as_deref());
            let interval = (begin.elapsed() * PLAN_TIME_SHARE).clamp(INTERVAL, INTERVAL_MAX);
            let next = async {
                sleep(interval).await;
                if is_idle && changes.changed().await.is_ok() {
                    changes.mark_changed();
                }
            };
            shutdown.token().run_until_cancelled(next).await;
        }
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks.values().filter(|task| task.control.order() != Order::Remove) {
            task.control.give(Order::Stop);
        }
        metrics::count_states(std::iter::empty());
        futures_util::future::join_all(tasks.into_values().map(|task| task.handle)).await;
    }

    /// Returns the id by which federation tells this cluster from others with its name.
    pub fn cluster_id(&self) -> &str {
        &self.node.config.cluster_id
    }

    async fn plan(&self) -> Plan {
        if self.node.broker.read_metadata().parameters().next().is_none() {
            return Plan::default();
        }
        let (node, running) = (Arc::clone(&self.node), Arc::clone(&self.planned.lock()));
        let planning = self
            .node
            .environment
            .compute(move || Plan::of(&node.broker.read_metadata(), node.config.count_max, &running));
        // Planning is interrupted when the node stops.
        planning.await.unwrap_or_else(|_| Plan::clone(&self.planned.lock()))
    }

    /// Replaces the plan that runs.
    async fn replan(&self) -> Arc<Plan> {
        let plan = Arc::new(self.plan().await);
        let earlier = std::mem::replace(&mut *self.planned.lock(), Arc::clone(&plan));
        for vhost in plan.truncated.difference(&earlier.truncated) {
            tracing::warn!(vhost, "more links are defined than links.count_max allows, the others do not run");
        }
        plan
    }

    /// Returns the groups over whose leaders the links are spread. One with a single replica would not fail over.
    fn shards(&self) -> Vec<GroupId> {
        let (mut shards, machine) = (self.node.broker.groups().shards(), self.node.broker.read_metadata());
        shards.retain(|group| machine.cluster().size_of(*group) != metadata::Replicas::ONE);
        shards
    }

    /// Aligns the tasks with the plan, which has just replaced `earlier` if that is given. Returns whether there is
    /// nothing to do until the plan changes.
    fn reconcile(&self, plan: &Plan, earlier: Option<&Plan>) -> bool {
        let shards = self.shards();
        let (groups, mut tasks) = (self.node.broker.groups(), self.tasks.lock());
        let mut led: Vec<_> = groups.shards().into_iter().filter(|group| groups.is_leader(*group)).collect();
        led.push(GroupId::local(self.node.broker.config().node));
        tasks.retain(|_, task| !task.handle.is_finished());
        for (id, planned) in &plan.links {
            let is_here = home(groups, planned, &shards).is_some_and(|group| led.contains(&group));
            match tasks.get(id).filter(|task| task.is_owned()) {
                Some(task) if !is_here => task.control.give(Order::HandOver),
                Some(task) if earlier.is_none() || task.planned == *planned => drop(task.control.update_demand(groups)),
                _ if is_here => {
                    let previous = tasks.remove(id);
                    let is_taken_over =
                        previous.is_none() && earlier.is_none_or(|earlier| earlier.links.contains_key(id));
                    tasks.insert(id.clone(), self.spawn(id, planned, previous, is_taken_over));
                }
                _ => {}
            }
        }
        for (id, task) in tasks.iter().filter(|(id, _)| earlier.is_some() && !plan.links.contains_key(id)) {
            // A link that may still be defined keeps its queues.
            task.control.give(if plan.truncated.contains(&id.vhost) { Order::Stop } else { Order::Remove });
        }
        let owned = tasks.iter().filter(|(_, task)| task.is_owned());
        metrics::count_states(owned.map(|(id, task)| (id.kind, task.control.activity.lock().state)));
        plan.links.is_empty() && tasks.is_empty()
    }

    fn spawn(&self, id: &LinkId, planned: &Planned, previous: Option<Task>, is_taken_over: bool) -> Task {
        let node = self.node.broker.config().node_name.to_string();
        let control = Arc::new(Control::new(id, planned, Activity { node, ..initial(planned) }));
        let link = match planned.clone() {
            Planned { definition, start: Some(start), spec: Ok(spec), .. } => {
                let earlier = previous.as_ref().and_then(|task| task.link.as_ref());
                let earlier = earlier.filter(|link| link.start.incarnation == start.incarnation);
                let first_cluster = earlier.map(|link| Arc::clone(&link.first_cluster)).unwrap_or_default();
                Some(Link { node: Arc::clone(&self.node), id: id.clone(), definition, start, spec, first_cluster })
            }
            _ => previous.as_ref().and_then(|task| task.link.clone()).map(|mut link| {
                link.start.is_stopped = true;
                link
            }),
        };
        if let Some(task) = &previous {
            if link.as_ref().is_some_and(|link| task.is_replaced_by(link)) {
                task.control.give(Order::Remove);
            } else if task.is_owned() {
                task.control.give(Order::Stop);
            }
        }
        let (own_link, own_control) = (link.clone(), Arc::clone(&control));
        let claims = Arc::clone(&self.claims);
        let start_at = Instant::now() + if is_taken_over { TAKEOVER_DELAY } else { Duration::ZERO };
        let handle = telemetry::spawn(TaskKind::Background, "link", async move {
            if let Some(previous) = previous {
                drop(previous.handle.await);
            }
            match own_link {
                Some(link) if link.start.is_stopped => link.run(&own_control).await,
                Some(link) => run_claimed(link, &own_control, &claims, start_at).await,
                None => own_control.ended().await,
            }
        });
        Task { planned: planned.clone(), control, handle, link }
    }
}

impl Task {
    fn is_owned(&self) -> bool {
        self.control.order() == Order::Run
    }

    /// Returns whether its link was deleted, and one with another source was defined before a plan showed that. The
    /// records that would tell the new link what to unbind were deleted too.
    fn is_replaced_by(&self, new: &Link) -> bool {
        self.link.as_ref().is_some_and(|old| {
            old.start.incarnation != new.start.incarnation && old.spec.ends()[0] != new.spec.ends()[0]
        })
    }
}

/// Runs a link once its last owner has stopped it, and not before `start_at`.
async fn run_claimed(link: Link, control: &Control, claims: &Claims, start_at: Instant) {
    let id = link.id.clone();
    let claiming = async {
        let claim = claims.acquire(&id).await;
        sleep_until(start_at).await;
        claim
    };
    let _claim = tokio::select! {
        claim = claiming => Some(claim),
        // It then moves no messages, but may have to remove its queue.
        () = control.ended() => None,
    };
    link.run(control).await;
}

/// Returns the group on whose leader a link runs.
fn home(groups: &dyn replication::Groups, planned: &Planned, shards: &[GroupId]) -> Option<GroupId> {
    let by_hash = || shards.get(usize::try_from(planned.hash >> 32).ok()?.checked_rem(shards.len())?).copied();
    planned.demand.map(|(address, queue)| groups.group_of(address, queue)).or_else(by_hash)
}

/// Returns the status of a link before it runs.
fn initial(planned: &Planned) -> Activity {
    let (state, reason) = match (&planned.spec, &planned.start) {
        (Err(why), _) => (State::Failed, Some(&**why)),
        (_, None) => (State::Stopped, Some("it was stored without being started; `quorate ctl links start` starts it")),
        (_, Some(start)) if start.is_stopped => (State::Stopped, Some("an operator has stopped it")),
        _ => (State::Starting, None),
    };
    Activity { state, reason: reason.map(str::to_owned), since_ms: clock::now().0, ..Activity::default() }
}

impl std::fmt::Debug for Links {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Links").field("config", &self.node.config).finish_non_exhaustive()
    }
}
