//! Who a connected node is, after its certificate: a node can only speak for itself.

use std::{
    io::{self, IoSlice},
    net::IpAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use tls::{Certificate, Stream};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::OwnedSemaphorePermit,
};
use tonic::transport::server::Connected;

use super::secrets::Admission;

/// The certificate of a connected node, if it has one of its own, and where it connects from.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerCertificate {
    shown: Option<Arc<Shown>>,
    pub(crate) from: Option<IpAddr>,
}

#[derive(Debug)]
struct Shown {
    certificate: Certificate,
    /// Whether a certificate of another node is only reported.
    is_optional: bool,
}

impl PeerCertificate {
    /// Checks that the certificate is that of a node which is called `name` and found at `address` (`host:port`). Either
    /// is enough.
    ///
    /// # Errors
    /// Says whose certificate it is.
    pub(crate) fn speaks_for(&self, name: &str, address: &str) -> Result<(), String> {
        let Some(shown) = &self.shown else { return Ok(()) };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        if shown.certificate.is_for(name) || shown.certificate.is_for(host) {
            return Ok(());
        }
        let hosts = shown.certificate.hosts();
        let hosts = if hosts.is_empty() { "no host".to_owned() } else { hosts.join(", ") };
        let refusal = format!("the certificate is for {hosts}, not for the node {name} at {host}");
        if shown.is_optional {
            tracing::warn!(
                reason = refusal,
                "another node has a certificate that will be refused when peer_tls.mode is required"
            );
            return Ok(());
        }
        Err(refusal)
    }
}

/// A connection to or from another node.
#[derive(Debug)]
pub(super) struct PeerStream {
    stream: Stream,
    shown: Option<Arc<Shown>>,
    admission: Option<Admission>,
    /// Its place among the open connections.
    _place: Option<OwnedSemaphorePermit>,
}

impl PeerStream {
    pub(super) fn new(stream: Stream) -> Self {
        PeerStream { stream, shown: None, admission: None, _place: None }
    }

    /// Ends the connection when its admission does.
    pub(super) fn admitted(self, admission: Admission) -> Self {
        PeerStream { admission: Some(admission), ..self }
    }

    fn admitted_stream(&mut self) -> io::Result<Pin<&mut Stream>> {
        if !self.admission.as_mut().is_none_or(Admission::holds) {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the cluster secret has changed"));
        }
        Ok(Pin::new(&mut self.stream))
    }

    pub(super) fn holding(self, place: OwnedSemaphorePermit) -> Self {
        PeerStream { _place: Some(place), ..self }
    }

    /// A connection after its handshake.
    ///
    /// # Errors
    /// When the certificate is one of a client: its authority may have signed those, too.
    pub(super) fn secure(stream: Stream, is_optional: bool) -> Result<Self, String> {
        let certificate = stream.secured().and_then(|secured| secured.certificate);
        if let Some(certificate) = certificate.as_ref().filter(|certificate| !certificate.is_for_servers) {
            return Err(format!("{} is the certificate of a client, not of a node", certificate.subject));
        }
        let shown = certificate.map(|certificate| Arc::new(Shown { certificate, is_optional }));
        Ok(PeerStream { shown, ..PeerStream::new(stream) })
    }
}

impl Connected for PeerStream {
    type ConnectInfo = PeerCertificate;

    fn connect_info(&self) -> PeerCertificate {
        PeerCertificate { shown: self.shown.clone(), from: self.stream.tcp().peer_addr().ok().map(|from| from.ip()) }
    }
}

impl AsyncRead for PeerStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.admitted_stream()?.poll_read(cx, buf)
    }
}

impl AsyncWrite for PeerStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.admitted_stream()?.poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.admitted_stream()?.poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use certs::{Authority, Request};
    use tls::{Identity, Purpose, Settings, VersionMin};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    fn identity(authority: &Authority, request: &Request) -> Identity {
        let folder = tempfile::tempdir().unwrap();
        let (ca, own) = (folder.path().join("ca.pem"), folder.path().join("own.pem"));
        let signed = authority.sign(request).unwrap();
        fs::write(&ca, authority.certificate()).unwrap();
        fs::write(&own, [signed.certificate, signed.key].concat()).unwrap();
        let settings = Settings {
            certificate: own.clone(),
            key: own,
            others: Vec::new(),
            authorities: Some(ca),
            revoked: Vec::new(),
            version_min: VersionMin::Tls12,
            purpose: Purpose::Peers { is_lenient: false },
        };
        Identity::load(settings).unwrap()
    }

    /// The connection of somebody who shows that certificate, as a node sees it.
    async fn accepted(request: Request, is_optional: bool) -> Result<PeerStream, String> {
        let authority = Authority::new("Test CA").unwrap();
        let (server, client) = (identity(&authority, &Request::node("node1")), identity(&authority, &request));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let accepting = async { tls::accept(listener.accept().await.unwrap().0, server.server()).await.unwrap() };
        let (stream, _) = tokio::join!(accepting, tls::connect(stream, client.client().unwrap(), "node1"));
        PeerStream::secure(stream, is_optional)
    }

    #[tokio::test]
    async fn a_node_speaks_for_itself_alone() {
        let request = || Request::node("node2").names(["10.0.0.2", "*.cluster.example"]);
        let certificate = accepted(request(), false).await.unwrap().connect_info();
        for (name, address) in [("node2", "10.9.9.9:1"), ("other", "10.0.0.2:25672"), ("x", "a.cluster.example:1")] {
            assert_eq!(certificate.speaks_for(name, address), Ok(()), "{name} {address}");
        }
        let refusal = certificate.speaks_for("node3", "10.0.0.3:25672").unwrap_err();
        assert!(refusal.contains("10.0.0.2") && refusal.contains("not for the node node3 at 10.0.0.3"), "{refusal}");
        let certificate = accepted(request(), true).await.unwrap().connect_info();
        assert_eq!(certificate.speaks_for("node3", "10.0.0.3:25672"), Ok(()), "it is only reported");
    }

    #[tokio::test]
    async fn a_client_of_the_same_authority_is_no_node() {
        let refusal = accepted(Request::client("node2").names(["node2"]), false).await.unwrap_err();
        assert!(refusal.contains("is the certificate of a client"), "{refusal}");
    }
}
