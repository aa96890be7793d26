//! The routers of a node's ports, to which requests are handed directly.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use axum::{
    Router,
    body::{Body, Bytes, to_bytes},
    extract::{ConnectInfo, Request},
    http::header::CONTENT_TYPE,
};
use broker_core::Broker;
use metrics_exporter_prometheus::PrometheusBuilder;
use tower::ServiceExt;

use crate::{
    NodeAccess,
    listener::Peer,
    routes,
    server::Server,
    starting::{self, Entrance},
};

/// A port on which a node serves HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// The port with all routes.
    Management,
    /// The port with only the metrics.
    Metrics,
}

/// The ports of a node that is up. The management port also serves its routes below `/mq`.
#[derive(Debug)]
pub struct Ports {
    management: Router,
    metrics: Router,
}

/// A complete answer.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The status code.
    pub status: u16,
    /// Whether the body is declared to be uncompressed JSON.
    pub is_json: bool,
    /// The body.
    pub body: Bytes,
}

impl Ports {
    /// Builds the routers. `token` is the bearer token with administrator rights.
    pub fn new(view: Arc<dyn NodeAccess>, broker: Arc<Broker>, token: &str) -> Self {
        let prometheus = PrometheusBuilder::new().build_recorder().handle();
        let entrance = Arc::new(Entrance::new(prometheus.clone()));
        entrance.open(routes::router(Server::new(prometheus, 1).app(view, broker, token.to_owned())));
        Ports {
            management: starting::router(Arc::clone(&entrance), "/mq".into()),
            metrics: starting::metrics_router(entrance),
        }
    }

    /// Answers a request from loopback; `None` when its head is not valid HTTP.
    ///
    /// # Panics
    /// When the body of the answer ends with an error.
    pub async fn answer(
        &self,
        port: Port,
        (method, target): (&str, &str),
        headers: &[(&str, &[u8])],
        body: &[u8],
    ) -> Option<Answer> {
        let peer = Peer::detached(SocketAddr::from((Ipv4Addr::LOCALHOST, 1)));
        let request = Request::builder().method(method).uri(target).extension(ConnectInfo(peer));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.body(Body::from(body.to_vec())).ok()?;
        let router = if port == Port::Management { &self.management } else { &self.metrics };
        let Ok(response) = router.clone().oneshot(request).await;
        let (parts, body) = response.into_parts();
        let is_json = parts.headers.get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json")
            && !parts.headers.contains_key("content-encoding");
        let body = to_bytes(body, usize::MAX).await.expect("an answer is complete");
        Some(Answer { status: parts.status.as_u16(), is_json, body })
    }
}
