//! `/api/feature-flags` and `/api/deprecated-features`
//!
//! RabbitMQ's flags say what all nodes of a cluster understand. Tools look for those of which they need something.

use axum::extract::{Path, State};
use broker_core::Feature;
use metadata::Queue;
use serde_json::{Value, json};

use crate::{
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, no_content},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
};

/// The flags of RabbitMQ for what is always there, and what they stand for.
const ALWAYS: [(&str, &str); 8] = [
    ("detailed_queues_endpoint", "The path /api/queues/detailed"),
    ("maintenance_mode_status", "Draining nodes for maintenance"),
    ("quorum_queue", "Replicated queues"),
    ("stream_filtering", "Filtering of streams by value"),
    ("stream_queue", "Streams"),
    ("stream_single_active_consumer", "Single active consumer for streams"),
    ("user_limits", "Per-user connection and channel limits"),
    ("virtual_host_metadata", "Descriptions and tags of virtual hosts"),
];

/// Not durable, and for several connections.
const TRANSIENT_QUEUES: &str = "transient_nonexcl_queues";

/// What RabbitMQ is going to remove and is allowed here, and what it is.
const DEPRECATED: [(&str, &str); 2] = [
    ("global_qos", "A prefetch limit shared by all consumers of a channel"),
    (TRANSIENT_QUEUES, "Queues that are neither durable nor exclusive"),
];

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Features")
        .at("/feature-flags")
        .get(Monitoring, "Lists the feature flags and their states", flags)
        .at("/feature-flags/{name}/enable")
        .put(
            Administrator,
            "Enables a flag that all nodes support; that happens by itself unless the upgrade is held",
            enable,
        )
        .at("/deprecated-features")
        .get(Monitoring, "Lists features that RabbitMQ has deprecated; Quorate permits them", deprecated)
        .at("/deprecated-features/used")
        .get(Monitoring, "Lists the deprecated features that existing queues use", deprecated_and_used)
}

async fn flags(State(app): State<App>, query: ListQuery) -> Outcome {
    let always = ALWAYS.iter().map(|(name, what)| flag(name, what, "enabled", "RabbitMQ"));
    let own = app.broker.feature_flags().into_iter();
    let own = own.map(|one| flag(one.name, one.description, state(&one), "Quorate"));
    query.answer_whole(always.chain(own).collect())
}

async fn enable(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    if ALWAYS.iter().any(|(always, _)| *always == name) {
        return no_content();
    }
    let feature = app.broker.feature_flags().into_iter().find(|one| one.name == name);
    match feature {
        Some(one) => match &one.awaits {
            None => {
                app.broker.enable_feature(&one).await?;
                no_content()
            }
            Some(old) => Err(Failure::bad_request(format!(
                "{old} runs an older version: upgrade it first, or start it if it is down"
            ))),
        },
        None => Err(Failure::bad_request("unsupported")),
    }
}

async fn deprecated(query: ListQuery) -> Outcome {
    query.answer_whole(DEPRECATED.iter().map(|(name, what)| deprecated_view(name, what)).collect())
}

async fn deprecated_and_used(State(app): State<App>, query: ListQuery) -> Outcome {
    let is_transient = |queue: &Queue| !queue.durable && queue.owner.is_none() && !queue.is_history;
    let is_used = app.broker.read_metadata().queues().any(is_transient);
    let used = DEPRECATED.iter().filter(|(name, _)| is_used && *name == TRANSIENT_QUEUES);
    query.answer_whole(used.map(|(name, what)| deprecated_view(name, what)).collect())
}

fn deprecated_view(name: &str, what: &str) -> Value {
    json!({
        "name": name, "desc": what, "doc_url": "", "state": "permitted", "deprecation_phase": "permitted_by_default",
        "provided_by": "RabbitMQ",
    })
}

fn state(feature: &Feature) -> &'static str {
    if feature.is_enabled {
        "enabled"
    } else if feature.awaits.is_none() {
        "disabled"
    } else {
        "unavailable"
    }
}

fn flag(name: &str, what: &str, state: &str, provided_by: &str) -> Value {
    json!({
        "name": name, "desc": what, "doc_url": "", "state": state,
        "stability": if provided_by == "RabbitMQ" { "required" } else { "stable" }, "require_level": "hard",
        "experiment_level": "unsupported", "callbacks": [], "provided_by": provided_by,
    })
}
