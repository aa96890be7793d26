//! Says in words what a node did not find, from the path of the API that was requested.

use crate::client::{Client, Error, part};

/// Says what does not exist: the virtual host, user or stream in the path, if the node does not have it, or else the
/// object itself.
pub(crate) fn explain(client: &Client, path: &str) -> String {
    let Missing { vhost, user, stream, thing } = Missing::at(path);
    let is_gone =
        |kind: &str, name: &str| matches!(client.get(&format!("{kind}/{}", part(name))), Err(Error::NotFound(_)));
    let is_no_stream = |vhost: &str, name: &str| match client.get(&format!("queues/{}/{}", part(vhost), part(name))) {
        Ok(queue) => queue["type"] != "stream",
        Err(error) => matches!(error, Error::NotFound(_)),
    };
    match (vhost, user, stream) {
        (Some(name), ..) if is_gone("vhosts", &name) => no_vhost(&name),
        (_, Some(name), _) if is_gone("users", &name) => no_user(&name),
        (Some(vhost), _, Some(name)) if is_no_stream(&vhost, &name) => {
            format!("there is no stream '{name}' in virtual host '{vhost}'")
        }
        // The queue or exchange exists, so it is the route that does not.
        _ if subject_of(path).is_some_and(|subject| client.get(&subject).is_ok()) => unknown_route(path),
        _ => thing,
    }
}

/// Makes an error for a request that names several objects tell which of them, given by their paths, is missing.
pub(crate) fn among(client: &Client, error: Error, paths: &[String]) -> Error {
    let is_missing = |path: &&String| matches!(client.get(path), Err(Error::NotFound(_)));
    match error {
        Error::NotFound(path) => Error::NotFound(paths.iter().find(is_missing).cloned().unwrap_or(path)),
        other => other,
    }
}

/// Returns the path of the queue or exchange that one of Quorate's own routes is about.
fn subject_of(path: &str) -> Option<String> {
    let mut parts = path.strip_prefix("quorate/")?.split(['/', '?']);
    let kind = parts.next().filter(|kind| ["queues", "exchanges"].contains(kind))?;
    Some(format!("{kind}/{}/{}", parts.next()?, parts.next()?))
}

fn unknown_route(path: &str) -> String {
    let path = path.split('?').next().unwrap_or_default();
    format!("the node does not know /api/{path}: does it run another version?")
}

/// The object that a path of the API names, and where it belongs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Missing {
    /// The virtual host that the object would be in, which may itself be what does not exist.
    pub(crate) vhost: Option<String>,
    /// The user whom the object would belong to, who may be what does not exist.
    user: Option<String>,
    /// The stream whose entries the path names, which may be what does not exist.
    stream: Option<String>,
    /// A sentence that says that the object does not exist.
    pub(crate) thing: String,
}

