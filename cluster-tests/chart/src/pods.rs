//! Runs the pods that the chart renders as processes, each with a network, a hostname and a root of its own.
//!
//! Two parts: [`Kubelet`] runs a pod that is given as Kubernetes' object, whoever gives the order; the scenarios are the
//! cluster around it, with the chart's objects, and with clients.

mod broker;
mod cluster;
mod container;
mod control_group;
mod dns;
mod environment;
mod image;
mod inside;
mod launch;
pub(crate) mod load;
pub mod machine;
mod network;
mod pod;
mod probe;
mod process;
mod report;
mod runner;
mod scenario;
mod security;
mod service_links;
mod services;
mod stage;
mod status;
mod volumes;

use std::{collections::BTreeMap, fmt, path::PathBuf};

use anyhow::{Context, Result};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;

pub(crate) use self::broker::Broker;
pub use self::{
    image::Image,
    network::{BRIDGE, HOST, Network, SERVICES},
    pod::{Kubelet, Pod},
    services::Services,
};

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Runs only the scenarios that every change must pass
    #[arg(long)]
    quick: bool,
    /// Runs only the other scenarios
    #[arg(long, conflicts_with = "quick")]
    slow: bool,
    /// Times without confirms are told, but not held against the bounds: others may use the machine meanwhile
    #[arg(long)]
    untimed: bool,
    /// Runs only this scenario; may be given more than once
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Says which scenarios there are
    #[arg(long)]
    list: bool,
    /// The broker's image, as `cargo xtask image` makes it; without one, an image is made of the binary
    #[arg(long, value_name = "FILE")]
    image: Option<PathBuf>,
    /// The broker; without one, the one that cargo built last
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The broker of an earlier version, for the upgrade
    #[arg(long, value_name = "FILE")]
    old_binary: Option<PathBuf>,
    /// Keeps the logs of scenarios that pass, too
    #[arg(long)]
    keep: bool,
    /// Becomes the process of a container, as this file says
    #[arg(long, hide = true, value_name = "FILE")]
    r#become: Option<PathBuf>,
    /// Runs one scenario on this machine, as this file says
    #[arg(long, hide = true, value_name = "FILE")]
    stage: Option<PathBuf>,
}

/// What pods refer to: objects, images, volumes and tokens. Whoever gives a [`Kubelet`] its orders knows them.
pub trait Objects: Send + Sync + fmt::Debug {
    /// Returns the ConfigMap or Secret of that name; `None` if there is none.
    ///
    /// # Errors
    /// When it cannot be found out. The pod waits and asks again.
    fn object(&self, kind: &str, namespace: &str, name: &str) -> Result<Option<Value>>;

    /// Returns all services, of which pods are told by variables.
    ///
    /// # Errors
    /// As [`Objects::object`].
    fn services(&self) -> Result<Vec<Value>>;

    /// Returns the folder that holds the volume of a claim.
    ///
    /// # Errors
    /// When there is no such claim, or no volume for it yet.
    fn claim(&self, namespace: &str, name: &str) -> Result<PathBuf>;

    /// Returns a token by which the API server knows a service account.
    ///
    /// # Errors
    /// When none can be had.
    fn token(&self, namespace: &str, account: &str, audience: Option<&str>) -> Result<String>;

    /// Returns the image of that name.
    ///
    /// # Errors
    /// When there is none.
    fn image(&self, name: &str) -> Result<Image>;
}

/// Reads what a ConfigMap or Secret holds, by key.
///
/// # Errors
/// When it is not written as such an object is.
pub(crate) fn data(object: &Value) -> Result<BTreeMap<String, Vec<u8>>> {
    let is_secret = object["kind"] == "Secret" || object["type"].is_string();
    let mut data = BTreeMap::new();
    for (field, is_encoded) in [("data", is_secret), ("binaryData", true), ("stringData", false)] {
        for (key, value) in object[field].as_object().into_iter().flatten() {
            let text = value.as_str().with_context(|| format!("{key} is no text"))?;
            let value = if is_encoded { BASE64_STANDARD.decode(text)? } else { text.as_bytes().to_vec() };
            data.insert(key.clone(), value);
        }
    }
    Ok(data)
}

/// Runs all of it.
///
/// # Errors
/// When something is not as it should be.
pub fn run(args: &Args) -> Result<()> {
    match (&args.r#become, &args.stage) {
        (Some(plan), _) => inside::become_container(plan),
        (None, Some(setup)) => runner::perform(setup),
        (None, None) => runner::run(args),
    }
}
