//! `quorate config convert`: translates RabbitMQ's configuration, and reports every setting that is left out.
//!
//! Invariant: the result loads, and lets in nobody whom RabbitMQ kept out unless the report says so.

mod backends;
mod cluster;
mod conversion;
mod general;
mod ldap;
mod leftovers;
mod listeners;
mod mqtt;
mod oauth2;
mod sign_in;
mod source;
mod stomp;
#[cfg(test)]
mod tests;
mod tls;
mod vhosts;

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{self, Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context, ensure};

use self::{conversion::Conversion, source::Source};
use super::text;

/// The subcommands of `quorate config`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Translates rabbitmq.conf into Quorate's TOML, and lists the settings that have no equivalent
    Convert(Convert),
}

/// The arguments of `quorate config convert`.
#[derive(Debug, clap::Args)]
pub(crate) struct Convert {
    /// rabbitmq.conf, rabbitmq-env.conf, or directories of *.conf files; later settings override earlier ones
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// File to write the configuration to; by default, it is printed
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// File to write the login back ends to, if there are any; by default backends.toml beside the output
    #[arg(long, value_name = "FILE")]
    backends_file: Option<PathBuf>,
    /// Name of the node that the configuration is for; by default the host in NODENAME, or the first node
    #[arg(long)]
    name: Option<String>,
    /// Overwrite existing files
    #[arg(long)]
    force: bool,
}

/// The result of a conversion.
#[derive(Debug)]
struct Converted {
    /// The node's configuration, with the report as a comment.
    configuration: String,
    /// The text for `auth.backends_file`.
    backends: Option<String>,
    report: String,
}

impl Command {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> anyhow::Result<ExitCode> {
        let Command::Convert(arguments) = self;
        arguments.run().map(|()| ExitCode::SUCCESS)
    }
}

impl Convert {
    fn run(&self) -> anyhow::Result<()> {
        let beside_output = || self.output.as_deref().unwrap_or_else(|| Path::new("")).with_file_name("backends.toml");
        let backends_file = path::absolute(self.backends_file.clone().unwrap_or_else(beside_output))?;
        let converted = convert(self.read()?, self.name.as_deref(), &backends_file)?;
        let mut outputs = Vec::new();
        if let Some(text) = &converted.backends {
            outputs.push((backends_file.clone(), text));
        }
        if let Some(path) = &self.output {
            let path = path::absolute(path)?;
            ensure!(outputs.is_empty() || path != backends_file, "--output and --backends-file name the same file");
            outputs.push((path, &converted.configuration));
        }
        for (path, text) in &outputs {
            let is_free = !path.is_file() || text::read(path).is_ok_and(|there| there == **text);
            ensure!(self.force || is_free, "{} exists: add --force to overwrite it", path.display());
        }
        let mut stderr = io::stderr();
        for (path, text) in &outputs {
            write_private(path, text).with_context(|| format!("cannot write {}", path.display()))?;
            writeln!(stderr, "Wrote {}", path.display())?;
            let metadata = fs::metadata(path)?;
            let is_secret = *path == backends_file || has_password(text) || text.contains("oauth_client_secret = ");
            if metadata.is_file()
                && let Some(advice) = access_advice(path, metadata.permissions().mode(), is_secret)
            {
                writeln!(stderr, "{advice}")?;
            }
        }
        if self.output.is_none() {
            io::stdout().write_all(converted.configuration.as_bytes())?;
        }
        Ok(stderr.write_all(converted.report.as_bytes())?)
    }

    fn read(&self) -> anyhow::Result<Conversion> {
        let mut source = Source::default();
        for argument in &self.files {
            for path in files_of(argument).with_context(|| format!("cannot read {}", argument.display()))? {
                let text = text::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
                source.add(&text).with_context(|| format!("cannot convert {}", path.display()))?;
            }
        }
        let mut conversion = Conversion::new(source);
        if let Some(path) =
            self.files.iter().map(|path| path.with_file_name("advanced.config")).find(|path| path.exists())
        {
            conversion.check(format!("{} was not read: translate its settings by hand", path.display()));
        }
        Ok(conversion)
    }
}

/// Returns the file itself, or the `*.conf` files of a directory in alphabetical order, as RabbitMQ reads `conf.d`.
fn files_of(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files: Vec<_> =
        fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    files.retain(|file| file.extension().is_some_and(|extension| extension == "conf"));
    files.sort();
    Ok(files)
}

/// Writes a file that may hold passwords. A new file is not readable by other users.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(path)?.write_all(text.as_bytes())
}

/// Returns whether a converted configuration holds the first user's password.
fn has_password(configuration: &str) -> bool {
    configuration.lines().filter_map(|line| line.strip_prefix("password = ")).any(|value| value != "\"\"")
}

/// Says what to do if a file with this mode may be closed to the node, or shows secrets to every user.
fn access_advice(path: &Path, mode: u32, is_secret: bool) -> Option<String> {
    const OTHERS_READ: u32 = 0o004;
    let path = path.display();
    let commands = format!("chgrp quorate {path} && chmod 640 {path}");
    if mode & OTHERS_READ == 0 {
        Some(format!("Other users cannot read {path}. If the node runs as the user quorate, run: {commands}"))
    } else {
        is_secret.then(|| format!("Warning: every user can read {path}, and any password in it. Run: {commands}"))
    }
}

/// Translates all settings. Later steps are checked against the listeners and certificates of the first ones.
fn convert(mut conversion: Conversion, name: Option<&str>, backends_file: &Path) -> anyhow::Result<Converted> {
    if conversion.source.is_empty() {
        conversion.check("the input has no settings, so the result has RabbitMQ's defaults");
    }
    let listeners = listeners::convert(&mut conversion);
    tls::convert(&mut conversion, &listeners);
    cluster::convert(&mut conversion, name);
    general::convert(&mut conversion);
    mqtt::convert(&mut conversion);
    stomp::convert(&mut conversion);
    vhosts::convert(&mut conversion);
    let backends = backends::convert(&mut conversion)?;
    if backends.is_some() {
        conversion
            .set("auth.backends_file", backends_file.to_str().context("the path of the back ends' file is not UTF-8")?);
    }
    sign_in::convert(&mut conversion, backends.as_deref().unwrap_or_default())?;
    conversion.load().context("the converted configuration is not valid")?;
    let report = leftovers::report(&conversion);
    let comment: String =
        report.lines().flat_map(|line| [if line.is_empty() { "#" } else { "# " }, line, "\n"]).collect();
    let configuration = format!("# Converted from RabbitMQ's configuration.\n{comment}{}", conversion.to_toml());
    Ok(Converted { configuration, backends, report })
}
