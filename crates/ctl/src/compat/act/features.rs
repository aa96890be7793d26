//! Commands for feature flags and deprecated features.

use serde_json::json;

use super::{Context, Failure, Output, Result};
use crate::{client::part, output::text, terminal::complain};

/// `enable_feature_flag`: finishes an upgrade that is held. It fails while a node does not support the flag.
pub(crate) fn enable_flag(context: &Context<'_>) -> Result<Output> {
    let name = context.call.argument(0);
    let mut flags = context.items("feature-flags")?;
    flags.retain(|flag| name == "all" || flag["name"] == name);
    if flags.is_empty() {
        complain(&format!("Warning: this broker has no feature flag \"{name}\"; 'list_feature_flags' shows its flags"));
    }
    // `all` means the flags that can be enabled.
    if name == "all" {
        flags.retain(|flag| flag["state"] == "disabled");
    }
    for flag in flags.iter().filter(|flag| flag["state"] != "enabled") {
        context.client.put(&format!("feature-flags/{}/enable", part(&text(&flag["name"]))), &json!({}))?;
    }
    Ok(Output::Nothing)
}

pub(crate) fn check_deprecated(context: &Context<'_>) -> Result<Output> {
    let used: Vec<String> = context.items("deprecated-features/used")?.iter().map(|one| text(&one["name"])).collect();
    if used.is_empty() {
        let message = "Cluster reported no deprecated features in use";
        return Ok(Output::Document(message.to_owned(), json!({"result": "ok", "message": message})));
    }
    Err(Failure::unavailable(format!("Cluster reported deprecated features in use: {}", used.join(", "))))
}

/// `check_if_cluster_has_classic_queue_mirroring_policy`: such policies are stored, and have no effect.
pub(crate) fn check_mirroring(context: &Context<'_>) -> Result<Output> {
    let mut policies = context.items("policies")?;
    policies.extend(context.items("operator-policies")?);
    policies.retain(|policy| !policy["definition"]["ha-mode"].is_null());
    if policies.is_empty() {
        let message = "Cluster reported no policies that enable classic queue mirroring";
        return Ok(Output::Document(message.to_owned(), json!({"result": "ok", "message": message})));
    }
    let names: Vec<String> = policies.iter().map(|policy| text(&policy["name"])).collect();
    Err(Failure::unavailable(format!("Cluster reported policies with classic queue mirroring: {}", names.join(", "))))
}
