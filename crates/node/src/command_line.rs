//! Reads the command line: forwards the commands that have two places, and improves clap's errors.

use std::ffi::OsString;

use clap::{
    Command,
    error::{ContextKind, ContextValue},
};

/// The top-level commands that give up data, which a typing error must not lead to.
const NEVER_SUGGESTED: [&str; 3] = ["set-aside", "recover-lost-majority", "reset"];

/// Lists the commands that read a backup under `ctl backup` too. [`forwarded`] runs them.
pub(crate) fn with_backup_commands(cli: Command) -> Command {
    let entries: Vec<_> = backup_commands(&cli)
        .map(|command| {
            Command::new(command.get_name().to_owned()).about(command.get_about().cloned().unwrap_or_default())
        })
        .collect();
    cli.mut_subcommand("ctl", |ctl| ctl.mut_subcommand("backup", |backup| backup.subcommands(entries)))
}

fn backup_commands(cli: &Command) -> impl Iterator<Item = &Command> {
    cli.find_subcommand("backup").into_iter().flat_map(Command::get_subcommands).chain(cli.find_subcommand("restore"))
}

/// Rewrites `ctl backup verify` and the like to the command's other place, with all options behind it.
///
/// The commands cannot be nested in `ctl`, since `restore` has a node's settings, whose names `ctl`'s options have too.
pub(crate) fn forwarded(cli: &Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let positions = command_positions(&words);
    let [ctl, backup, verb, ..] = positions[..] else { return words };
    if words[ctl] != "ctl"
        || words[backup] != "backup"
        || !backup_commands(cli).any(|known| words[verb] == known.get_name())
    {
        return words;
    }
    let [verb, backup, _] = [verb, backup, ctl].map(|at| words.remove(at));
    let place = (verb != "restore").then_some(backup);
    words.splice(1..1, place.into_iter().chain([verb]));
    words
}

/// Returns the positions of the words that are not options. Each option before the last subcommand of `ctl` has a value.
fn command_positions(words: &[OsString]) -> Vec<usize> {
    let mut positions = Vec::new();
    let mut words = words.iter().map(|word| word.to_string_lossy()).enumerate().skip(1);
    while let Some((at, word)) = words.next() {
        if !word.starts_with('-') {
            positions.push(at);
        } else if word.len() == 2 || (word.starts_with("--") && !word.contains('=')) {
            words.next();
        }
    }
    positions
}

/// Points from an unknown command to `quorate ctl`, or to RabbitMQ's tools, if they have it.
pub(crate) fn with_hint(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let depth = command_positions(words).iter().position(|at| words[*at] == **word);
    let hint = match depth {
        Some(0) if ctl::hints::is_command(word) => Some(format!("run 'quorate ctl {word}'")),
        Some(0 | 1) => ctl::hints::for_rabbitmq_command(word),
        _ => None,
    };
    if let Some(ContextValue::Strings(mut similar)) = error.remove(ContextKind::SuggestedSubcommand) {
        similar.retain(|name| hint.is_none() && !NEVER_SUGGESTED.contains(&name.as_str()));
        if !similar.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(similar));
        }
    }
    if let Some(hint) = hint {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        ["quorate"].into_iter().chain(line.split(' ')).map(OsString::from).collect()
    }

    #[test]
    fn backup_commands_are_found_under_ctl() {
        for (line, other) in [
            ("ctl backup verify f --list", "backup verify f --list"),
            ("ctl --data-dir d backup restore f", "restore --data-dir d f"),
            ("ctl --user backup backup -n h restore-queue f q", "backup restore-queue --user backup -n h f q"),
            ("ctl backup create verify", "ctl backup create verify"),
            ("ctl queues declare verify", "ctl queues declare verify"),
        ] {
            assert_eq!(forwarded(&crate::command(), words(line)), words(other));
            crate::parse(words(line)).unwrap();
        }
    }

    #[test]
    fn an_unknown_command_gets_a_hint_that_gives_up_no_data() {
        for (line, hint) in [
            ("status", "'quorate ctl status'"),
            ("ctl list_queues", "'quorate rabbitmqctl list_queues', or 'quorate ctl queues list'"),
            ("check_running", "'quorate rabbitmq-diagnostics check_running'"),
            ("sever", "'server'"),
            ("set-asid", "unrecognized"),
        ] {
            let said = crate::parse(words(line)).unwrap_err().to_string();
            assert!(said.contains(hint) && !said.contains("set-aside"), "{said}");
        }
    }

    #[test]
    fn every_argument_of_ctl_has_a_help_text() {
        fn bare(command: &Command, path: &str) -> Vec<String> {
            let own = command.get_arguments().filter(|argument| argument.get_help().is_none());
            let inner =
                command.get_subcommands().flat_map(|inner| bare(inner, &format!("{path} {}", inner.get_name())));
            own.map(|argument| format!("{path}: {}", argument.get_id())).chain(inner).collect()
        }
        assert_eq!(bare(crate::command().find_subcommand("ctl").unwrap(), "ctl"), [""; 0]);
    }
}
