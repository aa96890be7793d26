//! What each command does: requests, and the text that follows from the answers.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use serde_json::{Map, Value, json};

use super::{
    Topic,
    arguments::{
        Bindings, Channels, Connections, Consumers, Definitions, Exchanges, Limits, Parameters, Permissions, Policies,
        Queues, TopicPermissions, Users, Vhosts,
    },
    audit, backup, cluster, disks, links, messages, migrate, moves, mqtt, queue_type, senders, state_queue, status,
    streams, top, upgrade,
};
use crate::{
    client::{Client, part},
    output::{self, Format, columns},
    private_file,
};

/// Carries out one command through the API; returns the text to print.
pub(super) fn act(client: &Client, topic: &Topic, format: Format) -> Result<String> {
    let show = |path: &str, paths: &[&str]| shown(client, path, paths, format);
    match topic {
        Topic::Status => status::act(client, format),
        Topic::Nodes => show("nodes", &["name", "id", "running", "address"]),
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
        Topic::Users(command) => users(client, command, format),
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
        Topic::Bindings(Bindings::List { vhost }) => show(
            &within("bindings", vhost.as_deref()),
            &["vhost", "source", "destination_type", "destination", "routing_key", "arguments"],
        ),
        Topic::Connections(command) => connections(client, command, format),
        Topic::Channels(Channels::List { vhost }) => shown_within(
            client,
            "channels",
            vhost.as_deref(),
            &[
                "name",
                "user",
                "vhost",
                "prefetch_count",
                "messages_unacknowledged",
                "messages_unconfirmed",
                "consumer_count",
            ],
            format,
        ),
        Topic::Consumers(Consumers::List { vhost }) => shown_within(
            client,
            "consumers",
            vhost.as_deref(),
            &[
                "queue.vhost",
                "queue.name",
                "consumer_tag",
                "ack_required",
                "prefetch_count",
                "priority",
                "active",
                "channel_details.name",
            ],
            format,
        ),
        Topic::Definitions(command) => definitions(client, command),
    }
}

fn shown(client: &Client, path: &str, paths: &[&str], format: Format) -> Result<String> {
    let answer = client.get(path)?;
    let items = answer.as_array().cloned().unwrap_or_default();
    Ok(output::list(&items, &columns(paths), format))
}

/// Shows a list that the API has only for all virtual hosts, reduced to the items of `vhost` if one is given.
fn shown_within(client: &Client, path: &str, vhost: Option<&str>, paths: &[&str], format: Format) -> Result<String> {
    let answer = client.get(path)?;
    let mut items = answer.as_array().cloned().unwrap_or_default();
    if let Some(vhost) = vhost {
        // One that is not there has no empty list.
        client.get(&format!("vhosts/{}", part(vhost)))?;
        // Consumers are where their queue is.
        items.retain(|item| item["vhost"] == vhost || item["queue"]["vhost"] == vhost);
    }
    Ok(output::list(&items, &columns(paths), format))
}

fn within(kind: &str, vhost: Option<&str>) -> String {
    vhost.map_or_else(|| kind.to_owned(), |vhost| format!("{kind}/{}", part(vhost)))
}

fn done() -> Result<String> {
    Ok(String::new())
}

