//! The encodings in which the releases up to 0.4.0 send requests: Protobuf behind a prefix, text, and JSON.
//!
//! They never change. A new request has no such encoding, and is sent only to nodes that have its capability.

use bytes::Bytes;
use prost::Message;
use serde_json::{Value, json};

use super::{
    ClientItem, ClientKind, ClientsRequest, CloseRequest, EventsRequest, EventsSince, LinkName, LinkRequest,
    ManagementRequest, Nothing, PeerRequest, ProgressRequest, StatisticsRequest, StoredRequest,
};
use crate::generated::peer::{CaughtUpReply, CaughtUpVoters, LogPositions, LogReply};

const BACKUP: &[u8] = b"\0backup";
const DISK: &[u8] = b"disk\0";
const RECOVERY: &[u8] = b"\0recovery";
const CAUGHT_UP: &str = "which voters have caught up";
/// The first line of the answer. Each other line has the id of a group, and those of its voters that have caught up.
const CAUGHT_UP_ANSWER: &str = "caught up";
/// The id of the group follows.
const LOG: &str = "how far is the log of group ";

/// The names of the values of [`ClientKind`], [`LinkKind`](super::LinkKind) and [`LoginCounts`](super::LoginCounts), by their numbers.
const CLIENT_KINDS: [&str; 6] =
    ["connections", "channels", "consumers", "stream_connections", "stream_publishers", "stream_consumers"];
const LINK_KINDS: [&str; 3] = ["shovel", "exchange", "queue"];
const LOGIN_COUNTS: [&str; 3] = ["protocols", "sources", "nobody"];

/// Encodes a request for a node of an earlier release.
pub fn encode(request: &PeerRequest) -> Bytes {
    let text = match request {
        PeerRequest::Backup(request) => return [BACKUP, &request.encode_to_vec()].concat().into(),
        PeerRequest::Disk(request) => return [DISK, &request.encode_to_vec()].concat().into(),
        PeerRequest::Recovery(request) => return [RECOVERY, &request.encode_to_vec()].concat().into(),
        PeerRequest::CaughtUp(_) => CAUGHT_UP.to_owned(),
        PeerRequest::Log(group) => format!("{LOG}{group}"),
        PeerRequest::Secret(_) => Value::Null.to_string(),
        PeerRequest::Link(request) => request.kind.as_ref().map_or(Value::Null, link_to_json).to_string(),
        PeerRequest::Management(request) => request.kind.as_ref().map_or(Value::Null, management_to_json).to_string(),
    };
    text.into()
}

/// Decodes the request of a node of an earlier release; `None` if it is none.
pub fn decode(question: &[u8]) -> Option<PeerRequest> {
    if let Some(request) = question.strip_prefix(BACKUP) {
        return Message::decode(request).ok().map(PeerRequest::Backup);
    }
    if let Some(request) = question.strip_prefix(DISK) {
        return Message::decode(request).ok().map(PeerRequest::Disk);
    }
    if let Some(request) = question.strip_prefix(RECOVERY) {
        return Message::decode(request).ok().map(PeerRequest::Recovery);
    }
    let text = str::from_utf8(question).ok()?;
    if text == CAUGHT_UP {
        return Some(PeerRequest::CaughtUp(Nothing {}));
    }
    if let Some(group) = text.strip_prefix(LOG) {
        return group.parse().ok().map(PeerRequest::Log);
    }
    match serde_json::from_str(text).ok()? {
        Value::String(name) => from_name(&name),
        Value::Object(fields) => fields.iter().next().and_then(|(name, body)| from_json(name, body)),
        _ => None,
    }
}

/// Converts this node's answer for a node of an earlier release. Only two answers differ.
pub fn encode_answer(request: &PeerRequest, answer: Bytes) -> Bytes {
    let text = match request {
        PeerRequest::CaughtUp(_) => CaughtUpReply::decode(answer).ok().map(|reply| {
            let line = |voters: &CaughtUpVoters| words([u64::from(voters.group)].iter().chain(&voters.nodes));
            let lines: Vec<_> =
                [CAUGHT_UP_ANSWER.to_owned()].into_iter().chain(reply.groups.iter().map(line)).collect();
            lines.join("\n")
        }),
        PeerRequest::Log(_) => LogReply::decode(answer)
            .ok()
            .and_then(|reply| reply.log)
            .map(|log| words(&[log.leads.into(), log.term, log.last_index, log.committed, log.applied, log.snapshot])),
        _ => return answer,
    };
    text.unwrap_or_default().into()
}

