//! A small cluster around the kubelet: it has the chart's objects, an API server for nodes and for Helm's `lookup`, and
//! does what Kubernetes' controllers do for a StatefulSet, for Jobs and for Helm's hooks.

mod api;
mod controller;
mod discovery;
mod hooks;
mod request;
mod rights;
mod store;

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use self::store::Store;
use super::{HOST, Image, Kubelet, Network, Pod, Services};
use crate::helm::{Helm, NAMESPACE};

/// The port of the API server.
const API_PORT: u16 = 6443;
/// The time between two looks at what is to be done.
const POLL: Duration = Duration::from_millis(50);

/// A cluster with one release of the chart. When it is dropped, all that it runs ends.
#[derive(Debug)]
pub(super) struct Cluster {
    helm: Helm,
    store: Arc<Store>,
    kubelet: Arc<Kubelet>,
    services: Services,
    folder: PathBuf,
    pods: Mutex<Vec<Pod>>,
    /// What the last rendering holds beside the objects: hooks and tests.
    hooks: Mutex<Vec<Value>>,
}

impl Cluster {
    /// Starts a cluster without any objects, which keeps its files in this folder. Pods are made of `image`, whatever
    /// their image is called, but for the names that `images` has.
    ///
    /// # Errors
    /// When the machine does not let it.
    pub(super) fn start(folder: &Path, helm: Helm, images: Vec<(String, Image)>) -> Result<Arc<Self>> {
        let network = Network::create()?;
        let store = Arc::new(Store::new(folder, images));
        let address = SocketAddr::from((HOST, API_PORT));
        api::serve(address, &store, folder)?;
        let services = Services::start(address)?;
        let objects = Arc::clone(&store);
        let kubelet = Kubelet::new(network, objects, folder);
        let (pods, hooks) = (Mutex::default(), Mutex::default());
        let cluster = Arc::new(Cluster { helm, store, kubelet, services, folder: folder.to_owned(), pods, hooks });
        let working = Arc::downgrade(&cluster);
        thread::spawn(move || {
            let mut trouble = String::new();
            while let Some(cluster) = working.upgrade() {
                let done = cluster.reconcile().and_then(|()| cluster.write_endpoints());
                let now = done.err().map(|error| format!("controller: {error:#}")).unwrap_or_default();
                if now != trouble {
                    cluster.note(&now);
                    trouble = now;
                }
                drop(cluster);
                thread::sleep(POLL);
            }
        });
        Ok(cluster)
    }

    /// Does what `helm upgrade --install` does: renders the chart with these arguments, with the cluster's objects at
    /// hand for `lookup`, runs the hooks, and applies the objects. It does not wait for pods.
    ///
    /// # Errors
    /// When Helm refuses the values, or a hook fails.
    pub(super) fn install(&self, arguments: &[&str]) -> Result<()> {
        let is_upgrade = self.store.find("StatefulSet", NAMESPACE, &self.name()).is_some();
        let config = self.folder.join("kubeconfig");
        let config = config.to_str().context("the folder is not UTF-8")?;
        let mut all = vec!["--dry-run=server", "--disable-openapi-validation", "--kubeconfig", config];
        all.extend(is_upgrade.then_some("--is-upgrade"));
        all.extend(arguments);
        self.apply(&all, if is_upgrade { "pre-upgrade" } else { "pre-install" })
    }

    /// Does what Argo CD does: the same as [`Cluster::install`], but without `lookup`.
    pub(super) fn sync(&self, arguments: &[&str]) -> Result<()> {
        self.apply(arguments, "PreSync")
    }

    fn apply(&self, arguments: &[&str], before: &str) -> Result<()> {
        let is_hook = |object: &Value| !hooks::moments(object).is_empty();
        let (hooks, objects): (Vec<_>, Vec<_>) = self.helm.template(arguments)?.into_iter().partition(is_hook);
        *self.hooks.lock().unwrap_or_else(PoisonError::into_inner) = hooks;
        self.run_hooks(before)?;
        self.store.replace_release(objects);
        Ok(())
    }

    /// Does what `helm test` does.
    ///
    /// # Errors
    /// When a test fails, with its output.
    pub(super) fn test(&self) -> Result<()> {
        let all = self.hooks.lock().unwrap_or_else(PoisonError::into_inner).clone();
        ensure!(all.iter().any(|hook| hooks::is_for(hook, "test")), "the chart has no tests");
        self.run_hooks("test")
    }

    /// The name of the StatefulSet, and the beginning of the names of all objects.
    pub(super) fn name(&self) -> String {
        format!("{}-quorate", crate::helm::RELEASE)
    }

    /// The pods of the StatefulSet that were not told to end, by ordinal.
    pub(super) fn pods(&self) -> Vec<Pod> {
        let mut pods = self.all_pods().clone();
        pods.retain(|pod| !pod.is_gone() && pod.object()["metadata"]["deletionTimestamp"].is_null());
        pods.sort_by_key(|pod| controller::ordinal(pod.name()));
        pods
    }

    /// The object of that kind and name in the release's namespace, as it is now.
    pub(super) fn object(&self, kind: &str, name: &str) -> Option<Value> {
        self.store.find(kind, NAMESPACE, name)
    }

    /// Changes an object by a merge patch, as `kubectl patch --type merge` does.
    ///
    /// # Errors
    /// When there is none.
    pub(super) fn patch(&self, kind: &str, name: &str, patch: &Value) -> Result<()> {
        self.store
            .patch(kind, NAMESPACE, name, patch)
            .map(drop)
            .map_err(|status| anyhow::anyhow!("{kind} {name}: {status}"))
    }

    /// The folder of the volume that a pod has, or will have.
    pub(super) fn volume(&self, pod: &str) -> PathBuf {
        self.store.volume(&format!("data-{pod}"))
    }

    /// Where the addresses of the pods that are ready are written whenever they change, one a line.
    pub(super) fn endpoints_file(&self) -> PathBuf {
        self.folder.join("endpoints")
    }

    /// Writes the addresses of the pods that are ready, for clients that choose among them.
    fn write_endpoints(&self) -> Result<()> {
        let ready = self.pods().into_iter().filter(Pod::is_ready);
        let lines = ready.map(|pod| format!("{}\n", pod.address())).collect::<String>();
        if fs::read_to_string(self.endpoints_file()).ok().as_ref() != Some(&lines) {
            let new = self.folder.join("endpoints.new");
            fs::write(&new, lines)?;
            fs::rename(new, self.endpoints_file())?;
        }
        Ok(())
    }

    /// The network between the pods.
    pub(super) fn network(&self) -> &Network {
        self.kubelet.network()
    }

    fn all_pods(&self) -> MutexGuard<'_, Vec<Pod>> {
        self.pods.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, text: &str) {
        let file = fs::File::options().create(true).append(true).open(self.folder.join("logs/events"));
        let line = format!("{} {text}\n", super::status::now());
        file.and_then(|mut file| std::io::Write::write_all(&mut file, line.as_bytes())).ok();
    }
}