fn parsed(what: &str, text: &str) -> Result<Value> {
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
        Vhosts::List => {
            shown(client, "vhosts", &["name", "description", "tags", "default_queue_type", "tracing", "queues"], format)
        }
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

fn users(client: &Client, command: &Users, format: Format) -> Result<String> {
    let path = |name: &str| format!("users/{}", part(name));
    match command {
        Users::List => return shown(client, "users", &["name", "tags", "limits"], format),
        Users::Whoami => {
            let mut caller = client.get("whoami")?;
            if let Some(fields) = caller.as_object_mut() {
                fields.entry("backend").or_insert_with(|| json!("internal"));
            }
            return Ok(output::list(&[caller], &columns(&["name", "backend", "tags", "expires"]), format));
        }
        Users::Add { name, password: Some(password), tags, .. } => {
            client.put(&path(name), &json!({"password": password, "tags": tags}))?;
        }
        Users::Add { name, password: None, tags, .. } => {
            client.put(&path(name), &json!({"password_hash": "", "tags": tags}))?;
        }
        Users::Password { name, password } => {
            let there = client.get(&path(name))?;
            client.put(&path(name), &json!({"password": password, "tags": there["tags"]}))?;
        }
        Users::Tags { name, tags } => {
            let mut there = client.get(&path(name))?;
            there["tags"] = json!(tags);
            client.put(&path(name), &there)?;
        }
        Users::Delete { name } => client.delete(&path(name), None)?,
    }
    done()
}

fn permissions(client: &Client, command: &Permissions, format: Format) -> Result<String> {
    match command {
        Permissions::List { vhost } => {
            let path = vhost
                .as_ref()
                .map_or_else(|| "permissions".to_owned(), |vhost| format!("vhosts/{}/permissions", part(vhost)));
            return shown(client, &path, &["vhost", "user", "configure", "write", "read"], format);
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
        TopicPermissions::List { vhost } => {
            let paths = ["vhost", "user", "exchange", "write", "read"];
            return shown_within(client, "topic-permissions", vhost.as_deref(), &paths, format);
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
        Policies::List { operator, vhost } => {
            let paths = ["vhost", "name", "pattern", "apply-to", "priority", "definition"];
            return shown(client, &within(kind(*operator), vhost.as_deref()), &paths, format);
        }
        Policies::Set { name, pattern, definition, priority, apply_to, operator, vhost } => {
            let definition = parsed("the definition", definition)?;
            let body =
                json!({"pattern": pattern, "definition": definition, "priority": priority, "apply-to": apply_to});
            client.put(&format!("{}/{}/{}", kind(*operator), part(vhost), part(name)), &body)?;
        }
        Policies::Clear { name, operator, vhost } => {
            client.delete(&format!("{}/{}/{}", kind(*operator), part(vhost), part(name)), None)?;
        }
    }
    done()
}

fn limits(client: &Client, command: &Limits, format: Format) -> Result<String> {
    match command {
        Limits::List { vhost } => {
            let vhosts = client.get(&within("vhost-limits", vhost.as_deref()))?;
            let users = if vhost.is_none() { client.get("user-limits")? } else { Value::Null };
            let both = [vhosts, users].into_iter().flat_map(|list| list.as_array().cloned().unwrap_or_default());
            return Ok(output::list(&both.collect::<Vec<_>>(), &columns(&["vhost", "user", "value"]), format));
        }
        Limits::Usage { vhost } => {
            let paths = ["vhost", "user", "name", "value", "usage"];
            return shown_within(client, "quorate/limits", vhost.as_deref(), &paths, format);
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
        Parameters::List { vhost } => {
            let paths = ["vhost", "component", "name", "value"];
            return shown_within(client, "parameters", vhost.as_deref(), &paths, format);
        }
        Parameters::ListGlobal => return shown(client, "global-parameters", &["name", "value"], format),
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
        Queues::List { vhost } => {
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
            return Ok(output::list(queues, &columns(&paths), format));
        }
        Queues::Declare { name, arguments, transient, auto_delete, vhost } => {
            let arguments = parsed("arguments", arguments)?;
            let body = json!({"durable": !transient, "auto_delete": auto_delete, "arguments": arguments});
            client.put(&path(vhost, name), &body)?;
        }
        Queues::Move { name, to, wait, vhost } => return moves::order(client, &path(vhost, name), to, *wait),
        Queues::SetType(change) => return queue_type::act(client, change),
        Queues::Peek { name, count, vhost } => return senders::peek(client, &path(vhost, name), *count, format),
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
        Exchanges::List { vhost } => {
            let paths = ["vhost", "name", "type", "durable", "auto_delete", "internal", "policy", "arguments"];
            return shown(client, &within("exchanges", vhost.as_deref()), &paths, format);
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
        Connections::List { vhost } => {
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
            shown_within(client, "connections", vhost.as_deref(), &paths, format)
        }
        Connections::Close { name, reason } => {
            client.delete(&format!("connections/{}", part(name)), Some(reason))?;
            done()
        }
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
