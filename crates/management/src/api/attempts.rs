//! `/api/auth`: how often clients log in, and hashes for new passwords.

use auth::Algorithm;
use axum::extract::{Path, State};
use serde_json::json;

use crate::{
    answers::logins,
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Administrator, Monitoring},
        Routes,
    },
    view::LoginsOf,
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Logins")
        .at("/auth/attempts/{node}")
        .get(Monitoring, "Shows the number of accepted and refused logins on a node", by_protocol)
        .delete(Monitoring, "Resets the login counters of a node", forget)
        .at("/auth/attempts/{node}/source")
        .get(Monitoring, "Shows login counts by address and user, for the 1,000 most recent sources", by_source)
        .delete(Monitoring, "Resets the login counters of a node", forget)
        .at("/auth/hash_password/{password}")
        .get(Administrator, "Returns a salted hash of a password, for use as a user's `password_hash`", hash_password)
}

async fn by_protocol(State(app): State<App>, Path(node): Path<String>) -> Outcome {
    ask(&app, &node, LoginsOf::Protocols).await
}

async fn by_source(State(app): State<App>, Path(node): Path<String>) -> Outcome {
    ask(&app, &node, LoginsOf::Sources).await
}

async fn forget(State(app): State<App>, Path(node): Path<String>) -> Outcome {
    ask(&app, &node, LoginsOf::Nobody).await?;
    no_content()
}

async fn ask(app: &App, node: &str, what: LoginsOf) -> Outcome {
    let cluster = app.view.cluster();
    let asked = cluster.nodes.iter().find(|member| member.name == node).ok_or_else(Failure::not_found)?;
    if cluster.node == node {
        return found(&logins::answer(&app.broker, what));
    }
    // RabbitMQ's word for a node that does not reply.
    found(&app.view.logins(asked.id, what).await.unwrap_or_else(|| json!("not_available")))
}

async fn hash_password(Path(password): Path<String>) -> Outcome {
    let salted = auth::hash_password(Algorithm::Sha256, password.as_bytes());
    found(&json!({"ok": auth::encode_hash(&salted)}))
}
