//! Commands for users, their passwords and permissions, and those that change or delete a virtual host.

use std::io;

use auth::Algorithm;
use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{
    client::{Client, Error, TIMEOUT, part},
    compat::failure::{DATA, SOFTWARE},
    target::Target,
};

/// The API's reason for refusing a user whose password is right but who may not administer.
const NO_MANAGER: &str = "Not management user";

pub(crate) fn add_user(context: &Context<'_>) -> Result<Output> {
    let name = context.call.argument(0);
    let password = password(context, 1)?;
    match context.client.get(&user(name)) {
        Ok(_) => return Err(Failure::new(SOFTWARE, format!("User \"{name}\" already exists"))),
        Err(Error::NotFound(_)) => {}
        Err(other) => return Err(other.into()),
    }
    let field = if context.call.flag("pre-hashed-password") { "password_hash" } else { "password" };
    context.client.put(&user(name), &json!({field: password, "tags": []}))?;
    let text = "Done. Don't forget to grant the user permissions to some virtual hosts! See 'rabbitmqctl help set_permissions' to learn more.";
    Ok(Output::Text(text.to_owned()).unless_quiet(context))
}

pub(crate) fn change_password(context: &Context<'_>) -> Result<Output> {
    let password = password(context, 1)?;
    let there = context.client.get(&user(context.call.argument(0)))?;
    put(context, &json!({"password": password, "tags": there["tags"]}))
}

pub(crate) fn clear_password(context: &Context<'_>) -> Result<Output> {
    let there = context.client.get(&user(context.call.argument(0)))?;
    put(context, &json!({"password_hash": "", "tags": there["tags"]}))
}

pub(crate) fn set_user_tags(context: &Context<'_>) -> Result<Output> {
    let mut there = context.client.get(&user(context.call.argument(0)))?;
    there["tags"] = json!(context.call.arguments.get(1..).unwrap_or_default());
    put(context, &there)
}

/// `authenticate_user`: checks a password by sending a request as that user.
pub(crate) fn authenticate_user(context: &Context<'_>) -> Result<Output> {
    let name = context.call.argument(0);
    let mut target = Target::from_env(context.call.address()).map_err(Failure::usage)?;
    target.user = Some(name.to_owned());
    target.password = password(context, 1)?;
    match Client::new(&target, TIMEOUT)?.get("whoami") {
        Ok(_) => Ok(Output::Text("Success".to_owned())),
        Err(Error::Refused(reason)) if reason == NO_MANAGER => Ok(Output::Text("Success".to_owned())),
        Err(Error::Refused(_)) => {
            let text = format!("Error: failed to authenticate user \"{name}\"\nuser '{name}' - invalid credentials");
            Err(Failure::new(DATA, text))
        }
        Err(other) => Err(other.into()),
    }
}

pub(crate) fn hash_password(context: &Context<'_>) -> Result<Output> {
    let password = password(context, 0)?;
    Ok(Output::Text(auth::encode_hash(&auth::hash_password(Algorithm::Sha256, password.as_bytes()))))
}

pub(crate) fn update_vhost(context: &Context<'_>) -> Result<Output> {
    let path = format!("vhosts/{}", part(context.call.argument(0)));
    context.client.get(&path)?;
    let mut body = json!({});
    for (option, key) in
        [("description", "description"), ("tags", "tags"), ("default-queue-type", "default_queue_type")]
    {
        if let Some(text) = context.call.option(option) {
            body[key] = text.into();
        }
    }
    if let Some(text) = context.call.option("protected-from-deletion") {
        let is_protected = text.parse::<bool>();
        let wrong = |_| Failure::usage(format!("--protected-from-deletion must be true or false, not '{text}'"));
        body["protected_from_deletion"] = is_protected.map_err(wrong)?.into();
    }
    context.client.put(&path, &body)?;
    Ok(Output::Nothing)
}

pub(crate) fn protect_vhost(context: &Context<'_>) -> Result<Output> {
    context.client.post_for(&context.call.path("vhosts/{0}/deletion/protection"), &json!({}))?;
    Ok(Output::Nothing)
}

pub(crate) fn delete_vhost(context: &Context<'_>) -> Result<Output> {
    match context.client.delete(&context.call.path("vhosts/{0}"), None) {
        Ok(()) => Ok(Output::Nothing),
        Err(Error::Failed { status: 412, .. }) => Err(Failure::new(
            DATA,
            "Cannot delete this virtual host: it is protected from deletion. To lift the protection, inspect and update its metadata",
        )),
        Err(error) => Err(error.into()),
    }
}

pub(crate) fn set_vhost_tags(context: &Context<'_>) -> Result<Output> {
    let path = context.call.path("vhosts/{0}");
    context.client.get(&path)?;
    context.client.put(&path, &json!({"tags": context.call.arguments.get(1..).unwrap_or_default().join(",")}))?;
    Ok(Output::Nothing)
}

pub(crate) fn set_permissions_globally(context: &Context<'_>) -> Result<Output> {
    let call = context.call;
    let body = json!({"configure": call.argument(1), "write": call.argument(2), "read": call.argument(3)});
    for vhost in context.items("vhosts?columns=name")? {
        let vhost = part(vhost["name"].as_str().unwrap_or_default());
        context.client.put(&format!("permissions/{vhost}/{}", part(call.argument(0))), &body)?;
    }
    Ok(Output::Nothing)
}

pub(crate) fn clear_topic_permissions(context: &Context<'_>) -> Result<Output> {
    let is_of_one = context.call.arguments.len() > 1;
    let path = if is_of_one { "topic-permissions/{vhost}/{0}/{1}" } else { "topic-permissions/{vhost}/{0}" };
    context.client.delete(&context.call.path(path), None)?;
    Ok(Output::Nothing)
}

fn user(name: &str) -> String {
    format!("users/{}", part(name))
}

fn put(context: &Context<'_>, body: &Value) -> Result<Output> {
    context.client.put(&user(context.call.argument(0)), body)?;
    Ok(Output::Nothing)
}

/// The password: the argument at that position, or else a line of standard input, where other processes do not see it.
fn password(context: &Context<'_>, at: usize) -> Result<String> {
    if let Some(password) = context.call.arguments.get(at) {
        return Ok(password.clone());
    }
    let mut line = String::new();
    io::stdin().read_line(&mut line).map_err(|why| Failure::new(DATA, format!("cannot read the password: {why}")))?;
    let password = line.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err(Failure::new(DATA, "password cannot be blank: give it as an argument or on standard input"));
    }
    Ok(password.to_owned())
}

impl Output {
    /// Drops this output if the call asks for quiet, since it is only advice.
    fn unless_quiet(self, context: &Context<'_>) -> Self {
        if context.call.is_quiet() { Output::Nothing } else { self }
    }
}
