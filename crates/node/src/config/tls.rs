//! From the settings `tls.*` and `peer_tls.*` to those of the crate `tls`.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
};

use ::tls::{ClientCertificates, LoginFrom, Purpose, Settings, VersionMin};
use anyhow::{Context, bail};
use auth::Mechanism;

use super::{Config, ListenSection, address, address::NOWHERE};

/// The values of `peer_tls.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerMode {
    Secret,
    SecretOptional,
    Required,
    Optional,
    Off,
}

impl ListenSection {
    /// Puts the ports with TLS beside those without, where nothing else is said.
    pub(super) fn fill_in(&mut self, has_certificate: bool) {
        for (name, secure, plain) in
            [("listen.amqps", &mut self.amqps, &self.amqp), ("listen.https", &mut self.https, &self.http)]
        {
            if secure.is_empty() {
                *secure = if has_certificate { beside(name, plain) } else { NOWHERE.to_owned() };
            }
        }
        if self.prometheus.trim().is_empty() {
            self.prometheus = NOWHERE.to_owned();
        }
    }
}

/// The same hosts at the usual port of another setting.
fn beside(name: &str, plain: &str) -> String {
    let port = address::usual_port(name).unwrap_or_default();
    let hosts = plain.split(',').map(|address| address.rsplit_once(':').map_or("localhost", |(host, _)| host));
    hosts.map(|host| format!("{host}:{port}")).collect::<Vec<_>>().join(",")
}

/// A path that is set, or else another.
fn or<'a>(path: &'a Path, other: &'a Path) -> PathBuf {
    if path.as_os_str().is_empty() { other.to_owned() } else { path.to_owned() }
}

impl Config {
    /// What clients with TLS are shown and asked; `None` without a certificate.
    pub(crate) fn client_tls(&self) -> anyhow::Result<Option<Settings>> {
        let tls = &self.tls;
        if tls.certificate.as_os_str().is_empty() {
            return Ok(None);
        }
        let asked = match &*tls.client_certificates {
            "off" => ClientCertificates::Off,
            "requested" => ClientCertificates::Requested,
            "required" => ClientCertificates::Required,
            other => bail!("tls.client_certificates = '{other}': it must be off, requested or required"),
        };
        let version_min = match &*tls.version_min {
            "1.2" => VersionMin::Tls12,
            "1.3" => VersionMin::Tls13,
            other => bail!("tls.version_min = '{other}': it must be 1.2 or 1.3"),
        };
        Ok(Some(Settings {
            certificate: tls.certificate.clone(),
            key: or(&tls.key, &tls.certificate),
            others: tls.other_certificates.iter().map(PathBuf::from).collect(),
            authorities: Some(tls.ca.clone()).filter(|path| !path.as_os_str().is_empty()),
            revoked: tls.revoked.iter().map(PathBuf::from).collect(),
            version_min,
            purpose: Purpose::Clients(asked),
        }))
    }

    /// How nodes authenticate each other.
    pub(crate) fn peer_mode(&self) -> anyhow::Result<PeerMode> {
        Ok(match &*self.peer_tls.mode {
            "secret" => PeerMode::Secret,
            "secret-optional" => PeerMode::SecretOptional,
            "required" => PeerMode::Required,
            "optional" => PeerMode::Optional,
            "off" => PeerMode::Off,
            other => bail!("peer_tls.mode = '{other}': it must be secret, secret-optional, off, optional or required"),
        })
    }

