//! What a pod needs of the binary: the release that it belongs to, and the commands that its probes and hooks call, since an
//! image without a shell has nothing else to run.
//!
//! Architecture invariant: this crate knows the cluster through the nodes' HTTP API, and Kubernetes through the objects that
//! the chart's Roles name. Except for `create-secrets`, the commands also work without Kubernetes.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the commands print what they do")]

mod api;
mod healthcheck;
mod helm_test;
mod members;
mod prestop;
mod release;
mod scale_down;
mod secrets;
mod time;

pub use self::{
    api::Error,
    healthcheck::Healthcheck,
    helm_test::HelmTest,
    members::ordinal,
    prestop::Prestop,
    release::{Release, Size},
    scale_down::ScaleDown,
    secrets::CreateSecrets,
};
