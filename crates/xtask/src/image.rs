//! `cargo xtask image`: a container image with a static binary. No container engine is needed; what the image has in it
//! is decided in `crates/packaging`.

use std::{
    env, fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail, ensure};

use crate::{
    cargo, install, paths,
    pgo::{self, PgoArgs, Rustflag},
    python, rocksdb, shell, tools,
};

/// The linker that makes a program static although crates ask for shared libraries: it gives the compiler all arguments
/// but that one.
const LINKER: &str = r#"#!/bin/sh
# A static program has no use for shared libraries, whatever crates ask for.
for argument do
  shift
  [ "$argument" = -Wl,-Bdynamic ] || set -- "$@" "$argument"
done
exec "${LINKED_BY:-cc}" "$@"
"#;

/// The Debian package with the shell of the image `-compat`.
pub(crate) const BUSYBOX: &str = "busybox-static";
/// The tests that run the images.
const TESTS: &str = "cluster-tests/containers";

/// How much a static broker is optimised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Optimisation {
    /// For the release gate.
    Light,
    /// With link-time optimisation.
    Full,
    /// Also with a profile of its own training.
    Guided,
}

/// What to make.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ImageArgs {
    /// The image's name, with the registry if it has one: registry.example.org/team/quorate
    #[arg(long, default_value = "quorate")]
    name: String,
    /// The processor, as in `uname -m`: x86_64 or aarch64
    #[arg(long, value_name = "PROCESSOR", default_value = env::consts::ARCH)]
    arch: String,
    /// Makes the variant that replaces RabbitMQ's image in tests: it has a shell, and lets guest in. Needs Debian
    #[arg(long)]
    compat: bool,
    /// Runs both images under podman, with Testcontainers and Compose. Needs Debian and root
    #[arg(long = "try", conflicts_with_all = ["name", "arch", "compat", "to"])]
    is_trial: bool,
    #[command(flatten)]
    pgo: PgoArgs,
    /// Where to write the image; by default target/image
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
}

/// Builds the static binary and makes the image of it.
///
/// # Errors
/// When the build fails, or the folder cannot be written to.
pub fn run(args: &ImageArgs) -> Result<()> {
    let root = paths::root()?;
    let folder = args.to.clone().unwrap_or_else(|| root.join("target/image"));
    ensure!(!args.compat || args.arch == env::consts::ARCH, "--compat needs a machine with the image's processor");
    let busybox = args.compat.then(|| install::unpack(BUSYBOX, &[])).transpose()?;
    let binary = static_binary(&root, &args.arch, args.pgo.optimisation())?;
    if args.is_trial {
        return try_out(&root, &binary);
    }
    let mut command = packaging(&root, "image", &binary, &folder)?;
    if let Some(busybox) = busybox {
        command.arg("--compat").arg(busybox);
    }
    shell::run(command.args(["--name", &args.name, "--arch", &args.arch]))
}

/// Writes the ordinary image and its variant, with a static binary for this machine's processor.
pub(crate) fn write_both(root: &Path, binary: &Path, folder: &Path) -> Result<()> {
    let mut command = packaging(root, "image", binary, folder)?;
    shell::run(command.args(["--arch", env::consts::ARCH]))?;
    shell::run(command.arg("--compat").arg(install::unpack(BUSYBOX, &[])?))
}

