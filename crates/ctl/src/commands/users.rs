//! `quorate ctl users`: users, their passwords and their tags.

use std::io::{self, IsTerminal as _};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::json;

use super::arguments::Users;
use crate::{
    client::{Client, Error, part},
    hints::did_you_mean,
    output::{self, Format, columns, items},
    terminal,
};

/// The tags that grant rights. Others are allowed, as in RabbitMQ.
const TAGS: [&str; 6] = ["administrator", "monitoring", "policymaker", "management", "impersonator", "quorate-backup"];

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Password {
    /// The new password
    #[arg(id = "password", value_name = "PASSWORD", required_unless_present = "instead", conflicts_with = "instead")]
    pub(super) text: Option<String>,
    /// Read the new password from the first line of standard input
    #[arg(long, group = "instead")]
    password_stdin: bool,
}

#[derive(Deserialize)]
struct User {
    tags: Vec<String>,
}

pub(super) fn act(client: &Client, command: &Users, format: Format) -> Result<String> {
    match command {
        Users::List(view) => return Ok(view.show(items(&client.get("users")?), &["name", "tags", "limits"], format)),
        Users::Whoami => {
            let mut caller = client.get("whoami")?;
            if let Some(fields) = caller.as_object_mut() {
                fields.entry("backend").or_insert_with(|| json!("internal"));
            }
            return Ok(output::list(&[caller], &columns(&["name", "backend", "tags", "expires"]), format));
        }
        Users::Add { name, password, tags, .. } => add(client, name, password.read()?, tags.as_deref())?,
        Users::Password { name, password } => {
            let there: User = serde_json::from_value(client.get(&path(name))?)?;
            client.put(&path(name), &json!({"password": password.read()?, "tags": there.tags}))?;
        }
        Users::Tags { name, tags } => {
            let mut there = client.get(&path(name))?;
            there["tags"] = json!(checked(&tags.join(",")));
            client.put(&path(name), &there)?;
        }
        Users::Delete { name } => client.delete(&path(name), None)?,
    }
    Ok(String::new())
}

fn path(name: &str) -> String {
    format!("users/{}", part(name))
}

fn add(client: &Client, name: &str, password: Option<String>, tags: Option<&str>) -> Result<()> {
    let before = match client.get(&path(name)) {
        Ok(user) => Some(serde_json::from_value::<User>(user)?.tags),
        Err(Error::NotFound(_)) => None,
        Err(error) => return Err(error.into()),
    };
    let tags = tags.map(checked).or_else(|| before.clone()).unwrap_or_default();
    let (body, change) = match password {
        Some(password) => (json!({"password": password, "tags": tags}), "replaced"),
        None => (json!({"password_hash": "", "tags": tags}), "removed"),
    };
    client.put(&path(name), &body)?;
    if let Some(mut lost) = before {
        lost.retain(|tag| !tags.contains(tag));
        let lost = if lost.is_empty() { String::new() } else { format!(", and it lost the tags {}", lost.join(", ")) };
        terminal::complain(&format!("Warning: user '{name}' existed; its password was {change}{lost}"));
    }
    Ok(())
}

/// Splits tags at commas, as `users list` prints them, and warns of those that grant nothing.
fn checked(tags: &str) -> Vec<String> {
    let tags: Vec<_> = tags.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(str::to_owned).collect();
    for tag in tags.iter().filter(|tag| !TAGS.contains(&tag.as_str())) {
        terminal::complain(&format!("Warning: the tag '{tag}' grants no rights{}", did_you_mean(tag, TAGS)));
    }
    tags
}

impl Password {
    fn read(&self) -> Result<Option<String>> {
        if !self.password_stdin {
            return Ok(self.text.clone());
        }
        if io::stdin().is_terminal() {
            eprint!("Password (shown as you type): ");
        }
        let line = io::stdin().lines().next().transpose().context("cannot read the password from standard input")?;
        ensure!(line.as_ref().is_some_and(|line| !line.is_empty()), "standard input has no password");
        Ok(line)
    }
}
