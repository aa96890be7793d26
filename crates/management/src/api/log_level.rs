//! `/api/quorate/log-level`: the filter of the log of the node that is asked.

use axum::extract::State;
use serde::Deserialize;
use serde_json::json;
use telemetry::log_filter::{self, Error, Filters};

use super::{audit::with_detail, body::Body};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found},
    route_table::{Access::Administrator, Routes},
};

/// Enough to name every module. Each directive costs time whenever a line is logged. Unit: bytes.
const FILTER_BYTES_MAX: usize = 4096;

#[derive(Debug, Deserialize)]
struct Wanted {
    filter: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Nodes")
        .at("/quorate/log-level")
        .get(Administrator, "Shows the node's log filter", show)
        .put(Administrator, "Sets the log filter until the node restarts: `{\"filter\": \"debug\"}`", set)
        .delete(Administrator, "Returns to the configured log filter", reset)
}

async fn show(State(app): State<App>) -> Outcome {
    answer(&app, log_filter::get())
}

async fn set(State(app): State<App>, Body(Wanted { filter }): Body<Wanted>) -> Outcome {
    if !filter.contains(char::is_alphanumeric) || filter.len() > FILTER_BYTES_MAX {
        return Err(Failure::bad_request(format!(
            "the filter must be a level, such as debug, or levels of modules in at most {FILTER_BYTES_MAX} bytes"
        )));
    }
    with_detail(answer(&app, log_filter::set(Some(&filter))), filter)
}

async fn reset(State(app): State<App>) -> Outcome {
    answer(&app, log_filter::set(None))
}

fn answer(app: &App, filters: Result<Filters, Error>) -> Outcome {
    let Filters { current, configured } = filters.map_err(|error| Failure::bad_request(error.to_string()))?;
    found(&json!({"node": app.view.cluster().node, "filter": current, "configured": configured}))
}
