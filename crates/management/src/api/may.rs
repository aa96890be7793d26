//! `/api/quorate/may`: what a user may do with an exchange, a queue or a routing key, and which pattern says so.

use auth::{Access, Grants, Kind, PatternCache, TopicContext, TopicGrants};
use axum::extract::State;
use metadata::{Machine, User as KnownUser};
use serde::Deserialize;
use serde_json::{Value, json};
use types::ShortStr;

use super::{body::Body, caller::Caller};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found, short},
    route_table::{Access::User, Routes},
};

/// What is asked for.
#[derive(Debug, Deserialize)]
pub(crate) struct Asked {
    user: Option<String>,
    vhost: String,
    kind: Thing,
    name: String,
    #[serde(default)]
    routing_key: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Thing {
    Queue,
    Exchange,
    Topic,
}

/// Whether something is allowed, and by which pattern.
#[derive(Debug)]
struct Verdict {
    allowed: bool,
    pattern: Option<String>,
    text: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Diagnostics").at("/quorate/may").post(
        User,
        "Checks a user's permissions on a queue, an exchange or a topic routing key; only administrators can check other users",
        may,
    )
}

pub(crate) async fn may(State(app): State<App>, caller: Caller, Body(asked): Body<Asked>) -> Outcome {
    let own = || caller.user.clone().ok_or_else(|| Failure::bad_request("[{key_missing,user}]"));
    let user = asked.user.as_deref().map_or_else(own, |user| short("the user's name", user))?;
    if caller.user.as_ref() != Some(&user) {
        caller.administrates()?;
    }
    let vhost = short("the vhost's name", &asked.vhost)?;
    let name = if asked.name == "amq.default" && asked.kind != Thing::Queue { "" } else { &asked.name };
    let (name, key) = (short("the name", name)?, short("the routing key", &asked.routing_key)?);
    let machine = app.broker.read_metadata();
    let known = machine.user(user.as_bytes()).ok_or_else(Failure::not_found)?;
    if caller.sees_all() {
        machine.vhost(vhost.as_bytes()).ok_or_else(Failure::not_found)?;
    }
    found(&answer(&machine, known, &vhost, asked.kind, (&name, &key)))
}

fn answer(
    machine: &Machine,
    user: &KnownUser,
    vhost: &ShortStr,
    thing: Thing,
    (name, key): (&ShortStr, &ShortStr),
) -> Value {
    let verdict = |access| {
        let kind = if thing == Thing::Queue { Kind::Queue } else { Kind::Exchange };
        let on_name = on_name(machine, user, vhost, access, (kind, name));
        if thing == Thing::Topic && on_name.allowed {
            on_key(machine, user, vhost, access, (name, key))
        } else {
            on_name
        }
    };
    let shown = |Verdict { allowed, pattern, text }| json!({"allowed": allowed, "pattern": pattern, "text": text});
    json!({
        "user": user.name.to_string(),
        "tags": user.tags.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "vhost": vhost.to_string(),
        "kind": match thing { Thing::Queue => "queue", Thing::Exchange => "exchange", Thing::Topic => "topic" },
        "name": name.to_string(),
        "configure": (thing != Thing::Topic).then(|| shown(verdict(Access::Configure))),
        "write": shown(verdict(Access::Write)),
        "read": shown(verdict(Access::Read)),
    })
}

fn on_name(
    machine: &Machine,
    user: &KnownUser,
    vhost: &ShortStr,
    access: Access,
    (kind, name): (Kind, &ShortStr),
) -> Verdict {
    let Some(patterns) = machine.permissions(user.name.as_bytes(), vhost.as_bytes()) else {
        let text = format!("{} has no permissions in the virtual host {vhost}", user.name);
        return Verdict { allowed: false, pattern: None, text };
    };
    let pattern = match access {
        Access::Configure => &patterns.configure,
        Access::Write => &patterns.write,
        Access::Read => &patterns.read,
    };
    let who = auth::Variables { username: user.name.as_bytes(), vhost: vhost.as_bytes(), hosts: &[] };
    let grants = Grants::of(&PatternCache::new(), &who, [&patterns.configure, &patterns.write, &patterns.read]);
    let allowed = grants.allows(access, kind, name.as_bytes());
    let monitors = user.tags.iter().any(|tag| *tag == "monitoring" || *tag == "administrator");
    if let Some(text) = broker_core::events_refusal(vhost, access, kind, name).filter(|_| allowed && !monitors) {
        return Verdict { allowed: false, pattern: None, text };
    }
    let name = if kind == Kind::Exchange && name.is_empty() { "amq.default".to_owned() } else { name.to_string() };
    Verdict { allowed, pattern: Some(pattern.clone()), text: compared(pattern, &name, allowed) }
}

/// What topic permissions say, for a user who may use the exchange.
fn on_key(
    machine: &Machine,
    user: &KnownUser,
    vhost: &ShortStr,
    access: Access,
    (exchange, key): (&ShortStr, &ShortStr),
) -> Verdict {
    let who = user.name.as_bytes();
    let Some(patterns) = machine.topic_permissions(who, vhost.as_bytes(), exchange.as_bytes()) else {
        let text = format!("{} has no topic permissions for this exchange, and so may use all routing keys", user.name);
        return Verdict { allowed: true, pattern: None, text };
    };
    let pattern = if access == Access::Read { &patterns.read } else { &patterns.write };
    let context = TopicContext { username: who, vhost: vhost.as_bytes(), client_id: None };
    let grants = TopicGrants::new(&PatternCache::new(), &context, &patterns.write, &patterns.read);
    let allowed = grants.allows(access, key.as_bytes());
    Verdict { allowed, pattern: Some(pattern.clone()), text: compared(pattern, &key.to_string(), allowed) }
}

fn compared(pattern: &str, name: &str, matches: bool) -> String {
    match (pattern, matches) {
        ("", false) => "the empty pattern allows nothing".to_owned(),
        (_, true) => format!("`{pattern}` matches `{name}`"),
        (_, false) => format!("`{pattern}` does not match `{name}`"),
    }
}
