//! Suggests what a person may have meant.

use clap::Subcommand as _;

use crate::{commands::Topic, compat};

/// Says how to run a command of RabbitMQ's tools, if `word` is one.
pub fn for_rabbitmq_command(word: &str) -> Option<String> {
    let program = compat::program_of(word)?;
    let topic = word.strip_prefix("list_").map(|kind| kind.replace('_', "-")).filter(|kind| is_command(kind));
    let own = topic.map(|topic| format!(", or 'quorate ctl {topic} list'")).unwrap_or_default();
    Some(format!("this is a command of RabbitMQ's tools: run 'quorate {program} {word}'{own}"))
}

/// Returns whether `quorate ctl` has a command of this name.
pub fn is_command(word: &str) -> bool {
    Topic::has_subcommand(word)
}

/// Returns ` (did you mean 'NAME'?)` for the known name that is nearest, and nothing if none is near.
pub(crate) fn did_you_mean<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let distances = known.into_iter().map(|name| (strsim::osa_distance(word, name), name));
    let near = distances.min().filter(|(distance, _)| *distance <= 2);
    near.map(|(_, name)| format!(" (did you mean '{name}'?)")).unwrap_or_default()
}

/// Rewrites the strings in a refusal, which the API writes in Erlang's notation as RabbitMQ does.
pub(crate) fn without_erlang(reason: &str) -> String {
    reason.replace("<<\"", "'").replace("\">>", "'")
}