/// Makes both images of a static binary, and runs them under podman.
///
/// # Errors
/// When a tool cannot be installed, or a test fails.
pub fn try_out(root: &Path, binary: &Path) -> Result<()> {
    if !install::is_root() || !install::is_debian() {
        println!("skipped: the tests with containers need Debian and root");
        return Ok(());
    }
    let images = root.join("target/containers");
    write_both(root, binary, &images)?;
    install::ensure(&["aardvark-dns", "conmon", "crun", "iproute2", "iptables", "netavark"])?;
    // Installing it would enable its services.
    let podman = install::unpack_with_libraries("podman")?.join("usr/bin/podman");
    let compose = tools::COMPOSE.program()?;
    let requirements = fs::read_to_string(root.join(TESTS).join("requirements.txt"))?;
    let python = python::environment(&paths::cache()?.join("containers"), &requirements.lines().collect::<Vec<_>>())?;
    let mut tests = Command::new(python);
    tests.arg("-B").arg(root.join(TESTS));
    tests.arg("--podman").arg(podman).arg("--compose").arg(compose).arg("--images").arg(images);
    shell::run(tests.args(["--version", env!("CARGO_PKG_VERSION")]))
}

/// Returns the program in an unpacked `busybox-static`. Debian 13 has moved it below `usr`.
///
/// # Errors
/// When the folder has none.
pub fn busybox_in(package: &Path) -> Result<PathBuf> {
    let mut places = ["usr/bin/busybox", "bin/busybox"].into_iter().map(|path| package.join(path));
    places.find(|file| file.is_file()).with_context(|| format!("{} has no busybox", package.display()))
}

/// Builds the broker for a processor as a program that needs no library of the system it runs on; returns the path of a
/// copy without symbols. They are beside it in `quorate.debug`.
///
/// # Errors
/// When the build or the training fails, or this machine cannot build for that processor.
pub fn static_binary(root: &Path, arch: &str, optimisation: Optimisation) -> Result<PathBuf> {
    match optimisation {
        Optimisation::Light => build_static(root, arch, "dist-test", None),
        Optimisation::Full => build_static(root, arch, "dist", None),
        Optimisation::Guided => pgo::build(root, arch, |flag| build_static(root, arch, "dist", flag)),
    }
}

/// Does the build of [`static_binary`] once in a profile of cargo, with one more flag for all crates of the broker.
fn build_static(root: &Path, arch: &str, profile: &str, flag: Option<&Rustflag>) -> Result<PathBuf> {
    let is_foreign = arch != env::consts::ARCH;
    if is_foreign {
        install_compilers(arch)?;
    }
    rocksdb::compile(root, arch)?;
    let folder = root.join("target/static").join(if is_foreign { arch } else { "" });
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let linker = folder.join("linker.sh");
    fs::write(&linker, LINKER).with_context(|| format!("cannot write {}", linker.display()))?;
    fs::set_permissions(&linker, fs::Permissions::from_mode(0o755)).context("cannot make the linker executable")?;
    let linker = format!("linker={}", linker.display());
    let triple = format!("{arch}-unknown-linux-gnu");
    let mut args = vec!["rustc", "--profile", profile, "--locked", "--package", cargo::BROKER, "--bin", cargo::BROKER];
    // With a named target, cargo keeps the flag away from build scripts and macros.
    let names_target = is_foreign || flag.is_some();
    if names_target {
        args.extend(["--target", &triple]);
    }
    let mut build = cargo::command(root, &args)?;
    if let Some(flag) = flag {
        flag.add_to(&mut build, &triple);
    }
    build.args(["--", "-C", "target-feature=+crt-static", "-C", &linker, "-C", "linker-flavor=gcc"]);
    if is_foreign {
        rocksdb::link_compiled(root, &mut build, arch)?;
        build.env("LINKED_BY", format!("{arch}-linux-gnu-gcc"));
        let headers = format!("--sysroot=/usr/{arch}-linux-gnu -I/usr/{arch}-linux-gnu/include");
        build.env(format!("BINDGEN_EXTRA_CLANG_ARGS_{}", triple.replace('-', "_")), headers);
        // Some servers with ARM have pages of 64 KiB.
        build.env("JEMALLOC_SYS_WITH_LG_PAGE", "16");
    }
    shell::run(&mut build)?;
    // Cargo has put it where the next build puts one that is not static.
    let (built, binary) = (folder.join("built"), folder.join(cargo::BROKER));
    let made = paths::target()?.join(if names_target { &triple } else { "" }).join(profile).join(cargo::BROKER);
    fs::copy(&made, &built).with_context(|| format!("cannot copy {}", made.display()))?;
    if !is_static(&built)? {
        bail!("another build has replaced the static binary; try again");
    }
    let objcopy = if is_foreign { format!("{arch}-linux-gnu-objcopy") } else { "objcopy".to_owned() };
    split_symbols(&objcopy, &built, &binary)?;
    fs::remove_file(&built).context("cannot remove the binary with its symbols")?;
    Ok(binary)
}

