//! What each command does: requests, and the text that follows from the answers.

use std::{fs, path::Path};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Map, Value, json};

use super::{
    Topic,
    arguments::{
        Channels, Connections, Consumers, Definitions, Exchanges, Limits, Parameters, Permissions, Policies, Queues,
        TopicPermissions, Vhosts,
    },
    audit, backup, bindings, cluster, diagnosis, disks, links, messages, migrate, moves, mqtt, queue_show, queue_type,
    senders, state_queue, status, streams, top, upgrade, users,
};
use crate::{
    client::{Client, Error, part},
    hints::did_you_mean,
    output::{self, Format},
    private_file, terminal, units,
    view::View,
};

/// Carries out one command through the API; returns the text to print.
pub(super) fn act(client: &Client, topic: &Topic, format: Format) -> Result<String> {
    match topic {
        Topic::Status => status::act(client, format),
        Topic::Nodes(view) => shown(client, "nodes", &["name", "id", "running", "address"], view, format),
        Topic::LogLevel(wanted) => diagnosis::log_level(client, wanted, format),
        Topic::Report(wanted) => diagnosis::report(client, wanted),
        Topic::Top(options) => top::act(client, options, format),
        Topic::Cluster(command) => cluster::act(client, command, format),
        Topic::Upgrade(command) => upgrade::act(client, command, format),
        Topic::Keys(command) => senders::keys(client, command, format),
        Topic::Disks(command) => disks::act(client, command, format),
        Topic::Audit(audit::Audit::Verify) => audit::verify(client, format),
        Topic::Links(command) => links::act(client, command, format),
        Topic::Migrate(command) => migrate::act(client, command, format),
        Topic::Backup(command) => backup::act(client, command),
        Topic::Alarms => alarms(client),
        Topic::Vhosts(command) => vhosts(client, command, format),
        Topic::Users(command) => users::act(client, command, format),
        Topic::Permissions(command) => permissions(client, command, format),
        Topic::TopicPermissions(command) => topic_permissions(client, command, format),
        Topic::Policies(command) => policies(client, command, format),
        Topic::Limits(command) => limits(client, command, format),
        Topic::Parameters(command) => parameters(client, command, format),
        Topic::Queues(command) => queues(client, command, format),
        Topic::Streams(command) => streams::act(client, command, format),
        Topic::Messages(command) => messages::act(client, command, format),
        Topic::Mqtt(command) => mqtt::act(client, command, format),
        Topic::Exchanges(command) => exchanges(client, command, format),
        Topic::Bindings(command) => bindings::act(client, command, format),
        Topic::Connections(command) => connections(client, command, format),
        Topic::Channels(Channels::List { vhost, view }) => {
            let paths = [
                "name",
                "user",
                "vhost",
                "prefetch_count",
                "messages_unacknowledged",
                "messages_unconfirmed",
                "consumer_count",
            ];
            shown_within(client, "channels", vhost.as_deref(), &paths, view, format)
        }
        Topic::Consumers(Consumers::List { vhost, view }) => {
            let mut paths = vec![
                "queue.vhost",
                "queue.name",
                "consumer_tag",
                "ack_required",
                "prefetch_count",
                "priority",
                "active",
                "channel_details.name",
            ];
            // Scripts find the columns of the other formats by their position.
            if format == Format::Json || (format == Format::Table && terminal::width().is_some()) {
                paths.insert(5, "messages_unacknowledged");
            }
            shown_within(client, "consumers", vhost.as_deref(), &paths, view, format)
        }
        Topic::Definitions(command) => definitions(client, command),
    }
}

fn shown(client: &Client, path: &str, paths: &[&str], view: &View, format: Format) -> Result<String> {
    Ok(view.show(output::items(&client.get(path)?), paths, format))
}

/// Shows a list that the API has only for all virtual hosts, reduced to the items of `vhost` if one is given.
fn shown_within(
    client: &Client,
    path: &str,
    vhost: Option<&str>,
    paths: &[&str],
    view: &View,
    format: Format,
) -> Result<String> {
    let answer = client.get(path)?;
    let mut items = answer.as_array().cloned().unwrap_or_default();
    if let Some(vhost) = vhost {
        // One that is not there has no empty list.
        client.get(&format!("vhosts/{}", part(vhost)))?;
        // Consumers are where their queue is.
        items.retain(|item| item["vhost"] == vhost || item["queue"]["vhost"] == vhost);
    }
    Ok(view.show(&items, paths, format))
}

pub(super) fn within(kind: &str, vhost: Option<&str>) -> String {
    vhost.map_or_else(|| kind.to_owned(), |vhost| format!("{kind}/{}", part(vhost)))
}

