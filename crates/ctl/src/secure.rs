//! TLS to a node: which CAs to trust, and which client certificate to present.

mod connector;

use std::{
    env,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::crypto::aws_lc_rs::default_provider;
use tls::ServerTrust;
use ureq::{
    Agent, ProxyProtocol,
    config::ConfigBuilder,
    tls::{RootCerts, TlsConfig},
    typestate::AgentScope,
};

/// Files in PEM for connections with TLS.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct Certificates {
    /// PEM file with the CA that signed the node's certificate, for https://
    #[arg(id = "target-ca", long = "ca", global = true, value_name = "FILE", env = "QUORATE_CTL_CA")]
    pub ca: Option<PathBuf>,
    /// PEM file with a client certificate, if the node requires one
    #[arg(
        id = "target-certificate",
        long = "certificate",
        global = true,
        value_name = "FILE",
        env = "QUORATE_CTL_CERTIFICATE"
    )]
    pub certificate: Option<PathBuf>,
    /// PEM file with the client certificate's private key; by default, the key is read from the certificate file
    #[arg(id = "target-key", long = "key", global = true, value_name = "FILE", env = "QUORATE_CTL_KEY")]
    pub key: Option<PathBuf>,
}

impl Certificates {
    pub(crate) fn from_env() -> Self {
        let file = |name: &str| env::var_os(name).map(PathBuf::from);
        Certificates {
            ca: file("QUORATE_CTL_CA"),
            certificate: file("QUORATE_CTL_CERTIFICATE"),
            key: file("QUORATE_CTL_KEY"),
        }
    }

    /// The authority's file; a variable that is empty is not set.
    pub(crate) fn authority(&self) -> Option<&Path> {
        given(self.ca.as_ref())
    }

    /// Returns an HTTP client for `node`. The files are read only if its URL has TLS.
    ///
    /// # Errors
    /// Says in words which file is wrong, or which is missing.
    pub(crate) fn agent(&self, node: &str, config: ConfigBuilder<AgentScope>) -> Result<Agent, String> {
        // Without TLS no CA is read, so a redirect to an address with TLS fails.
        let no_trust = TlsConfig::builder().unversioned_rustls_crypto_provider(Arc::new(default_provider()));
        let config = config.tls_config(no_trust.root_certs(RootCerts::new_with_certs(&[])).build()).build();
        if config.proxy().is_some_and(|proxy| !matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https)) {
            return Err(format!(
                "the proxy for {node} is a SOCKS proxy, which is not supported: add the host to NO_PROXY"
            ));
        }
        let is_secure = node.get(..8).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https://"));
        if !is_secure {
            return Ok(config.into());
        }
        let ca = self.authority().ok_or_else(|| {
            format!(
                "{node} needs --ca FILE (or QUORATE_CTL_CA) with the CA that signed the node's certificate, such as certs/ca.pem"
            )
        })?;
        let own = given(self.certificate.as_ref()).map(|path| (path, given(self.key.as_ref()).unwrap_or(path)));
        let secure = tls::client_config(ServerTrust::File(ca), own).map_err(|error| error.with_cause())?;
        Ok(connector::agent(config, secure))
    }
}

fn given(path: Option<&PathBuf>) -> Option<&Path> {
    path.map(PathBuf::as_path).filter(|path| !path.as_os_str().is_empty())
}

#[cfg(test)]
mod tests;
