//! The steps on a real kubelet: the life of a release, from the last version to a restored backup.

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use xtask::shell;

use super::{Guide, block};
use crate::{
    control_plane::{
        Containers, host,
        rollout::is_ready,
        stage::Stage,
        tour::{READY, judge, load, login, restart, scale, step},
        volumes,
    },
    manifest::{items, text},
    pods::Broker,
};

/// The number of messages in the queue `orders`, which backups and restarts have to keep.
const ORDERS: usize = 20;
/// How long a Job, or an answer of a node that runs, may take.
const SOON: Duration = Duration::from_secs(60);

/// A step: what it is to show, and what does it.
type Step = (&'static str, fn(&Guide<'_>) -> Result<()>);

/// The steps that run while clients publish and consume.
const UNDER_LOAD: [Step; 5] = [
    ("upgrade to this chart and image: the nodes restart one by one", upgrade),
    ("kubectl delete pod, of the queue's leader", delete_pod),
    ("the leader's container is killed: it restarts, and kubectl logs has its last run", kill_container),
    ("3 -> 5 nodes: none restarts", |guide| resize(guide, 5)),
    ("5 -> 3 nodes: none restarts", |guide| resize(guide, 3)),
];

const AFTERWARDS: [Step; 11] = [
    ("kubectl exec adds a user", add_user),
    ("an imported guest logs in only from a node's pod", check_guest),
    ("without a login, both ports serve only totals", check_metrics),
    ("definitions that would replace the administrator: a refusal, or a warning", refuse_definitions),
    ("a backup that cannot start fails at its deadline", time_out_backup),
    ("a backup, and a queue restored by a Job and from a pipe", restore_queue),
    ("without a majority, the Ingress's Service still answers", lose_majority),
    ("0 replicas and back, but not to fewer", stop_and_start),
    ("larger volumes: no node restarts", enlarge),
    ("recovery from one volume of three", recover),
    ("uninstall, and a new release from a backup", restore_cluster),
];

/// Does the steps until one fails, since each builds on those before it.
///
/// # Errors
/// When one fails.
pub(in crate::control_plane) fn run(stage: &Stage, containers: &Containers) -> Result<()> {
    let guide = Guide::open(stage)?;
    step(&format!("helm install and helm test, with the chart of {}", containers.old_commit), || {
        guide.take(Some(&containers.old_commit), &containers.old_image)?;
        guide.set(&json!({"persistence": {"size": "100Gi", "storageClass": volumes::NAME}}))?;
        guide.run("helm install").map(drop)
    })?;
    let mut load = load(stage)?;
    for (name, act) in UNDER_LOAD {
        load.begin(name)?;
        step(name, || act(&guide))?;
    }
    let outcome = load.finish()?;
    step("no message is lost, and none comes twice without a reason", || judge(&outcome))?;
    AFTERWARDS.into_iter().try_for_each(|(name, act)| step(name, || act(&guide)))
}

/// Also sets the values that restart the nodes and that later steps need.
fn upgrade(guide: &Guide<'_>) -> Result<()> {
    let image = guide.take(None, &guide.stage.containers()?.image)?;
    let values = json!({
        // Five nodes have to fit on two cores.
        "resources": {"requests": {"cpu": "100m", "memory": "256Mi"}},
        "ingress": {"enabled": true},
        "definitions": definitions("guest"),
    });
    restart(guide.stage, || guide.upgrade(&values))?;
    for node in guide.stage.nodes()? {
        let running = &node["spec"]["containers"][0]["image"];
        ensure!(*running == image, "a node runs {running}");
    }
    Ok(())
}

/// Definitions with an administrator whose password is its name.
fn definitions(user: &str) -> Value {
    json!({"inline": {
        "users": [{"name": user, "password": user, "tags": ["administrator"]}],
        "queues": [{"name": "orders", "vhost": "/", "durable": true}],
    }})
}

/// The pod that leads the clients' queue.
fn leader(stage: &Stage) -> Result<String> {
    settle(stage, 3)?;
    admin(stage)?.leader(address(stage, "")?, "load")?.context("the queue has no leader")
}

fn delete_pod(guide: &Guide<'_>) -> Result<()> {
    guide.stage.kubectl(&["delete", "pod", &leader(guide.stage)?], "")?;
    settle(guide.stage, 3)
}

fn kill_container(guide: &Guide<'_>) -> Result<()> {
    let stage = guide.stage;
    let pod = leader(stage)?;
    let ordinal = pod.trim_start_matches("mq-quorate-");
    let status = |stage: &Stage| anyhow::Ok(stage.object("pods", ordinal)?["status"]["containerStatuses"][0].take());
    let before = status(stage)?;
    let id = text(&before["containerID"]).trim_start_matches("containerd://");
    shell::quiet(stage.containers()?.host.ctr().args(["tasks", "kill", "--signal", "SIGKILL", id]))?;
    stage.wait(SOON, |stage| {
        ensure!(status(stage)?["restartCount"] == 1, "it was not restarted once");
        Ok(())
    })?;
    settle(stage, 3)?;
    let log = stage.kubectl(&["logs", &pod, "--previous"], "")?;
    ensure!(log.contains(&pod), "the log does not name the node:\n{log}");
    Ok(())
}

