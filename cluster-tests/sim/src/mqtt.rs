//! A fleet of MQTT devices, and the stages in which it finishes after the last fault.
//!
//! Unlike the [agents](crate::agents), devices run outside the nodes: their half of a session has to survive a kill. The run
//! polls them after each step.

mod connections;
mod device;
mod ledger;
pub(crate) mod listener;
mod publisher;
mod socket;
mod subscriber;
mod watcher;

use std::time::Duration;

use mqtt_codec::Version;
use rand::{SeedableRng, rngs::SmallRng};

use self::{
    connections::Connections,
    device::{Device, Role},
    ledger::Ledger,
    publisher::Publisher,
    subscriber::Subscriber,
    watcher::Watcher,
};
use crate::{plan::Plan, world::World};

/// Makes these random numbers differ from the others of the same seed.
const DEVICES: u64 = 0x6465_7669_6365_7321;

/// All devices of a run, and the records of what they have seen.
pub(crate) struct Fleet {
    devices: Vec<Device>,
    ledger: Ledger,
    connections: Connections,
    stage: Stage,
    random: SmallRng,
}

/// The stages in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Devices publish, subscribe and reconnect during the faults.
    Working,
    /// Devices keep their connections, publish a few more messages and finish their exchanges.
    Finishing,
    /// All connections are cut once more. The watcher then finds the final retained messages, and the last wills arrive
    /// behind any that should not have been published.
    Audit,
}

/// The surroundings of a device during one poll.
struct Context<'a> {
    world: &'a World,
    plan: &'a Plan,
    ledger: &'a mut Ledger,
    random: &'a mut SmallRng,
    stage: Stage,
    now: Duration,
    /// The number of the device.
    device: usize,
}

impl Context<'_> {
    fn next_action_at(&mut self, pause_max: Duration) -> Duration {
        self.plan.next_action_at(self.now, pause_max, self.random)
    }

    fn event(&self, what: std::fmt::Arguments<'_>) {
        self.world.trace.event(&client_id(self.device), what);
    }
}

fn client_id(device: usize) -> String {
    format!("device-{device}")
}

impl Fleet {
    pub(crate) fn new(plan: &Plan) -> Self {
        let either = if plan.seed.is_multiple_of(2) { Version::V5 } else { Version::V311 };
        let roles: [(Box<dyn Role>, Version); 5] = [
            (Box::<Subscriber>::default(), Version::V311),
            (Box::<Subscriber>::default(), Version::V5),
            (Box::<Publisher>::default(), Version::V311),
            (Box::<Publisher>::default(), Version::V5),
            (Box::<Watcher>::default(), either),
        ];
        Fleet {
            devices: roles.into_iter().map(|(role, version)| Device::new(role, version)).collect(),
            ledger: Ledger::new(plan.repair.has_outage),
            connections: Connections::default(),
            stage: Stage::Working,
            random: SmallRng::seed_from_u64(plan.seed ^ DEVICES),
        }
    }

    /// Lets each device act, and reports violations.
    pub(crate) fn poll(&mut self, world: &World, plan: &Plan) {
        let Fleet { devices, ledger, connections, stage, random } = self;
        let now = world.trace.elapsed();
        for (number, device) in devices.iter_mut().enumerate() {
            let mut context = Context { world, plan, ledger, random, stage: *stage, now, device: number };
            if let Err(what) = device.poll(&mut context, connections) {
                world.violation(format!("{}: {what}", client_id(number)));
            }
        }
        connections.watch_nodes(world, plan.nodes);
        if let Err(what) = connections.remove_finished(world, ledger) {
            world.violation(what);
        }
    }

    /// Enters the next stage after the faults, if it is due. Returns what the fleet waits for.
    pub(crate) fn advance(&mut self, is_cluster_at_rest: bool) -> Vec<String> {
        let mut what = Vec::from_iter(self.ledger.missing());
        what.extend(self.connections.duplicate());
        for (number, device) in self.devices.iter().enumerate() {
            what.extend(device.unfinished(&self.ledger).map(|left| format!("{} {left}", client_id(number))));
        }
        match self.stage {
            Stage::Working => self.stage = Stage::Finishing,
            Stage::Finishing if what.is_empty() && is_cluster_at_rest => self.stage = Stage::Audit,
            Stage::Finishing => {}
            Stage::Audit => return what,
        }
        what.push(format!("the devices are in the stage {:?}", self.stage));
        what
    }

    pub(crate) fn summary(&self) -> String {
        format!("{}, {}", self.connections.summary(), self.ledger.summary())
    }
}
