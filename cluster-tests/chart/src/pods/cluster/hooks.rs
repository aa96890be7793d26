//! The hooks of Helm and Argo CD: pods and Jobs that run to their end at one moment of an installation.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use super::{Cluster, POLL};

/// How long a hook may take that does not say so.
const PATIENCE: Duration = Duration::from_secs(120);

/// The comma-separated moments at which an object is a hook; empty for other objects.
pub(super) fn moments(object: &Value) -> &str {
    let annotations = &object["metadata"]["annotations"];
    annotations["helm.sh/hook"].as_str().or_else(|| annotations["argocd.argoproj.io/hook"].as_str()).unwrap_or_default()
}

/// Whether an object is a hook for that moment.
pub(super) fn is_for(hook: &Value, moment: &str) -> bool {
    moments(hook).split(',').any(|each| each.trim() == moment)
}

impl Cluster {
    /// Runs the hooks of one moment, one after the other.
    pub(super) fn run_hooks(&self, moment: &str) -> Result<()> {
        let hooks = self.hooks.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone();
        for hook in hooks.into_iter().filter(|hook| is_for(hook, moment)) {
            let name = hook["metadata"]["name"].as_str().context("a hook without a name")?.to_owned();
            match hook["kind"].as_str() {
                Some("Pod") => self.run_to_end(hook, PATIENCE),
                Some("Job") => self.run_job(&name, &hook["metadata"]["namespace"], &hook["spec"]),
                _ => {
                    self.store.put(hook);
                    Ok(())
                }
            }
            .with_context(|| format!("hook {moment} {name}"))?;
        }
        Ok(())
    }

    /// Runs the pod of a Job's spec to its end.
    pub(in crate::pods) fn run_job(&self, name: &str, namespace: &Value, spec: &Value) -> Result<()> {
        let mut pod = spec["template"].clone();
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!(format!("{name}-1"));
        pod["metadata"]["namespace"] = namespace.clone();
        self.run_to_end(pod, spec["activeDeadlineSeconds"].as_u64().map_or(PATIENCE, Duration::from_secs))
    }

    fn run_to_end(&self, mut object: Value, within: Duration) -> Result<()> {
        self.admit(&mut object);
        let pod = self.kubelet.run(object)?;
        let logs = pod.log(pod.object()["spec"]["containers"][0]["name"].as_str().context("no container")?);
        let deadline = Instant::now() + within;
        while !pod.is_gone() {
            if Instant::now() > deadline {
                pod.stop(Some(Duration::ZERO));
                bail!("not done within {within:?}: {}", fs::read_to_string(logs).unwrap_or_default());
            }
            thread::sleep(POLL);
        }
        if pod.object()["status"]["phase"] != "Succeeded" {
            bail!("failed: {}", fs::read_to_string(logs).unwrap_or_default());
        }
        Ok(())
    }
}
