//! Connects to other nodes.

use std::{
    error::Error,
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Instant,
};

use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use parking_lot::Mutex;
use telemetry::Seldom;
use tls::Stream;
use tokio::{io::AsyncWriteExt, net::TcpStream};
use tonic::codegen::{Service, http::Uri};

use super::tcp::{LANE_MARK, PeerTls, UNACKED_MAX};

type BoxError = Box<dyn Error + Send + Sync>;

/// When it was last told that a handshake has failed. Nodes try again several times a second.
static FAILED: Mutex<Option<Seldom>> = Mutex::new(None);

/// Makes connections to peers.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    tcp: HttpConnector,
    tls: Option<PeerTls>,
    lane: Option<u8>,
}

impl Connector {
    pub(super) fn new(tls: Option<PeerTls>) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_tcp_user_timeout(Some(UNACKED_MAX));
        Connector { tcp, tls, lane: None }
    }

    pub(super) fn with_lane(self, lane: u8) -> Self {
        Connector { lane: Some(lane), ..self }
    }

    async fn open(&mut self, uri: Uri) -> Result<TcpStream, BoxError> {
        let mut stream = self.tcp.call(uri).await?.into_inner();
        if let Some(lane) = self.lane {
            stream.write_all(&[LANE_MARK, lane]).await?;
        }
        Ok(stream)
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.tcp.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let (mut this, tls) = (self.clone(), self.tls.clone());
        Box::pin(async move {
            let stream = this.open(uri.clone()).await?;
            let Some((tls, config)) = tls.and_then(|tls| Some((tls.clone(), tls.identity.client()?))) else {
                return Ok(TokioIo::new(Stream::Plain(stream)));
            };
            match tls::connect(stream, config, uri.host().unwrap_or_default()).await {
                Ok(stream) => Ok(TokioIo::new(stream)),
                Err(error) if tls.is_optional && speaks_no_tls(&error) => {
                    Ok(TokioIo::new(Stream::Plain(this.open(uri).await?)))
                }
                Err(error) => {
                    report(&uri, &error);
                    Err(error.into())
                }
            }
        })
    }
}

/// Whether the other side has answered a handshake with something else, or hung up on it.
fn speaks_no_tls(error: &io::Error) -> bool {
    let hung_up = [io::ErrorKind::UnexpectedEof, io::ErrorKind::ConnectionReset, io::ErrorKind::BrokenPipe];
    let found = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    hung_up.contains(&error.kind()) || matches!(found, Some(rustls::Error::InvalidMessage(_)))
}

fn report(uri: &Uri, error: &io::Error) {
    let times = FAILED.lock().get_or_insert_default().happened(Instant::now());
    if let Some(times) = times {
        let (address, reason) = (uri.authority().map(ToString::to_string), tls::why(error));
        tracing::warn!(address, reason, times, "cannot connect to another node: the TLS handshake failed");
    }
}
