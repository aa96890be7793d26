//! `/api/bindings`, and the bindings of one exchange or queue.

use api_documents::Binding;
use axum::{
    extract::{FromRequestParts, State},
    http::{HeaderValue, StatusCode, header, request::Parts},
    response::IntoResponse,
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::Bytes;
use metadata::{Bind, BindingRef, Command, ConnectionId, Creator, Destination, Machine, Queue, Target, Unbind};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use types::{FieldTable, ShortStr};

use super::{
    body::Body,
    caller::Caller,
    path::{Names, exchange, form_decoded, form_encoded, name, open_parts, path_encoded, route_of},
    rights::refused,
};
use crate::{
    app::App,
    fields,
    list::ListQuery,
    outcome::{Failure, Outcome, found, no_content, short},
    route_table::{
        Access::{Permitted, User, Vhost},
        Routes,
    },
};

/// Bytes of the hash that stands for a binding's arguments.
const HASH_BYTES: usize = 6;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct New {
    routing_key: Option<String>,
    arguments: Value,
}

/// A binding that is to be shown.
#[derive(Clone, Debug)]
struct Shown {
    vhost: ShortStr,
    source: ShortStr,
    destination: Target,
    routing_key: ShortStr,
    arguments: FieldTable,
}

/// The two ends of bindings, as a path names them.
struct Ends {
    vhost: ShortStr,
    source: ShortStr,
    destination: Target,
    /// Names one of the bindings between them; empty in paths that name none.
    key: Bytes,
}

impl FromRequestParts<App> for Ends {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _app: &App) -> Result<Self, Failure> {
        let is_queue = route_of(parts).contains("/q/{destination}");
        let mut open = open_parts(parts).into_iter();
        let mut next = || open.next().ok_or_else(Failure::not_found);
        let (vhost, source, destination) = (name(next()?)?, exchange(name(next()?)?), name(next()?)?);
        let destination = if is_queue { Target::Queue(destination) } else { Target::Exchange(exchange(destination)) };
        Ok(Ends { vhost, source, destination, key: next().unwrap_or_default() })
    }
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Exchanges, queues and clients")
        .with_binary_names()
        .at("/bindings")
        .get(User, "Lists the bindings", list)
        .at("/bindings/{vhost}")
        .get(Vhost, "Lists the bindings of a virtual host", of_vhost)
        .at("/bindings/{vhost}/e/{source}/q/{destination}")
        .get(Vhost, "Lists the bindings from an exchange to a queue", between)
        .or_missing_vhost()
        .post(Permitted, "Binds a queue to an exchange", bind)
        .at("/bindings/{vhost}/e/{source}/e/{destination}")
        .get(Vhost, "Lists the bindings from an exchange to another", between)
        .or_missing_vhost()
        .post(Permitted, "Binds an exchange to another", bind)
        .at("/bindings/{vhost}/e/{source}/q/{destination}/{properties_key}")
        .get(Vhost, "Shows a binding of a queue", one)
        .delete(Permitted, "Removes a binding of a queue", unbind)
        .at("/bindings/{vhost}/e/{source}/e/{destination}/{properties_key}")
        .get(Vhost, "Shows a binding between exchanges", one)
        .delete(Permitted, "Removes a binding between exchanges", unbind)
        .at("/exchanges/{vhost}/{name}/bindings/source")
        .get(Vhost, "Lists the bindings whose source is an exchange", of_source)
        .or_missing_vhost()
        .at("/exchanges/{vhost}/{name}/bindings/destination")
        .get(Vhost, "Lists the bindings whose destination is an exchange", of_destination)
        .or_missing_vhost()
        .at("/queues/{vhost}/{name}/bindings")
        .get(Vhost, "Lists the bindings of a queue", of_queue)
        .or_missing_vhost()
}

async fn list(State(app): State<App>, caller: Caller, query: ListQuery) -> Outcome {
    let bindings: Vec<Shown> = {
        let machine = app.broker.read_metadata();
        let vhosts = machine.vhosts().filter(|vhost| caller.sees(&machine, vhost.name.as_bytes()));
        vhosts.flat_map(|vhost| all(&machine, &vhost.name)).collect()
    };
    answer(&query, bindings)
}

async fn of_vhost(State(app): State<App>, Names([vhost]): Names<1>, query: ListQuery) -> Outcome {
    let bindings = all(&app.broker.read_metadata(), &vhost);
    answer(&query, bindings)
}

