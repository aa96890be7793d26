//! The senders of messages as operators see them, and the keys that sign deliveries.

use axum::extract::{Path, State};
use origin::Key;
use serde_json::json;

use crate::{
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{Access::Administrator, Routes},
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Senders")
        .at("/quorate/keys")
        .get(Administrator, "Lists the keys that sign deliveries, newest first", list)
        .post(Administrator, "Rotates the signing key; older keys remain valid for verification", rotate)
        .at("/quorate/keys/{name}")
        .delete(Administrator, "Deletes an old key, which invalidates its signatures", delete)
        .at("/quorate/audit")
        .get(
            Administrator,
            "Compares a batch of stored messages across replicas; `next` is the query for the next batch",
            super::stored::verify,
        )
}

/// Answers with the public keys as a JSON Web Key Set.
pub(crate) async fn key_set(State(app): State<App>) -> Outcome {
    found(&json!({"keys": app.broker.signing_keys().iter().map(Key::jwk).collect::<Vec<_>>()}))
}

async fn list(State(app): State<App>) -> Outcome {
    let show = |(place, key): (usize, &Key)| json!({"id": key.id(), "created": key.created_s, "signs": place == 0});
    found(&app.broker.signing_keys().iter().enumerate().map(show).collect::<Vec<_>>())
}

async fn rotate(State(app): State<App>) -> Outcome {
    found(&json!({"id": app.broker.rotate_signing_key().await?}))
}

async fn delete(State(app): State<App>, Path(id): Path<String>) -> Outcome {
    if app.broker.delete_signing_key(&id).await? { no_content() } else { Err(Failure::not_found()) }
}
