//! The agent of all nodes: runs the pods that the scheduler has given them, and tells the API server how they are.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::{
    api::Api,
    clock,
    nodes::Nodes,
    rollout::{is_node, is_ready},
    volumes::Volumes,
};
use crate::pods::{Kubelet, Pod, Services};

/// The pause between two looks at the API server.
const PAUSE: Duration = Duration::from_millis(250);

/// Provides volumes and services, and pods unless a real kubelet does.
#[derive(Debug)]
pub(super) struct Agent {
    pub(super) api: Api,
    pub(super) volumes: Volumes,
    pub(super) services: Services,
    /// The file that lists the addresses of nodes that take clients.
    pub(super) endpoints: PathBuf,
    pub(super) imitation: Option<Imitation>,
}

/// Runs the pods of these nodes, as their kubelets would.
#[derive(Debug)]
pub(super) struct Imitation {
    pub(super) api: Api,
    pub(super) nodes: Nodes,
    pub(super) kubelet: Arc<Kubelet>,
    /// The pods that were started, by their ids.
    pub(super) runs: BTreeMap<String, Run>,
}

/// A pod that was started.
#[derive(Debug)]
pub(super) struct Run {
    pod: Pod,
    /// The status that the agent reported last.
    status: Value,
    /// The time that the pod was given to end, if it was told to.
    grace: Option<u64>,
}

/// An agent at work, which stops with this value.
#[derive(Debug)]
pub(super) struct Working {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Agent {
    /// Lets it work in a thread of its own. What goes wrong is written to `log`, and tried again.
    pub(super) fn work(mut self, log: PathBuf) -> Working {
        let is_over = Arc::new(AtomicBool::new(false));
        let over = Arc::clone(&is_over);
        let thread = thread::spawn(move || {
            let mut errors = String::new();
            while !over.load(Ordering::Relaxed) {
                if let Err(error) = self.look() {
                    errors.push_str(&format!("{} {error:#}\n", clock::now()));
                    fs::write(&log, &errors).ok();
                }
                thread::sleep(PAUSE);
            }
        });
        Working { is_over, thread: Some(thread) }
    }

    /// Does once whatever is to be done now.
    fn look(&mut self) -> Result<()> {
        self.volumes.provision()?;
        let pods = self.api.list("/api/v1/pods?resourceVersion=0")?;
        if let Some(imitation) = &mut self.imitation {
            imitation.look(&pods)?;
        }
        let services = self.api.list("/api/v1/services?resourceVersion=0")?;
        self.services.publish(&services, &pods)?;
        let ready = pods.iter().filter(|pod| is_node(pod) && is_ready(pod));
        let addresses =
            ready.filter_map(|pod| Some(format!("{}\n", pod["status"]["podIP"].as_str()?))).collect::<String>();
        // Clients read it at any time, so it is never there in part.
        let next = self.endpoints.with_extension("next");
        fs::write(&next, addresses)?;
        Ok(fs::rename(next, &self.endpoints)?)
    }
}

impl Imitation {
    fn look(&mut self, pods: &[Value]) -> Result<()> {
        self.nodes.renew()?;
        for pod in pods.iter().filter(|pod| pod["spec"]["nodeName"].is_string()) {
            self.follow(pod)?;
        }
        self.runs.retain(|id, run| {
            let is_known = pods.iter().any(|pod| pod["metadata"]["uid"] == **id);
            if !is_known && !run.pod.is_gone() && run.grace != Some(0) {
                // Somebody deleted it by force.
                run.grace = Some(0);
                run.pod.stop(Some(Duration::ZERO));
            }
            is_known || !run.pod.is_gone()
        });
        Ok(())
    }

    /// Brings one pod to where the API server wants it, and tells it how the pod is.
    fn follow(&mut self, pod: &Value) -> Result<()> {
        let meta = &pod["metadata"];
        let (name, id) = (text(&meta["name"])?, text(&meta["uid"])?);
        let path = format!("/api/v1/namespaces/{}/pods/{name}", text(&meta["namespace"])?);
        let is_deleted = meta["deletionTimestamp"].is_string();
        let is_over = pod["status"]["phase"] == "Succeeded" || pod["status"]["phase"] == "Failed";
        if !self.runs.contains_key(id) && !is_deleted && !is_over {
            let run = Run { pod: self.kubelet.run(pod.clone())?, status: Value::Null, grace: None };
            self.runs.insert(id.to_owned(), run);
        }
        let Some(run) = self.runs.get_mut(id) else {
            return if is_deleted { forget(&self.api, &path, id) } else { Ok(()) };
        };
        let grace = meta["deletionGracePeriodSeconds"].as_u64().filter(|_| is_deleted);
        if grace.is_some() && grace != run.grace {
            run.pod.stop(grace.map(Duration::from_secs));
            run.grace = grace;
        }
        let is_gone = run.pod.is_gone();
        run.report(&self.api, &path)?;
        if is_deleted && is_gone { forget(&self.api, &path, id) } else { Ok(()) }
    }
}

impl Run {
    /// Tells the API server how the pod is, if that has changed.
    fn report(&mut self, api: &Api, path: &str) -> Result<()> {
        let mut status = self.pod.object()["status"].take();
        for condition in status["conditions"].as_array_mut().into_iter().flatten() {
            let before = self.status["conditions"].as_array().into_iter().flatten();
            let same =
                before.into_iter().find(|old| old["type"] == condition["type"] && old["status"] == condition["status"]);
            condition["lastTransitionTime"] =
                same.map_or_else(|| json!(clock::now()), |same| same["lastTransitionTime"].clone());
        }
        if status != self.status {
            api.patch(&format!("{path}/status"), &json!({"status": status}))?;
            self.status = status;
        }
        Ok(())
    }
}

/// Takes a pod of which nothing is left out of the API server, unless another has its name by now.
fn forget(api: &Api, path: &str, id: &str) -> Result<()> {
    api.delete(path, &json!({"gracePeriodSeconds": 0, "preconditions": {"uid": id}}))
}

fn text(value: &Value) -> Result<&str> {
    value.as_str().context("a pod without a name")
}

impl Drop for Working {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}
