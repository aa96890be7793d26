//! Opens the socket to another broker, if the link may connect to it.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tls::{ServerTrust, Stream};
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};

use super::Error;
use crate::{
    Socket,
    run::Link,
    uri::{Login, Uri},
};

/// The time for connecting and logging in, unless the URI has another.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Logs in at one of the URIs, which are tried in turn from a random one on.
pub(crate) async fn any<'a, T, F>(uris: &'a [Uri], log_in: impl Fn(&'a Uri) -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let mut why = String::new();
    for uri in uris.iter().cycle().skip(rand::random_range(0..uris.len())).take(uris.len()) {
        let limit = uri.options.connect_timeout.unwrap_or(CONNECT_TIMEOUT);
        why = match timeout(limit, Box::pin(log_in(uri))).await {
            Ok(Ok(opened)) => return Ok(opened),
            Ok(Err(error)) => format!("cannot connect to {uri}: {error}"),
            Err(_) => format!("cannot connect to {uri}: no answer within {limit:?}"),
        };
    }
    Err(Error::Lost(why))
}

pub(crate) async fn connect(link: &Link, uri: &Uri) -> Result<Box<dyn Socket>, Error> {
    match &link.node.environment.network {
        Some(network) => network.connect(&uri.host, uri.port).await.map_err(Error::lost),
        None => Ok(Box::new(connect_tcp(link, uri).await?)),
    }
}

async fn connect_tcp(link: &Link, uri: &Uri) -> Result<Stream, Error> {
    let socket = TcpStream::connect(&*allowed_addresses(link, uri).await?).await.map_err(Error::lost)?;
    socket.set_nodelay(true).map_err(Error::lost)?;
    if !uri.is_tls {
        return Ok(Stream::Plain(socket));
    }
    // The files are read for each connection, so that renewed certificates are used.
    let options = uri.options.clone();
    let config = tokio::task::spawn_blocking(move || {
        let own = options.certificate_file.as_deref().map(|file| (file, options.key_file.as_deref().unwrap_or(file)));
        match &options.ca_file {
            _ if options.skips_verification => tls::client_config(ServerTrust::Unverified, own),
            Some(file) => tls::client_config(ServerTrust::File(file), own),
            None => tls::client_config(ServerTrust::System(&rustls_native_certs::load_native_certs().certs), own),
        }
    });
    let config = Arc::new(config.await.map_err(Error::lost)?.map_err(Error::lost)?);
    let name = uri.options.server_name.as_ref().unwrap_or(&uri.host);
    tls::connect(socket, config, name).await.map_err(|error| Error::Lost(tls::why(&error)))
}

/// Resolves the host once, so that the addresses that are checked are those that are used.
async fn allowed_addresses(link: &Link, uri: &Uri) -> Result<Vec<SocketAddr>, Error> {
    let (hosts, broker) = (&link.node.config.hosts, &link.node.broker);
    let mut addresses = Vec::new();
    if hosts.may_allow(&uri.host) {
        let found = lookup_host((&*uri.host, uri.port)).await.map_err(Error::lost)?;
        addresses.extend(found.filter(|address| hosts.allows(&uri.host, address.ip())));
    }
    if addresses.is_empty() {
        return Err(Error::lost("the setting links.hosts does not allow this host"));
    }
    // A link must not let a remote user log in as one who may only connect from this machine.
    let is_loopback_user = match &uri.login {
        Login::Plain { user, password } => broker.config().loopback_users.has_login(user.as_ref(), password.as_ref()),
        Login::Default => true,
        Login::External => false,
    };
    let is_this_machine =
        addresses.iter().map(|address| address.ip().to_canonical()).any(|ip| ip.is_loopback() || ip.is_unspecified());
    if is_loopback_user && is_this_machine && !link.start.owner.is_administrator(&broker.read_metadata()) {
        return Err(Error::lost(
            "only an administrator's link may log in as a loopback user; name another user in the URI",
        ));
    }
    Ok(addresses)
}
