//! Reads the vhosts, users and permissions of a document.

use auth::{Algorithm, Credentials};
use bytes::Bytes;
use metadata::{
    Command, PasswordHash, Permissions, PutUser, PutVhost, QueueType, SetPermissions, SetTopicPermissions,
    SetUserLimit, SetVhostLimit, TopicPermissions, UserLimit, VhostDefaults, VhostLimit,
};
use serde_json::{Map, Value};
use types::ShortStr;

use super::{
    Plan, Planned, Step,
    item::{Item, Result},
};
use crate::definitions::{Refused, bounds, hash};

/// A pattern that matches nothing, not even the empty key.
const NO_TOPIC: &str = ".^";

pub(super) fn vhost(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    put_vhost(item, &item.name("name")?, plan)
}

/// Adds the step that creates or changes the vhost of that name as the item describes it.
pub(super) fn put_vhost(item: &Item<'_>, name: &ShortStr, plan: &mut Plan) -> Result<()> {
    let what = format!("vhost '{name}'");
    let empty = Map::new();
    let inner = match item.fields.get("metadata") {
        Some(Value::Object(inner)) => inner,
        _ => &empty,
    };
    let either = |key: &str| item.fields.get(key).or_else(|| inner.get(key)).and_then(Value::as_str);
    // "undefined" is what RabbitMQ writes when there is none.
    let wanted = either("default_queue_type").filter(|text| !text.is_empty() && *text != "undefined");
    let default_queue_type = wanted.and_then(|text| QueueType::parse(text.as_bytes()));
    if let (Some(text), None) = (wanted, default_queue_type) {
        plan.warn(&what, &format!("its default queue type '{text}' is not supported and was skipped"));
    }
    let tags = match item.tags(item.fields)? {
        Some(tags) => Some(tags),
        None => item.tags(inner)?,
    };
    let metadata = Item { what: item.what.clone(), fields: inner, frame: item.frame };
    // RabbitMQ reads and exports it only in `metadata`. Our exports have it in both places, and one may have been edited.
    let flags = (metadata.flag("protected_from_deletion")?, item.flag("protected_from_deletion")?);
    if matches!(flags, (Some(inside), Some(outside)) if inside != outside) {
        plan.warn(&what, "'protected_from_deletion' differs from that in 'metadata', so the vhost is protected");
    }
    let protected = flags.0.max(flags.1);
    let put = PutVhost {
        vhost: name.clone(),
        description: either("description").map(str::to_owned),
        tags,
        default_queue_type,
        tracing: item.flag("tracing")?,
        protected,
        defaults: VhostDefaults::default(),
    };
    plan.change(what, Command::PutVhost(put));
    vhost_limits(item, name, "limits", plan)
}

pub(super) fn vhost_limits(item: &Item<'_>, vhost: &ShortStr, key: &str, plan: &mut Plan) -> Result<()> {
    for (limit, value) in item.limits(key)? {
        let limit =
            VhostLimit::parse(limit.as_bytes()).ok_or_else(|| item.error(format!("unknown limit '{limit}'")))?;
        let set = SetVhostLimit { vhost: vhost.clone(), limit, value: Some(value) };
        plan.change(format!("limit '{}' of vhost '{vhost}'", limit.as_str()), Command::SetVhostLimit(set));
    }
    Ok(())
}

pub(super) fn user(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let name = item.name("name")?;
    let tags = item.tags(item.fields)?.unwrap_or_default();
    let (user, what) = (name.clone(), format!("user '{name}'"));
    match item.text("password")? {
        Some(password) => {
            let password = Bytes::copy_from_slice(password.as_bytes());
            plan.steps.push(Planned { what, step: Step::User(Credentials { user, password }, tags) });
        }
        None => {
            let password = password_hash(item, &what, plan)?;
            plan.change(what, Command::PutUser(PutUser { user, password, tags }));
        }
    }
    for (limit, value) in item.limits("limits")? {
        let limit = UserLimit::parse(limit.as_bytes()).ok_or_else(|| item.error(format!("unknown limit '{limit}'")))?;
        let set = SetUserLimit { user: name.clone(), limit, value: Some(value) };
        plan.change(format!("limit '{}' of user '{name}'", limit.as_str()), Command::SetUserLimit(set));
    }
    Ok(())
}

fn password_hash(item: &Item<'_>, what: &str, plan: &mut Plan) -> Result<Option<PasswordHash>> {
    let text = match item.text("password_hash")? {
        Some("") | None => return Ok(None),
        Some(text) => text,
    };
    let default = if item.frame.is_md5 { Algorithm::Md5 } else { Algorithm::Sha256 };
    let hash = hash::read(text, item.text("hashing_algorithm")?, default).map_err(|why| item.error(why))?;
    if !hash.is_useful {
        plan.warn(what, hash::USELESS);
    }
    Ok(Some(hash.password))
}

pub(super) fn permissions(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let (user, vhost) = (item.name("user")?, item.vhost()?);
    let pattern = |key| checked_pattern(item, key);
    let permissions =
        Permissions { configure: pattern("configure")?, write: pattern("write")?, read: pattern("read")? };
    let what = format!("permissions of user '{user}' in vhost '{vhost}'");
    plan.change(what, Command::SetPermissions(SetPermissions { user, vhost, permissions }));
    Ok(())
}

pub(super) fn topic_permissions(item: &Item<'_>, plan: &mut Plan) -> Result<()> {
    let user = item.name("user").inspect_err(|_| plan.withheld.is_everybody = true)?;
    let place = item.vhost().and_then(|vhost| Ok((vhost, item.name_or_empty("exchange")?)));
    let (vhost, exchange) = place.inspect_err(|_| plan.withheld.users.extend([(user.clone(), None)]))?;
    if item.frame.only.is_none() && item.text("vhost")?.is_none() {
        plan.withheld.users.insert((user.clone(), Some(vhost.clone())));
    }
    let (write, read) = (topic_pattern(item, "write"), topic_pattern(item, "read"));
    let or_nothing = |pattern: &Result<String>| pattern.as_deref().unwrap_or(NO_TOPIC).to_owned();
    let permissions = TopicPermissions { write: or_nothing(&write), read: or_nothing(&read) };
    let what = format!("topic permissions of user '{user}' in vhost '{vhost}'");
    let set = SetTopicPermissions { user, vhost, exchange, permissions };
    plan.change(what, Command::SetTopicPermissions(set));
    write
        .and(read)
        .map(drop)
        .map_err(|refused| Refused { reason: refused.reason + "; it now permits no topic", ..refused })
}

/// Returns a pattern after checking it, since the machine does not.
fn checked_pattern(item: &Item<'_>, key: &str) -> Result<String> {
    let text = item.needed(key)?;
    bounds::check_permission(text).map_err(|why| item.error(format!("'{key}': {why}")))?;
    Ok(text.to_owned())
}

/// Returns a pattern after checking it; it may contain variables such as `{username}`.
fn topic_pattern(item: &Item<'_>, key: &str) -> Result<String> {
    let text = item.needed(key)?;
    bounds::check_topic_permission(text).map_err(|why| item.error(format!("'{key}': {why}")))?;
    Ok(text.to_owned())
}
