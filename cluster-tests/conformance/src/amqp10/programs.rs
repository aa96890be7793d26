//! Builds our own programs for AMQP 1.0 clients. Each takes the HTTP address and the nodes' URIs as its arguments.

use std::{fs, process::Command};

use anyhow::Result;
use xtask::{install, python, shell};

use super::{Place, Prepared, printing};
use crate::{
    stock::install_node_program,
    tools::java::{SHORT_JVM, libraries},
};

/// Prepares the program in a folder of `amqp10/java`. Each has its own POM, as the clients need different Nettys.
pub(super) fn java(place: &Place<'_>, name: &str) -> Result<Prepared> {
    let (shared, build) = (place.conformance.join("amqp10/java"), place.cache.join(name));
    let own = shared.join(name);
    let classes = format!("{}/*:{}", libraries(&own.join("pom.xml"), &build)?.display(), build.display());
    let mut compile = Command::new("javac");
    compile.args(SHORT_JVM.map(|option| format!("-J{option}")));
    compile.args(["-Xlint:all,-classfile,-path,-try", "-Werror", "-proc:none", "-cp", &classes, "-d"]).arg(&build);
    for entry in fs::read_dir(&shared)?.chain(fs::read_dir(&own)?) {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "java") {
            compile.arg(path);
        }
    }
    shell::quiet(&mut compile)?;
    let mut command = Command::new("java");
    command.args(SHORT_JVM).args(["-cp", &classes, "Main"]);
    Ok(with_nodes(command, place))
}

pub(super) fn python(place: &Place<'_>, name: &str) -> Result<Prepared> {
    let sources = place.conformance.join("amqp10/python");
    let requirements = fs::read_to_string(sources.join("requirements.txt"))?;
    let environment = || python::environment(&place.cache.join("venv"), &requirements.lines().collect::<Vec<_>>());
    // pip compiles Proton's C library.
    let interpreter =
        environment().or_else(|_| install::install(&["gcc", "python3-dev"]).and_then(|()| environment()))?;
    let mut command = Command::new(interpreter);
    command.arg("-B").arg(sources.join(format!("{name}.py")));
    Ok(with_nodes(command, place))
}

pub(super) fn node(place: &Place<'_>) -> Result<Prepared> {
    let build = place.cache.join("node");
    install_node_program(&place.conformance.join("amqp10/node"), &build)?;
    let mut command = Command::new("node");
    command.arg(build.join("main.js"));
    Ok(with_nodes(command, place))
}

fn with_nodes(mut command: Command, place: &Place<'_>) -> Prepared {
    command.arg(place.http).args(place.uris);
    printing(command)
}
