//! The node's HTTP address, which answers from the first moment: whoever watches the node hears what it waits for while it starts.

use std::{net::SocketAddr, sync::Arc};

use anyhow::Context;
use identity::Chain;
use management::{SecureListener, Server, Statistics};
use telemetry::{Shutdown, task::TaskKind};
use tls::Identity;

use crate::{
    addresses,
    certificates::Certificates,
    config::Config,
    predecessor::{self, Held},
};

/// Serves probes and scrapes; the rest from the moment that the server is opened. Returns where it listens, too: one address, or several.
pub(crate) fn serve(
    config: &Config,
    backends: &Chain,
    certificates: &Certificates,
    connections_max: usize,
    statistics: &Arc<Statistics>,
    root: &Shutdown,
) -> anyhow::Result<(Server, Vec<SocketAddr>)> {
    let server = Server::new(management::install_recorder()?, connections_max).counting(statistics);
    let server = server.with_clients_max(config.listen.connections_max);
    let server = server.knowing(secure_listeners(config, certificates)?).showing(&shown(config)?);
    let server = server.below(&config.management.path_prefix).context("management.path_prefix")?;
    let server = server.with_login_methods(config.management.login_methods(backends)?);
    let plain = listen(&server, "listen.http", &config.listen.http, None, root)?;
    let secure = certificates.clients.as_ref();
    listen(&server, "listen.https", &config.listen.https, secure, root)?;
    Ok((server, plain))
}

/// The settings as TOML, without secrets.
fn shown(config: &Config) -> anyhow::Result<String> {
    let mut config = config.clone();
    config.management.hide_secrets();
    config.management.metrics_token.clear();
    config.cluster.secret.clear();
    let mut table = toml::Table::try_from(config)?;
    if let Some(toml::Value::Table(defaults)) = table.get_mut("defaults") {
        defaults.remove("password");
    }
    Ok(toml::to_string(&table)?)
}

/// Where the node listens with TLS, whatever is spoken there.
fn secure_listeners(config: &Config, certificates: &Certificates) -> anyhow::Result<Vec<SecureListener>> {
    let (mut all, others) = (Vec::new(), config.other_ports());
    let mut settings = vec![
        ("amqp/ssl", "listen.amqps", &config.listen.amqps, &certificates.clients),
        ("https", "listen.https", &config.listen.https, &certificates.clients),
    ];
    let secure = others.iter().filter(|port| port.is_secure());
    settings.extend(secure.map(|port| (port.protocol, port.name, &port.addresses, &certificates.clients)));
    settings.push(("clustering", "listen.peer", &config.listen.peer, &certificates.peers));
    for (protocol, setting, addresses, identity) in settings {
        let Some(identity) = identity else { continue };
        let listener = |address| SecureListener { protocol, address, identity: Arc::clone(identity) };
        all.extend(addresses::all(setting, addresses)?.into_iter().map(listener));
    }
    Ok(all)
}

/// Serves the addresses of one setting, with TLS if there is an identity.
fn listen(
    server: &Server,
    setting: &'static str,
    addresses: &str,
    identity: Option<&Arc<Identity>>,
    root: &Shutdown,
) -> anyhow::Result<Vec<SocketAddr>> {
    let needed = addresses::needed(setting, addresses)?;
    let held: Vec<Held> = needed.into_iter().map(|address| Held::Address { setting, address }).collect();
    predecessor::wait(&held, drop)?;
    let mut listens_on = Vec::new();
    for listener in addresses::listen(setting, addresses)? {
        listens_on.push(listener.local_addr()?);
        let (server, identity, stop) = (server.clone(), identity.cloned(), root.token().clone());
        telemetry::task::spawn(TaskKind::Critical(root.clone()), "http", async move {
            let served = match identity {
                Some(identity) => server.run_secure(listener, identity, stop).await,
                None => server.run(listener, stop).await,
            };
            if let Err(error) = served {
                tracing::error!(%error, "the http server failed");
            }
        });
    }
    Ok(listens_on)
}

/// Returns the status text of a node that is still looking for its cluster. If the node starts again as a new member,
/// `why_new` gives the reason.
pub(crate) fn whom_it_waits_for(why_new: Option<&str>, missing: &[String]) -> String {
    let waiting = match missing {
        [] => "looking for a member of the cluster".to_owned(),
        missing => format!("waiting for the other nodes of the cluster: {}", missing.join(", ")),
    };
    match why_new {
        Some(reason) => format!("{reason}, so it joins as a new member and copies the data from the others; {waiting}"),
        None => waiting,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_moved_its_store_aside_gives_that_reason_first() {
        let missing = ["node2".to_owned()];
        assert_eq!(whom_it_waits_for(None, &missing), "waiting for the other nodes of the cluster: node2");
        let reason = whom_it_waits_for(Some("an old copy"), &missing);
        assert!(
            reason.starts_with("an old copy, so it joins as a new member") && reason.ends_with("node2"),
            "{reason}"
        );
    }

    #[test]
    fn settings_are_shown_without_secrets() {
        let mut config = Config::default();
        config.defaults.password = "s3cret".to_owned();
        config.cluster.secret = "s3cret".to_owned();
        let secrets = "metrics_token = 's3cret'\noauth_client_secret = 's3cret'\noauth_resource_servers = [{ oauth_client_secret = 's3cret' }]";
        config.management = toml::from_str(secrets).unwrap();
        let shown = shown(&config).unwrap();
        assert!(shown.contains("[defaults]") && shown.contains("user = \"guest\""), "{shown}");
        assert!(!shown.contains("s3cret") && !shown.contains("password ="), "{shown}");
    }
}