fn done() -> Result<String> {
    Ok(String::new())
}

/// Parses the definition of a policy or the arguments of a queue, whose sizes and times may have units.
fn settings(what: &str, text: &str) -> Result<Value> {
    let mut settings = parsed(what, text)?;
    units::resolve(&mut settings);
    Ok(settings)
}

pub(super) fn parsed(what: &str, text: &str) -> Result<Value> {
    serde_json::from_str(text).with_context(|| format!("{what} is not JSON"))
}

fn alarms(client: &Client) -> Result<String> {
    let answer = client.get("overview")?;
    let alarms = answer["alarms"].as_array().cloned().unwrap_or_default();
    if alarms.is_empty() {
        return Ok("no alarms\n".to_owned());
    }
    Ok(alarms.iter().map(|alarm| output::text(alarm) + "\n").collect())
}

fn vhosts(client: &Client, command: &Vhosts, format: Format) -> Result<String> {
    match command {
        Vhosts::List(view) => shown(
            client,
            "vhosts",
            &["name", "description", "tags", "default_queue_type", "tracing", "queues"],
            view,
            format,
        ),
        Vhosts::Add { name, description, tags, default_queue_type, tracing, protected } => {
            let body = json!({
                "description": description, "tags": tags, "default_queue_type": default_queue_type, "tracing": tracing,
                "protected_from_deletion": protected,
            });
            client.put(&format!("vhosts/{}", part(name)), &body)?;
            done()
        }
        Vhosts::Delete { name } => {
            client.delete(&format!("vhosts/{}", part(name)), None)?;
            done()
        }
    }
}

fn permissions(client: &Client, command: &Permissions, format: Format) -> Result<String> {
    match command {
        Permissions::List { vhost, view } => {
            let path = vhost
                .as_ref()
                .map_or_else(|| "permissions".to_owned(), |vhost| format!("vhosts/{}/permissions", part(vhost)));
            return shown(client, &path, &["vhost", "user", "configure", "write", "read"], view, format);
        }
        Permissions::Set { user, configure, write, read, vhost } => {
            let body = json!({"configure": configure, "write": write, "read": read});
            client.put(&format!("permissions/{}/{}", part(vhost), part(user)), &body)?;
        }
        Permissions::Clear { user, vhost } => {
            client.delete(&format!("permissions/{}/{}", part(vhost), part(user)), None)?;
        }
    }
    done()
}

fn topic_permissions(client: &Client, command: &TopicPermissions, format: Format) -> Result<String> {
    match command {
        TopicPermissions::List { vhost, view } => {
            let paths = ["vhost", "user", "exchange", "write", "read"];
            return shown_within(client, "topic-permissions", vhost.as_deref(), &paths, view, format);
        }
        TopicPermissions::Set { user, exchange, write, read, vhost } => {
            let body = json!({"exchange": exchange, "write": write, "read": read});
            client.put(&format!("topic-permissions/{}/{}", part(vhost), part(user)), &body)?;
        }
        TopicPermissions::Clear { user, vhost } => {
            client.delete(&format!("topic-permissions/{}/{}", part(vhost), part(user)), None)?;
        }
    }
    done()
}

fn policies(client: &Client, command: &Policies, format: Format) -> Result<String> {
    let kind = |operator: bool| if operator { "operator-policies" } else { "policies" };
    match command {
        Policies::List { operator, vhost, view } => {
            let paths = ["vhost", "name", "pattern", "apply-to", "priority", "definition"];
            return shown(client, &within(kind(*operator), vhost.as_deref()), &paths, view, format);
        }
        Policies::Set { name, pattern, definition, priority, apply_to, operator, vhost } => {
            let definition = settings("the definition", definition)?;
            let body =
                json!({"pattern": pattern, "definition": definition, "priority": priority, "apply-to": apply_to});
            let path = format!("{}/{}/{}", kind(*operator), part(vhost), part(name));
            client.put(&path, &body).map_err(|error| with_unknown_keys(error, &definition))?;
        }
        Policies::Clear { name, operator, vhost } => {
            client.delete(&format!("{}/{}/{}", kind(*operator), part(vhost), part(name)), None)?;
        }
    }
    done()
}

/// Replaces the node's list of the policy keys that it does not know by one with suggestions.
fn with_unknown_keys(error: Error, definition: &Value) -> Error {
    let keys = definition.as_object().into_iter().flat_map(Map::keys);
    let unknown = keys.filter(|key| !metadata::policy_keys().any(|known| known == *key));
    let unknown: Vec<_> = unknown.map(|key| format!("'{key}'{}", did_you_mean(key, metadata::policy_keys()))).collect();
    match error {
        Error::Failed { status, reason } if reason.contains("not recognised") && !unknown.is_empty() => {
            Error::Failed { status, reason: format!("not recognised policy settings: {}", unknown.join(", ")) }
        }
        other => other,
    }
}