impl Missing {
    /// Reads a path of the API, without the `/api/` before it.
    pub(crate) fn at(path: &str) -> Self {
        let path = path.split('?').next().unwrap_or_default();
        let parts: Vec<String> = path.split('/').map(whole).collect();
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let thing = |thing| Missing { vhost: None, user: None, stream: None, thing };
        let inside = |vhost: &str, what: String| Missing {
            vhost: Some(vhost.to_owned()),
            user: None,
            stream: None,
            thing: format!("there is no {what} in virtual host '{vhost}'"),
        };
        let rights = |vhost: &str, user: &str, what| Missing {
            vhost: Some(vhost.to_owned()),
            user: Some(user.to_owned()),
            stream: None,
            thing: format!("user '{user}' has no {what} in virtual host '{vhost}'"),
        };
        let unknown = || unknown_route(path);
        let of_stream = |vhost: &str, name: &str, thing| Missing {
            vhost: Some(vhost.to_owned()),
            user: None,
            stream: Some(name.to_owned()),
            thing,
        };
        match parts.as_slice() {
            ["users" | "user-limits", user, ..] => thing(no_user(user)),
            ["quorate", "keys", id] => thing(format!("there is no signing key '{id}'")),
            ["queues", vhost, name, ..] | ["quorate", "queues", vhost, name, ..] => {
                inside(vhost, format!("queue '{name}'"))
            }
            ["quorate", "mqtt", vhost, "sessions", id, ..] => inside(vhost, format!("MQTT session '{id}'")),
            ["quorate", "mqtt", vhost, _] => Missing { vhost: Some((*vhost).to_owned()), ..thing(unknown()) },
            ["stream", "super-streams", vhost, name] => inside(vhost, format!("super stream '{name}'")),
            ["stream", _, vhost, name] => inside(vhost, format!("stream '{name}'")),
            ["quorate", "streams", vhost, name, _] => of_stream(vhost, name, unknown()),
            ["quorate", "streams", vhost, name, _, entry] => {
                of_stream(vhost, name, format!("stream '{name}' in virtual host '{vhost}' has no entry '{entry}'"))
            }
            ["quorate", "links", component, vhost, name, _] => inside(vhost, format!("{component} '{name}'")),
            ["shovels", "vhost", vhost, name, ..] => inside(vhost, format!("shovel '{name}'")),
            ["exchanges", vhost, name, ..] | ["quorate", "exchanges", vhost, name, ..] => {
                inside(vhost, format!("exchange '{name}'"))
            }
            ["policies", vhost, name] => inside(vhost, format!("policy '{name}'")),
            ["operator-policies", vhost, name] => inside(vhost, format!("operator policy '{name}'")),
            ["parameters", component, vhost, name] => {
                inside(vhost, format!("parameter '{name}' of component '{component}'"))
            }
            ["global-parameters", name] => thing(format!("there is no global parameter '{name}'")),
            ["permissions", vhost, user] => rights(vhost, user, "permissions"),
            ["topic-permissions", vhost, user] => rights(vhost, user, "topic permissions"),
            ["connections", name] => thing(format!("there is no connection '{name}'")),
            ["cluster", "nodes", name, _] => thing(format!("there is no node '{name}' in the cluster")),
            ["cluster", "groups", group, _] => thing(format!("group {group} has no such node")),
            [
                "vhosts" | "queues" | "exchanges" | "bindings" | "policies" | "operator-policies" | "vhost-limits"
                | "definitions" | "consumers",
                vhost,
                ..,
            ]
            | ["stream", _, vhost] => Missing { vhost: Some((*vhost).to_owned()), ..thing(no_vhost(vhost)) },
            _ => thing(unknown()),
        }
    }
}

fn no_vhost(name: &str) -> String {
    format!("there is no virtual host '{name}'")
}

fn no_user(name: &str) -> String {
    format!("there is no user '{name}'")
}

/// Decodes one segment of a URL's path, as [`part`] has encoded it.
fn whole(part: &str) -> String {
    let mut bytes = Vec::with_capacity(part.len());
    let mut rest = part.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let digits = after.get(..2).filter(|_| *first == b'%').and_then(|two| std::str::from_utf8(two).ok());
        match digits.and_then(|two| u8::from_str_radix(two, 16).ok()) {
            Some(byte) => {
                bytes.push(byte);
                rest = &after[2..];
            }
            None => {
                bytes.push(*first);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_says_what_is_not_there() {
        for (path, thing) in [
            ("queues/%2F/a%2Fb%20%C3%BC", "there is no queue 'a/b ü' in virtual host '/'"),
            ("queues/v/q/contents", "there is no queue 'q' in virtual host 'v'"),
            ("queues/v/q?if-unused=false&if-empty=false", "there is no queue 'q' in virtual host 'v'"),
            ("quorate/queues/v/q/messages/search?count=1", "there is no queue 'q' in virtual host 'v'"),
            ("queues/v", "there is no virtual host 'v'"),
            ("consumers/v", "there is no virtual host 'v'"),
            ("quorate/streams/v/s/offsets/a", "stream 's' in virtual host 'v' has no entry 'a'"),
            ("exchanges/v/x", "there is no exchange 'x' in virtual host 'v'"),
            ("quorate/exchanges/v/x/messages/search", "there is no exchange 'x' in virtual host 'v'"),
            ("users/u/permissions", "there is no user 'u'"),
            ("vhost-limits/v/max-queues", "there is no virtual host 'v'"),
            ("permissions/v/u", "user 'u' has no permissions in virtual host 'v'"),
            ("parameters/shovel/v/s", "there is no parameter 's' of component 'shovel' in virtual host 'v'"),
            ("cluster/nodes/n4/drain", "there is no node 'n4' in the cluster"),
            ("connections/127.0.0.1%3A1%20-%3E%20b", "there is no connection '127.0.0.1:1 -> b'"),
            ("nonsense", "the node does not know /api/nonsense: does it run another version?"),
        ] {
            assert_eq!(Missing::at(path).thing, thing, "{path}");
        }
    }

    #[test]
    fn names_are_read_as_they_were_written() {
        for name in ["/", "a b%ü", "100%", "%zz", ""] {
            assert_eq!(whole(&part(name)), name);
        }
    }
}
