//! S21 and S33: the cluster of the last release is upgraded node by node under load, and switches to the newest data format.
//! Beside the usual clients it has definitions, a backlog, a stream with clients of both protocols, MQTT clients and a shovel.
//!
//! Every node must report a hold in `GET /api/upgrade`. In each state of the cluster, the stream's clients make
//! progress and store offsets and publishing ids under new names, and the backlog grows through a binding. At the end
//! all of that must be there unchanged, signatures must verify with the key from before, and every node must export the
//! earlier definitions.

mod backlog;
mod shovel;
pub(super) mod then_growth;

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use self::{backlog::Backlog, shovel::Shovel};
use super::{Scenario, bounds};
use crate::{
    check::{definitions, signatures::Verifier},
    host::Need,
    mqtt::Mqtt,
    stage::Stage,
    streams::{STREAM, Streams},
    world::{Version, World},
};

pub(super) const WITH_DOWNGRADE: Scenario = Scenario::new(
    "S21-upgrade",
    "a rolling upgrade, a rolling downgrade, and an upgrade again",
    Need::Processes,
    with_full_downgrade,
)
.upgrading();
pub(super) const FROM_LAST: Scenario =
    Scenario::new("S33-last", "an upgrade from the last release, and restarts", Need::Processes, with_restarts)
        .upgrading();

/// The data format of the tested version.
pub(crate) const DATA_FORMAT: u64 = 6;
/// How long the nodes may take to switch the format.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(30);
/// How long S33 stays in each state of the cluster. Every stream client reconnects in that time.
const DWELL: Duration = Duration::from_secs(3);
const USER: &str = "app";
const PASSWORD: &str = "s3cret";

/// Upgrades all nodes while the upgrade is held, and downgrades them all. A second round is finished through the API.
/// After that, the release must refuse a node's data, and the cluster must refuse strangers.
fn with_full_downgrade(stage: &mut Stage) -> Result<()> {
    let bound = Some(bounds::HAND_OVER);
    let mut upgrade = Upgrade::begin(stage)?;
    stage.world.api(1).hold_upgrade().context("cannot hold the upgrade")?;
    upgrade.restart_each(stage, Version::New, bound)?;
    upgrade.wait_for_hold(stage)?;
    upgrade.restart_each(stage, Version::Old, bound)?;
    upgrade.ensure_old_format(stage)?;
    upgrade.restart_each(stage, Version::New, bound)?;
    upgrade.wait_for_hold(stage)?;
    stage.world.api(1).finish_upgrade().context("cannot finish the upgrade")?;
    upgrade.wait_for_switch(stage)?;
    stage.fault("node2 is refused by the old version, and gets the new one".to_owned(), bound, |stage| {
        upgrade.disturb(2);
        stage.world.stop(2)?;
        ensure_refusal(&mut stage.world, 2)?;
        stage.world.set_version(2, Version::New)?;
        stage.world.restart(&[2])
    })?;
    upgrade.step(stage)?;
    if crate::secure::folder().is_none() {
        stage.world.ensure_stranger_is_refused(Version::Old)?;
        stage.world.ensure_stranger_is_refused(Version::New)?;
        println!("   a node without TLS and a node with another secret are refused");
    }
    upgrade.finish(stage)
}

/// Upgrades with default settings. Then all nodes are killed, so that they replay the switch from their logs, and
/// restarted one by one, so that they load checkpoints in the new format.
fn with_restarts(stage: &mut Stage) -> Result<()> {
    let all = stage.world.all();
    let mut upgrade = Upgrade::begin(stage)?;
    for node in &all {
        stage.work_for(DWELL);
        upgrade.ensure_old_format(stage)?;
        upgrade.restart(stage, *node, Version::New, None)?;
    }
    upgrade.wait_for_switch(stage)?;
    stage.work_for(DWELL);
    all.iter().for_each(|node| upgrade.disturb(*node));
    stage.restart_all("all nodes are killed".to_owned())?;
    upgrade.step(stage)?;
    upgrade.restart_each(stage, Version::New, None)?;
    upgrade.finish(stage)
}

/// The data that an upgrade must keep, and the clients that add to it.
struct Upgrade {
    /// The release's data format.
    old_format: u64,
    definitions: Value,
    backlog: Backlog,
    verifier: Verifier,
    streams: Streams,
    mqtt: Mqtt,
    shovel: Shovel,
    steps: u64,
}

impl Upgrade {
    /// Fills the cluster of the release.
    fn begin(stage: &mut Stage) -> Result<Self> {
        let api = stage.world.api(1);
        api.put("/api/vhosts/shop", &json!({}))?;
        api.put(&format!("/api/users/{USER}"), &json!({"password": PASSWORD, "tags": "monitoring"}))?;
        api.put(&format!("/api/permissions/shop/{USER}"), &json!({"configure": "^app", "write": ".*", "read": "^$"}))?;
        let policy = json!({"pattern": "^kept$", "apply-to": "queues", "definition": {"message-ttl": 3_600_000}});
        api.put("/api/policies/%2F/ttl", &policy)?;
        let backlog = Backlog::declare(stage.world.amqp(1))?;
        let (verifier, streams) = start_streams(stage)?;
        let definitions = api.definitions()?;
        let (mqtt, shovel) = (Mqtt::start(&stage.world)?, Shovel::declare(stage)?);
        let old_format = api.data_format()?;
        let mut upgrade = Upgrade { old_format, definitions, backlog, verifier, streams, mqtt, shovel, steps: 0 };
        upgrade.step(stage)?;
        Ok(upgrade)
    }