fn limits(client: &Client, command: &Limits, format: Format) -> Result<String> {
    match command {
        Limits::List { vhost, view } => {
            let vhosts = client.get(&within("vhost-limits", vhost.as_deref()))?;
            let users = if vhost.is_none() { client.get("user-limits")? } else { Value::Null };
            let both = [vhosts, users].into_iter().flat_map(|list| list.as_array().cloned().unwrap_or_default());
            return Ok(view.show(&both.collect::<Vec<_>>(), &["vhost", "user", "value"], format));
        }
        Limits::Usage { vhost, view } => {
            let paths = ["vhost", "user", "name", "value", "usage"];
            return shown_within(client, "quorate/limits", vhost.as_deref(), &paths, view, format);
        }
        Limits::SetVhost { vhost, limit, value } => {
            client.put(&format!("vhost-limits/{}/{}", part(vhost), part(limit)), &json!({"value": value}))?;
        }
        Limits::ClearVhost { vhost, limit } => {
            client.delete(&format!("vhost-limits/{}/{}", part(vhost), part(limit)), None)?;
        }
        Limits::SetUser { user, limit, value } => {
            client.put(&format!("user-limits/{}/{}", part(user), part(limit)), &json!({"value": value}))?;
        }
        Limits::ClearUser { user, limit } => {
            client.delete(&format!("user-limits/{}/{}", part(user), part(limit)), None)?;
        }
        Limits::SetNode { memory_high_watermark, memory, disk_free } => {
            let mut body = Map::new();
            let mut put = |key: &str, value: Option<Value>| drop(value.map(|value| body.insert(key.to_owned(), value)));
            put("memory_high_watermark", memory_high_watermark.map(Value::from));
            put("memory_high_watermark_bytes", memory.map(Value::from));
            put("disk_free_limit_bytes", disk_free.map(Value::from));
            client.put("resource-limits", &Value::Object(body))?;
        }
    }
    done()
}

fn parameters(client: &Client, command: &Parameters, format: Format) -> Result<String> {
    let path = |component: &str, vhost: &str, name: &str| {
        format!("parameters/{}/{}/{}", part(component), part(vhost), part(name))
    };
    match command {
        Parameters::List { vhost, view } => {
            let paths = ["vhost", "component", "name", "value"];
            return shown_within(client, "parameters", vhost.as_deref(), &paths, view, format);
        }
        Parameters::ListGlobal(view) => return shown(client, "global-parameters", &["name", "value"], view, format),
        Parameters::Set { component, name, value, vhost } => {
            let body = json!({"value": parsed("the value", value)?});
            client.put(&path(component, vhost, name), &body)?;
        }
        Parameters::Clear { component, name, vhost } => client.delete(&path(component, vhost, name), None)?,
        Parameters::SetGlobal { name, value } => {
            let body = json!({"value": parsed("the value", value)?});
            client.put(&format!("global-parameters/{}", part(name)), &body)?;
        }
        Parameters::ClearGlobal { name } => client.delete(&format!("global-parameters/{}", part(name)), None)?,
    }
    done()
}

fn queues(client: &Client, command: &Queues, format: Format) -> Result<String> {
    let path = |vhost: &str, name: &str| format!("queues/{}/{}", part(vhost), part(name));
    match command {
        Queues::List { vhost, view } => {
            let paths = [
                "vhost",
                "name",
                "type",
                "durable",
                "messages_ready",
                "messages_unacknowledged",
                "consumers",
                "policy",
                "leader",
                "members",
                "state",
                "head_message_age",
            ];
            let answer = client.get(&within("queues", vhost.as_deref()))?;
            let queues = output::items(&answer);
            if format == Format::Table {
                state_queue::explain(queues);
            }
            return Ok(view.show(queues, &paths, format));
        }
        Queues::Declare { name, kind, arguments, transient, auto_delete, vhost } => {
            let mut arguments = settings("arguments", arguments)?;
            if let Some(kind) = kind {
                let fields = arguments.as_object_mut().context("arguments is not a JSON object")?;
                let given = fields.entry("x-queue-type").or_insert_with(|| json!(kind));
                ensure!(given == kind, "--type is {kind}, but x-queue-type in --arguments is {given}");
            }
            let body = json!({"durable": !transient, "auto_delete": auto_delete, "arguments": arguments});
            client.put(&path(vhost, name), &body)?;
        }
        Queues::Move { name, to, wait, vhost } => return moves::order(client, &path(vhost, name), to, *wait),
        Queues::Show { name, vhost } => return queue_show::run(client, vhost, name, format),
        Queues::SetType(change) => return queue_type::act(client, change),
        Queues::Peek { name, count, bodies, vhost } => {
            return senders::peek(client, &path(vhost, name), *count, bodies, format);
        }
        Queues::Pause { name, vhost } => client.put(&format!("{}/pause", path(vhost, name)), &json!({}))?,
        Queues::Resume { name, vhost } => client.put(&format!("{}/resume", path(vhost, name)), &json!({}))?,
        Queues::ForgetKeys { name, vhost } => client.delete(&format!("quorate/{}/keys", path(vhost, name)), None)?,
        Queues::Purge { name, vhost } => client.delete(&format!("{}/contents", path(vhost, name)), None)?,
        Queues::Delete { name, if_unused, if_empty, vhost } => {
            // The state queue never counts as unused or empty.
            if !if_unused && !if_empty {
                state_queue::warn_before_deletion(name);
            }
            let query = format!("?if-unused={if_unused}&if-empty={if_empty}");
            client.delete(&(path(vhost, name) + &query), None)?;
        }
    }
    done()
}