async fn of_source(State(app): State<App>, Names([vhost, name]): Names<2>, query: ListQuery) -> Outcome {
    let source = exchange(name);
    let bindings: Vec<Shown> = {
        let machine = app.broker.read_metadata();
        let queues = machine.queues_in_vhost(vhost.as_bytes()).filter(|_| source.is_empty());
        let implicit = queues.map(Shown::default_of);
        implicit
            .chain(machine.bindings_from(vhost.as_bytes(), &source).filter_map(|one| Shown::of(&machine, &vhost, one)))
            .collect()
    };

    answer(&query, bindings)
}

async fn of_destination(State(app): State<App>, Names([vhost, name]): Names<2>, query: ListQuery) -> Outcome {
    let name = exchange(name);

    let bindings: Vec<Shown> = {
        let (machine, destination) = (app.broker.read_metadata(), Destination::Exchange(name));
        let bindings = machine.bindings_to(vhost.as_bytes(), &destination);
        bindings.filter_map(|one| Shown::of(&machine, &vhost, one)).collect()
    };
    answer(&query, bindings)
}

async fn of_queue(State(app): State<App>, Names([vhost, name]): Names<2>, query: ListQuery) -> Outcome {
    let bindings: Vec<Shown> = {
        let machine = app.broker.read_metadata();
        let Some(queue) = machine.queue(vhost.as_bytes(), name.as_bytes()) else { return answer(&query, Vec::new()) };
        let destination = Destination::Queue(queue.id);
        let bindings = machine.bindings_to(vhost.as_bytes(), &destination);
        std::iter::once(Shown::default_of(queue))
            .chain(bindings.filter_map(|one| Shown::of(&machine, &vhost, one)))
            .collect()
    };
    answer(&query, bindings)
}

async fn between(State(app): State<App>, ends: Ends, query: ListQuery) -> Outcome {
    let bindings = ends.bindings(&app.broker.read_metadata());
    answer(&query, bindings)
}

async fn one(State(app): State<App>, ends: Ends) -> Outcome {
    let binding = ends.find(&app.broker.read_metadata());
    found(&binding.ok_or_else(Failure::not_found)?.to_json())
}

async fn bind(State(app): State<App>, caller: Caller, ends: Ends, Body(new): Body<New>) -> Outcome {
    let routing_key = short("the routing key", &new.routing_key.unwrap_or_default())?;
    let arguments = fields::from_json(&new.arguments).map_err(|why| Failure::bad_request(why.to_string()))?;
    caller.may_bind(&app, &ends.vhost, (&ends.source, &ends.destination), &routing_key).await?;
    let properties_key = properties_key(&routing_key, &arguments);
    let Ends { vhost, source, destination, .. } = ends;
    // Relative to the request's path, as in RabbitMQ: clients take the last part for the key.
    let location =
        format!("{}/{}", path_encoded(name_of(&destination).as_bytes()), path_encoded(properties_key.as_bytes()));
    let bind = Bind { vhost, source, destination, routing_key, arguments, connection: ConnectionId::default() };
    app.broker
        .change_by(Some(caller.creator().unwrap_or(Creator::TOKEN)), Command::Bind(bind))
        .await
        .map_err(refused)?;
    let location = HeaderValue::from_str(&location).map_err(|why| Failure::bad_request(why.to_string()))?;
    Ok((StatusCode::CREATED, [(header::LOCATION, location)]).into_response())
}

async fn unbind(State(app): State<App>, caller: Caller, ends: Ends) -> Outcome {
    let found = ends.find(&app.broker.read_metadata());
    let routing_key = found.as_ref().map_or(ShortStr::EMPTY, |binding| binding.routing_key.clone());
    caller.may_bind(&app, &ends.vhost, (&ends.source, &ends.destination), &routing_key).await?;
    let arguments = found.ok_or_else(Failure::not_found)?.arguments;
    let Ends { vhost, source, destination, .. } = ends;
    let unbind = Unbind { vhost, source, destination, routing_key, arguments, connection: ConnectionId::default() };
    app.broker.change(Command::Unbind(unbind)).await.map_err(refused)?;
    no_content()
}

fn name_of(target: &Target) -> &ShortStr {
    match target {
        Target::Queue(name) | Target::Exchange(name) => name,
    }
}

impl Ends {
    /// Returns the bindings between the ends.
    fn bindings(&self, machine: &Machine) -> Vec<Shown> {
        let vhost = self.vhost.as_bytes();
        let destination = match &self.destination {
            Target::Queue(name) => match machine.queue(vhost, name.as_bytes()) {
                Some(queue) if self.source.is_empty() => return vec![Shown::default_of(queue)],
                Some(queue) => Destination::Queue(queue.id),
                None => return Vec::new(),
            },
            Target::Exchange(name) => Destination::Exchange(name.clone()),
        };
        let bindings = machine.bindings_to(vhost, &destination).filter(|one| *one.source == self.source);
        bindings.filter_map(|one| Shown::of(machine, &self.vhost, one)).collect()
    }

