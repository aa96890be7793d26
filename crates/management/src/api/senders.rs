//! The senders of messages as operators see them, and the keys that sign deliveries.

use axum::extract::{Path, State};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use origin::{Key, Sender};
use serde_json::{Value, json};

use super::outcome::{Failure, Outcome, found, no_content};
use crate::{
    route_table::{Access::Administrator, Routes},
    routes::App,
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

/// Describes the sender that a stamp names.
pub(super) fn of_stamp(stamp: &[u8]) -> Value {
    let (sender, text) = (Sender::of(stamp), String::from_utf8_lossy);
    let mut view = json!({"backend": sender.authority.as_str()});
    if sender.is_client() {
        view = json!({
            "user": text(sender.user), "backend": view["backend"], "mechanism": sender.mechanism.as_str(),
            "connection": sender.connection, "sequence": sender.sequence, "time": sender.time_s,
        });
    }
    if let Some(certificate) = sender.certificate {
        view["certificate"] = json!(URL_SAFE_NO_PAD.encode(certificate));
    }
    if let Some(hop) = sender.hop {
        view["hop"] = json!(format!("{}/{}", hop.reason.as_str(), text(hop.queue)));
    }
    view
}
