//! S21 and S33: the cluster of a release is upgraded node by node under load, and switches to the newest data format.
//! Beside the usual clients it has definitions, a backlog, and a stream with clients of both protocols. That of the last
//! release also has MQTT clients and a shovel.

mod backlog;
mod shovel;
pub(super) mod then_growth;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use self::{backlog::Backlog, shovel::Shovel};
use super::{Release, Scenario, bounds};
use crate::{
    check::{definitions, signatures::Verifier},
    host::Need,
    mqtt::Mqtt,
    stage::Stage,
    streams::{STREAM, Signed, Streams},
    world::{Hold, Version},
};

pub(super) const WITH_DOWNGRADE: Scenario = Scenario::new(
    "S21-upgrade",
    "a rolling upgrade, a downgrade of one node, and an upgrade again",
    Need::Processes,
    |stage| with_downgrade(stage, Release::Last, Hold::Upgrade),
)
.upgrading(Release::Last);
pub(super) const HELD_AT_SECOND: Scenario =
    Scenario::new("S21-second", "the same from the second release", Need::Processes, |stage| {
        with_downgrade(stage, Release::Second, Hold::Upgrade)
    })
    .upgrading(Release::Second);
pub(super) const HELD_BY_SENDERS: Scenario =
    Scenario::new("S21-senders", "the same, held by senders.record", Need::Processes, |stage| {
        with_downgrade(stage, Release::Second, Hold::Senders)
    })
    .upgrading(Release::Second);
pub(super) const HELD_AT_FIRST: Scenario =
    Scenario::new("S21-first", "the same from the first release", Need::Processes, |stage| {
        with_downgrade(stage, Release::First, Hold::Upgrade)
    })
    .upgrading(Release::First);
pub(super) const FROM_LAST: Scenario =
    Scenario::new("S33-last", "an upgrade from the last release, and restarts", Need::Processes, |stage| {
        with_restarts(stage, Release::Last)
    })
    .upgrading(Release::Last);
pub(super) const FROM_SECOND: Scenario =
    Scenario::new("S33-second", "an upgrade from the second release, and restarts", Need::Processes, |stage| {
        with_restarts(stage, Release::Second)
    })
    .upgrading(Release::Second);
pub(super) const FROM_FIRST: Scenario =
    Scenario::new("S33-first", "an upgrade from the first release, and restarts", Need::Processes, |stage| {
        with_restarts(stage, Release::First)
    })
    .upgrading(Release::First);

/// The data format of the tested version.
pub(crate) const DATA_FORMAT: u64 = 4;
/// How long the nodes may take to switch to it.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(30);
/// How long S33 stays in each state of the cluster. Every stream client reconnects in that time.
const DWELL: Duration = Duration::from_secs(3);
const USER: &str = "app";
const PASSWORD: &str = "s3cret";

/// Upgrades all nodes while they keep their data format, and downgrades one. A second round switches the format.
fn with_downgrade(stage: &mut Stage, release: Release, hold: Hold) -> Result<()> {
    let all = stage.world.all();
    // Only the last release is built optimised.
    let bound = (release == Release::Last).then_some(bounds::HAND_OVER);
    let mut upgrade = Upgrade::begin(stage, release, hold != Hold::Senders)?;
    stage.world.hold_upgrade(Some(hold));
    for node in &all {
        upgrade.restart(stage, *node, Version::New, bound)?;
    }
    upgrade.restart(stage, all[0], Version::Old, bound)?;
    ensure_format_of(release, stage)?;
    stage.world.hold_upgrade(None);
    for node in &all {
        upgrade.restart(stage, *node, Version::New, bound)?;
    }
    upgrade.wait_for_switch(stage)?;
    upgrade.finish(stage)
}

/// Upgrades with default settings. Then all nodes are killed, so that they replay the switch from their logs, and
/// restarted one by one, so that they load checkpoints in the new format.
fn with_restarts(stage: &mut Stage, release: Release) -> Result<()> {
    let all = stage.world.all();
    let mut upgrade = Upgrade::begin(stage, release, true)?;
    for node in &all {
        stage.work_for(DWELL);
        ensure_format_of(release, stage)?;
        upgrade.restart(stage, *node, Version::New, None)?;
    }
    upgrade.wait_for_switch(stage)?;
    stage.work_for(DWELL);
    all.iter().for_each(|node| upgrade.disturb(*node));
    stage.restart_all("all nodes are killed".to_owned())?;
    upgrade.step(stage)?;
    for node in &all {
        upgrade.restart(stage, *node, Version::New, None)?;
    }
    upgrade.finish(stage)
}

/// The data that an upgrade must keep, and the clients that add to it.
struct Upgrade {
    definitions: Value,
    backlog: Backlog,
    /// The signing keys and the stream's clients. The first release has neither, so they come with the switch.
    senders: Option<(Verifier, Streams)>,
    /// The MQTT clients and the shovel, which only the last release has.
    newer_clients: Option<(Mqtt, Shovel)>,
    /// Set if nodes record senders whenever the cluster has a key.
    records_senders: bool,
    steps: u64,
}

