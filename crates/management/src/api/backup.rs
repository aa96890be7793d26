//! `/api/quorate/backup` and `/api/quorate/restore`

use std::{convert::Infallible, sync::Arc, time::Duration};

use archive::Base;
use axum::{
    Extension,
    body::{Body, Bytes},
    extract::{ConnectInfo, Path, Query, Request, State},
    http::header,
    response::IntoResponse,
};
use broker_core::{Broker, request::ForwardId};
use bytes::Buf;
use futures_util::{StreamExt, stream};
use replication::{Backup, BackupError, BoxFuture, Replication, clock};
use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::{body::receive, messages::failed};
use crate::{
    app::App,
    body_limits::RESTORE_BYTES_MAX,
    last_backup,
    list::columns::Chosen,
    listener::Peer,
    outcome::{Failure, Outcome, found_or_not, no_content, short},
    route_table::{
        Access::{self, Administrator, Monitoring},
        Routes,
    },
};

/// The most messages in such a request.
pub const RESTORE_MESSAGES_MAX: usize = 2000;
/// Unit: bytes per second.
const RATE_DEFAULT: u64 = 20 * 1024 * 1024;
const RATE_MIN: u64 = 1_000_000;
/// Holds the most runs that a follower asks for again, in each of 256 groups. Unit: bytes.
const BASE_BYTES_MAX: usize = 4 * 1024 * 1024;

#[derive(Deserialize)]
struct Options {
    rate: Option<u64>,
    #[serde(default)]
    skip_unavailable: bool,
}

#[derive(Deserialize)]
struct Stored {
    time_ms: u64,
}

/// Identifies the first message of a request, so that it can be repeated.
#[derive(Deserialize)]
struct Place {
    source: u64,
    position: u64,
}

struct Download {
    backup: Backup,
    broker: Arc<Broker>,
    peer: Peer,
    /// Zero for no limit.
    rate: u64,
    next_at: Instant,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    let rounds = Routes::new("Backup")
        .at("/quorate/backup/round")
        .post(
            Access::Backup,
            "Streams a backup without what the body says that its reader has; used by `quorate ctl backup follow`",
            round,
        )
        .with_bodies_of(BASE_BYTES_MAX)
        .at("/quorate/backup/follower")
        .get(Monitoring, "Shows `time_ms` and `age_seconds` of the last round that a follower has stored", follower)
        .put(Access::Backup, "Notes that a follower has stored the round of `?time_ms=`", note_round)
        .delete(Administrator, "Forgets the follower, which ends its alert", forget_follower);
    Routes::new("Backup")
        .at("/quorate/restore/{vhost}/{name}")
        .post(Administrator, "Adds messages from a backup to a queue; used by `quorate backup restore-queue`", restore)
        .with_bodies_of(RESTORE_BYTES_MAX)
        .at("/quorate/backup")
        .post(Access::Backup, "Streams a backup of the cluster, at `?rate=` bytes per second; `skip_unavailable=true` leaves out groups without a majority. Only `quorate backup verify` shows that it is complete", create)
        .merge(rounds)
}

async fn create(
    State(app): State<App>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(options): Query<Options>,
) -> Outcome {
    let take = if options.skip_unavailable { Replication::backup_of_available } else { Replication::backup };
    send(&app, peer, options.rate, take).await
}

async fn round(
    State(app): State<App>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(options): Query<Options>,
    request: Request,
) -> Outcome {
    let base = Base::decode(receive(request).await?);
    let base = base.ok_or_else(|| Failure::bad_request("the body must be that of `quorate ctl backup follow`"))?;
    send(&app, peer, options.rate, |replication| replication.backup_round(base)).await
}

async fn follower(State(app): State<App>) -> Outcome {
    let age = |time_ms| json!({"time_ms": time_ms, "age_seconds": clock::now().0.saturating_sub(time_ms) / 1000});
    found_or_not(last_backup::round_ms(&app).map(age))
}

async fn note_round(State(app): State<App>, Query(Stored { time_ms }): Query<Stored>) -> Outcome {
    // A time in the future would silence the alert.
    last_backup::record_round(&app, time_ms.min(clock::now().0)).await?;
    no_content()
}

