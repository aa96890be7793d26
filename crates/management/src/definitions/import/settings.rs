//! Reads the parameters and policies of a document.

use broker_core::SCRAM_SECRET;
use metadata::{ClusterLimit, Command, PutGlobalParameter, PutParameter, PutPolicy};
use serde_json::Value;
use types::ShortStr;

use super::{
    Plan, access,
    item::{Item, Result},
};
use crate::definitions::{HASH, idle, lenient};

pub(super) fn global_parameter(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let name = item.name("name")?;
    // What describes the cluster that the document comes from is not carried over.
    let is_of_cluster = ["internal_cluster_id", HASH, SCRAM_SECRET].iter().any(|own| name == *own);
    if is_of_cluster || name == "cluster_tags" && item.fields.get("value").is_none() {
        return Ok(());
    }
    let is_limit =
        [ClusterLimit::Queues, ClusterLimit::Exchanges, ClusterLimit::Vhosts].iter().any(|l| name == l.as_str());
    let value = match item.fields.get("value").filter(|_| is_limit) {
        Some(limit) => lenient::integer(limit).ok_or_else(|| item.error("a limit has to be a number"))?.to_string(),
        None => item.json()?,
    };
    let put = PutGlobalParameter { name: name.clone(), value };
    plan.change(format!("global parameter '{name}'"), Command::PutGlobalParameter(put));
    Ok(())
}

pub(super) fn parameter(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let (vhost, component, name) = (item.vhost()?, item.name("component")?, item.name("name")?);
    let value = item.fields.get("value").ok_or_else(|| item.error("'value' is missing"))?;
    match component.as_bytes() {
        b"vhost-limits" => access::vhost_limits(item, &vhost, "value", plan),
        b"operator_policy" | b"policy" => {
            let Value::Object(fields) = value else { return Err(item.error("'value' has to be an object")) };
            let inner = Item { what: item.what.clone(), fields, frame: item.frame };
            put_policy(&inner, vhost, name, component == "operator_policy", plan)
        }
        _ => {
            let what = format!("parameter '{name}' of component '{component}' in vhost '{vhost}'");
            for text in idle::parameter(component.as_bytes(), &name.to_string(), value) {
                plan.warn(&what, &text);
            }
            let put = PutParameter { vhost, component, name, value: item.json()? };
            plan.change(what, Command::PutParameter(put));
            Ok(())
        }
    }
}

pub(super) fn policy(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    put_policy(item, item.vhost()?, item.name("name")?, false, plan)
}

fn put_policy(item: &Item<'_>, vhost: ShortStr, name: ShortStr, operator: bool, plan: &mut Plan) -> Result<()> {
    let priority = match item.fields.get("priority") {
        None | Some(Value::Null) => 0,
        Some(value) => lenient::integer(value).ok_or_else(|| item.error("'priority' has to be a number"))?,
    };
    let apply_to = item.short("apply-to", item.text("apply-to")?.unwrap_or("all"))?;
    let what = format!("{} '{name}' in vhost '{vhost}'", if operator { "operator policy" } else { "policy" });
    let put = PutPolicy {
        vhost,
        name,
        pattern: item.needed("pattern")?.to_owned(),
        priority,
        apply_to,
        definition: lenient::settings(item.table("definition")?),
        operator,
    };
    for text in idle::policy(&put.definition) {
        plan.warn(&what, &text);
    }
    plan.change(what, Command::PutPolicy(put));
    Ok(())
}
