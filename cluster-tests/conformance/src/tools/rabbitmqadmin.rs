//! Both versions of rabbitmqadmin, with a table of commands each in `suites`. A command of the tool that the table does
//! not try is a failure.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use xtask::shell;

use super::{
    Place, Prepared,
    commands::{Skipped, Tool, begins},
    table::{self, Step},
};
use crate::suites::parse_skipped;

const SECOND: &str = "2.35.0";

/// Builds version 2, a program in Rust. It is there from the next run on.
pub(super) fn second(place: &Place) -> Result<Prepared> {
    let folder = place.cache.join(format!("rabbitmqadmin-{SECOND}-unchecked"));
    let program = folder.join("bin/rabbitmqadmin");
    if !program.is_file() {
        let mut install = shell::low_priority("cargo");
        install
            .args(["install", "--locked", "--debug", "--no-default-features", "--version", SECOND, "--root"])
            .arg(&folder);
        // Built as quickly as can be: it waits for the broker anyway.
        install
            .arg("rabbitmqadmin")
            .env("CARGO_TARGET_DIR", place.cache.join("target"))
            .env("CARGO_PROFILE_DEV_DEBUG", "0")
            // As in its releases. With them, its parser of arguments panics in `import definitions`.
            .env("CARGO_PROFILE_DEV_DEBUG_ASSERTIONS", "false");
        shell::quiet(install.env("CARGO_INCREMENTAL", "0").current_dir(&place.cache))?;
        fs::remove_dir_all(place.cache.join("target"))?;
    }
    let (table, skipped) = lists(place, "rabbitmqadmin-2")?;
    Ok(Box::new(move |site| {
        let mut lines = Tool::new(site, program.to_string_lossy().into_owned()).run(&table, &skipped)?;
        lines.extend(untried(&table, &skipped, &commands_of_second(&program)?)?);
        Ok(lines)
    }))
}

/// Asks version 2 for its commands: groups, each with commands of its own.
fn commands_of_second(program: &Path) -> Result<Vec<String>> {
    let listed = |group: &[&str]| -> Result<Vec<String>> {
        let help = shell::capture(Command::new(program).args(group).arg("--help"))?;
        // One in each line, indented by two, between a title and the next.
        let lines = help.lines().skip_while(|line| !line.ends_with("ommands:")).skip(1);
        let names = lines
            .take_while(|line| line.is_empty() || line.starts_with(' '))
            .filter_map(|line| line.strip_prefix("  "));
        let names =
            names.filter(|line| line.starts_with(char::is_alphabetic)).filter_map(|line| line.split(' ').next());
        Ok(names.filter(|name| *name != "help").map(str::to_owned).collect())
    };
    let mut commands = Vec::new();
    for group in listed(&[])? {
        commands.extend(listed(&[&group])?.iter().map(|name| format!("{group} {name}")));
    }
    ensure!(commands.len() > 100, "the tool's help has another form: {commands:?}");
    Ok(commands)
}

/// Fetches version 1, a script in Python that RabbitMQ's server brings.
pub(super) fn first(place: &Place) -> Result<Prepared> {
    let folder = place.cache.join("rabbitmq-server");
    let script = folder.join("usr/bin/rabbitmqadmin");
    if !script.is_file() {
        fs::create_dir_all(&folder)?;
        let download =
            || shell::quiet(Command::new("apt-get").args(["download", "rabbitmq-server"]).current_dir(&folder));
        if download().is_err() {
            // The package lists of a fresh machine are empty.
            shell::quiet(Command::new("apt-get").arg("update"))?;
            download()?;
        }
        let package = packages(&folder)?.pop().context("apt-get left no package")?;
        // Unpacked, not installed: its server is to stay off this machine.
        shell::quiet(Command::new("dpkg").arg("-x").arg(&package).arg(&folder))?;
        fs::remove_file(package)?;
    }
    let (table, skipped) = lists(place, "rabbitmqadmin-1")?;
    Ok(Box::new(move |site| {
        let mut lines = Tool::new(site, format!("python3 -B {}", script.display())).run(&table, &skipped)?;
        lines.extend(untried(&table, &skipped, &commands_of_first(&script)?)?);
        Ok(lines)
    }))
}

fn packages(folder: &Path) -> Result<Vec<PathBuf>> {
    let files = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    Ok(files.into_iter().filter(|file| file.extension().is_some_and(|end| end == "deb")).collect())
}

/// Asks version 1 for its commands, each of which is in a line of its help.
fn commands_of_first(script: &Path) -> Result<Vec<String>> {
    let help = shell::capture(Command::new("python3").arg("-B").arg(script).args(["help", "subcommands"]))?;
    let verbs = ["list", "show", "declare", "delete", "close", "purge", "import", "export", "publish", "get"];
    let words = help.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let verb = words.next().filter(|verb| verbs.contains(verb))?;
        let object = words.next().filter(|word| word.chars().all(|letter| letter.is_alphabetic() || letter == '_'));
        Some(object.map_or_else(|| verb.to_owned(), |object| format!("{verb} {object}")))
    });
    let commands = words.collect::<Vec<_>>();
    ensure!(commands.len() > 30, "the tool's help has another form: {help}");
    Ok(commands)
}

/// Reads the table of a tool's commands, and which of them are skipped.
fn lists(place: &Place, name: &str) -> Result<(String, Skipped)> {
    let table = fs::read_to_string(place.suites.join(format!("{name}.txt")))?;
    let skipped = parse_skipped(&fs::read_to_string(place.suites.join("skipped.txt"))?, name);
    Ok((table, Skipped(skipped)))
}

/// Compares the lists with the commands that the tool has: what they leave out, or name in vain, is a failure.
fn untried(table: &str, skipped: &Skipped, commands: &[String]) -> Result<Vec<String>> {
    let mut tried = Vec::new();
    for step in table::parse(table)? {
        if let Step::Command(command, looks) = step {
            tried.extend([command].iter().chain(&looks).map(|call| call.words));
        }
    }
    let is_tried = |command: &str| tried.iter().any(|words| begins(words, command));
    let left_out = commands.iter().filter(|command| !is_tried(command) && skipped.reason(command).is_none());
    let mut lines = left_out
        .map(|command| format!("not ok - {command} is a command of the tool that the table does not try"))
        .collect::<Vec<_>>();
    let in_vain = skipped.0.iter().filter(|(words, _)| !commands.iter().any(|command| begins(command, words)));
    lines.extend(
        in_vain.map(|(words, _)| format!("not ok - {words}, which is to be skipped, is a command of the tool")),
    );
    Ok(lines)
}
