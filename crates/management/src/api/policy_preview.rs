//! `/api/quorate/policies/preview`: what a policy would match and change, and what is wrong with it, before it is put.

use std::sync::Arc;

use axum::extract::State;
use metadata::{ChangedPolicy, Previewed, PutPolicy};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{
    body::{Body, LenientBool, Whole},
    caller::Caller,
    policies::check_matching_time,
};
use crate::{
    app::App,
    definitions, fields,
    outcome::{Failure, Outcome, found, short},
    route_table::{Access::Policymaker, Routes},
};

/// Most queues, and most exchanges, that are named.
const SHOWN_MAX: usize = 100;

/// The policy, as it would be put.
#[derive(Debug, Deserialize)]
pub(crate) struct Asked {
    vhost: String,
    #[serde(default)]
    name: String,
    pattern: String,
    #[serde(default)]
    definition: Value,
    #[serde(default)]
    priority: Whole,
    #[serde(default, rename = "apply-to")]
    apply_to: String,
    #[serde(default)]
    operator: LenientBool,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Diagnostics").at("/quorate/policies/preview").post(
        Policymaker,
        "Validates a policy and shows the queues and exchanges that it would match, and whose policy would change; only administrators can preview operator policies",
        preview,
    )
}

pub(crate) async fn preview(State(app): State<App>, caller: Caller, Body(asked): Body<Asked>) -> Outcome {
    let LenientBool(operator) = asked.operator;
    if operator {
        caller.administrates()?;
    }
    caller.enters(&app, &asked.vhost)?;
    let Whole(priority) = asked.priority;
    let put = PutPolicy {
        vhost: short("the vhost's name", &asked.vhost)?,
        name: short("the policy's name", &asked.name)?,
        pattern: asked.pattern,
        priority,
        apply_to: short("apply-to", &asked.apply_to)?,
        definition: fields::from_json(&asked.definition).map_err(|why| Failure::bad_request(why.to_string()))?,
        operator,
    };
    let (errors, warnings) = (put.problems(), definitions::idle_policy(&put.definition));
    check_matching_time(&app, &put).await?;
    // Names are matched with a pattern, which takes a while when there are many.
    let broker = Arc::clone(&app.broker);
    let matched = app.budgets.searches.run(move || broker.read_metadata().preview_policy(&put, SHOWN_MAX));
    let matched = matched.await.map_err(|_| Failure::unavailable("the search failed with an internal error"))?;
    found(&json!({
        "valid": errors.is_empty(),
        "errors": errors,
        "warnings": warnings,
        "queues": document(&matched.queues),
        "exchanges": document(&matched.exchanges),
    }))
}

fn document(found: &Previewed) -> Value {
    let name = |name: &Option<ShortStr>| name.as_ref().map(ShortStr::to_string);
    let change = |ChangedPolicy { name: of, now, then }: &ChangedPolicy| json!({"name": of.to_string(), "from": name(now), "to": name(then)});
    json!({
        "matches": found.match_count,
        "first": found.matches.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "changes": found.change_count,
        "changed": found.changes.iter().map(change).collect::<Vec<_>>(),
    })
}