/// Converts the answer of a node of an earlier release. It becomes empty if the node did not know the request.
pub fn decode_answer(request: &PeerRequest, answer: Bytes) -> Bytes {
    let text = || str::from_utf8(&answer).ok();
    let reply = match request {
        PeerRequest::CaughtUp(_) => text().and_then(caught_up_from_text).map(|reply| reply.encode_to_vec()),
        PeerRequest::Log(_) => text().and_then(log_from_text).map(|reply| reply.encode_to_vec()),
        _ => return answer,
    };
    reply.unwrap_or_default().into()
}

fn words<'a>(numbers: impl IntoIterator<Item = &'a u64>) -> String {
    numbers.into_iter().map(u64::to_string).collect::<Vec<_>>().join(" ")
}

fn numbers(line: &str) -> Option<Vec<u64>> {
    line.split(' ').map(|word| word.parse().ok()).collect()
}

fn caught_up_from_text(text: &str) -> Option<CaughtUpReply> {
    let mut lines = text.lines();
    lines.next().filter(|head| *head == CAUGHT_UP_ANSWER)?;
    let voters = |line| {
        let numbers = numbers(line)?;
        let (group, nodes) = numbers.split_first()?;
        Some(CaughtUpVoters { group: (*group).try_into().ok()?, nodes: nodes.to_vec() })
    };
    Some(CaughtUpReply { is_known: true, groups: lines.map(voters).collect::<Option<_>>()? })
}

fn log_from_text(text: &str) -> Option<LogReply> {
    let [leads, term, last_index, committed, applied, snapshot] = numbers(text)?[..] else { return None };
    Some(LogReply { log: Some(LogPositions { leads: leads == 1, term, last_index, committed, applied, snapshot }) })
}

fn link_to_json(request: &LinkRequest) -> Value {
    let id = |link: &LinkName| {
        let LinkName { vhost, kind, name, upstream, variant } = link;
        json!({"vhost": vhost, "kind": name_of(&LINK_KINDS, *kind), "name": name, "upstream": upstream, "variant": variant})
    };
    match request {
        LinkRequest::List(_) => json!("links"),
        LinkRequest::Restart(link) => json!({"restart_link": id(link)}),
        LinkRequest::Claims(link) => json!({"claims_link": id(link)}),
    }
}

fn management_to_json(request: &ManagementRequest) -> Value {
    match request {
        ManagementRequest::AllClients(kind) => name_of(&CLIENT_KINDS, *kind),
        ManagementRequest::Clients(request) => json!({"clients": clients_to_json(request)}),
        ManagementRequest::CloseConnection(close) => json!({"close": {"name": close.name, "reason": close.reason}}),
        ManagementRequest::CloseConnectionsOfUser(close) => {
            json!({"close_of_user": {"user": close.name, "reason": close.reason}})
        }
        ManagementRequest::Definitions(_) => json!("definitions"),
        ManagementRequest::Statistics(request) => {
            json!({"statistics": {"known": request.known, "groups": request.groups}})
        }
        ManagementRequest::ResetStatistics(_) => json!("forget_past"),
        ManagementRequest::Events(EventsRequest { since, since_of_others, count_max }) => {
            let since: Value = since.iter().map(|since| (since.node.to_string(), since.time)).collect();
            json!({"events": {"since": since, "since_of_others": since_of_others, "count_max": count_max}})
        }
        ManagementRequest::Logins(counts) => json!({"logins": name_of(&LOGIN_COUNTS, *counts)}),
        ManagementRequest::LoginCache(request) => json!({"login_cache": request[..]}),
        ManagementRequest::Progress(ProgressRequest { queue, with_properties }) => {
            json!({"progress": {"queue": queue, "with_properties": with_properties}})
        }
        ManagementRequest::Stored(StoredRequest { group, from, messages }) => {
            json!({"stored": {"group": group, "from": from, "messages": messages}})
        }
    }
}

fn clients_to_json(request: &ClientsRequest) -> Value {
    let items: Vec<_> = request.items.iter().map(|item| (item.connection, item.channel, item.number)).collect();
    let wanted = match request.places {
        Some(places) => json!({"places": places}),
        None => json!({"items": items}),
    };
    json!({
        "what": name_of(&CLIENT_KINDS, request.what), "user": request.user, "vhost": request.vhost,
        "connection": request.connection, "channel": request.channel, "queue": request.queue, "query": request.query,
        "is_cut": request.is_cut, "is_brief": request.is_brief, "is_detailed": request.is_detailed,
        "has_sessions": request.has_sessions, "wanted": wanted,
    })
}

