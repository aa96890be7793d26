//! The routes for a stream's stored offsets and publishing ids, and for super streams. Those for its clients are in
//! `clients`.

mod super_streams;
mod tracking;

use broker_core::stream_admin::StreamAdminError;
use types::{QueueId, ShortStr};

use crate::{app::App, outcome::Failure, route_table::Routes};

/// The heading of the routes in the reference.
pub(super) const HEADING: &str = "Streams";

pub(super) fn routes() -> Routes {
    tracking::routes().merge(super_streams::routes())
}

/// Returns the id of a stream.
///
/// # Errors
/// 404 when there is no stream of that name.
pub(super) fn find(app: &App, vhost: &ShortStr, name: &ShortStr) -> Result<QueueId, Failure> {
    let machine = app.broker.read_metadata();
    let stream = machine.queue(vhost.as_bytes(), name.as_bytes()).filter(|queue| queue.is_stream());
    stream.map(|stream| stream.id).ok_or_else(Failure::not_found)
}

impl From<StreamAdminError> for Failure {
    fn from(error: StreamAdminError) -> Self {
        match error {
            StreamAdminError::NoSuchStream => Failure::not_found(),
            StreamAdminError::TooManyNames => Failure::bad_request(error.to_string()),
            StreamAdminError::Unavailable => Failure::unavailable(error.to_string()),
        }
    }
}
