//! `/api/stream/super-streams`

use auth::{Access, Kind};
use axum::extract::State;
use broker_core::{NewSuperStream, StreamError};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use telemetry::TaskKind;
use tokio::sync::oneshot;
use types::{FieldTable, ShortStr};

use super::HEADING;
use crate::{
    api::{
        body::{Body, Whole},
        caller::Caller,
        path::Names,
    },
    app::App,
    fields,
    outcome::{Failure, Outcome, found, no_content, short},
    route_table::{
        Access::{Permitted, Vhost},
        Routes,
    },
};

/// The largest `arguments`, as JSON. Unit: bytes.
const ARGUMENTS_BYTES_MAX: usize = 4096;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct New {
    partitions: Option<Whole>,
    #[serde(rename = "binding-keys")]
    binding_keys: Option<BindingKeys>,
    arguments: Value,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "binding-keys must be a list of strings, or one string with commas")]
enum BindingKeys {
    Joined(String),
    List(Vec<String>),
}

pub(super) fn routes() -> Routes {
    Routes::new(HEADING)
        .with_binary_names()
        .at("/stream/super-streams/{vhost}/{name}")
        .get(Vhost, "Shows a super stream's partitions in their order", one)
        .put(Permitted, "Creates a super stream", put)
        .delete(Permitted, "Deletes a super stream with its partitions", delete)
}

async fn one(State(app): State<App>, Names([vhost, name]): Names<2>) -> Outcome {
    ensure_super_stream(&app, &vhost, &name)?;
    let partitions = app.broker.partitions(&vhost, name.as_bytes()).ok_or_else(Failure::not_found)?;
    let partitions: Vec<String> = partitions.iter().map(|(_, name)| name.to_string()).collect();
    found(&json!({"vhost": vhost.to_string(), "name": name.to_string(), "partitions": partitions}))
}

async fn put(State(app): State<App>, caller: Caller, Names([vhost, name]): Names<2>, Body(new): Body<New>) -> Outcome {
    let partition = |key: String| (Bytes::from([name.as_bytes(), b"-", key.as_bytes()].concat()), Bytes::from(key));
    let partitions: Vec<_> = binding_keys(&new)?.into_iter().map(partition).collect();
    if partitions.iter().any(|(stream, _)| ShortStr::from_bytes(stream.clone()).is_err()) {
        let why = "a partition's name, which is the super stream's name, '-' and a number or key, exceeds 255 bytes";
        return Err(Failure::bad_request(why));
    }
    let arguments = arguments(&new.arguments)?;
    let new = NewSuperStream::new(&vhost, name.as_bytes(), &partitions, &arguments).map_err(refused)?;
    for access in [Access::Configure, Access::Read] {
        caller.may(&app, access, Kind::Exchange, (&vhost, new.name())).await?;
    }
    let streams: Vec<ShortStr> = new.partitions().cloned().collect();
    for stream in &streams {
        caller.may_declare(&app, Kind::Queue, (&vhost, stream), &arguments).await?;
        caller.may(&app, Access::Write, Kind::Queue, (&vhost, stream)).await?;
    }
    finish(async move { app.broker.create_super_stream(new.created_by(caller.creator())).await }).await
}

async fn delete(State(app): State<App>, caller: Caller, Names([vhost, name]): Names<2>) -> Outcome {
    caller.may(&app, Access::Configure, Kind::Exchange, (&vhost, &name)).await?;
    ensure_super_stream(&app, &vhost, &name)?;
    for (_, stream) in app.broker.partitions_to_delete(&vhost, name.as_bytes()).ok_or_else(Failure::not_found)? {
        caller.may(&app, Access::Configure, Kind::Queue, (&vhost, &stream)).await?;
    }
    finish(async move { app.broker.delete_super_stream(&vhost, &name).await }).await
}

/// Runs a change in a task of its own, so that it is not left half done when the client disconnects.
async fn finish(change: impl Future<Output = Result<(), StreamError>> + Send + 'static) -> Outcome {
    let (sender, done) = oneshot::channel();
    telemetry::spawn(TaskKind::Connection, "super-stream-change", async move {
        sender.send(change.await).ok();
    });
    done.await.unwrap_or(Err(StreamError::Undecided)).map_err(refused)?;
    no_content()
}

/// An exchange that only has streams bound to it is not found.
fn ensure_super_stream(app: &App, vhost: &ShortStr, name: &ShortStr) -> Result<(), Failure> {
    app.broker.is_super_stream(vhost, name.as_bytes()).then_some(()).ok_or_else(Failure::not_found)
}

/// Returns the binding key of each partition. Of too many it returns one more than are allowed.
fn binding_keys(new: &New) -> Result<Vec<String>, Failure> {
    let most = NewSuperStream::PARTITIONS_MAX + 1;
    let keys: Vec<String> = match (new.partitions, &new.binding_keys) {
        (None, None) => return Err(Failure::bad_request("Must specify partitions or binding keys")),
        (Some(_), Some(_)) => return Err(Failure::bad_request("Specify partitions or binding keys, not both")),
        (Some(Whole(..=0)), None) => return Err(Failure::bad_request("The partition number must be greater than 0")),
        (Some(Whole(count)), None) => (0..count).take(most).map(|number| number.to_string()).collect(),
        (None, Some(BindingKeys::Joined(keys))) => {
            keys.split(',').take(most).map(|key| key.trim().to_owned()).collect()
        }
        (None, Some(BindingKeys::List(keys))) => keys.iter().take(most).cloned().collect(),
    };
    if keys.iter().any(String::is_empty) { Err(Failure::bad_request("a binding key is empty")) } else { Ok(keys) }
}

/// Reads the partitions' arguments. RabbitMQ takes them without `x-` here.
fn arguments(given: &Value) -> Result<FieldTable, Failure> {
    // Each partition stores them.
    if given.to_string().len() > ARGUMENTS_BYTES_MAX {
        return Err(Failure::bad_request(format!("the arguments have more than {ARGUMENTS_BYTES_MAX} bytes")));
    }
    let mut arguments = fields::from_json(given).map_err(|why| Failure::bad_request(why.to_string()))?;
    for (name, _) in arguments.0.iter_mut().filter(|(name, _)| !name.as_bytes().starts_with(b"x-")) {
        *name = short("an argument's name", &format!("x-{name}"))?;
    }
    if arguments.get("x-queue-type").is_some_and(|kind| kind.as_str() != Some("stream")) {
        return Err(Failure::bad_request("partitions are streams: leave x-queue-type out"));
    }
    Ok(arguments)
}

fn refused(error: StreamError) -> Failure {
    match error {
        StreamError::NotFound => Failure::not_found(),
        StreamError::Undecided => Failure::unavailable(error.to_string()),
        StreamError::AlreadyExists => {
            Failure::bad_request("the exchange or a partition of the super stream already exists")
        }
        _ => Failure::bad_request(error.to_string()),
    }
}