    /// The certificates for other nodes, if it has its own.
    pub(crate) fn between_nodes(&self) -> anyhow::Result<Option<Settings>> {
        let (own, tls) = (&self.peer_tls, &self.tls);
        let is_lenient = match self.peer_mode()? {
            PeerMode::Secret | PeerMode::SecretOptional | PeerMode::Off => return Ok(None),
            PeerMode::Optional => true,
            PeerMode::Required => false,
        };
        let certificate = or(&own.certificate, &tls.certificate);
        if certificate.as_os_str().is_empty() {
            bail!(
                "peer_tls.mode = '{}' needs peer_tls.certificate: create one with quorate certs, or remove the mode to use the cluster secret",
                own.mode
            );
        }
        // A certificate of its own comes with a key of its own.
        let has_own = !own.certificate.as_os_str().is_empty();
        let key = if has_own { or(&own.key, &certificate) } else { or(&or(&own.key, &tls.key), &certificate) };
        let revoked = if own.revoked.is_empty() { &tls.revoked } else { &own.revoked };
        Ok(Some(Settings {
            certificate,
            key,
            others: Vec::new(),
            authorities: Some(or(&own.ca, &tls.ca)).filter(|path| !path.as_os_str().is_empty()),
            revoked: revoked.iter().map(PathBuf::from).collect(),
            version_min: VersionMin::Tls12,
            purpose: Purpose::Peers { is_lenient },
        }))
    }

    /// What names the user in a client's certificate.
    pub(crate) fn login_from(&self) -> anyhow::Result<LoginFrom> {
        self.auth.certificate_login_from.parse().context("auth.certificate_login_from")
    }

    pub(super) fn check_tls(&self) -> anyhow::Result<()> {
        self.login_from()?;
        let has_certificate = self.client_tls()?.is_some();
        self.between_nodes()?;
        for (name, value) in [("listen.amqps", &self.listen.amqps), ("listen.https", &self.listen.https)] {
            if !has_certificate && value != NOWHERE {
                bail!("{name} needs tls.certificate: create one with quorate certs");
            }
        }
        if self.listen.amqp == NOWHERE && self.listen.amqps == NOWHERE {
            bail!("listen.amqp and listen.amqps are both off: no client could connect");
        }
        let has_external = self.auth.mechanisms.iter().any(|name| name == Mechanism::External.as_str());
        if has_external && (self.tls.client_certificates == "off" || self.listen.amqps == NOWHERE) {
            bail!(
                "auth.mechanisms: EXTERNAL needs tls.client_certificates to be requested or required, and listen.amqps"
            );
        }
        Ok(())
    }

    /// Whether other nodes are reached over a network without TLS.
    pub(crate) fn exposes_peers(&self) -> bool {
        let others = self.cluster.nodes.iter().map(|node| &node.peer).chain(&self.cluster.seeds);
        self.peer_tls.mode == "off" && others.chain([&self.listen.peer]).any(|address| !is_here(address))
    }

    /// Listens for peers on all addresses, if the node is closed by a secret and they look for it in a network.
    pub(super) fn open_peer_port(&mut self) -> anyhow::Result<()> {
        let is_closed = self.has_secret() && matches!(self.peer_mode(), Ok(PeerMode::Secret));
        let own = self.peer_address().filter(|own| is_closed && !is_here(own));
        if let Some(port) = own.and_then(|own| own.rsplit_once(':')?.1.parse().ok()) {
            self.listen.peer = address::listed("listen.peer", "*", port)?;
        }
        Ok(())
    }
}

