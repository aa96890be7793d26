//! TLS to a node: whom to believe, and what to show.

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    ClientConfig, RootCertStore,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use ureq::tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem};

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

    /// Reads the files, as far as `node` needs them.
    ///
    /// # Errors
    /// Says in words which file is wrong, or which is missing.
    pub(crate) fn config(&self, node: &str) -> Result<TlsConfig, String> {
        let is_secure = node.get(..8).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https://"));
        // Without TLS nothing is read, but a node that answers with an address with TLS must not be believed.
        let builder = TlsConfig::builder().unversioned_rustls_crypto_provider(Arc::new(default_provider()));
        if !is_secure {
            return Ok(builder.root_certs(RootCerts::new_with_certs(&[])).build());
        }
        let ca = self.authority().ok_or_else(|| {
            format!(
                "{node} needs --ca FILE (or QUORATE_CTL_CA) with the CA that signed the node's certificate, such as certs/ca.pem"
            )
        })?;
        let authorities = certificates(ca)?;
        let shown = match given(self.certificate.as_ref()) {
            Some(path) => Some(client(path, given(self.key.as_ref()).unwrap_or(path))?),
            None => None,
        };
        Ok(builder.root_certs(RootCerts::new_with_certs(&authorities)).client_cert(shown).build())
    }
}

fn given(path: Option<&PathBuf>) -> Option<&Path> {
    path.map(PathBuf::as_path).filter(|path| !path.as_os_str().is_empty())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

fn certificates(path: &Path) -> Result<Vec<Certificate<'static>>, String> {
    let bytes = read(path)?;
    let all = parse_pem(&bytes).filter_map(|item| match item {
        Ok(PemItem::Certificate(certificate)) => Some(certificate),
        _ => None,
    });
    let all = all.collect::<Vec<_>>();
    if all.is_empty() { Err(format!("{} contains no certificate in PEM format", path.display())) } else { Ok(all) }
}

/// A certificate and its key. They are tried here, since the HTTP client would panic over a key of another certificate.
fn client(certificate: &Path, key: &Path) -> Result<ClientCert, String> {
    let chain = certificates(certificate)?;
    let bytes = read(key)?;
    let wrong = |why: &dyn std::fmt::Display| {
        format!(
            "cannot use {} and {} as a certificate and its private key: {why}",
            certificate.display(),
            key.display()
        )
    };
    let own = PrivateKeyDer::from_pem_slice(&bytes).map_err(|error| wrong(&error))?;
    let ders = chain.iter().map(|one| CertificateDer::from(one.der().to_vec())).collect();
    ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_root_certificates(RootCertStore::empty()).with_client_auth_cert(ders, own))
        .map_err(|error| wrong(&error))?;
    let key = PrivateKey::from_pem(&bytes).map_err(|error| wrong(&error))?;
    Ok(ClientCert::new_with_certs(&chain, key))
}

#[cfg(test)]
mod tests;
