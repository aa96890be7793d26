//! The control plane's processes: etcd, API server, controller manager, scheduler. They end with the value.

use std::{
    fs::File,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

use super::{
    access::{self, ADMIN, AUTHORITY, CONTROLLERS, SCHEDULER, SERVER},
    api::Api,
    programs::Programs,
};
use crate::pods::SERVICES;

/// How long the API server may take to be ready: it makes its own objects first, on a busy machine too.
const START: Duration = Duration::from_secs(120);
/// The pause between two questions whether it is.
const POLL: Duration = Duration::from_millis(100);
/// The port of the API server. All ports are those that everybody knows: the run has a network of its own.
const PORT: u16 = 6443;
/// Where etcd listens for the API server.
const STORE: &str = "http://127.0.0.1:2379";

/// A control plane that runs.
#[derive(Debug)]
pub(super) struct Plane {
    /// Speaks with its API server.
    pub(super) api: Api,
    /// Where the API server listens.
    pub(super) server: SocketAddr,
    programs: Programs,
    folder: PathBuf,
    /// In the order of their start.
    processes: Vec<Child>,
}

impl Plane {
    /// Starts one whose API server listens at `address`, with its data in `folder`, and waits until it is ready.
    ///
    /// # Errors
    /// When a program does not start.
    pub(super) fn start(programs: &Programs, folder: &Path, address: IpAddr) -> Result<Self> {
        let server = SocketAddr::new(address, PORT);
        access::write(folder, server)?;
        let api = Api::new(server, folder)?;
        let (programs, folder) = (programs.clone(), folder.to_owned());
        let mut plane = Plane { api, server, programs, folder, processes: Vec::new() };
        let data = plane.file("etcd");
        // What it stores is gone with the run, so it need not wait for the disk.
        let store = [("data-dir", &*data), ("listen-client-urls", STORE), ("advertise-client-urls", STORE)];
        plane.run("etcd", &[&store[..], &[("unsafe-no-fsync", "true")]].concat())?;
        plane.start_server()?;
        plane.start_controllers()?;
        let config = plane.file(&access::file(SCHEDULER, "conf"));
        plane.run(
            "kube-scheduler",
            &[("kubeconfig", &config), ("bind-address", "127.0.0.1"), ("leader-elect", "false")],
        )?;
        Ok(plane)
    }

    fn start_server(&mut self) -> Result<()> {
        let (address, port) = (self.server.ip().to_string(), self.server.port().to_string());
        let [certificate, key] = ["crt", "key"].map(|kind| self.file(&access::file(SERVER, kind)));
        let [client_certificate, client_key] = ["crt", "key"].map(|kind| self.file(&access::file(ADMIN, kind)));
        let authority = self.file(AUTHORITY);
        let flags = [
            ("etcd-servers", STORE),
            ("bind-address", &address),
            ("advertise-address", &address),
            ("secure-port", &port),
            ("tls-cert-file", &certificate),
            ("tls-private-key-file", &key),
            ("client-ca-file", &authority),
            ("authorization-mode", "RBAC"),
            ("service-account-issuer", "https://kubernetes.default.svc"),
            ("service-account-key-file", &certificate),
            ("service-account-signing-key-file", &key),
            ("service-cluster-ip-range", SERVICES),
            ("kubelet-preferred-address-types", "InternalIP"),
            ("kubelet-client-certificate", &client_certificate),
            ("kubelet-client-key", &client_key),
        ];
        self.run("kube-apiserver", &flags)?;
        let deadline = Instant::now() + START;
        while let Err(error) = self.api.get("/readyz") {
            if Instant::now() > deadline {
                return Err(error.context("the API server is not ready"));
            }
            thread::sleep(POLL);
        }
        Ok(())
    }

    fn start_controllers(&mut self) -> Result<()> {
        let config = self.file(&access::file(CONTROLLERS, "conf"));
        let key = self.file(&access::file(SERVER, "key"));
        let (authority, plugins) = (self.file(AUTHORITY), self.file("volume-plugins"));
        let flags = [
            ("kubeconfig", &*config),
            ("bind-address", "127.0.0.1"),
            ("leader-elect", "false"),
            // Each controller has the rights that it has in a real cluster.
            ("use-service-account-credentials", "true"),
            ("service-account-private-key-file", &key),
            ("root-ca-file", &authority),
            // It would make this folder in /usr/libexec.
            ("flex-volume-plugin-dir", &plugins),
        ];
        self.run("kube-controller-manager", &flags)
    }

    /// The file with which kubectl and Helm find it.
    pub(super) fn config(&self) -> PathBuf {
        self.folder.join(access::file(ADMIN, "conf"))
    }

    fn file(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }

    fn run(&mut self, program: &str, flags: &[(&str, &str)]) -> Result<()> {
        let mut command = self.programs.command(program);
        self.spawn(program, command.args(flags.iter().map(|(name, value)| format!("--{name}={value}"))))
    }

    /// Starts a program that ends with the control plane; its output goes to a file of its name.
    ///
    /// # Errors
    /// When it does not start.
    pub(super) fn spawn(&mut self, program: &str, command: &mut Command) -> Result<()> {
        let log = File::create(self.folder.join("logs").join(program).with_extension("log"))?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.processes.push(command.spawn().with_context(|| format!("cannot start {program}"))?);
        Ok(())
    }
}

impl Drop for Plane {
    fn drop(&mut self) {
        // The last first, so that none complains about another that is gone.
        for process in self.processes.iter_mut().rev() {
            process.kill().and_then(|()| process.wait()).ok();
        }
    }
}
