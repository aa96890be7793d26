//! Pods that come, go, and lose their volumes.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::{HAND_OVER, PATIENCE, Stage};

/// Deletes the claim of pod 0 and the pod: it comes back empty, and joins the cluster that is there.
pub(super) fn lost_volume(stage: &mut Stage) -> Result<()> {
    stage.install(&[])?;
    stage.settle(3, PATIENCE)?;
    let founded = cluster_id(stage)?;
    stage.start_load()?;
    stage.begin("pod 0 is deleted with its volume", super::LEADER)?;
    let pod = stage.cluster.pods().into_iter().next().context("no pods")?;
    pod.stop(Some(Duration::ZERO));
    let volume = stage.cluster.volume(pod.name());
    let gone = volume.with_extension("gone");
    // The next pod finds no volume, however soon it starts.
    fs::rename(&volume, &gone)?;
    // A node that is gone with its disk is replaced after half a minute of silence.
    stage.settle(3, 2 * PATIENCE)?;
    ensure!(volume.exists(), "the pod has no volume");
    fs::remove_dir_all(gone)?;
    ensure!(cluster_id(stage)? == founded, "another cluster was founded");
    stage.finish()
}

/// The cluster that the nodes have written down, so that no second one is founded.
fn cluster_id(stage: &Stage) -> Result<String> {
    let name = format!("{}-cluster", stage.cluster.name());
    let read = |stage: &Stage| {
        let map = stage.cluster.object("ConfigMap", &name).context("no ConfigMap")?;
        map["data"]["cluster_id"].as_str().map(str::to_owned).context("no cluster is written down")
    };
    stage.wait("a cluster id in the ConfigMap", Duration::from_secs(20), |stage| read(stage).map(drop))?;
    read(stage)
}

pub(super) fn scale(stage: &mut Stage) -> Result<()> {
    stage.install(&["--set", "replicas=1"])?;
    stage.settle(1, PATIENCE)?;
    stage.start_load()?;
    // The pods that are there again at the end find the volumes that they had as former members.
    for replicas in [3, 5, 3, 5] {
        stage.begin(&format!("{replicas} replicas"), HAND_OVER)?;
        stage.install(&["--set", &format!("replicas={replicas}")])?;
        stage.settle(replicas, 2 * PATIENCE)?;
    }
    stage.finish()
}

/// Removes a majority of the nodes, with a chart that is rendered without `lookup`.
pub(super) fn scale_by_sync(stage: &mut Stage) -> Result<()> {
    stage.cluster.sync(&[])?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    stage.begin("1 replica", None)?;
    stage.cluster.sync(&["--set", "replicas=1"])?;
    stage.settle(1, PATIENCE)?;
    stage.finish()
}

/// Takes pods away as `kubectl scale` does, without Helm: one that leaves in order, and one that is cut off and cannot.
pub(super) fn scale_by_hand(stage: &mut Stage) -> Result<()> {
    stage.install(&["--set", "replicas=5,removeAfterSeconds=10"])?;
    stage.settle(5, PATIENCE)?;
    stage.start_load()?;
    let name = stage.cluster.name();
    stage.begin("4 replicas by kubectl", HAND_OVER)?;
    stage.cluster.patch("StatefulSet", &name, &json!({"spec": {"replicas": 4}}))?;
    stage.settle(4, 2 * PATIENCE)?;
    let lost = stage.cluster.pods().pop().context("no pods")?;
    stage.begin("3 replicas by kubectl, the last pod is dead", super::PAUSE)?;
    stage.cluster.patch("StatefulSet", &name, &json!({"spec": {"replicas": 3}}))?;
    lost.stop(Some(Duration::ZERO));
    stage.settle(3, 2 * PATIENCE)?;
    stage.finish()
}
