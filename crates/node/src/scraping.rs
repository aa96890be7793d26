//! The port of its own at which Prometheus looks for metrics, as it does with RabbitMQ.
//!
//! A node works without it: `listen.http` has the same pages. So whatever is wrong with the address is told, and no more.

use std::{
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use management::Server;
use telemetry::{Shutdown, task::TaskKind};
use tokio::net::TcpListener;

use crate::{
    addresses,
    config::{Config, ListenSection},
};

/// The setting that names the address.
const SETTING: &str = "listen.prometheus";
/// How long to wait for a process that ends, and still has the address.
const BIND_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to look.
const ROUND: Duration = Duration::from_secs(1);

/// Serves the metrics there, from now on or as soon as the address is free. Returns where that is, if it is free now.
pub(crate) fn serve(server: &Server, config: &Config, root: &Shutdown) -> Vec<SocketAddr> {
    let setting = config.listen.prometheus.clone();
    let (server, root) = (server.clone(), root.clone());
    match addresses::listen(SETTING, &setting) {
        Ok(listeners) => {
            let listens_on = listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect();
            run(&server, listeners, &root);
            listens_on
        }
        Err(error) => {
            telemetry::task::spawn(TaskKind::Background, "metrics port", async move {
                if let Some(listeners) = wait(&setting, error, &root).await {
                    run(&server, listeners, &root);
                }
            });
            Vec::new()
        }
    }
}

/// Waits until the address is free. `None` when it does not get free, or cannot be listened on for another reason.
async fn wait(setting: &str, mut error: anyhow::Error, root: &Shutdown) -> Option<Vec<TcpListener>> {
    let since = Instant::now();
    while is_taken(&error) && since.elapsed() < BIND_TIMEOUT {
        tokio::select! {
            () = tokio::time::sleep(ROUND) => {}
            () = root.triggered() => return None,
        }
        match addresses::listen(SETTING, setting) {
            Ok(listeners) => return Some(listeners),
            Err(again) => error = again,
        }
    }
    let why = format!("{error:#}");
    // Several nodes of one machine have the same default, and only one of them can have the address.
    if setting == ListenSection::default().prometheus {
        tracing::info!(why, "the Prometheus port is not available on this node, metrics are served at listen.http");
    } else {
        tracing::warn!(why, "the Prometheus port is not available on this node, metrics are served at listen.http");
    }
    None
}

fn is_taken(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}

fn run(server: &Server, listeners: Vec<TcpListener>, root: &Shutdown) {
    for listener in listeners {
        let serving = server.clone().run_metrics(listener, root.token().clone());
        telemetry::task::spawn(TaskKind::Background, "metrics port", async move {
            if let Err(error) = serving.await {
                tracing::error!(%error, "the Prometheus listener failed");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_that_another_program_has_is_taken_when_it_gets_free() {
        let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let setting = other.local_addr().unwrap().to_string();
        let error = addresses::listen(SETTING, &setting).unwrap_err();
        assert!(is_taken(&error), "{error:#}");
        let root = Shutdown::new();
        let free = async { drop(other) };
        let (listeners, ()) = tokio::join!(wait(&setting, error, &root), free);
        assert_eq!(listeners.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn what_is_no_address_is_told_at_once() {
        let error = addresses::listen(SETTING, "nowhere.invalid:1").unwrap_err();
        assert!(wait("nowhere.invalid:1", error, &Shutdown::new()).await.is_none());
    }
}