/// Returns the file with the symbols of a binary from [`static_binary`].
pub(crate) fn symbols(binary: &Path) -> PathBuf {
    binary.with_extension("debug")
}

/// Writes `built` to `binary` without its symbols, and those to a file that debuggers and profilers find beside it.
fn split_symbols(objcopy: &str, built: &Path, binary: &Path) -> Result<()> {
    let symbols = symbols(binary);
    shell::quiet(Command::new(objcopy).arg("--only-keep-debug").arg(built).arg(&symbols))?;
    let mut strip = Command::new(objcopy);
    strip.args(["--strip-all", "--remove-section=.comment", "--add-gnu-debuglink"]).arg(symbols);
    shell::quiet(strip.arg(built).arg(binary))
}

/// Installs the compilers for another processor.
fn install_compilers(arch: &str) -> Result<()> {
    ensure!(arch == "aarch64", "only for x86_64 and aarch64, and for aarch64 on x86_64");
    if shell::which("aarch64-linux-gnu-g++").is_none() {
        install::install(&["g++-aarch64-linux-gnu"])?;
    }
    shell::quiet(Command::new("rustup").args(["target", "add", "aarch64-unknown-linux-gnu"]))
}

/// Prepares the program that makes an image or packages, for a binary of the checkout's commit.
///
/// # Errors
/// When the program cannot be built.
pub fn packaging(root: &Path, what: &str, binary: &Path, to: &Path) -> Result<Command> {
    cargo::build(root, &["packaging"])?;
    let mut command = Command::new(cargo::binary("packaging")?);
    command.current_dir(root).arg(what).arg("--binary").arg(binary).arg("--to").arg(to);
    // Sources from elsewhere than a clone have no commit.
    let told = shell::capture(Command::new("git").current_dir(root).args(["log", "-1", "--format=%H %ct"]));
    if let Ok((revision, epoch)) = told.as_deref().map(|told| told.trim().split_once(' ').unwrap_or_default()) {
        command.args(["--revision", revision, "--epoch", epoch]);
    }
    Ok(command)
}

/// Returns whether a program for Linux loads no shared libraries.
fn is_static(program: &Path) -> Result<bool> {
    let content = fs::read(program).with_context(|| format!("cannot read {}", program.display()))?;
    Ok(!names_a_loader(&content))
}

/// Whether a program for Linux names a dynamic loader, as those do that need shared libraries.
fn names_a_loader(program: &[u8]) -> bool {
    program.iter().take(4096).copied().collect::<Vec<_>>().windows(8).any(|part| part == b"/ld-linu")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_runs_without_its_symbols_which_are_kept_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let binary = folder.path().join("quorate");
        split_symbols("objcopy", &env::current_exe().unwrap(), &binary).unwrap();
        shell::quiet(Command::new(&binary).arg("--list")).unwrap();
        let names = |file: &Path| Command::new("nm").arg(file).output().unwrap().stdout;
        assert!(names(&binary).is_empty());
        assert!(String::from_utf8_lossy(&names(&folder.path().join("quorate.debug"))).contains("split_symbols"));
    }

    #[test]
    fn this_test_needs_a_loader_and_a_text_does_not() {
        assert!(names_a_loader(&fs::read(env::current_exe().unwrap()).unwrap()));
        assert!(!names_a_loader(b"#!/bin/sh"));
    }
}
