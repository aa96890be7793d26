//! Runs Helm: the one on the PATH, or one that is installed into the cache folder.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail};
use serde_json::Value;
use xtask::{paths, shell};

use crate::manifest;

/// The version that is installed where there is none.
const VERSION: &str = "4.2.0";

/// The name of the release in all renderings.
pub const RELEASE: &str = "mq";
/// The namespace of the release.
pub const NAMESPACE: &str = "messaging";

/// Helm, and the chart that it is run on.
#[derive(Clone, Debug)]
pub struct Helm {
    program: PathBuf,
    chart: PathBuf,
}

impl Helm {
    /// Finds Helm, or installs it.
    ///
    /// # Errors
    /// When there is none and it cannot be installed.
    pub fn new() -> Result<Self> {
        let program = match shell::which("helm") {
            Some(program) => program,
            None => installed()?,
        };
        Ok(Helm { program, chart: paths::root()?.join("helm/quorate") })
    }

    /// The program.
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// A command with the chart's folder as its last argument so far.
    pub fn command(&self, verb: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(verb).arg(&self.chart);
        command
    }

    /// Renders the chart with these further arguments (`--set`, `--values`), and returns its objects.
    ///
    /// # Errors
    /// When Helm refuses the values, or renders no YAML.
    pub fn template(&self, arguments: &[&str]) -> Result<Vec<Value>> {
        manifest::read(&self.text(arguments)?)
    }

    /// Renders the chart as [`Helm::template`] does, and returns the text.
    ///
    /// # Errors
    /// When Helm refuses the values.
    pub fn text(&self, arguments: &[&str]) -> Result<String> {
        self.text_of(RELEASE, &Value::Null, arguments)
    }

    /// Renders the chart as [`Helm::text`] does, for a release with another name and with these values, which further
    /// arguments can change.
    ///
    /// # Errors
    /// When Helm refuses the values.
    pub fn text_of(&self, release: &str, values: &Value, arguments: &[&str]) -> Result<String> {
        let mut command = self.command(&["template", release, "--namespace", NAMESPACE, "--values", "-"]);
        // Whatever cluster the user has is none of ours.
        let command = command.args(arguments).env("KUBECONFIG", "/dev/null");
        // Helm is done before it would have to collect garbage, and runs beside others on all cores.
        let command = command.env("GOGC", "off").env("GOMAXPROCS", "1");
        output(command, &values.to_string())
    }
}

/// Runs a program with this input, and returns what it writes; what it complains of is the error.
pub(crate) fn output(command: &mut Command, input: &str) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("cannot start {program}"))?;
    if let Some(mut stdin) = child.stdin.take() {
        // One that ends without reading all of it says why.
        drop(stdin.write_all(input.as_bytes()));
    }
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!("{}", String::from_utf8_lossy(&output.stderr).trim_end());
    }
    String::from_utf8(output.stdout).with_context(|| format!("{program} did not write UTF-8"))
}

/// Installs Helm by micromamba or by Go, whichever there is.
fn installed() -> Result<PathBuf> {
    let folder = paths::cache()?.join("helm").join(VERSION);
    let program = folder.join("bin/helm");
    // Steps that run side by side install it once.
    fs::create_dir_all(paths::cache()?)?;
    let lock = fs::File::create(paths::cache()?.join("helm.lock")).context("cannot create the lock file for Helm")?;
    lock.lock().context("cannot wait for another installation of Helm")?;
    if program.is_file() {
        return Ok(program);
    }
    println!("installing helm {VERSION}");
    let package = format!("kubernetes-helm={VERSION}");
    let mut mamba = Command::new("micromamba");
    mamba.args(["create", "--yes", "--channel", "conda-forge", "--prefix"]).arg(&folder).arg(package);
    if shell::which("micromamba").is_some() && shell::quiet(&mut mamba).is_ok() {
        return Ok(program);
    }
    if shell::which("go").is_none() {
        bail!("please install helm 3.14 or later, or Go, with which this task installs it");
    }
    let mut go = Command::new("go");
    go.args(["install", &format!("helm.sh/helm/v4/cmd/helm@v{VERSION}")]).env("GOBIN", folder.join("bin"));
    shell::quiet(&mut go).context("cannot install helm")?;
    Ok(program)
}
