//! Connects to other nodes.

use std::{
    error::Error,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use tls::{Identity, Stream};
use tokio::{io::AsyncWriteExt, net::TcpStream};
use tonic::codegen::{Service, http::Uri};

use super::{
    certificate::PeerStream,
    refusals::Refusals,
    secrets::Terms,
    tcp::{LANE_MARK, PeerTls, Tcp, UNACKED_MAX},
};

type BoxError = Box<dyn Error + Send + Sync>;

const NO_TLS: &str = "it hangs up on a TLS handshake: if it runs 0.5.0, or peer_tls.mode is off there, set peer_tls.mode \
                      to secret-optional here";

/// Makes connections to peers.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    tcp: HttpConnector,
    tls: Option<PeerTls>,
    refusals: Arc<Refusals>,
    lane: Option<u8>,
}

impl Connector {
    pub(super) fn new(network: &Tcp) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_tcp_user_timeout(Some(UNACKED_MAX));
        Connector { tcp, tls: network.tls.clone(), refusals: Arc::clone(&network.refusals), lane: None }
    }

    pub(super) fn with_lane(self, lane: u8) -> Self {
        Connector { lane: Some(lane), ..self }
    }

    async fn open(&mut self, uri: &Uri) -> Result<TcpStream, BoxError> {
        let opened = self.tcp.call(uri.clone()).await;
        let mut stream = opened.inspect_err(|_| self.refusals.forget(address(uri)))?.into_inner();
        if let Some(lane) = self.lane {
            stream.write_all(&[LANE_MARK, lane]).await?;
        }
        Ok(stream)
    }

    async fn plain(&mut self, uri: &Uri) -> Result<PeerStream, BoxError> {
        self.refusals.forget(address(uri));
        Ok(PeerStream::new(Stream::Plain(self.open(uri).await?)))
    }

    async fn by_certificate(&mut self, uri: &Uri, own: &Identity, is_optional: bool) -> Result<PeerStream, BoxError> {
        let Some(config) = own.client() else { return self.plain(uri).await };
        match tls::connect(self.open(uri).await?, config, uri.host().unwrap_or_default()).await {
            Ok(stream) => {
                self.refusals.forget(address(uri));
                Ok(PeerStream::new(stream))
            }
            Err(error) if is_optional && speaks_no_tls(&error) => self.plain(uri).await,
            Err(error) => Err(self.refused(uri, tls::why(&error), !speaks_no_tls(&error))),
        }
    }

    async fn by_secret(&mut self, uri: &Uri, terms: Terms) -> Result<PeerStream, BoxError> {
        let Some(keys) = &terms.keys else {
            if terms.takes_strangers {
                return Ok(self.plain(uri).await?.admitted(terms.admit(None)));
            }
            self.open(uri).await?;
            return Err(self.refused(uri, "this node has no cluster secret: set cluster.secret".to_owned(), true));
        };
        let stream = match tls::connect(self.open(uri).await?, keys.client(), terms.name_to_ask()).await {
            Ok(stream) => stream,
            Err(error) if !speaks_no_tls(&error) => return Err(self.refused(uri, tls::why(&error), true)),
            Err(_) if terms.takes_strangers => return Ok(self.plain(uri).await?.admitted(terms.admit(None))),
            Err(_) => return Err(self.refused(uri, NO_TLS.to_owned(), false)),
        };
        let proven = keys.proven(stream.secured().and_then(|secured| secured.certificate).as_ref());
        match proven {
            Ok(_) => self.refusals.forget(address(uri)),
            // Whether the other side takes strangers too shows only later.
            Err(why) if terms.takes_strangers => _ = self.refusals.note(address(uri), &why.to_string(), true),
            Err(why) => return Err(self.refused(uri, why.to_string(), true)),
        }
        Ok(PeerStream::new(stream).admitted(terms.admit(proven.ok())))
    }

    fn refused(&self, uri: &Uri, reason: String, is_answered: bool) -> BoxError {
        let address = address(uri);
        if let Some(times) = self.refusals.note(address, &reason, is_answered) {
            tracing::warn!(address, reason, times, "cannot connect to another node: the TLS handshake failed");
        }
        reason.into()
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<PeerStream>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.tcp.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let mut this = self.clone();
        Box::pin(async move {
            let stream = match this.tls.clone() {
                None => this.plain(&uri).await,
                Some(PeerTls::Secret(secrets)) => this.by_secret(&uri, secrets.terms()).await,
                Some(PeerTls::Certificates { identity, is_optional }) => {
                    this.by_certificate(&uri, &identity, is_optional).await
                }
            };
            stream.map(TokioIo::new)
        })
    }
}

fn address(uri: &Uri) -> &str {
    uri.authority().map_or("", |authority| authority.as_str())
}

/// Whether the other side has answered a handshake with something else, or hung up on it.
fn speaks_no_tls(error: &io::Error) -> bool {
    let hung_up = [io::ErrorKind::UnexpectedEof, io::ErrorKind::ConnectionReset, io::ErrorKind::BrokenPipe];
    let found = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    hung_up.contains(&error.kind()) || matches!(found, Some(rustls::Error::InvalidMessage(_)))
}