async fn forget_follower(State(app): State<App>) -> Outcome {
    last_backup::forget_rounds(&app.broker).await?;
    no_content()
}

async fn send(
    app: &App,
    peer: Peer,
    rate: Option<u64>,
    take: impl FnOnce(&Replication) -> BoxFuture<Result<Backup, BackupError>>,
) -> Outcome {
    let rate = rate.unwrap_or(RATE_DEFAULT);
    if (1..RATE_MIN).contains(&rate) {
        return Err(Failure::bad_request("the rate must be at least 1MB per second, or 0 for no limit"));
    }
    peer.extend();
    let replication = app.replication.as_ref().ok_or_else(Failure::not_found)?;
    links::store::prepare_backup(&app.broker, &app.cluster_id).await?;
    let backup =
        take(replication).await.map_err(|error| Failure::unavailable(format!("cannot take a backup now: {error}")))?;
    let manifest = stream::iter([backup.manifest().encode()]);
    let download = Some(Download { backup, broker: Arc::clone(&app.broker), peer, rate, next_at: Instant::now() });
    let frames = stream::unfold(download, |download| async { download?.next().await });
    let body = Body::from_stream(manifest.chain(frames).map(Ok::<_, Infallible>).fuse());
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], Extension(Chosen), body).into_response())
}

impl Download {
    async fn next(mut self) -> Option<(Bytes, Option<Self>)> {
        self.peer.extend();
        let begin = self.next_at.max(Instant::now());
        if self.rate > 0 {
            sleep_until(begin).await;
        }
        match self.backup.next_frames().await {
            Ok(Some(frames)) => {
                let micros =
                    u64::try_from(frames.len()).unwrap_or(u64::MAX).saturating_mul(1_000_000).checked_div(self.rate);
                self.next_at = begin + Duration::from_micros(micros.unwrap_or(0));
                Some((frames, Some(self)))
            }
            // A record of each round would change the metadata, which the next would have to bring.
            Ok(None) if self.backup.manifest().origin.is_some() => None,
            Ok(None) => {
                tracing::info!(client = %self.peer.address, "sent a backup");
                let manifest = self.backup.manifest();
                // The backup is valid without this record, and the alert errs on the safe side.
                if manifest.left_out.is_empty()
                    && let Err(error) = last_backup::record(&self.broker, manifest.time_ms).await
                {
                    tracing::warn!(%error, "cannot record the time of the backup, so it may be reported as overdue");
                }
                None
            }
            Err(error) => {
                tracing::warn!(%error, "a backup failed");
                Some((archive::failure(&error.to_string()), None))
            }
        }
    }
}

async fn restore(
    State(app): State<App>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Path((vhost, name)): Path<(String, String)>,
    Query(Place { source, position }): Query<Place>,
    request: Request,
) -> Outcome {
    peer.extend();
    let (vhost, name) = (short("the vhost's name", &vhost)?, short("the queue's name", &name)?);
    let queue = app.broker.read_metadata().queue(vhost.as_bytes(), name.as_bytes()).map(|queue| queue.id);
    // A queue that was deleted and declared again takes the same messages anew.
    let first = ForwardId { source: source ^ queue.ok_or_else(Failure::not_found)?.0.rotate_left(32), position };
    let records = records(receive(request).await?).filter(|_| position < u64::MAX / 2).ok_or_else(|| {
        Failure::bad_request(format!("the body must be at most {RESTORE_MESSAGES_MAX} records, each after its length"))
    })?;
    app.broker.restore_messages(peer.address, (&vhost, &name), first, records).await.map_err(failed)?;
    no_content()
}

fn records(mut body: Bytes) -> Option<Vec<Bytes>> {
    let mut records = Vec::new();
    while !body.is_empty() && records.len() < RESTORE_MESSAGES_MAX {
        let length = usize::try_from(body.try_get_u32_le().ok()?).ok().filter(|length| *length <= body.len())?;
        records.push(body.split_to(length));
    }
    body.is_empty().then_some(records)
}