/// Returns whether an address with a port is one of loopback.
fn is_here(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::{Flags, Given};

    fn load(given: &[(&'static str, &str)]) -> Result<Config, String> {
        let given =
            given.iter().map(|(name, text)| Given { name, text: (*text).to_owned(), is_variable: false }).collect();
        Config::load(&Flags { given, ..Flags::default() }).map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn with_a_certificate_tls_is_beside_what_there_is_without() {
        let config = load(&[]).unwrap();
        assert_eq!((&*config.listen.amqps, &*config.listen.https), (NOWHERE, NOWHERE));
        let config = load(&[("tls.certificate", "a.pem"), ("listen.amqp", "10.0.0.1:7000,[::1]:7001")]).unwrap();
        assert_eq!(config.listen.amqps, "10.0.0.1:5671,[::1]:5671");
        assert_eq!(config.listen.https, "localhost:15671");
        assert_eq!(config.client_tls().unwrap().unwrap().key, PathBuf::from("a.pem"));
        let config = load(&[("tls.certificate", "a.pem"), ("listen.amqp", "off"), ("listen.https", "off")]).unwrap();
        assert_eq!((&*config.listen.amqps, &*config.listen.https), ("localhost:5671", NOWHERE));
    }

    #[test]
    fn nodes_use_the_files_for_clients_unless_they_have_their_own() {
        let of_clients =
            [("tls.certificate", "a.pem"), ("tls.key", "a.key"), ("tls.ca", "ca.pem"), ("peer_tls.mode", "required")];
        let settings = load(&of_clients).unwrap().between_nodes().unwrap().unwrap();
        assert_eq!((settings.certificate, settings.key), (PathBuf::from("a.pem"), PathBuf::from("a.key")));
        assert_eq!(settings.purpose, Purpose::Peers { is_lenient: false });
        let own = [&of_clients[..], &[("peer_tls.certificate", "p.pem"), ("peer_tls.mode", "optional")]].concat();
        let settings = load(&own).unwrap().between_nodes().unwrap().unwrap();
        assert_eq!((settings.certificate, settings.key), (PathBuf::from("p.pem"), PathBuf::from("p.pem")));
        assert_eq!(settings.authorities, Some(PathBuf::from("ca.pem")));
    }

    #[test]
    fn what_cannot_work_is_refused_with_what_to_do() {
        for (given, told) in [
            (&[("listen.amqps", "0.0.0.0:5671")][..], "needs tls.certificate"),
            (&[("peer_tls.mode", "required")], "needs peer_tls.certificate"),
            (&[("peer_tls.mode", "on")], "off, optional or required"),
            (&[("listen.amqp", "off")], "no client could connect"),
            (&[("tls.certificate", "a.pem"), ("auth.mechanisms", "EXTERNAL")], "tls.client_certificates"),
            (&[("tls.certificate", "a.pem"), ("tls.version_min", "1.1")], "1.2 or 1.3"),
            (&[("auth.certificate_login_from", "serial")], "common_name"),
        ] {
            let error = load(given).unwrap_err();
            assert!(error.contains(told), "{given:?}: {error}");
        }
    }

    #[test]
    fn a_secret_and_an_address_in_a_network_open_the_peer_port() {
        let (name, secret) = (("node.name", "a"), ("cluster.secret", "a secret that is long"));
        let nodes = ("cluster.nodes", "a=10.0.0.1:7000,b=10.0.0.2");
        let peer = |given: &[_]| load(given).unwrap().listen.peer.replace("[::]", "0.0.0.0");
        assert_eq!(peer(&[name, nodes, secret]), "0.0.0.0:7000");
        assert_eq!(peer(&[name, nodes, secret, ("listen.peer", "127.0.0.1:1")]), "127.0.0.1:1");
        for given in [&[name, nodes][..], &[name, secret], &[name, nodes, secret, ("peer_tls.mode", "off")]] {
            assert_eq!(peer(given), "127.0.0.1:25672", "{given:?}");
        }
    }

    #[test]
    fn only_nodes_of_other_machines_with_tls_turned_off_are_exposed() {
        let (off, everywhere) = (("peer_tls.mode", "off"), ("listen.peer", "0.0.0.0:25672"));
        assert!(!load(&[everywhere]).unwrap().exposes_peers());
        let local = ("cluster.nodes", "node1=localhost:1,node2=127.0.0.1:2,node3=[::1]:3");
        assert!(!load(&[off, local]).unwrap().exposes_peers());
        assert!(load(&[off, ("cluster.nodes", "node1=127.0.0.1,node2=10.0.0.2")]).unwrap().exposes_peers());
        assert!(load(&[off, everywhere]).unwrap().exposes_peers());
    }
}