fn resize(guide: &Guide<'_>, nodes: usize) -> Result<()> {
    scale(guide.stage, nodes, || guide.upgrade(&json!({"replicas": nodes})))?;
    settle(guide.stage, nodes)
}

fn add_user(guide: &Guide<'_>) -> Result<()> {
    guide.run("ctl users add")?;
    let permissions = admin(guide.stage)?.get(address(guide.stage, "")?, "/api/permissions/%2F/shop")?;
    ensure!(permissions["read"] == ".*", "{permissions}");
    Ok(())
}

fn check_guest(guide: &Guide<'_>) -> Result<()> {
    guide.shell("kubectl exec -n messaging mq-quorate-0 -- quorate ctl --user guest --password guest users list")?;
    let answer = Broker::new("guest", "guest").get(address(guide.stage, "")?, "/api/whoami");
    let error = answer.as_ref().err().and_then(|error| error.downcast_ref());
    ensure!(matches!(error, Some(ureq::Error::StatusCode(401))), "instead of 401: {answer:?}");
    Ok(())
}

fn check_metrics(guide: &Guide<'_>) -> Result<()> {
    let pod = guide.stage.object("pods", "0")?;
    let client = ureq::Agent::config_builder().proxy(None).http_status_as_error(false).build().new_agent();
    for port in [15672, 15692] {
        for (path, expected) in [("metrics", 200), ("metrics/per-object", 401)] {
            let url = format!("http://{}:{port}/{path}", text(&pod["status"]["podIP"]));
            let status = client.get(&url).call()?.status();
            ensure!(status == expected, "{url} answers {status}");
        }
    }
    Ok(())
}

fn refuse_definitions(guide: &Guide<'_>) -> Result<()> {
    const COMPLAINT: &str = "they replace the first user";
    let refusal = guide.upgrade(&json!({"definitions": definitions("admin")})).err().context("Helm took them")?;
    ensure!(refusal.to_string().contains(COMPLAINT), "{refusal}");
    let file = format!("--from-literal=definitions.json={}", definitions("admin")["inline"]);
    guide.stage.kubectl(&["create", "secret", "generic", "definitions", &file], "")?;
    guide.set(&json!({"definitions": {"existingSecret": "definitions"}}))?;
    let notes = guide.shell(&format!("{} --dry-run=server", block(&guide.page, "helm upgrade")?.trim_end()))?;
    ensure!(notes.contains(COMPLAINT), "there is no warning about definitions in a Secret");
    guide.set(&json!({"definitions": definitions("guest")}))
}

/// The values of a CronJob that runs only when it is asked to.
fn backups(claim: &str, deadline_seconds: u32) -> Value {
    let volume = json!({"persistentVolumeClaim": {"claimName": claim}});
    json!({"backup": {"schedule": "0 0 29 2 *", "volume": volume, "deadlineSeconds": deadline_seconds}})
}

fn time_out_backup(guide: &Guide<'_>) -> Result<()> {
    guide.upgrade(&backups("missing", 2))?;
    guide.stage.kubectl(&["create", "job", "pending", "--from=cronjob/mq-quorate"], "")?;
    guide.stage.kubectl(&["wait", "job/pending", "--for=condition=failed", "--timeout=1m"], "").map(drop)
}

/// Takes a backup with the guide's commands. Returns its name on the volume.
fn back_up(guide: &Guide<'_>) -> Result<String> {
    let log = guide.run("backup-now")?;
    guide.stage.kubectl(&["delete", "job", "backup-now"], "")?;
    let name = log.split_once("/backups/").and_then(|(_, rest)| rest.split_inclusive(".backup").next());
    Ok(name.with_context(|| format!("the log names no file:\n{log}"))?.to_owned())
}

