//! The node's certificates and cluster secret: reads them at the start, and anew when their files change or SIGHUP comes.

use std::{sync::Arc, time::Duration};

use anyhow::Context;
use management::Trouble;
use telemetry::{Shutdown, task::TaskKind};
use tls::{Certificate, Identity, Refreshed};
use tokio::signal::unix::{SignalKind, signal};

use crate::{cluster_secret::ClusterSecret, config::Config, state_dir::StateDir};

/// How often the files are looked at.
const LOOK: Duration = Duration::from_secs(10);

/// Whose view of the node's certificates is that of the other nodes.
const PEERS: &str = "peers";

/// What the node shows to clients, and what to other nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Certificates {
    pub(crate) clients: Option<Arc<Identity>>,
    pub(crate) peers: Option<Arc<Identity>>,
    /// Takes the place of `peers`.
    pub(crate) secret: Option<Arc<ClusterSecret>>,
    /// The node's name, and the host where others reach it. Its certificate for them has to be for one of the two.
    known_as: Vec<String>,
}

impl Certificates {
    /// Reads the files that the settings name.
    ///
    /// # Errors
    /// When one cannot be used; the message names it.
    pub(crate) fn load(config: &Config, state: &StateDir) -> anyhow::Result<Self> {
        let load = |settings: Option<tls::Settings>, what| {
            let identity = settings.map(Identity::load).transpose().context(what)?;
            Ok::<_, anyhow::Error>(identity.map(Arc::new))
        };
        let clients = load(config.client_tls()?, "cannot use the certificates for clients")?;
        let peers = load(config.between_nodes()?, "cannot use the certificates for other nodes")?;
        let address = config.peer_address().unwrap_or_default();
        let host = address.rsplit_once(':').map_or(&*address, |(host, _)| host);
        let secret = ClusterSecret::load(config, state)?.map(Arc::new);
        let certificates =
            Certificates { clients, peers, secret, known_as: vec![config.node.name.clone(), host.to_owned()] };
        for (whose, identity) in certificates.all() {
            if let Some(error) = identity.expired() {
                tracing::error!(%error, "clients or other nodes will reject this node's certificate");
            } else if let Some(error) = identity.trouble() {
                tracing::error!(error, "other nodes may reject this node's certificate");
            }
            certificates.check_names(whose, identity);
        }
        if config.exposes_peers() {
            tracing::warn!(
                "nodes talk to each other without encryption, and anybody who reaches listen.peer can change the cluster: stop using peer_tls.mode = off (docs/how-to/secure-a-cluster.md)"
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
        let peers = self.peers.iter().map(|identity| (PEERS, identity));
        peers.chain(self.clients.iter().map(|identity| ("clients", identity)))
    }

    /// Says why a new certificate must not be used, as far as its own files cannot tell.
    fn objection(&self, whose: &str, identity: &Identity, new: &Certificate) -> Result<(), String> {
        if whose == PEERS && !self.known_as.iter().any(|name| new.is_for(name)) {
            return Err(format!("it is not for {}", self.known_as.join(" or ")));
        }
        let shares_file = |peers: &&Arc<Identity>| peers.settings().certificate == identity.settings().certificate;
        match self.peers.as_ref().filter(|_| whose != PEERS).filter(shares_file) {
            // Clients are likely to trust the same CA.
            Some(peers) if peers.certificates()[0] != *new => Err("it is refused for other nodes".to_owned()),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns what is wrong with the files.
    pub(crate) fn troubles(&self) -> Vec<Trouble> {
        let certificate = self.all().find_map(|(_, identity)| identity.trouble()).map(Trouble::Certificate);
        let secret = self.secret.as_ref().and_then(|secret| secret.trouble()).map(Trouble::SecretFile);
        certificate.into_iter().chain(secret).collect()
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
            if let Some(secret) = &self.secret {
                secret.refresh();
            }
            for (whose, identity) in self.all() {
                match identity.refresh_if(&|new| self.objection(whose, identity, new)) {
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
