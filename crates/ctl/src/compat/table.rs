//! The table of all commands: what each takes, what it prints first, and what it does.

mod access;
mod health;
mod links;
mod node;
mod plugins;
mod protocols;
mod refused;
mod replicas;
mod settings;
mod streams;
mod things;

use serde_json::Value;

use super::{
    Program,
    act::Context,
    call::{Call, GLOBAL},
    failure::Result,
    format::Output,
};
pub(crate) use refused::{ERLANG, MEMBERS};

/// One command of RabbitMQ's tools.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Command {
    pub(crate) name: &'static str,
    scope: Scope,
    pub(crate) reach: Reach,
    /// The names of the arguments that the command cannot do without.
    pub(crate) arguments: &'static [&'static str],
    pub(crate) extra: Extra,
    pub(crate) options: &'static [Opt],
    /// The line that is printed first, a template for [`Call::fill`]; empty if there is none.
    pub(crate) banner: &'static str,
    /// An option, and the line that is printed first instead when the option was given.
    pub(crate) banner_with: Option<(&'static str, &'static str)>,
    pub(crate) action: Action,
    /// The exit code and the text, a template, for when the object that the command names does not exist.
    pub(crate) missing: Option<(u8, &'static str)>,
}

/// Which of the programs have a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    Ctl,
    Diagnostics,
    /// `rabbitmqctl` and `rabbitmq-diagnostics`.
    Both,
    Upgrade,
    Of(&'static [Program]),
    All,
}

/// How a command reaches the member that `--node` names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The default node can carry out the command for any member.
    AnyMember,
    /// The command logs in to the member's own HTTP API.
    OwnApi,
    /// The command calls only the member's health endpoints, which need no login.
    OwnHealth,
    /// The name is not resolved beforehand: the command needs no node, or waits for it.
    NoNode,
}

/// The arguments that may follow the necessary ones, with the name that the usage shows for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extra {
    None,
    Optional(&'static str),
    Many(&'static str),
}

/// An option of one command or of all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Opt {
    pub(crate) name: &'static str,
    pub(crate) short: Option<char>,
    pub(crate) takes_value: bool,
    pub(crate) default: Option<&'static str>,
}

