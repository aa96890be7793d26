//! `/api/quorate/mqtt`: the sessions and retained messages of a virtual host.

mod retained;
mod sessions;
mod view;

use crate::{
    outcome::Failure,
    route_table::{
        Access::{Permitted, Vhost, VhostOrMonitoring},
        Routes,
    },
};

/// The items of a page, unless the request has a `limit`.
const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1000;

pub(super) fn routes() -> Routes {
    Routes::new("MQTT")
        .with_binary_names()
        .at("/quorate/mqtt/{vhost}/sessions")
        .get(VhostOrMonitoring, "Lists sessions by client id; takes `name`, `limit` and `after`", sessions::list)
        .at("/quorate/mqtt/{vhost}/sessions/{client_id}")
        .get(VhostOrMonitoring, "Shows a session with its subscriptions", sessions::one)
        .delete(Permitted, "Disconnects a client and discards its session", sessions::discard)
        .at("/quorate/mqtt/{vhost}/sessions/{client_id}/connection")
        .delete(Vhost, "Disconnects a client", sessions::disconnect)
        .at("/quorate/mqtt/{vhost}/retained")
        .get(Permitted, "Lists retained messages; takes `filter`, `truncate`, `limit` and `after`", retained::list)
        .delete(Permitted, "Deletes the retained messages that match `filter`", retained::delete)
        .with_query_conditions(&["filter"])
}

fn page_limit(requested: Option<usize>) -> Result<usize, Failure> {
    match requested.unwrap_or(LIMIT_DEFAULT) {
        limit @ 1..=LIMIT_MAX => Ok(limit),
        _ => Err(Failure::bad_request(format!("limit must be between 1 and {LIMIT_MAX}"))),
    }
}
