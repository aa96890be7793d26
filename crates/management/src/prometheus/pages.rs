//! The pages that Prometheus fetches. They are made on the blocking pool, and go out in pieces where they tell of single
//! objects.

use std::{io, sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{Query, State, rejection::QueryRejection},
    http::{Extensions, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::{
    sync::{Semaphore, mpsc},
    task::{JoinError, JoinHandle},
};
use tracing::error;

use super::{
    figures::Node,
    objects::{self, OF_CLIENTS},
    summary,
    tables::{limits, mqtt},
    text::Text,
    wanted::MetricSelection,
};
use crate::{
    app::App, budgets::Threads, limit_usage::LimitUsage, login_methods::SeesNames, outcome::failure,
    statistics::recorded,
};

/// The content type of Prometheus' text format.
const PROMETHEUS_TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

/// Pages with single objects that are made at the same time. Each has up to 20 MB in memory for 100,000 queues.
static LARGE_PAGES: Semaphore = Semaphore::const_new(2);

/// How long a request waits for its turn. Prometheus gives up after 10 s by default.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// Pieces of a page that wait for a slow client.
const PIECES_MAX: usize = 4;

/// Answers with what the recorder has: all that there is while the node starts.
pub(crate) async fn recorded(prometheus: PrometheusHandle, threads: Threads) -> Response {
    made(&threads, move || prometheus.render()).await
}

/// Answers with the metrics of the node as a whole.
pub(crate) async fn metrics(State(app): State<App>, extensions: Extensions) -> Response {
    let sees_names = extensions.get::<SeesNames>().is_some();
    made(&Arc::clone(&app.budgets).scrapes, move || {
        app.view.refresh_metrics();
        crate::last_backup::refresh_metrics(&app);
        let recorded = app.prometheus.render();
        let mut text = Text::default();
        text.push(&recorded);
        if app.broker.is_attached() {
            let node = Node::gather(&app, &recorded);
            summary::write_identity(&app, &mut text, "aggregated");
            summary::write_own(&mut text, &node);
            let in_force = LimitUsage::in_force(&app.broker, |_, _| sees_names);
            limits::LIMITS.write(&mut text, "rabbitmq_", &limits::fullest(&in_force));
            mqtt::MQTT.write(&mut text, "", &if sees_names { mqtt::rows(&app) } else { mqtt::total(&app) });
            summary::write_global(&mut text, &node);
            summary::write_node(&mut text, "rabbitmq_", &MetricSelection::default(), &node);
            summary::write_sums(&mut text, &node);
        }
        text.finish()
    })
    .await
}

/// Answers with the metrics of each queue, exchange, connection and channel, and those of the node.
pub(crate) async fn per_object(State(app): State<App>) -> Response {
    sent(app, MetricSelection::default(), |app, wanted, connections, text| {
        let recorded = app.prometheus.render();
        let node = Node::gather(app, &recorded);
        summary::write_identity(app, text, "per-object");
        text.push(&recorded::with_rabbitmq_names(&recorded));
        summary::write_global(text, &node);
        summary::write_node(text, "rabbitmq_", wanted, &node);
        objects::write(app, text, "rabbitmq_", wanted, connections);
    })
    .await
}

/// Answers with the families that the request names, for the vhosts and queues that it names.
pub(crate) async fn detailed(
    State(app): State<App>,
    query: Result<Query<Vec<(String, String)>>, QueryRejection>,
) -> Response {
    let broker = Arc::clone(&app.broker);
    let read = move || {
        let Query(query) = query.map_err(|why| why.body_text())?;
        MetricSelection::read(query)?.find_queues(&broker).map_err(|why| format!("queue: {why}"))
    };
    let wanted = match app.budgets.filters.run(read).await {
        Ok(Ok(wanted)) => wanted,
        Ok(Err(why)) => return failure(StatusCode::BAD_REQUEST, &why),
        Err(error) => return not_rendered(&error),
    };
    sent(app, wanted, |app, wanted, connections, text| {
        let node = Node::gather(app, &app.prometheus.render());
        summary::write_identity(app, text, "detailed");
        summary::write_node(text, "rabbitmq_detailed_", wanted, &node);
        objects::write(app, text, "rabbitmq_detailed_", wanted, connections);
        objects::write_cluster(app, text, wanted);
    })
    .await
}

/// Answers with where the node's memory is.
pub(crate) async fn memory_breakdown(State(app): State<App>) -> Response {
    made(&Arc::clone(&app.budgets).scrapes, move || {
        app.view.refresh_metrics();
        let mut text = Text::default();
        if app.broker.is_attached() {
            let node = Node::gather(&app, &app.prometheus.render());
            summary::write_identity(&app, &mut text, "memory-breakdown");
            summary::write_memory(&mut text, &node);
        }
        text.finish()
    })
    .await
}

async fn made(threads: &Threads, make: impl FnOnce() -> String + Send + 'static) -> Response {
    match threads.run(make).await {
        Ok(text) => ([(header::CONTENT_TYPE, PROMETHEUS_TEXT)], text).into_response(),
        Err(error) => not_rendered(&error),
    }
}

fn not_rendered(error: &JoinError) -> Response {
    error!(%error, "cannot render the metrics");
    failure(StatusCode::INTERNAL_SERVER_ERROR, "cannot render the metrics")
}

/// Answers with a page that is sent while it is written.
async fn sent(
    app: App,
    wanted: MetricSelection,
    write: impl FnOnce(&App, &MetricSelection, Vec<broker_core::listing::Connection>, &mut Text) + Send + 'static,
) -> Response {
    let Ok(Ok(turn)) = tokio::time::timeout(QUEUE_TIMEOUT, LARGE_PAGES.acquire()).await else {
        return failure(StatusCode::SERVICE_UNAVAILABLE, "too many per-object scrapes are in flight: try again later");
    };
    let is_attached = app.broker.is_attached();
    let connections =
        if is_attached && wanted.has_any(&OF_CLIENTS) { app.broker.list_connections().await } else { Vec::new() };
    let (sender, receiver) = mpsc::channel(PIECES_MAX);
    let writing = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let mut text = Text::sent_to(sender);
        if is_attached {
            write(&app, &wanted, connections, &mut text);
        }
        text.finish();
    });
    // What compresses the answer asks once more after the end.
    let pieces = stream::unfold(Some((receiver, writing)), next_piece).fuse();
    ([(header::CONTENT_TYPE, PROMETHEUS_TEXT)], Body::from_stream(pieces)).into_response()
}

/// What is left of a page: its pieces, and who writes them.
type Rest = (mpsc::Receiver<Bytes>, JoinHandle<()>);

/// Returns the next piece. A page whose writer has panicked ends with an error, so that nobody takes it for whole.
async fn next_piece(rest: Option<Rest>) -> Option<(io::Result<Bytes>, Option<Rest>)> {
    let (mut receiver, writing) = rest?;
    if let Some(piece) = receiver.recv().await {
        return Some((Ok(piece), Some((receiver, writing))));
    }
    let error = writing.await.err()?;
    error!(%error, "cannot write the metrics");
    Some((Err(io::Error::other(error)), None))
}