    fn restart(&mut self, stage: &mut Stage, node: usize, version: Version, bound: Option<Duration>) -> Result<()> {
        stage.fault(format!("node{node} gets the {version:?} version").to_lowercase(), bound, |stage| {
            self.disturb(node);
            stage.world.stop(node)?;
            stage.world.set_version(node, version)?;
            stage.world.restart(&[node])
        })?;
        self.step(stage)
    }

    fn restart_each(&mut self, stage: &mut Stage, version: Version, bound: Option<Duration>) -> Result<()> {
        stage.world.all().into_iter().try_for_each(|node| self.restart(stage, node, version, bound))
    }

    fn disturb(&self, node: usize) {
        self.streams.disturb(node);
    }

    /// Checks that all clients work in the cluster's current state, and stores data through each node.
    fn step(&mut self, stage: &mut Stage) -> Result<()> {
        self.streams.wait_for_progress(stage)?;
        self.streams.store_names(self.steps)?;
        self.mqtt.go_home();
        self.mqtt.wait_for_progress(stage)?;
        self.shovel.step(stage)?;
        for node in stage.world.all() {
            self.backlog.publish(stage.world.amqp(node))?;
        }
        self.steps += 1;
        Ok(())
    }

    fn ensure_old_format(&self, stage: &Stage) -> Result<()> {
        for node in stage.world.all() {
            let format = stage.world.api(node).data_format()?;
            ensure!(format <= self.old_format, "node{node} has switched to data format {format} too early");
        }
        Ok(())
    }

    /// Waits until every node reports that all are upgraded, and that the upgrade is held.
    fn wait_for_hold(&self, stage: &mut Stage) -> Result<()> {
        let node = |node: usize| {
            json!({
                "name": format!("node{node}"), "latest_data_format": DATA_FORMAT, "running": true,
            })
        };
        let nodes: Vec<_> = stage.world.all().into_iter().map(node).collect();
        let expected = json!({
            "state": "held", "data_format": self.old_format, "latest_data_format": DATA_FORMAT,
            "hold": true, "nodes": nodes,
        });
        wait_for_status(stage, &expected)?;
        self.ensure_old_format(stage)
    }

    fn wait_for_switch(&mut self, stage: &mut Stage) -> Result<()> {
        let has_switched = |stage: &Stage, node| stage.world.api(node).data_format().ok() == Some(DATA_FORMAT);
        let all = stage.world.all();
        let is_done = stage.wait(SWITCH_TIMEOUT, |stage| all.iter().all(|node| has_switched(stage, *node)));
        ensure!(is_done, "the nodes do not switch to data format {DATA_FORMAT}");
        wait_for_status(stage, &json!({"state": "finished", "data_format": DATA_FORMAT}))?;
        self.step(stage)
    }

    /// Checks that everything is there.
    fn finish(self, stage: &mut Stage) -> Result<()> {
        self.streams.finish(stage)?;
        self.mqtt.finish(stage)?;
        self.shovel.check(stage)?;
        for node in stage.world.all() {
            let api = stage.world.api(node);
            stage.findings.extend(definitions::compare(&self.definitions, node, &api.definitions()?));
            api.log_in(USER, PASSWORD).with_context(|| format!("{USER} cannot log in at node{node}"))?;
        }
        self.backlog.check(stage.world.amqp(1), &self.verifier)
    }
}

/// Waits until all nodes have the signing key, and starts the clients of a stream whose deliveries are signed.
fn start_streams(stage: &mut Stage) -> Result<(Verifier, Streams)> {
    let keys = |stage: &Stage, node: usize| Verifier::new(&stage.world.api(node).signing_keys()?);
    let all = stage.world.all();
    let has_key = stage.wait(SWITCH_TIMEOUT, |stage| all.iter().all(|node| keys(stage, *node).is_ok()));
    ensure!(has_key, "the nodes have no signing key");
    let verifier = keys(stage, 1)?;
    let definition = json!({"sender-identity": "signed"});
    let policy = json!({"pattern": format!("^{STREAM}$"), "apply-to": "queues", "definition": definition});
    stage.world.api(1).put("/api/policies/%2F/signed", &policy)?;
    let streams = Streams::start(&stage.world, Some(verifier.clone()))?;
    Ok((verifier, streams))
}

/// Waits until `GET /api/upgrade` has the expected fields on every node.
fn wait_for_status(stage: &mut Stage, expected: &Value) -> Result<()> {
    for node in stage.world.all() {
        let api = stage.world.api(node);
        if !stage.wait(SWITCH_TIMEOUT, |_| api.upgrade().is_ok_and(|status| includes(&status, expected))) {
            bail!("node{node} reports the upgrade as {}, not as {expected}", api.upgrade()?);
        }
    }
    Ok(())
}

/// Returns whether two values are equal, apart from further fields in the first.
fn includes(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(key, value)| includes(&found[key], value)),
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len() && items.iter().all(|item| found.iter().any(|one| includes(one, item)))
        }
        _ => found == expected,
    }
}

/// Starts the release on a stopped node whose data has the newest format. It must fail, and name that format.
fn ensure_refusal(world: &mut World, node: usize) -> Result<()> {
    let logged = world.log(node).len();
    world.set_version(node, Version::Old)?;
    world.start(&[node])?;
    world.wait_ended(node, SWITCH_TIMEOUT).context("the old version runs on data of the new format")?;
    let has_failed = world.exit_status(node).and_then(|status| status.code()).is_some_and(|code| code != 0);
    let names_format = world.log(node).split_off(logged).contains(&format!("format {DATA_FORMAT}"));
    ensure!(has_failed && names_format, "the old version does not refuse the new format{}", world.log_tail(node));
    Ok(())
}