    /// Returns the binding that the path names. Some clients encode the key once less than they should.
    fn find(&self, machine: &Machine) -> Option<Shown> {
        let mut all = self.bindings(machine);
        let keys: Vec<String> = all.iter().map(Shown::key).collect();
        let exact = keys.iter().position(|key| key.as_bytes() == self.key);
        let at = exact.or_else(|| keys.iter().position(|key| form_decoded(key) == self.key))?;
        Some(all.swap_remove(at))
    }
}

/// Returns all bindings of a vhost, with those of the default exchange, which are not stored.
fn all(machine: &Machine, vhost: &ShortStr) -> Vec<Shown> {
    let default = machine.queues_in_vhost(vhost.as_bytes()).map(Shown::default_of);
    default.chain(machine.bindings(vhost.as_bytes()).filter_map(|one| Shown::of(machine, vhost, one))).collect()
}

impl Shown {
    /// Returns the binding by which the default exchange finds a queue.
    fn default_of(queue: &Queue) -> Self {
        let (vhost, name) = (queue.vhost.clone(), queue.name.clone());
        let (destination, routing_key) = (Target::Queue(name.clone()), name);
        Shown { vhost, source: ShortStr::EMPTY, destination, routing_key, arguments: FieldTable::default() }
    }

    /// Returns a binding; `None` when its queue is just gone.
    fn of(machine: &Machine, vhost: &ShortStr, one: BindingRef<'_>) -> Option<Self> {
        let destination = match one.destination {
            Destination::Queue(queue) => Target::Queue(machine.queue_by_id(*queue)?.name.clone()),
            Destination::Exchange(name) => Target::Exchange(name.clone()),
        };
        let (source, routing_key, arguments) = (one.source.clone(), one.routing_key.clone(), one.arguments.clone());
        Some(Shown { vhost: vhost.clone(), source, destination, routing_key, arguments })
    }

    fn key(&self) -> String {
        properties_key(&self.routing_key, &self.arguments)
    }

    fn to_json(&self) -> Value {
        let kind = if matches!(self.destination, Target::Queue(_)) { "queue" } else { "exchange" };
        let binding = Binding {
            source: self.source.to_string(),
            vhost: self.vhost.to_string(),
            destination: name_of(&self.destination).to_string(),
            destination_type: kind.to_owned(),
            routing_key: self.routing_key.to_string(),
            arguments: fields::to_json(&self.arguments),
            properties_key: self.key(),
        };
        json!(binding)
    }
}

/// Answers with bindings, which were copied so that nobody waits for the metadata while they are written.
fn answer(query: &ListQuery, bindings: Vec<Shown>) -> Outcome {
    query.without_page().answer_rows(bindings, |one| [one.vhost.as_bytes(), &[]], |one, _| one.to_json())
}

/// Returns what names a binding between two ends: its routing key and, where it has arguments, a hash of them.
pub(super) fn properties_key(routing_key: &ShortStr, arguments: &FieldTable) -> String {
    let key = form_encoded(routing_key.as_bytes());
    if arguments.is_empty() {
        return if key.is_empty() { "~".to_owned() } else { key };
    }
    // Their order does not matter: JSON's objects are sorted here.
    let hash = Sha256::digest(fields::to_json(arguments).to_string());
    format!("{key}~{}", URL_SAFE_NO_PAD.encode(&hash[..HASH_BYTES]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_names_a_binding() {
        let key = |key: &str, arguments: Value| {
            properties_key(&ShortStr::copy_from(key).unwrap(), &fields::from_json(&arguments).unwrap())
        };
        for (routing_key, expected) in
            [("", "~"), ("paid.#", "paid.%23"), ("a b", "a+b"), ("~", "%7E"), ("%/", "%25%2F")]
        {
            assert_eq!(key(routing_key, json!({})), expected);
        }
        let (one, same) = (key("k", json!([["a", 1], ["b", "x"]])), key("k", json!([["b", "x"], ["a", 1]])));
        assert_eq!(one, same);
        assert!(one.starts_with("k~") && one != key("k", json!({"a": 2, "b": "x"})), "{one}");
        assert!(key("", json!({"a": 1})).starts_with('~'));
    }
}