impl Upgrade {
    /// Fills the cluster of the release.
    fn begin(stage: &mut Stage, release: Release, records_senders: bool) -> Result<Self> {
        let api = stage.world.api(1);
        api.put("/api/vhosts/shop", &json!({}))?;
        api.put(&format!("/api/users/{USER}"), &json!({"password": PASSWORD, "tags": "monitoring"}))?;
        api.put(&format!("/api/permissions/shop/{USER}"), &json!({"configure": "^app", "write": ".*", "read": "^$"}))?;
        let policy = json!({"pattern": "^kept$", "apply-to": "queues", "definition": {"message-ttl": 3_600_000}});
        api.put("/api/policies/%2F/ttl", &policy)?;
        let backlog = Backlog::declare(stage.world.amqp(1))?;
        let senders = if release == Release::First { None } else { Some(start_streams(stage, records_senders)?) };
        let definitions = api.definitions()?;
        let newer_clients =
            if release == Release::Last { Some((Mqtt::start(&stage.world)?, Shovel::declare(stage)?)) } else { None };
        let mut upgrade = Upgrade { definitions, backlog, senders, newer_clients, records_senders, steps: 0 };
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

    fn disturb(&self, node: usize) {
        self.senders.iter().for_each(|(_, streams)| streams.disturb(node));
    }

    /// Checks that all clients work in the cluster's current state, and stores data through each node.
    fn step(&mut self, stage: &mut Stage) -> Result<()> {
        if let Some((_, streams)) = &self.senders {
            streams.wait_for_progress(stage)?;
            streams.store_names(self.steps)?;
        }
        if let Some((mqtt, shovel)) = &mut self.newer_clients {
            mqtt.go_home();
            mqtt.wait_for_progress(stage)?;
            shovel.step(stage)?;
        }
        let has_sender = self.senders.is_some() && (self.records_senders || self.steps == 0);
        for node in stage.world.all() {
            self.backlog.publish(stage.world.amqp(node), has_sender)?;
        }
        self.steps += 1;
        Ok(())
    }

    fn wait_for_switch(&mut self, stage: &mut Stage) -> Result<()> {
        let has_switched = |stage: &Stage, node| stage.world.api(node).data_format().ok() == Some(DATA_FORMAT);
        let all = stage.world.all();
        let is_done = stage.wait(SWITCH_TIMEOUT, |stage| all.iter().all(|node| has_switched(stage, *node)));
        ensure!(is_done, "the nodes do not switch to data format {DATA_FORMAT}");
        if self.senders.is_none() {
            self.senders = Some(start_streams(stage, self.records_senders)?);
        }
        self.step(stage)
    }

    /// Checks that everything is there.
    fn finish(self, stage: &mut Stage) -> Result<()> {
        let (verifier, streams) = self.senders.context("the cluster has not switched its format")?;
        streams.finish(stage)?;
        if let Some((mqtt, shovel)) = self.newer_clients {
            mqtt.finish(stage)?;
            shovel.check(stage)?;
        }
        for node in stage.world.all() {
            let api = stage.world.api(node);
            stage.findings.extend(definitions::compare(&self.definitions, node, &api.definitions()?));
            api.log_in(USER, PASSWORD).with_context(|| format!("{USER} cannot log in at node{node}"))?;
        }
        self.backlog.check(stage.world.amqp(1), &verifier)
    }
}

/// Waits until all nodes have the signing key, and starts the clients of a stream whose deliveries are signed.
fn start_streams(stage: &mut Stage, requires_sender: bool) -> Result<(Verifier, Streams)> {
    let keys = |stage: &Stage, node: usize| Verifier::new(&stage.world.api(node).signing_keys()?);
    let all = stage.world.all();
    let has_key = stage.wait(SWITCH_TIMEOUT, |stage| all.iter().all(|node| keys(stage, *node).is_ok()));
    ensure!(has_key, "the nodes have no signing key");
    let verifier = keys(stage, 1)?;
    let definition = json!({"sender-identity": "signed"});
    let policy = json!({"pattern": format!("^{STREAM}$"), "apply-to": "queues", "definition": definition});
    stage.world.api(1).put("/api/policies/%2F/signed", &policy)?;
    let streams = Streams::start(&stage.world, Some(Signed { verifier: verifier.clone(), requires_sender }))?;
    Ok((verifier, streams))
}

fn ensure_format_of(release: Release, stage: &Stage) -> Result<()> {
    for node in stage.world.all() {
        let format = stage.world.api(node).data_format()?;
        ensure!(
            format <= release.data_format(),
            "node{node} has data format {format} while another node has the old version"
        );
    }
    Ok(())
}