/// What a command does.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Sends PUT to a path, with a JSON object of these fields.
    Put(&'static str, &'static [(&'static str, Field)]),
    /// Sends DELETE to a path.
    Delete(&'static str),
    /// Reads a list from the API and prints it.
    List(&'static Listing),
    /// Reads a list from the API, and prints the rows that a function makes of it.
    Derive(&'static Listing, fn(&Context<'_>, Vec<Value>) -> Result<Vec<Value>>),
    /// Calls a function, for commands that need more than one request, or none.
    Run(fn(&Context<'_>) -> Result<Output>),
    /// Does nothing but say what to do instead.
    Refuse(&'static str),
}

/// Where a field of a request's body gets its value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Field {
    /// A string, filled in from a template.
    Text(&'static str),
    /// A JSON value, parsed from a template that is filled in.
    Json(&'static str),
    /// A whole number, parsed from a template that is filled in.
    Number(&'static str),
    /// The value of an option; the field is left out if the option was not given.
    Given(&'static str),
}

/// A list of the API, and the columns that can be shown of it.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) path: &'static str,
    pub(crate) keys: &'static [Key],
    /// The columns that are shown when none are named; empty: all.
    pub(crate) defaults: &'static [&'static str],
    /// Whether the call asks for this item.
    pub(crate) is_wanted: fn(&Call, &Value) -> bool,
}

/// A column of a list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Key {
    pub(crate) name: &'static str,
    /// The path to the column's value in an item: keys of JSON objects with dots between.
    pub(crate) path: &'static str,
    pub(crate) shape: Shape,
}

/// How a column shows its value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    Plain,
    /// As a string that holds the value's JSON.
    Encoded,
    /// As this text, whatever the item holds.
    Constant(&'static str),
}

/// A column that shows the field of the same name.
pub(crate) const fn key(name: &'static str) -> Key {
    Key { name, path: name, shape: Shape::Plain }
}

const fn at(name: &'static str, path: &'static str) -> Key {
    Key { name, path, shape: Shape::Plain }
}

const fn encoded(name: &'static str) -> Key {
    Key { name, path: name, shape: Shape::Encoded }
}

const fn constant(name: &'static str, text: &'static str) -> Key {
    Key { name, path: name, shape: Shape::Constant(text) }
}

fn all(_: &Call, _: &Value) -> bool {
    true
}

fn of_vhost(call: &Call, item: &Value) -> bool {
    item["vhost"] == call.vhost()
}

impl Opt {
    pub(crate) const fn value(name: &'static str) -> Self {
        Opt { name, short: None, takes_value: true, default: None }
    }

    pub(crate) const fn flag(name: &'static str) -> Self {
        Opt { name, short: None, takes_value: false, default: None }
    }

    pub(crate) const fn short(self, short: char) -> Self {
        Opt { short: Some(short), ..self }
    }

    pub(crate) const fn default(self, default: &'static str) -> Self {
        Opt { default: Some(default), ..self }
    }
}

const fn command(
    name: &'static str,
    arguments: &'static [&'static str],
    banner: &'static str,
    action: Action,
) -> Command {
    Command {
        name,
        scope: Scope::Ctl,
        reach: Reach::AnyMember,
        arguments,
        extra: Extra::None,
        options: &[],
        banner,
        banner_with: None,
        action,
        missing: None,
    }
}

impl Command {
    const fn scope(self, scope: Scope) -> Self {
        Command { scope, ..self }
    }

    const fn reach(self, reach: Reach) -> Self {
        Command { reach, ..self }
    }

    const fn extra(self, extra: Extra) -> Self {
        Command { extra, ..self }
    }

    const fn options(self, options: &'static [Opt]) -> Self {
        Command { options, ..self }
    }

    const fn banner_with(self, option: &'static str, banner: &'static str) -> Self {
        Command { banner_with: Some((option, banner)), ..self }
    }

    const fn missing(self, code: u8, text: &'static str) -> Self {
        Command { missing: Some((code, text)), ..self }
    }

    fn is_of(&self, program: Program) -> bool {
        match self.scope {
            Scope::All => true,
            Scope::Of(programs) => programs.contains(&program),
            Scope::Both => matches!(program, Program::Ctl | Program::Diagnostics),
            Scope::Upgrade => program == Program::Upgrade,
            Scope::Ctl => program == Program::Ctl,
            Scope::Diagnostics => program == Program::Diagnostics,
        }
    }

    /// The line that shows how to call the command.
    pub(crate) fn usage(&self, program: Program) -> String {
        let mut words = vec![program.name().to_owned(), "[--node <node>] [--quiet]".to_owned(), self.name.to_owned()];
        words.extend(self.arguments.iter().map(|name| format!("<{name}>")));
        match self.extra {
            Extra::None => {}
            Extra::Optional(name) => words.push(format!("[<{name}>]")),
            Extra::Many(name) => words.push(format!("[<{name}> ...]")),
        }
        for option in self.options {
            let value = if option.takes_value { " <value>" } else { "" };
            words.push(format!("[--{}{value}]", option.name));
        }
        words.join(" ")
    }

    /// The arguments that name no column of the command's list, with commas between; `None` if there are none.
    pub(crate) fn unknown_columns(&self, arguments: &[String]) -> Option<String> {
        let (Action::List(listing) | Action::Derive(listing, _)) = self.action else { return None };
        let columns = arguments.get(self.arguments.len()..).unwrap_or_default();
        let unknown = columns.iter().filter(|name| !listing.keys.iter().any(|key| key.name == **name));
        let unknown: Vec<&str> = unknown.map(String::as_str).collect();
        (!unknown.is_empty()).then(|| unknown.join(","))
    }
}

impl Listing {
    /// The columns with the names in `asked`, or the default ones if it is empty.
    pub(crate) fn columns(&self, asked: &[String]) -> Vec<Key> {
        let find = |name: &str| self.keys.iter().find(|key| key.name == name).copied();
        match (asked, self.defaults) {
            ([], []) => self.keys.to_vec(),
            ([], defaults) => defaults.iter().filter_map(|name| find(name)).collect(),
            (asked, _) => asked.iter().filter_map(|name| find(name)).collect(),
        }
    }
}

/// All commands of all programs.
pub(crate) fn commands() -> impl Iterator<Item = &'static Command> {
    let tables = [
        access::COMMANDS,
        settings::COMMANDS,
        things::COMMANDS,
        node::COMMANDS,
        health::COMMANDS,
        plugins::COMMANDS,
        replicas::COMMANDS,
        streams::COMMANDS,
        protocols::COMMANDS,
        links::COMMANDS,
        refused::COMMANDS,
    ];
    tables.into_iter().flatten()
}

pub(crate) fn find(program: Program, name: &str) -> Option<&'static Command> {
    commands().find(|command| command.name == name && command.is_of(program))
}

/// The option of that name, such as `--vhost` or `-p`, of any command of the program.
pub(crate) fn option(program: Program, word: &str) -> Option<&'static Opt> {
    let own = commands().filter(|command| command.is_of(program)).flat_map(|command| command.options);
    let mut all = GLOBAL.iter().chain(own);
    all.find(|option| match word.strip_prefix("--") {
        Some(name) => option.name == name,
        None => option.short.is_some_and(|short| word.strip_prefix('-') == Some(short.encode_utf8(&mut [0; 4]))),
    })
}

/// The general usage of a program, with the names of its commands.
pub(crate) fn overview(program: Program) -> String {
    let mut names: Vec<&str> = commands()
        .filter(|command| command.is_of(program) && !matches!(command.action, Action::Refuse(_)))
        .map(|command| command.name)
        .collect();
    names.sort_unstable();
    let name = program.name();
    format!(
        "Usage\n\n{name} [--node <node>] [--vhost <vhost>] [--timeout <seconds>] [--quiet] [--silent] [--formatter <formatter>] <command> \
         [<command options>]\n\nCommands\n\n  {}",
        names.join("\n  ")
    )
}

#[cfg(test)]
mod tests;
