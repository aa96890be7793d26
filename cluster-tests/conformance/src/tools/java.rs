//! Fetches libraries for Java, and runs RabbitMQ's stream client, whose package has no tests of its own.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use xtask::shell;

use super::{Place, Prepared};
use crate::program::follow;

const LIMIT: Duration = Duration::from_secs(200);

/// Options for a JVM that runs for seconds.
pub(crate) const SHORT_JVM: [&str; 2] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

pub(super) fn streams(place: &Place) -> Result<Prepared> {
    let (sources, folder) = (place.suites.join("../clients/java-streams"), place.cache.join("java-streams"));
    let classes = format!("{}/*:{}", libraries(&sources.join("pom.xml"), &folder)?.display(), folder.display());
    let mut compile = Command::new("javac");
    compile.args(SHORT_JVM.map(|option| format!("-J{option}")));
    compile.args(["-Xlint:all,-classfile,-path", "-Werror", "-cp", &classes, "-d"]);
    shell::quiet(compile.arg(&folder).arg(sources.join("Streams.java")))?;
    Ok(Box::new(move |site| {
        let mut lines = Vec::new();
        let mut java = site.command("java");
        follow(java.args(SHORT_JVM).args(["-cp", &classes, "Streams"]), LIMIT, |line| lines.push(line.to_owned()))?;
        Ok(lines)
    }))
}

/// Fetches the libraries that a POM names, below `folder`; returns the folder that has them.
pub(crate) fn libraries(pom: &Path, folder: &Path) -> Result<PathBuf> {
    let description = fs::read_to_string(pom)?;
    if fs::read_to_string(folder.join("pom.xml")).is_ok_and(|there| there == description) {
        return Ok(folder.join("target/dependency"));
    }
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    fs::write(folder.join("new.xml"), &description)?;
    shell::quiet(
        Command::new("mvn")
            .args(["--batch-mode", "--quiet", "--file", "new.xml", "dependency:copy-dependencies"])
            .current_dir(folder),
    )?;
    // Named so only when all is there.
    fs::rename(folder.join("new.xml"), folder.join("pom.xml"))?;
    Ok(folder.join("target/dependency"))
}