fn restore_queue(guide: &Guide<'_>) -> Result<()> {
    let stage = guide.stage;
    let spec = json!({"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = json!({"metadata": {"name": "backups"}, "spec": spec});
    stage.plane.api.create(&Stage::path("persistentvolumeclaims"), &claim)?;
    guide.upgrade(&backups("backups", 600))?;
    for number in 0..ORDERS {
        let message = json!({
            "routing_key": "orders", "payload": number.to_string(), "payload_encoding": "string", "properties": {},
        });
        admin(stage)?.post(address(stage, "")?, "/api/exchanges/%2F/amq.default/publish", &message)?;
    }
    let file = back_up(guide)?;
    guide.shell("kubectl exec -n messaging mq-quorate-0 -- quorate ctl backup create - > today.backup")?;
    let by_job = format!("FILE={file}\n{}", block(&guide.page, "restore-orders")?);
    for restore in [&by_job, block(&guide.page, "< today.backup")?] {
        orders(stage, "ack_requeue_false")?;
        ensure!(orders(stage, "ack_requeue_true")?.is_empty(), "the queue was not emptied");
        guide.shell(restore)?;
        expect_orders(stage)?;
    }
    Ok(())
}

fn lose_majority(guide: &Guide<'_>) -> Result<()> {
    let stage = guide.stage;
    stage.kubectl(&["cordon", host::NAME], "")?;
    stage.kubectl(&["delete", "pod", "mq-quorate-1", "mq-quorate-2", "--grace-period=1"], "")?;
    stage.wait(SOON, |stage| {
        ensure!(!stage.nodes()?.iter().any(is_ready), "a node is ready");
        ensure!(admin(stage)?.get(address(stage, "")?, "/api/whoami").is_err(), "the clients' Service answers");
        admin(stage)?.get(address(stage, "management")?, "/api/overview").map(drop)
    })?;
    stage.kubectl(&["uncordon", host::NAME], "")?;
    settle(stage, 3)
}

fn stop_and_start(guide: &Guide<'_>) -> Result<()> {
    scale(guide.stage, 0, || guide.upgrade(&json!({"replicas": 0})))?;
    let refusal = guide.upgrade(&json!({"replicas": 2})).err().context("Helm started only two of three nodes")?;
    ensure!(refusal.to_string().contains("stopped with 3 nodes"), "{refusal}");
    guide.upgrade(&json!({"replicas": 3}))?;
    settle(guide.stage, 3)?;
    expect_orders(guide.stage)
}

fn enlarge(guide: &Guide<'_>) -> Result<()> {
    guide.set(&json!({"persistence": {"size": "200Gi", "storageClass": volumes::NAME}}))?;
    scale(guide.stage, 3, || guide.run("kubectl patch pvc").map(drop))
}

fn recover(guide: &Guide<'_>) -> Result<()> {
    for commands in ["> survivor.json", "recover-lost-majority", "kubectl delete pod -n messaging mq-quorate-0"] {
        guide.run(commands)?;
    }
    settle(guide.stage, 3)?;
    expect_orders(guide.stage)
}

fn restore_cluster(guide: &Guide<'_>) -> Result<()> {
    let (file, (_, password)) = (back_up(guide)?, login(guide.stage)?);
    guide.run("helm uninstall")?;
    guide.run("kubectl delete pvc,secret")?;
    let claims = guide.stage.plane.api.list(&Stage::path("persistentvolumeclaims"))?;
    ensure!(claims.len() == 1, "{} claims are left beside that of the backups", claims.len().saturating_sub(1));
    let volume = json!({"persistentVolumeClaim": {"claimName": "backups"}});
    guide.set(&json!({"restore": {"file": file, "volume": volume}, "auth": {"password": password}}))?;
    guide.run("helm install")?;
    settle(guide.stage, 3)?;
    expect_orders(guide.stage)
}

/// Waits until that many nodes are ready, and are the cluster's only members.
fn settle(stage: &Stage, count: usize) -> Result<()> {
    stage.wait(READY, |stage| {
        let nodes = stage.nodes()?;
        ensure!(nodes.len() == count && nodes.iter().all(is_ready), "not all nodes are ready");
        ensure!(admin(stage)?.is_settled(address(stage, "")?, count)?, "the cluster is still changing");
        Ok(())
    })
}

/// Gets the bodies in the queue `orders`.
fn orders(stage: &Stage, mode: &str) -> Result<Vec<String>> {
    let request = json!({"count": 2 * ORDERS, "ackmode": mode, "encoding": "auto"});
    let messages = admin(stage)?.post(address(stage, "")?, "/api/queues/%2F/orders/get", &request)?;
    Ok(items(&messages).iter().map(|message| text(&message["payload"]).to_owned()).collect())
}

fn expect_orders(stage: &Stage) -> Result<()> {
    stage.wait(SOON, |stage| {
        let bodies = orders(stage, "ack_requeue_true")?;
        ensure!(bodies.iter().cloned().eq((0..ORDERS).map(|number| number.to_string())), "the queue has {bodies:?}");
        Ok(())
    })
}

fn admin(stage: &Stage) -> Result<Broker> {
    login(stage).map(|(user, password)| Broker::new(&user, &password))
}

/// The address of the Service whose name has this ending.
fn address(stage: &Stage, ending: &str) -> Result<Ipv4Addr> {
    Ok(text(&stage.object("services", ending)?["spec"]["clusterIP"]).parse()?)
}
