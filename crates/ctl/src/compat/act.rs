//! What the commands do: requests to the HTTP API.

pub(super) mod access;
pub(super) mod checks;
pub(super) mod eval;
pub(super) mod features;
pub(super) mod health;
pub(super) mod limits;
pub(super) mod links;
pub(super) mod node;
pub(super) mod plugins;
pub(super) mod replicas;
pub(super) mod resources;
pub(super) mod status;
pub(super) mod streams;
pub(super) mod super_streams;
pub(super) mod things;
pub(super) mod upgrade;

use serde_json::{Map, Value};

use super::{
    call::Call,
    failure::{Failure, Result},
    format::Output,
    member::{Addressed, Member, listeners_of},
    table::{Action, Field},
};
use crate::{
    client::{Client, Error, part},
    missing::Missing,
};

/// A call, and the node that it goes to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Context<'a> {
    pub(crate) call: &'a Call,
    pub(crate) client: &'a Client,
    /// The member that the command is about; `None` if that is the default node.
    member: Option<&'a Member>,
}

impl Context<'_> {
    /// Reads a list from the API.
    fn items(&self, path: &str) -> Result<Vec<Value>> {
        match self.client.get(path)? {
            Value::Array(items) => Ok(items),
            other => Err(Failure::unavailable(format!("the node answered {path} with {other}"))),
        }
    }

    fn fill(&self, template: &str) -> String {
        self.call.fill(template, self.node())
    }

    /// The node that the command is about, as the caller named it.
    fn node(&self) -> &str {
        self.call.node_name().unwrap_or_else(|| self.client.node())
    }

    /// The name that this node has in the API's documents.
    fn node_name(&self, overview: &Value) -> Value {
        self.member.map_or_else(|| overview["node"].clone(), |member| member.name.as_str().into())
    }

    /// The listeners of this node, among those of all nodes in the overview.
    fn listeners(&self, overview: &Value) -> Result<Vec<Value>> {
        let own = match self.member {
            Some(member) => member.listeners(self.call, self.client, overview)?,
            None => listeners_of(overview, &overview["node"]),
        };
        if own.is_empty() {
            return Err(Failure::unavailable(self.fill("Node {node} has not reported its listeners yet")));
        }
        Ok(own)
    }
}

/// Carries out a call. If the API finds something missing, the failure says what.
pub(super) fn act(call: &Call, client: &Client) -> Result<Output> {
    let addressed = Addressed::of(call, client, call.command.reach)?;
    let context = Context { call, client: &addressed.client, member: addressed.member.as_ref() };
    match request(&context) {
        Err(Failure { missing: Some(path), .. }) => Err(explain(&context, &path)),
        done => done,
    }
}

fn request(context: &Context<'_>) -> Result<Output> {
    let Context { call, client, .. } = context;
    match call.command.action {
        Action::Put(path, fields) => {
            client.put(&call.path(path), &body(call, fields)?)?;
            Ok(Output::Nothing)
        }
        Action::Delete(path) => {
            client.delete(&call.path(path), None)?;
            Ok(Output::Nothing)
        }
        Action::List(listing) | Action::Derive(listing, _) => {
            let mut items = context.items(&call.path(listing.path))?;
            items.retain(|item| (listing.is_wanted)(call, item));
            if call.flag("local") {
                let node = context.node_name(&client.get("overview")?);
                items.retain(|item| item["node"] == node);
            }
            if items.is_empty() && call.flag("vhost") {
                // One that is not there has no empty list.
                client.get(&call.path("vhosts/{vhost}"))?;
            }
            if let Action::Derive(_, derive) = call.command.action {
                items = derive(context, items)?;
            }
            let asked = call.arguments.get(call.command.arguments.len()..).unwrap_or_default();
            Ok(Output::Rows(listing.columns(asked), items))
        }
        Action::Run(run) => run(context),
        Action::Refuse(instead) => Err(Failure::unavailable(instead)),
    }
}

/// Says what was not found: the virtual host, or the object that the command names. RabbitMQ's words come first, for
/// scripts that know them.
fn explain(context: &Context<'_>, path: &str) -> Failure {
    let Missing { vhost, thing, .. } = Missing::at(path);
    if let Some(vhost) = vhost
        && let Err(Error::NotFound(_)) = context.client.get(&format!("vhosts/{}", part(&vhost)))
    {
        return Failure::no_vhost(&vhost);
    }
    match context.call.command.missing {
        Some((code, text)) if text.starts_with("Virtual host") => Failure::plain(code, context.fill(text)),
        Some((code, text)) if text.contains('{') => Failure::new(code, context.fill(text)),
        Some((code, text)) => Failure::new(code, format!("{text}: {thing}")),
        None => Failure::unavailable(thing),
    }
}

fn body(call: &Call, fields: &[(&str, Field)]) -> Result<Value> {
    let mut body = Map::new();
    for (name, field) in fields {
        let value = match field {
            Field::Text(template) => Value::String(call.fill(template, "")),
            Field::Json(template) => json(&call.fill(template, ""))?,
            Field::Number(template) => {
                let text = call.fill(template, "");
                let number = text.parse::<i64>();
                number.map_err(|_| Failure::unavailable(format!("{name} '{text}' is not a whole number")))?.into()
            }
            Field::Given(option) => match call.option(option) {
                Some(text) => text.into(),
                None => continue,
            },
        };
        body.insert((*name).to_owned(), value);
    }
    Ok(Value::Object(body))
}

/// Parses the JSON of an argument.
fn json(text: &str) -> Result<Value> {
    serde_json::from_str(text).map_err(|why| Failure::unavailable(format!("JSON decoding error. Reason: {why}")))
}

#[cfg(test)]
mod tests;