fn exchanges(client: &Client, command: &Exchanges, format: Format) -> Result<String> {
    let path = |vhost: &str, name: &str| format!("exchanges/{}/{}", part(vhost), part(name));
    match command {
        Exchanges::List { vhost, view } => {
            let paths = ["vhost", "name", "type", "durable", "auto_delete", "internal", "policy", "arguments"];
            return shown(client, &within("exchanges", vhost.as_deref()), &paths, view, format);
        }
        Exchanges::Declare { name, kind, arguments, auto_delete, internal, vhost } => {
            let arguments = parsed("arguments", arguments)?;
            let body = json!({"type": kind, "auto_delete": auto_delete, "internal": internal, "arguments": arguments});
            client.put(&path(vhost, name), &body)?;
        }
        Exchanges::Delete { name, if_unused, vhost } => {
            client.delete(&format!("{}?if-unused={if_unused}", path(vhost, name)), None)?;
        }
    }
    done()
}

fn connections(client: &Client, command: &Connections, format: Format) -> Result<String> {
    match command {
        Connections::List { vhost, view } => {
            let paths = [
                "name",
                "node",
                "user",
                "vhost",
                "state",
                "channels",
                "protocol",
                "user_provided_name",
                "recv_oct",
                "send_oct",
            ];
            shown_within(client, "connections", vhost.as_deref(), &paths, view, format)
        }
        Connections::Close { name, reason } => {
            let close = |name: &str| client.delete(&format!("connections/{}", part(name)), Some(reason));
            match close(name) {
                Err(Error::NotFound(_)) => close(&connection_meant(client, name)?)?,
                closed => closed?,
            }
            done()
        }
    }
}

/// Returns the connection for another name that lists print: that of a channel, or the one that a client has given itself.
fn connection_meant(client: &Client, name: &str) -> Result<String> {
    #[derive(serde::Deserialize)]
    struct Connection {
        name: String,
        user_provided_name: Option<String>,
    }
    let mut all: Vec<Connection> = serde_json::from_value(client.get("connections?columns=name,user_provided_name")?)?;
    let of_channel = name.strip_suffix(')').and_then(|name| name.rsplit_once(" (")).map(|(connection, _)| connection);
    all.retain(|one| Some(&*one.name) == of_channel || one.user_provided_name.as_deref() == Some(name));
    match Vec::from_iter(all.into_iter().map(|one| one.name)).as_slice() {
        [] => bail!("there is no connection '{name}'"),
        [one] => Ok(one.clone()),
        several => bail!("{} connections are called '{name}'; name one of them: {}", several.len(), several.join(", ")),
    }
}

fn definitions(client: &Client, command: &Definitions) -> Result<String> {
    match command {
        Definitions::Export { file, vhost } => {
            let text = serde_json::to_string_pretty(&client.get(&within("definitions", vhost.as_deref()))?)? + "\n";
            match file.as_deref() {
                None => Ok(text),
                Some(file) if file == Path::new("-") => Ok(text),
                Some(file) => {
                    private_file::write(file, &text).with_context(|| format!("cannot write {}", file.display()))?;
                    done()
                }
            }
        }
        Definitions::Import { file, vhost, stop_links } => {
            let content = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            let query = if *stop_links { "?links=stopped" } else { "" };
            client.post_file(&(within("definitions", vhost.as_deref()) + query), &content)?;
            done()
        }
    }
}
