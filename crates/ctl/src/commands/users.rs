//! `quorate ctl users`: users, their passwords and their tags.

use std::io::{self, IsTerminal as _};

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use serde::Deserialize;
use serde_json::json;

use crate::{
    client::{Client, Error, part},
    hints::did_you_mean,
    output::{self, Format, columns, items},
    terminal,
    view::View,
};

/// The tags that grant rights. Others are allowed, as in RabbitMQ.
const TAGS: [&str; 7] =
    ["administrator", "monitoring", "policymaker", "management", "impersonator", "protected", "quorate-backup"];

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Users {
    /// Lists users
    List(View),
    /// Shows the authenticated user, and the back end that checked the login
    Whoami,
    /// Creates a user, or changes the password of one that exists
    Add {
        /// The user's name
        name: String,
        #[command(flatten)]
        password: Password,
        /// Create the user without a password, for certificate login only
        #[arg(long, group = "instead")]
        without_password: bool,
        /// Comma-separated tags, such as administrator; without this, an existing user keeps its tags
        #[arg(long)]
        tags: Option<String>,
    },
    /// Changes the password of a user
    Password {
        /// The user's name
        name: String,
        #[command(flatten)]
        password: Password,
    },
    /// Sets the tags of a user: administrator, monitoring, policymaker, management, impersonator, protected, quorate-backup
    Tags {
        /// The user's name
        name: String,
        /// The tags, separated by spaces; none removes all
        tags: Vec<String>,
    },
    /// Deletes a user
    Delete {
        /// The user's name
        name: String,
    },
}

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
        Users::List(view) => return view.show(items(&client.get("users")?), &["name", "tags", "limits"], format),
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
            there["tags"] = json!(checked(tags.iter().flat_map(|word| tags_of_word(word))));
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
    let tags = tags.map(|tags| checked(split(tags))).or_else(|| before.clone()).unwrap_or_default();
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

fn split(tags: &str) -> impl Iterator<Item = &str> {
    tags.split(',').map(str::trim).filter(|tag| !tag.is_empty())
}

/// A tag may have commas, so a word is only a list, as `users list` prints one, if all its parts are tags that grant rights.
fn tags_of_word(word: &str) -> Vec<&str> {
    if split(word).all(|tag| TAGS.contains(&tag)) { split(word).collect() } else { vec![word] }
}

/// Warns of the tags that grant nothing.
fn checked<'a>(tags: impl Iterator<Item = &'a str>) -> Vec<String> {
    let tags: Vec<_> = tags.map(str::to_owned).collect();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_of_ones_own_keeps_its_commas() {
        assert_eq!(tags_of_word("ou=a,administrator"), ["ou=a,administrator"]);
        assert_eq!(tags_of_word("monitoring, policymaker,"), ["monitoring", "policymaker"]);
    }
}
