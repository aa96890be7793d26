//! The commands of `rabbitmqctl` and RabbitMQ's other tools, for scripts and charts that call these.
//!
//! One table lists for each command its arguments, the line that it prints first, and its request to the HTTP API.
//! Commands that mean nothing to this broker, such as those for Erlang's shell, fail with a text that says what to do
//! instead.

mod act;
mod call;
mod failure;
mod format;
mod member;
mod table;

use std::{ffi::OsString, path::Path, process::ExitCode};

use crate::{
    client::Client,
    target::Target,
    terminal::{complain, print},
};
use call::Call;
use failure::Failure;
use table::Action;

/// The tool of RabbitMQ whose commands and output are imitated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// `rabbitmqctl`
    Ctl,
    /// `rabbitmq-diagnostics`
    Diagnostics,
    /// `rabbitmq-upgrade`
    Upgrade,
    /// `rabbitmq-plugins`
    Plugins,
    /// `rabbitmq-queues`
    Queues,
    /// `rabbitmq-streams`
    Streams,
}

impl Program {
    const ALL: [Program; 6] =
        [Program::Ctl, Program::Diagnostics, Program::Upgrade, Program::Plugins, Program::Queues, Program::Streams];

    fn name(self) -> &'static str {
        match self {
            Program::Ctl => "rabbitmqctl",
            Program::Diagnostics => "rabbitmq-diagnostics",
            Program::Upgrade => "rabbitmq-upgrade",
            Program::Plugins => "rabbitmq-plugins",
            Program::Queues => "rabbitmq-queues",
            Program::Streams => "rabbitmq-streams",
        }
    }

    fn parse(word: &OsString) -> Option<Self> {
        let name = Path::new(word).file_name()?;
        Self::ALL.into_iter().find(|program| name == program.name())
    }
}

/// Recognises a call as one of RabbitMQ's tools, by the name of the binary, which may be a link, or by the first
/// argument. Returns the tool and the arguments that are meant for it.
///
/// `None` for any other call of the binary.
pub fn called_as(arguments: impl Iterator<Item = OsString>) -> Option<(Program, Vec<String>)> {
    let arguments: Vec<OsString> = arguments.collect();
    let (program, given) = match arguments.as_slice() {
        [binary, rest @ ..] if Program::parse(binary).is_some() => (Program::parse(binary)?, rest),
        // A path is no name of a command.
        [_, first, rest @ ..] if first.to_str().is_some_and(|word| !word.contains('/')) => {
            (Program::parse(first)?, rest)
        }
        _ => return None,
    };
    Some((program, given.iter().map(|word| word.to_string_lossy().into_owned()).collect()))
}

/// Returns the name of the first tool that knows a command.
pub(crate) fn program_of(command: &str) -> Option<&'static str> {
    Program::ALL.into_iter().find(|program| table::find(*program, command).is_some()).map(Program::name)
}

/// Runs one command of the tool: prints its result or its error, and returns the exit code that the tool would have.
pub fn run(program: Program, arguments: &[String]) -> ExitCode {
    let done = Call::parse(program, arguments).and_then(|call| execute(&call));
    match done {
        Ok(text) => {
            print(&text);
            ExitCode::SUCCESS
        }
        Err(failure) => {
            complain(&failure.text);
            ExitCode::from(failure.code)
        }
    }
}

fn execute(call: &Call) -> Result<String, Failure> {
    let format = call.format()?;
    if let Action::Refuse(instead) = call.command.action {
        return Err(Failure::unavailable(format!("'{}' is not supported: {instead}", call.command.name)));
    }
    let client = Client::new(&Target::from_env(call.address()).map_err(Failure::usage)?, call.timeout()?)?;
    if let Some(banner) = format::banner(call, format, call.node_name().unwrap_or_else(|| client.node())) {
        print(&format!("{banner}\n"));
    }
    let output = act::act(call, &client)?;
    Ok(format::show(&output, format, call.has_headers()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn called(words: &[&str]) -> Option<(Program, Vec<String>)> {
        called_as(words.iter().map(OsString::from))
    }

    #[test]
    fn a_link_decides_which_program_is_meant() {
        let given = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        assert_eq!(called(&["/usr/bin/rabbitmqctl", "-q", "ping"]), Some((Program::Ctl, given(&["-q", "ping"]))));
        assert_eq!(called(&["rabbitmq-diagnostics"]), Some((Program::Diagnostics, Vec::new())));
        assert_eq!(called(&["quorate", "rabbitmqctl", "status"]), Some((Program::Ctl, given(&["status"]))));
        assert_eq!(called(&["/usr/bin/rabbitmq-upgrade", "drain"]), Some((Program::Upgrade, given(&["drain"]))));
        assert_eq!(called(&["rabbitmq-plugins", "list"]), Some((Program::Plugins, given(&["list"]))));
        assert_eq!(called(&["quorate", "server"]), None);
        assert_eq!(called(&["quorate", "/usr/bin/rabbitmqctl"]), None);
        assert_eq!(called(&["quorate"]), None);
    }
}
