//! Changes that restart pods one by one, and one that does not.

use std::{net::Ipv4Addr, thread, time::Duration};

use anyhow::{Context, Result, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use certs::{Authority, Request};
use serde_json::json;

use super::{HAND_OVER, PATIENCE, Stage};
use crate::{
    helm::NAMESPACE,
    pods::{Broker, data, stage::OLD},
};

/// Upgrades from the first version to this one. That version has other health checks, no hook, and no TLS between nodes.
pub(super) fn from_old(stage: &mut Stage) -> Result<()> {
    let container = "/spec/template/spec/containers/0";
    let probe = |name: &str, path: &str| json!({"op": "replace", "path": format!("{container}/{name}/httpGet/path"), "value": path});
    let changes = json!([
        probe("startupProbe", "/health/live"),
        probe("readinessProbe", "/health/ready"),
        probe("livenessProbe", "/health/live"),
        {"op": "remove", "path": format!("{container}/lifecycle")},
    ]);
    let overrides = format!("overrides.statefulSet.patch={changes}");
    let (name, tag) = OLD.split_once(':').context("an image with a tag")?;
    let image = format!("image.repository={name},image.tag={tag}");
    let plain = ["--set", "peerTls.enabled=false"];
    stage.install(&[&plain[..], &["--set", &image, "--set-json", &overrides]].concat())?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    stage.begin("rolling upgrade", HAND_OVER)?;
    let before = addresses(stage);
    stage.install(&plain)?;
    all_replaced(stage, &before)?;
    stage.finish()
}

/// Changes a setting that only a restart brings into force, with a chart that is rendered without `lookup`.
pub(super) fn settings(stage: &mut Stage) -> Result<()> {
    let secrets = |stage: &Stage| {
        ["admin", "peer-tls", "metrics"].map(|name| {
            let secret = stage.cluster.object("Secret", &format!("{}-{name}", stage.cluster.name()));
            secret.map(|secret| secret["data"].clone())
        })
    };
    let monitor = "--set=metrics.podMonitor.enabled=true";
    stage.cluster.sync(&[monitor])?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    stage.begin("changed settings", HAND_OVER)?;
    let (before, generated) = (addresses(stage), secrets(stage));
    stage.cluster.sync(&[monitor, "--set", "podAnnotations.changed=yes"])?;
    ensure!(secrets(stage) == generated, "the second sync changed a generated Secret");
    all_replaced(stage, &before)?;
    let metrics = stage.cluster.object("Secret", &format!("{}-metrics", stage.cluster.name())).context("no token")?;
    let token = String::from_utf8(data(&metrics)?.remove("token").unwrap_or_default())?;
    for node in addresses(stage) {
        Broker::with_token(&token).cluster(node).context("the metrics token is refused")?;
    }
    stage.finish()
}

/// Takes the guide's three steps from generated certificates to a cluster secret.
pub(super) fn to_cluster_secret(stage: &mut Stage) -> Result<()> {
    let data = json!({"secret": BASE64_STANDARD.encode("the secret of this cluster")});
    let metadata = json!({"name": "cluster-secret", "namespace": NAMESPACE});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data});
    let objects = format!("--set-json=extraObjects=[{secret}]");
    let (optional, named) = ("--set=peerTls.optional=true", "--set=peerTls.clusterSecret=cluster-secret");
    stage.install(&[&objects])?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    for values in [&[optional][..], &[optional, named], &[named]] {
        stage.begin(&values.join(" "), HAND_OVER)?;
        let before = addresses(stage);
        stage.install(&[values, &[&objects]].concat())?;
        all_replaced(stage, &before)?;
    }
    stage.finish()
}

fn addresses(stage: &Stage) -> Vec<Ipv4Addr> {
    stage.cluster.pods().iter().map(|pod| pod.address()).collect()
}

/// Waits until no pod has an address that one had before, and all are well.
fn all_replaced(stage: &mut Stage, before: &[Ipv4Addr]) -> Result<()> {
    stage.wait("new pods only", 4 * PATIENCE, |stage| {
        let old = stage.cluster.pods().into_iter().filter(|pod| before.contains(&pod.address())).count();
        ensure!(old == 0, "{old} pods are still the old ones");
        Ok(())
    })?;
    stage.settle(3, PATIENCE)
}

/// Replaces the certificates between nodes by ones of the same authority. No pod restarts.
pub(super) fn certificates(stage: &mut Stage) -> Result<()> {
    stage.install(&[])?;
    stage.settle(3, PATIENCE)?;
    stage.start_load()?;
    let name = stage.cluster.name();
    let secret = format!("{name}-peer-tls");
    let old = data(&stage.cluster.object("Secret", &secret).context("no certificates")?)?;
    let text = |key: &str| String::from_utf8(old.get(key).cloned().unwrap_or_default());
    let authority = Authority::load(&text("ca.crt")?, &text("ca.key")?)?;
    let new = authority.sign(&Request::node(&name).names([format!("*.{name}-nodes.{NAMESPACE}.svc")]))?;
    stage.begin("new certificates", HAND_OVER)?;
    let data =
        json!({"tls.crt": BASE64_STANDARD.encode(&new.certificate), "tls.key": BASE64_STANDARD.encode(&new.key)});
    stage.cluster.patch("Secret", &secret, &json!({"data": data}))?;
    // Volumes follow within two seconds, and nodes look at their files every few seconds.
    thread::sleep(Duration::from_secs(15));
    stage.settle(3, PATIENCE)?;
    // A pod that starts now meets nodes that have to show the new certificates.
    let (_, follower) = stage.leader_and_follower()?;
    stage.begin("a pod starts with new certificates", HAND_OVER)?;
    follower.stop(None);
    stage.wait("a new pod", PATIENCE, |_| {
        ensure!(follower.is_gone(), "{} still ends", follower.name());
        Ok(())
    })?;
    stage.settle(3, PATIENCE)?;
    stage.finish()
}
