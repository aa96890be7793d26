//! The servers of a directory. Each login has its own connection, so no bind outlasts it.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use auth::url::redacted;
use ldap3::{LdapConnAsync, LdapConnSettings};
use rustls::{ClientConfig, RootCertStore, crypto::aws_lc_rs::default_provider};
use tls::ServerTrust;
use tokio::{runtime::Builder, time::timeout};
use tracing::warn;
use ureq::http::Uri;

use super::{
    Settings,
    directory::{CLOSED, Directory, User, failed},
};
use crate::{Error, client::is_loopback, files};

/// The top-level settings that apply to LDAP.
#[derive(Clone, Copy)]
pub(crate) struct Shared<'a> {
    pub ca: Option<&'a Path>,
    pub allows_plain: bool,
    pub timeout: Duration,
}

pub(super) struct Servers {
    backend: String,
    urls: Vec<String>,
    connection: LdapConnSettings,
    /// The limit for one login on one server, from connecting to the last search.
    timeout: Duration,
    /// The index of the server that is tried first: the last one that has answered.
    preferred: AtomicUsize,
}

impl Servers {
    pub(super) fn new(settings: &Settings, shared: Shared<'_>) -> Result<Self, String> {
        let urls = settings.servers.iter().map(|url| checked_url(url, settings.starttls, shared.allows_plain));
        let urls: Vec<String> = urls.collect::<Result<_, _>>()?;
        if urls.is_empty() {
            return Err("servers is empty: name at least one, such as \"ldaps://ldap.example.org\"".to_owned());
        }
        let mut connection = LdapConnSettings::new().set_starttls(settings.starttls);
        if settings.starttls || urls.iter().any(|url| url.starts_with("ldaps:")) {
            connection = connection.set_config(Arc::new(tls_config(settings, shared.ca)?));
        } else if settings.ca.is_some() || settings.certificate.is_some() || settings.key.is_some() {
            return Err("ca, certificate and key need TLS: use ldaps://, or set starttls = true".to_owned());
        }
        let (backend, preferred) = (settings.name.clone(), AtomicUsize::new(0));
        Ok(Servers { backend, urls, connection, timeout: shared.timeout, preferred })
    }

    /// Tries the servers in turn until one accepts or refuses the login. Blocks.
    pub(super) fn log_in(&self, directory: &Directory, name: &str, password: &str) -> Result<User, Error> {
        // With a runtime of its own, ldap3's tasks end with the login, and its DNS lookups take none of the node's threads.
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Error::Unavailable(format!("cannot start the LDAP client: {error}")))?;
        let result = runtime.block_on(self.try_each(directory, name, password));
        runtime.shutdown_background();
        result
    }

    async fn try_each(&self, directory: &Directory, name: &str, password: &str) -> Result<User, Error> {
        let (first, mut failures) = (self.preferred.load(Ordering::Relaxed), Vec::new());
        for (index, url) in self.urls.iter().enumerate().cycle().skip(first).take(self.urls.len()) {
            match timeout(self.timeout, Box::pin(self.try_one(url, directory, name, password))).await {
                Err(_) => failures.push(format!("{url}: no response within {} s", self.timeout.as_secs())),
                Ok(Err(Error::Unavailable(why))) => failures.push(format!("{url}: {why}")),
                Ok(result) => {
                    if index != first && self.preferred.swap(index, Ordering::Relaxed) != index {
                        let reason = failures.join("; ");
                        warn!(backend = self.backend, server = url.as_str(), reason, "switched to another LDAP server");
                    }
                    return result;
                }
            }
        }
        Err(Error::Unavailable(failures.join("; ")))
    }

    async fn try_one(&self, url: &str, directory: &Directory, name: &str, password: &str) -> Result<User, Error> {
        let connecting = Box::pin(LdapConnAsync::with_settings(self.connection.clone(), url));
        let (connection, mut ldap) = connecting.await.map_err(failed)?;
        // The connection ends when this block drops `ldap`.
        let login = Box::pin(async move {
            let result = directory.log_in(&mut ldap, name, password).await;
            drop(ldap.unbind().await);
            result
        });
        let driver = Box::pin(connection.drive());
        let (result, ended) = tokio::join!(login, driver);
        match (result, ended) {
            // An operation only learns that the connection is gone. The connection knows why.
            (Err(Error::Unavailable(why)), Err(cause)) if why == CLOSED => Err(failed(cause)),
            (result, _) => result,
        }
    }
}

/// Returns the URL as `SCHEME://HOST[:PORT]`, if passwords may be sent there.
fn checked_url(url: &str, starttls: bool, allows_plain: bool) -> Result<String, String> {
    let url = url.trim().trim_end_matches('/').to_ascii_lowercase();
    let shown = redacted(&url);
    let invalid =
        || format!("servers: '{shown}' must be ldaps://HOST or ldap://HOST, with nothing but a port after it");
    let uri: Uri = url.parse().map_err(|_| invalid())?;
    let (Some(scheme @ ("ldap" | "ldaps")), Some(host)) = (uri.scheme_str(), uri.host()) else { return Err(invalid()) };
    let port = uri.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    if host.is_empty() || url != format!("{scheme}://{host}{port}") {
        return Err(invalid());
    }
    let has_tls = starttls || scheme == "ldaps";
    if has_tls && host.starts_with('[') {
        return Err(format!("servers: TLS to the IPv6 address in {url} is not supported: use a host name"));
    }
    if !(has_tls || allows_plain || is_loopback(host)) {
        return Err(format!(
            "{url} has no TLS: use ldaps:// or starttls = true, or set allow_plain_ldap = true at the top of the file"
        ));
    }
    Ok(url)
}

fn tls_config(settings: &Settings, shared_ca: Option<&Path>) -> Result<ClientConfig, String> {
    let own = match (settings.certificate.as_deref(), settings.key.as_deref()) {
        (None, Some(_)) => return Err("key is set without a certificate".to_owned()),
        (certificate, key) => certificate.map(|certificate| (certificate, key.unwrap_or(certificate))),
    };
    if let Some(ca) = settings.ca.as_deref().or(shared_ca) {
        return tls::client_config(ServerTrust::File(ca), own).map_err(|error| error.with_cause());
    }
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(files::roots(None)?);
    if roots.is_empty() || own.is_some() {
        let cause = if own.is_some() { "a client certificate needs ca" } else { "the system has no CAs" };
        return Err(format!("{cause}: set ca to a file with the CA of the servers' certificates"));
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}
