//! Runs stock clients in other languages. Each is a program below `clients/` that prints a line per behaviour.
//!
//! A client whose language is not on this machine is skipped, and the report says so. What a client needs is fetched
//! and built in the user's cache folder, never in the checkout.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result};
use xtask::{python, shell};

use crate::{program::follow, report::Report, tools::java::SHORT_JVM};

/// How long one client may take. Each takes some seconds.
const LIMIT: Duration = Duration::from_secs(300);

/// A client library, and how its program is run.
#[derive(Clone, Copy)]
struct Client {
    title: &'static str,
    /// The programs that must be on the machine.
    tools: &'static [&'static str],
    /// Fetches and builds what the client needs; returns the command that runs one of its programs.
    prepare: fn(&Folders, Work) -> Result<Command>,
}

/// Each client has a program for each of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Tests behaviours against the nodes whose URIs are its arguments, and prints a line for each.
    Conformance,
    /// Does over TLS what it is asked to, line by line.
    Secure,
}

const CLIENTS: [Client; 4] = [
    Client { title: "python: pika", tools: &["python3"], prepare: prepare_python },
    Client { title: "node: amqplib", tools: &["node", "npm"], prepare: prepare_node },
    Client { title: "go: amqp091-go", tools: &["go"], prepare: prepare_go },
    Client { title: "java: amqp-client", tools: &["java", "mvn"], prepare: prepare_java },
];

/// The folder with the clients' sources, and the one that they may write to.
#[derive(Clone, Debug)]
struct Folders {
    clients: PathBuf,
    cache: PathBuf,
}

impl Folders {
    fn new(root: &Path) -> Result<Self> {
        Ok(Folders { clients: root.join("cluster-tests/conformance/clients"), cache: xtask::paths::cache()? })
    }
}

impl Work {
    /// The name of a program's file, without what it ends in.
    fn file(self) -> &'static str {
        match self {
            Work::Conformance => "conformance",
            Work::Secure => "secure",
        }
    }

    /// The name of the program's class in Java.
    fn class(self) -> &'static str {
        match self {
            Work::Conformance => "Conformance",
            Work::Secure => "Secure",
        }
    }
}

impl Client {
    /// Returns a program that this machine lacks to run the client.
    fn missing(&self) -> Option<&'static str> {
        self.tools.iter().copied().find(|tool| shell::which(tool).is_none())
    }
}

/// Returns the programs of all clients that work over TLS, each with the client's title; or the tool that it lacks.
///
/// # Errors
/// When there is no cache folder.
pub(crate) fn secure(root: &Path) -> Result<Vec<(&'static str, Result<Command, &'static str>)>> {
    let folders = Folders::new(root)?;
    let prepare = |client: &Client| {
        let command = match client.missing() {
            Some(missing) => Err(missing),
            None => Ok((client.prepare)(&folders, Work::Secure).with_context(|| client.title)?),
        };
        Ok((client.title, command))
    };
    CLIENTS.iter().map(prepare).collect()
}

/// Runs the program of every client for which this machine has the tools.
///
/// # Errors
/// When there is no cache folder.
pub fn run(root: &Path, uris: &[String], report: &mut Report) -> Result<()> {
    let folders = Folders::new(root)?;
    for client in CLIENTS {
        report.heading(client.title);
        if let Some(missing) = client.missing() {
            report.skipped(&format!("no {missing}"));
            continue;
        }
        let before = report.count();
        let result = (client.prepare)(&folders, Work::Conformance)
            .and_then(|mut command| follow(command.args(uris), LIMIT, |line| report.line(line)));
        let nothing = report.count() == before;
        if result.is_err() || nothing {
            report.record("the client runs to its end", result.and(Err(anyhow::anyhow!("it looked at nothing"))));
        }
    }
    Ok(())
}

fn prepare_python(folders: &Folders, work: Work) -> Result<Command> {
    let source = folders.clients.join("python");
    let requirements = fs::read_to_string(source.join("requirements.txt"))?;
    let packages = requirements.lines().collect::<Vec<_>>();
    let interpreter = python::environment(&folders.cache.join("venv"), &packages)?;
    let mut command = Command::new(interpreter);
    command.arg("-B").arg(source.join(format!("{}.py", work.file())));
    Ok(command)
}

fn prepare_node(folders: &Folders, work: Work) -> Result<Command> {
    let build = folders.cache.join("conformance/node");
    install_node_program(&folders.clients.join("node"), &build)?;
    let mut command = Command::new("node");
    command.arg(build.join(format!("{}.js", work.file())));
    Ok(command)
}

/// Copies a program for Node.js to `build`, and installs its packages there.
pub(crate) fn install_node_program(sources: &Path, build: &Path) -> Result<()> {
    copy(sources, build).with_context(|| format!("cannot write {}", build.display()))?;
    shell::quiet(
        Command::new("npm").args(["install", "--no-package-lock", "--no-audit", "--no-fund"]).current_dir(build),
    )
}

fn prepare_go(folders: &Folders, work: Work) -> Result<Command> {
    // Each package becomes a program with the name of its folder.
    let programs = folders.cache.join("conformance/go/programs");
    fs::create_dir_all(&programs).with_context(|| format!("cannot make {}", programs.display()))?;
    let mut compile = Command::new("go");
    compile.args(["build", "-o"]).arg(&programs).arg("./...").current_dir(folders.clients.join("go"));
    shell::quiet(go_settings(&mut compile)?)?;
    Ok(Command::new(programs.join(work.file())))
}

/// Lets Go keep modules and builds in the cache folder.
pub(crate) fn go_settings(go: &mut Command) -> Result<&mut Command> {
    // -modcacherw: so that the cache can be removed like any folder.
    Ok(go.env("GOPATH", xtask::paths::cache()?.join("conformance/go")).env("GOFLAGS", "-modcacherw -buildvcs=false"))
}

/// Returns the folder with the sources of a module that the Go client uses.
pub(crate) fn go_module(root: &Path, module: &str) -> Result<PathBuf> {
    let folder = Folders::new(root)?.clients.join("go");
    let go = |words: &[&str]| shell::capture(go_settings(Command::new("go").args(words).current_dir(&folder))?);
    go(&["mod", "download", module])?;
    Ok(PathBuf::from(go(&["list", "-m", "-f", "{{.Dir}}", module])?.trim()))
}

fn prepare_java(folders: &Folders, work: Work) -> Result<Command> {
    let build = copied(folders, "java")?;
    shell::quiet(Command::new("mvn").args(["--batch-mode", "--quiet", "compile"]).current_dir(&build))?;
    let mut command = Command::new("java");
    command.args(SHORT_JVM);
    command.arg("-cp").arg("target/classes:target/dependency/*").arg(work.class()).current_dir(&build);
    Ok(command)
}

/// Copies a client's sources to the cache folder, over what an earlier run left there.
fn copied(folders: &Folders, name: &str) -> Result<PathBuf> {
    let target = folders.cache.join("conformance").join(name);
    copy(&folders.clients.join(name), &target).with_context(|| format!("cannot write {}", target.display()))?;
    Ok(target)
}

/// Copies a folder with everything below it. The copies are writable, unlike the files of a Go module.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let path = entry?.path();
        let target = to.join(path.file_name().context("an entry without a name")?);
        if path.is_dir() {
            copy(&path, &target)?;
        } else {
            fs::copy(&path, &target)?;
            let mode = fs::metadata(&target)?.permissions().mode();
            fs::set_permissions(&target, fs::Permissions::from_mode(mode | 0o200))?;
        }
    }
    Ok(())
}
