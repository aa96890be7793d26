//! The steps: what people do with a release, one after the other.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::{
    rollout::{Rollout, is_ready},
    stage::Stage,
    values,
};
use crate::pods::{
    data,
    load::{Load, Outcome},
};

/// How long the nodes may take to be ready, all of them or one after the other.
pub(super) const READY: Duration = Duration::from_secs(240);
/// How long Helm may take for the same.
const TIMEOUT: &str = "5m";
/// How long more or fewer nodes may take. A hook that waits in vain takes 240 seconds.
const SCALED: Duration = Duration::from_secs(120);
/// How long it may take until nothing of a release runs any more.
const GONE: Duration = Duration::from_secs(30);

/// A step: what it is to show, and what does it.
type Step = (&'static str, fn(&Stage) -> Result<()>);

/// What is done while clients publish and consume.
const UNDER_LOAD: [Step; 6] = [
    ("evictions: one node at a time, and it comes back", evict),
    ("kubectl drain: the node's pod moves to another machine", drain),
    ("helm upgrade, another setting: the nodes restart one by one", |stage| {
        restart(stage, || upgrade(stage, "config.log.json=true"))
    }),
    ("helm upgrade, 3 -> 5 nodes: none restarts", |stage| scale(stage, 5, || upgrade(stage, "replicas=5"))),
    ("helm upgrade, 5 -> 3 nodes: none restarts", |stage| scale(stage, 3, || upgrade(stage, "replicas=3"))),
    ("helm rollback: the nodes restart one by one", |stage| {
        restart(stage, || stage.helm(&["rollback", "RELEASE", "1", "--wait", "--timeout", TIMEOUT]).map(drop))
    }),
];

/// Installs the chart and stays.
///
/// # Errors
/// When it cannot be installed.
pub(super) fn stay(stage: &Stage) -> Result<()> {
    step("helm install", || install(stage))?;
    let config = stage.plane.config();
    println!(
        "look at it with: nsenter --target $(pgrep -n kube-apiserver) --net kubectl --kubeconfig {} get pods -A",
        config.display()
    );
    loop {
        thread::park();
    }
}

/// Does all steps; one that fails does not keep the others from being tried, but for the installation.
///
/// # Errors
/// When one fails.
pub(super) fn run(stage: &Stage) -> Result<()> {
    let values = "the API server takes what the chart makes of all files of values";
    let mut steps = vec![step(values, || values::check(stage))];
    step("helm install", || install(stage))?;
    steps.push(step("the nodes write down which cluster they are", || find_record(stage)));
    steps.push(step("helm test", || test(stage)));
    let mut load = load(stage)?;
    for (name, act) in UNDER_LOAD {
        load.begin(name)?;
        steps.push(step(name, || act(stage)));
    }
    let outcome = load.finish()?;
    steps.push(step("no message is lost, and none comes twice without a reason", || judge(&outcome)));
    steps.push(step("helm uninstall: all goes but the volumes and the login", || uninstall(stage)));
    steps.push(step("helm install, with the volumes that are there", || install(stage)));
    steps.push(step("helm test", || test(stage)));
    let failed = steps.iter().filter(|step| step.is_err()).count();
    ensure!(failed == 0, "{failed} of {} steps failed", steps.len());
    Ok(())
}

fn test(stage: &Stage) -> Result<()> {
    stage.helm(&["test", "RELEASE", "--timeout", TIMEOUT]).map(drop)
}

/// Waits until the ConfigMap that keeps nodes from founding a second cluster has the cluster's id: they can use their
/// service account.
fn find_record(stage: &Stage) -> Result<()> {
    stage.wait(GONE, |stage| {
        let record = stage.object("configmaps", "cluster")?;
        ensure!(record["data"]["cluster_id"].is_string(), "it is not there: {}", record["data"]);
        Ok(())
    })
}

/// Starts stock clients, which log in as the chart's first user.
pub(super) fn load(stage: &Stage) -> Result<Load> {
    let (user, password) = login(stage)?;
    let service = stage.object("services", "")?;
    let address = service["spec"]["clusterIP"].as_str().context("the service has no address")?;
    Load::start(&stage.setup.python, &stage.endpoints(), address, (&user, &password))
}

/// The name and the password of the chart's first user.
pub(super) fn login(stage: &Stage) -> Result<(String, String)> {
    let secret = data(&stage.object("secrets", "admin")?)?;
    let text = |key: &str| String::from_utf8(secret.get(key).cloned().unwrap_or_default());
    Ok((text("username")?, text("password")?))
}

pub(super) fn judge(outcome: &Outcome) -> Result<()> {
    println!("{:9}  {} messages confirmed; longest time without a confirm:", "", outcome.confirmed);
    for section in outcome.sections.iter().skip(1) {
        println!("{:9}  {:.2} s  {}", "", section.gap_s, section.name);
    }
    let Outcome { lost, invented, unflagged_duplicates, failures, .. } = outcome;
    ensure!(outcome.confirmed > 0 && failures.is_empty(), "{failures:?}");
    ensure!(
        lost + invented + unflagged_duplicates == 0,
        "{lost} lost, {invented} that nobody sent, {unflagged_duplicates} duplicates without the redelivered flag"
    );
    Ok(())
}

fn install(stage: &Stage) -> Result<()> {
    stage.helm(&["install", "RELEASE", "CHART", "--wait", "--timeout", TIMEOUT]).map(drop)
}

fn upgrade(stage: &Stage, value: &str) -> Result<()> {
    let upgrade = ["upgrade", "RELEASE", "CHART", "--reuse-values", "--set", value, "--wait", "--timeout", TIMEOUT];
    stage.helm(&upgrade).map(drop)
}

/// Makes a change that restarts all nodes.
pub(super) fn restart(stage: &Stage, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let rollout = Rollout::begin(stage)?;
    rollout.during(change)?;
    rollout.expect_restarted()
}

/// Makes a change after which there are that many nodes, and none has restarted.
pub(super) fn scale(stage: &Stage, nodes: usize, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let begin = Instant::now();
    let rollout = Rollout::begin(stage)?;
    rollout.during(change)?;
    stage.wait(READY, |stage| {
        let there = stage.nodes()?.len();
        ensure!(there == nodes, "{there} nodes");
        Ok(())
    })?;
    rollout.expect_untouched()?;
    ensure!(begin.elapsed() < SCALED, "it took more than {} s", SCALED.as_secs());
    Ok(())
}

/// Evicts a node, and sees that a second one is refused until the first is back.
fn evict(stage: &Stage) -> Result<()> {
    let nodes = stage.nodes()?;
    let names = nodes.iter().filter_map(|node| node["metadata"]["name"].as_str()).collect::<Vec<_>>();
    let order = |name: &str| {
        let path = format!("{}/{name}/eviction", Stage::path("pods"));
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
        stage.plane.api.send("POST", &path, &eviction)
    };
    // The budget's controller counts the nodes that are ready a moment after they are.
    stage.wait(READY, |_| {
        let (status, answer) = order(names[0])?;
        ensure!(status == 201, "{status}: {answer}");
        Ok(())
    })?;
    let (status, answer) = order(names[1])?;
    ensure!(status == 429, "a second eviction at the same time was answered with {status}: {answer}");
    let old = nodes[0]["metadata"]["uid"].clone();
    stage.wait(READY, |stage| {
        let nodes = stage.nodes()?;
        ensure!(nodes.len() == names.len() && nodes.iter().all(is_ready), "not all nodes are ready");
        ensure!(nodes[0]["metadata"]["uid"] != old, "the node was not evicted");
        Ok(())
    })
}

/// Empties a machine, as before its maintenance.
fn drain(stage: &Stage) -> Result<()> {
    let node = stage.nodes()?[0]["spec"]["nodeName"].as_str().context("a pod without a node")?.to_owned();
    let selector = "--pod-selector=statefulset.kubernetes.io/pod-name";
    stage.kubectl(&["drain", &node, "--delete-emptydir-data", "--timeout", TIMEOUT, selector], "")?;
    stage.wait(READY, |stage| {
        let nodes = stage.nodes()?;
        ensure!(nodes.len() == 3 && nodes.iter().all(is_ready), "not all nodes are ready");
        ensure!(nodes.iter().all(|pod| pod["spec"]["nodeName"] != *node), "{node} still has a pod");
        Ok(())
    })?;
    stage.kubectl(&["uncordon", &node], "").map(drop)
}

fn uninstall(stage: &Stage) -> Result<()> {
    let claims = stage.plane.api.list(&Stage::path("persistentvolumeclaims"))?.len();
    stage.helm(&["uninstall", "RELEASE"])?;
    stage.wait(GONE, |stage| {
        let left = stage.plane.api.list(&Stage::path("pods"))?;
        // The pod of the test is no part of the release.
        let left = left.iter().filter(|pod| pod["metadata"]["ownerReferences"].is_array()).count();
        ensure!(left == 0, "{left} pods are left");
        Ok(())
    })?;
    let left = stage.plane.api.list(&Stage::path("persistentvolumeclaims"))?.len();
    ensure!(left == claims && left > 0, "of {claims} claims there are {left}");
    stage.object("secrets", "admin").map(drop)
}

/// Does one step, says how long it took, and what went wrong.
pub(super) fn step(name: &str, act: impl FnOnce() -> Result<()>) -> Result<()> {
    let begin = Instant::now();
    let result = act();
    println!("{} - {name} ({:.1} s)", if result.is_ok() { "ok" } else { "not ok" }, begin.elapsed().as_secs_f64());
    result.map_err(|error| {
        println!("           {}", format!("{error:#}").replace('\n', "\n           "));
        error.context(name.to_owned())
    })
}
