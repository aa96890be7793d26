//! The place where the steps happen: a control plane with its nodes, and the tools that people use with it.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};
use xtask::paths;

use super::{
    Containers, Setup,
    agent::{Agent, Imitation, Working},
    nodes::Nodes,
    objects::Stored,
    plane::Plane,
    programs::Programs,
    rollout::is_node,
    volumes::Volumes,
};
use crate::{
    helm::{NAMESPACE, RELEASE},
    pods::{HOST, Kubelet, Network, Services},
};

/// The pause between two looks at something that is to happen.
const POLL: Duration = Duration::from_millis(200);
/// How long the controllers may take until they work.
const ACCOUNT: Duration = Duration::from_secs(60);

/// A control plane, its nodes, and a namespace for the release.
#[derive(Debug)]
pub(super) struct Stage {
    // It is dropped before the control plane that it asks.
    _agent: Working,
    pub(super) plane: Plane,
    pub(super) setup: Setup,
    programs: Programs,
    chart: PathBuf,
}

impl Stage {
    /// Starts all of it. The namespace takes no pod that the strictest standard refuses.
    ///
    /// # Errors
    /// When something does not start.
    pub(super) fn start(setup: Setup) -> Result<Self> {
        let programs = Programs::find()?;
        let folder = &setup.folder;
        let logs = folder.join("logs");
        fs::create_dir_all(&logs)?;
        let network = Network::create()?;
        let mut plane = Plane::start(&programs, folder, HOST.into())?;
        let api = plane.api.clone();
        let imitation = if let Some(containers) = &setup.containers {
            containers.host.start(&mut plane, &programs, folder)?;
            None
        } else {
            let objects = Arc::new(Stored::new(&api, setup.image.clone()));
            Some(Imitation {
                nodes: Nodes::register(&api, HOST.into())?,
                kubelet: Kubelet::new(network, objects, &folder.join("pods")),
                runs: BTreeMap::new(),
                api: api.clone(),
            })
        };
        let agent = Agent {
            volumes: Volumes::new(&api, &folder.join("volumes"))?,
            services: Services::start(plane.server)?,
            endpoints: folder.join("endpoints"),
            imitation,
            api: api.clone(),
        };
        let agent = agent.work(logs.join("agent.log"));
        let standard =
            ["enforce", "warn", "audit"].map(|mode| (format!("pod-security.kubernetes.io/{mode}"), "restricted"));
        let labels = standard.into_iter().collect::<BTreeMap<_, _>>();
        api.create("/api/v1/namespaces", &json!({"metadata": {"name": NAMESPACE, "labels": labels}}))?;
        let stage = Stage { _agent: agent, plane, programs, chart: paths::root()?.join("helm/quorate"), setup };
        // No pod can be created before a controller has given the namespace its account.
        stage.wait(ACCOUNT, |stage| {
            let account = stage.plane.api.get(&format!("{}/default", Self::path("serviceaccounts")))?;
            account.map(drop).context("the namespace has no service account")
        })?;
        Ok(stage)
    }

    /// Runs Helm in the release's namespace; `CHART` and `RELEASE` stand for those. Returns what it wrote.
    ///
    /// # Errors
    /// When it fails, or warns of anything; the error has what it wrote.
    pub(super) fn helm(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.programs.command("helm");
        for argument in arguments {
            match *argument {
                "CHART" => command.arg(&self.chart),
                "RELEASE" => command.arg(RELEASE),
                other => command.arg(other),
            };
        }
        self.tool(command.args(["--namespace", NAMESPACE]), "")
    }

    /// Runs kubectl in the release's namespace with this input. Returns what it wrote.
    ///
    /// # Errors
    /// As [`Stage::helm`].
    pub(super) fn kubectl(&self, arguments: &[&str], input: &str) -> Result<String> {
        self.tool(self.programs.command("kubectl").args(arguments).args(["--namespace", NAMESPACE]), input)
    }

    /// Runs a script in a folder, with kubectl and Helm, until a command fails. Returns what it wrote.
    ///
    /// # Errors
    /// As [`Stage::helm`].
    pub(super) fn shell(&self, folder: &Path, script: &str) -> Result<String> {
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", script]).current_dir(folder);
        self.tool(bash.env("PATH", self.programs.path()?), "")
    }

    /// Returns the inputs of a run on a real kubelet.
    ///
    /// # Errors
    /// When the kubelet is imitated.
    pub(super) fn containers(&self) -> Result<&Containers> {
        self.setup.containers.as_ref().context("the kubelet is imitated")
    }

    fn tool(&self, command: &mut Command, input: &str) -> Result<String> {
        let file = self.setup.folder.join("input");
        fs::write(&file, input)?;
        command.env("KUBECONFIG", self.plane.config()).env("KUBECACHEDIR", self.setup.folder.join("cache"));
        command.stdin(fs::File::open(&file)?);
        let output = command.output().context("cannot start a tool")?;
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        let text = String::from_utf8(output.stdout)?;
        if !output.status.success() || errors.to_lowercase().contains("warning") {
            bail!("{}", if errors.trim().is_empty() { text.trim_end() } else { errors.trim_end() });
        }
        Ok(text)
    }

    /// The path of the namespace's objects of that kind.
    pub(super) fn path(kinds: &str) -> String {
        let group = match kinds {
            "statefulsets" => "/apis/apps/v1",
            _ => "/api/v1",
        };
        format!("{group}/namespaces/{NAMESPACE}/{kinds}")
    }

    /// An object of the release: the one whose name is the release's with this at its end.
    ///
    /// # Errors
    /// When there is none.
    pub(super) fn object(&self, kinds: &str, end: &str) -> Result<Value> {
        let dash = if end.is_empty() { "" } else { "-" };
        let path = format!("{}/{RELEASE}-quorate{dash}{end}", Self::path(kinds));
        self.plane.api.get(&path)?.with_context(|| format!("there is no {path}"))
    }

    /// The file that lists the addresses of nodes that take clients.
    pub(super) fn endpoints(&self) -> PathBuf {
        self.setup.folder.join("endpoints")
    }

    /// The release's nodes, in the order of their numbers.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub(super) fn nodes(&self) -> Result<Vec<Value>> {
        let all = self.plane.api.list(&Self::path("pods"))?;
        Ok(all.into_iter().filter(is_node).collect())
    }

    /// Waits until a check passes; fails with what it said last.
    ///
    /// # Errors
    /// When it does not pass in time.
    pub(super) fn wait(&self, within: Duration, check: impl Fn(&Self) -> Result<()>) -> Result<()> {
        let deadline = Instant::now() + within;
        while let Err(error) = check(self) {
            if Instant::now() > deadline {
                return Err(error.context(format!("still after {} s", within.as_secs())));
            }
            thread::sleep(POLL);
        }
        Ok(())
    }
}