/// Decodes a request without fields.
fn from_name(name: &str) -> Option<PeerRequest> {
    let request = match name {
        "links" => return Some(LinkRequest::List(Nothing {}).into()),
        "connections" => ManagementRequest::AllClients(ClientKind::Connections.into()),
        "channels" => ManagementRequest::AllClients(ClientKind::Channels.into()),
        "consumers" => ManagementRequest::AllClients(ClientKind::Consumers.into()),
        "definitions" => ManagementRequest::Definitions(Nothing {}),
        "forget_past" => ManagementRequest::ResetStatistics(Nothing {}),
        _ => return None,
    };
    Some(request.into())
}

fn from_json(name: &str, body: &Value) -> Option<PeerRequest> {
    let close = |key: &str| Some(CloseRequest { name: text(&body[key])?, reason: text(&body["reason"])? });
    let request = match name {
        "restart_link" => return Some(LinkRequest::Restart(link_from_json(body)?).into()),
        "claims_link" => return Some(LinkRequest::Claims(link_from_json(body)?).into()),
        "clients" => ManagementRequest::Clients(clients_from_json(body)?),
        "close" => ManagementRequest::CloseConnection(close("name")?),
        "close_of_user" => ManagementRequest::CloseConnectionsOfUser(close("user")?),
        "statistics" => ManagementRequest::Statistics(StatisticsRequest {
            known: list(&body["known"], number)?,
            groups: list(&body["groups"], number)?,
        }),
        "events" => {
            let since =
                |(node, time): (&String, &Value)| Some(EventsSince { node: node.parse().ok()?, time: number(time)? });
            ManagementRequest::Events(EventsRequest {
                since: body["since"].as_object()?.iter().map(since).collect::<Option<_>>()?,
                since_of_others: number(&body["since_of_others"])?,
                count_max: number(&body["count_max"])?,
            })
        }
        "logins" => ManagementRequest::Logins(number_of(&LOGIN_COUNTS, body)?),
        "login_cache" => ManagementRequest::LoginCache(list::<u8>(body, number)?.into()),
        "progress" => ManagementRequest::Progress(ProgressRequest {
            queue: number(&body["queue"])?,
            with_properties: body["with_properties"] == true,
        }),
        "stored" => ManagementRequest::Stored(StoredRequest {
            group: number(&body["group"])?,
            from: number(&body["from"])?,
            messages: body["messages"] == true,
        }),
        _ => return None,
    };
    Some(request.into())
}

fn link_from_json(link: &Value) -> Option<LinkName> {
    Some(LinkName {
        vhost: text(&link["vhost"])?,
        kind: number_of(&LINK_KINDS, &link["kind"])?,
        name: text(&link["name"])?,
        upstream: text(&link["upstream"])?,
        variant: text(&link["variant"])?,
    })
}

/// 60261bd sends neither `queue` nor `has_sessions`.
fn clients_from_json(request: &Value) -> Option<ClientsRequest> {
    let item = |id: &Value| {
        Some(ClientItem { connection: number(&id[0])?, channel: number(&id[1])?, number: number(&id[2])? })
    };
    let places = number(&request["wanted"]["places"]);
    Some(ClientsRequest {
        what: number_of(&CLIENT_KINDS, &request["what"])?,
        user: text(&request["user"]),
        vhost: text(&request["vhost"]),
        connection: text(&request["connection"]),
        channel: number(&request["channel"]),
        queue: number(&request["queue"]),
        query: text(&request["query"])?,
        is_cut: request["is_cut"] == true,
        is_brief: request["is_brief"] == true,
        is_detailed: request["is_detailed"] == true,
        has_sessions: request["has_sessions"] == true,
        places,
        items: if places.is_some() { Vec::new() } else { list(&request["wanted"]["items"], item)? },
    })
}

fn name_of(names: &[&str], number: i32) -> Value {
    json!(usize::try_from(number).ok().and_then(|number| names.get(number)))
}

fn number_of(names: &[&str], name: &Value) -> Option<i32> {
    names.iter().position(|known| name == known)?.try_into().ok()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

fn number<T: TryFrom<u64>>(value: &Value) -> Option<T> {
    value.as_u64()?.try_into().ok()
}

fn list<T>(value: &Value, item: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_array()?.iter().map(item).collect()
}

#[cfg(test)]
mod tests;
