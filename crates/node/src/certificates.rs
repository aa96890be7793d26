//! The node's certificates: reads them at the start, and anew when their files change or SIGHUP comes.

use std::{sync::Arc, time::Duration};

use anyhow::Context;
use telemetry::{Shutdown, task::TaskKind};
use tls::{Identity, Refreshed};
use tokio::signal::unix::{SignalKind, signal};

use crate::config::Config;

/// How often the files are looked at.
const LOOK: Duration = Duration::from_secs(10);

/// Whose view of the node's certificates is that of the other nodes.
const PEERS: &str = "peers";

/// What the node shows to clients, and what to other nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Certificates {
    pub(crate) clients: Option<Arc<Identity>>,
    pub(crate) peers: Option<Arc<Identity>>,
    /// The node's name, and the host where others reach it. Its certificate for them has to be for one of the two.
    known_as: Vec<String>,
}

impl Certificates {
    /// Reads the files that the settings name.
    ///
    /// # Errors
    /// When one cannot be used; the message names it.
    pub(crate) fn load(config: &Config) -> anyhow::Result<Self> {
        let load = |settings: Option<tls::Settings>, what| {
            let identity = settings.map(Identity::load).transpose().context(what)?;
            Ok::<_, anyhow::Error>(identity.map(Arc::new))
        };
        let clients = load(config.client_tls()?, "cannot use the certificates for clients")?;
        let peers = load(config.between_nodes()?, "cannot use the certificates for other nodes")?;
        let address = config.peer_address().unwrap_or_default();
        let host = address.rsplit_once(':').map_or(&*address, |(host, _)| host);
        let certificates = Certificates { clients, peers, known_as: vec![config.node.name.clone(), host.to_owned()] };
        for (whose, identity) in certificates.all() {
            if let Some(error) = identity.expired() {
                tracing::error!(%error, "clients or other nodes will reject this node's certificate");
            }
            certificates.check_names(whose, identity);
        }
        if config.exposes_peers() {
            tracing::warn!(
                "nodes talk to each other without encryption, and anybody who reaches listen.peer can change the cluster: set peer_tls.mode (docs/how-to/secure-a-cluster.md)"
            );
        }
        Ok(certificates)
    }

    /// Says when others will not recognise the node by its certificate.
    fn check_names(&self, whose: &str, identity: &Identity) {
        let (certificate, file) = (&identity.certificates()[0], identity.settings().certificate.display().to_string());
        let is_for = certificate.hosts();
        if is_for.is_empty() && whose != PEERS {
            tracing::warn!(
                file,
                "the certificate has no subject alternative name, so browsers, Go clients and quorate ctl reject it: create one with quorate certs node, or sign it with openssl x509 -req -extfile <(echo subjectAltName=DNS:HOST)"
            );
        } else if is_for.is_empty() {
            tracing::error!(
                whose,
                file,
                "the certificate names no host, so it will be rejected: create one with this node's host names"
            );
        } else if whose == PEERS && !self.known_as.iter().any(|name| certificate.is_for(name)) {
            let (is_for, wanted) = (is_for.join(", "), self.known_as.join(" or "));
            tracing::error!(
                file,
                is_for,
                wanted,
                "other nodes will refuse this node's certificate: it is for other hosts"
            );
        }
    }

    fn all(&self) -> impl Iterator<Item = (&'static str, &Arc<Identity>)> {
        self.clients
            .iter()
            .map(|identity| ("clients", identity))
            .chain(self.peers.iter().map(|identity| (PEERS, identity)))
    }

    /// Keeps the certificates up to date until the node stops.
    ///
    /// # Errors
    /// When the system takes no handler for SIGHUP.
    pub(crate) fn watch(self, root: &Shutdown) -> anyhow::Result<()> {
        let mut hangup = signal(SignalKind::hangup()).context("cannot listen for SIGHUP")?;
        let stop = root.clone();
        telemetry::task::spawn(TaskKind::Background, "certificates", async move {
            loop {
                self.publish();
                tokio::select! {
                    () = stop.triggered() => return,
                    () = tokio::time::sleep(LOOK) => self.clone().refresh(false).await,
                    _ = hangup.recv() => self.clone().refresh(true).await,
                }
            }
        });
        Ok(())
    }

    /// Looks at the files; `is_asked` when somebody waits for an answer in the log.
    async fn refresh(self, is_asked: bool) {
        let look = move || {
            for (whose, identity) in self.all() {
                match identity.refresh() {
                    Refreshed::New => {
                        let certificate = &identity.certificates()[0];
                        let (subject, validity) = (&certificate.subject, certificate.validity());
                        tracing::info!(whose, subject, validity, "new certificates are in use");
                        self.check_names(whose, identity);
                    }
                    Refreshed::Refused(error) => {
                        tracing::error!(
                            whose,
                            error = error.with_cause(),
                            "new certificates cannot be used, the old ones stay in use"
                        );
                    }
                    Refreshed::Same if is_asked => tracing::info!(whose, "the certificates have not changed"),
                    Refreshed::Same => {}
                }
            }
        };
        // Its only failure is a panic, which the runtime has reported; the next round tries again.
        tokio::task::spawn_blocking(look).await.ok();
    }

    /// Publishes until when the certificates are valid.
    fn publish(&self) {
        for (whose, identity) in self.all() {
            tls::metrics::expires(whose, identity.expires_s());
        }
    }
}
