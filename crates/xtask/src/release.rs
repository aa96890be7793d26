//! `cargo xtask release`: makes all files that a release publishes, from one build. It uploads nothing.

mod busybox;
mod materials;
mod notes;

use std::{
    env::consts::ARCH,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use self::busybox::BusyBox;
use crate::{
    cargo, conformance, git,
    image::{self, Optimisation},
    paths,
    pgo::PgoArgs,
    python, shell, shipped, tools,
};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Makes the wheel and the source archive of the Python package.
const PYTHON_BUILD: &str = "build==1.6.1";
const CHECKSUMS: &str = "SHA256SUMS";

/// What to make.
#[derive(Clone, Debug, clap::Args)]
pub struct ReleaseArgs {
    /// Fails unless this is the tag of the workspace's version: v1.2.3
    #[arg(long)]
    tag: Option<String>,
    #[command(flatten)]
    pgo: PgoArgs,
}

/// Writes the files of a release to `target/publish`.
///
/// # Errors
/// When the tag is not the version's, the checkout has uncommitted changes, a file cannot be made, or the broker
/// fails a test.
pub fn run(args: &ReleaseArgs) -> Result<()> {
    let root = paths::root()?;
    if let Some(tag) = &args.tag {
        ensure!(*tag == format!("v{VERSION}"), "the tag is {tag}, but the version in Cargo.toml needs v{VERSION}");
    }
    let changed = git::changed_paths(&root, "HEAD")?;
    ensure!(changed.is_empty(), "a release is made from a commit; these files differ from it: {}", changed.join(", "));
    let folder = root.join("target/publish");
    let binary = write(&root, &folder, args.pgo.optimisation())?;
    // The release gate has tested a build with less optimisation.
    cargo::build(&root, &[conformance::PROGRAM])?;
    conformance::of_shipped(&root, &binary)
        .context("the broker of this release fails tests; publish none of its files")?;
    println!("\n{} has:\n{}", folder.display(), file_names(&folder)?.join("\n"));
    Ok(())
}

/// Makes the files of a release from the checkout as it is, with little optimisation, and checks that they are complete.
///
/// # Errors
/// When a file cannot be made or is missing.
pub fn check(root: &Path) -> Result<()> {
    let folder = root.join("target/publish-test");
    write(root, &folder, Optimisation::Light)?;
    let verified = shell::capture(Command::new("sha256sum").args(["--check", CHECKSUMS]).current_dir(&folder))?;
    for start in [
        format!("quorate-{VERSION}-{ARCH}.tar.zst:"),
        format!("quorate-{VERSION}-{ARCH}.debug.tar.gz:"),
        format!("quorate_{VERSION}-1_"),
        format!("quorate-{VERSION}-1.{ARCH}.rpm:"),
        format!("quorate-{VERSION}-{ARCH}.tar:"),
        format!("quorate-{VERSION}-compat-{ARCH}.tar:"),
        format!("quorate-{VERSION}.tgz:"),
        format!("quorate_sender-{VERSION}-py3-none-any.whl:"),
        format!("quorate_sender-{VERSION}.tar.gz:"),
        format!("quorate-{VERSION}-{ARCH}.cdx.json:"),
        format!("{}:", busybox::SOURCE),
        format!("{}:", notes::FILE),
    ] {
        ensure!(verified.lines().any(|line| line.starts_with(&start)), "no checksum for {start}\n{verified}");
    }
    println!("ok - a release has all its files, and their checksums match");
    Ok(())
}

/// Replaces `folder`, and returns the path of the broker. The build comes last, so that a missing tool does not waste it.
fn write(root: &Path, folder: &Path, optimisation: Optimisation) -> Result<PathBuf> {
    make_empty(folder)?;
    let busybox = BusyBox::find()?;
    busybox.write_source(folder)?;
    let changelog = fs::read_to_string(root.join(notes::SOURCE))?;
    fs::write(folder.join(notes::FILE), notes::of(VERSION, &changelog)?)?;
    let materials = serde_json::to_string_pretty(&materials::list(root, &busybox)?)?;
    fs::write(folder.join(format!("quorate-{VERSION}-{ARCH}.cdx.json")), materials + "\n")?;

    let mut helm = Command::new(tools::HELM.program()?);
    shell::quiet(helm.arg("package").arg(root.join("helm/quorate")).arg("--destination").arg(folder))?;
    let mut build = Command::new(python::environment(&paths::cache()?.join("python-build"), &[PYTHON_BUILD])?);
    shell::quiet(build.args(["-m", "build", "--outdir"]).arg(folder).arg(root.join("clients/python")))?;

    let cargo_deb = tools::DEB.program(root)?;
    let binary = image::static_binary(root, ARCH, optimisation)?;
    shipped::check_version(&binary)?;
    shell::run(
        image::packaging(root, "package", &binary, folder)?.args(["--arch", ARCH, "--cargo-deb"]).arg(cargo_deb),
    )?;
    image::write_both(root, &binary, folder)?;
    // Debuggers look for the symbols under this file's own name, which an archive keeps.
    pack(&folder.join(format!("quorate-{VERSION}-{ARCH}.debug.tar.gz")), &image::symbols(&binary))?;

    let checksums = shell::capture(Command::new("sha256sum").args(file_names(folder)?).current_dir(folder))?;
    fs::write(folder.join(CHECKSUMS), checksums).context("cannot write the checksums")?;
    Ok(binary)
}

/// Writes a tar archive of one file or folder, compressed as the archive's name says.
fn pack(archive: &Path, path: &Path) -> Result<()> {
    let (parent, name) = path.parent().zip(path.file_name()).context("cannot archive the root")?;
    shell::quiet(
        Command::new("tar")
            .args(["--owner=0", "--group=0", "-caf"])
            .arg(archive)
            .arg("-C")
            .args([parent.as_os_str(), name]),
    )
}

fn make_empty(folder: &Path) -> Result<PathBuf> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    Ok(folder.to_owned())
}

fn file_names(folder: &Path) -> Result<Vec<String>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}
