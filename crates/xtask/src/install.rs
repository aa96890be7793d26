//! Installs what a bare machine lacks for the build: libclang for RocksDB's bindings, make and a C++ compiler.
//!
//! Only Debian and its relatives are changed, with `apt-get`; elsewhere the task says what to install.

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::{paths, shell};

/// The folders in which some systems keep libclang.
const LIBCLANG_FOLDERS: [&str; 9] = [
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/lib",
    "/usr/lib/x86_64-linux-gnu",
    "/usr/lib/aarch64-linux-gnu",
    "/opt/homebrew/opt/llvm/lib",
    "/usr/local/opt/llvm/lib",
    "/Library/Developer/CommandLineTools/usr/lib",
    "/Applications/Xcode.app/Contents/Developer/Toolchains/XcodeDefault.xctoolchain/usr/lib",
];

/// A C library of Debian that saves compiling a crate's own copy. What is shipped does not use it.
pub(crate) struct SystemLibrary {
    package: &'static str,
    /// A file of the package, relative to the machine's folder of libraries.
    file: &'static str,
}

/// The allocator. Its package also has the headers that RocksDB needs.
pub(crate) const JEMALLOC: SystemLibrary = SystemLibrary { package: "libjemalloc-dev", file: "libjemalloc_pic.a" };
/// The compression of backups.
pub(crate) const ZSTD: SystemLibrary = SystemLibrary { package: "libzstd-dev", file: "pkgconfig/libzstd.pc" };

impl SystemLibrary {
    /// Returns the path of its file, if it is installed.
    pub(crate) fn find(&self) -> Option<PathBuf> {
        let file = Path::new(&format!("/usr/lib/{}-linux-gnu", env::consts::ARCH)).join(self.file);
        file.is_file().then_some(file)
    }
}

/// Installs the packages of [`missing_build_tools`].
///
/// # Errors
/// When something is missing and cannot be installed here.
pub fn build_tools() -> Result<()> {
    install(&missing_build_tools())
}

/// Returns the Debian packages that a build lacks. Optional ones count only where installing them needs no password.
pub fn missing_build_tools() -> Vec<&'static str> {
    let mut packages = Vec::new();
    if !libclang_is_there() {
        packages.push("libclang-dev");
    }
    if shell::which("make").is_none() {
        packages.push("make");
    }
    if env::var_os("CXX").is_none() && shell::which("c++").is_none() && shell::which("g++").is_none() {
        packages.push("g++");
    }
    // A user who is asked for a password anyway gets them too.
    if is_debian() && (is_root() || !packages.is_empty()) {
        let missing = [JEMALLOC, ZSTD].into_iter().filter(|library| library.find().is_none());
        packages.extend(missing.map(|library| library.package));
    }
    packages
}

pub(crate) fn is_debian() -> bool {
    Path::new("/etc/debian_version").exists() && shell::which("apt-get").is_some()
}

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Installs Debian packages. On other systems, or without the rights, it fails and says what to install.
///
/// # Errors
/// When the packages cannot be installed.
pub fn install(packages: &[&str]) -> Result<()> {
    install_with(&[], packages)
}

fn install_with(options: &[&str], packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let names = packages.join(" ");
    let root = is_root();
    if !is_debian() || !(root || shell::which("sudo").is_some()) {
        bail!("please install (names as in Debian): {names}");
    }
    println!("installing {names}");
    let _lock = lock_apt()?;
    let apt = |args: &[&str]| {
        let mut command = if root { Command::new("apt-get") } else { Command::new("sudo") };
        if !root {
            command.arg("apt-get");
        }
        command.args(args).env("DEBIAN_FRONTEND", "noninteractive");
        command
    };
    // A new machine often runs its unattended upgrades just now.
    let install = [&["install", "-y", "-o", "DPkg::Lock::Timeout=600"], options, packages].concat();
    if shell::quiet(&mut apt(&install)).is_err() {
        // The package lists of a fresh machine or image are empty or old.
        shell::quiet(&mut apt(&["update"]))?;
        shell::quiet(&mut apt(&install)).with_context(|| format!("cannot install {names}"))?;
    }
    Ok(())
}

/// Unpacks a Debian package into the cache and returns the folder. Installing a server's package would start it. Of
/// `optional`, the packages that this distribution has are unpacked too.
///
/// # Errors
/// When the package cannot be downloaded.
pub fn unpack(package: &str, optional: &[&str]) -> Result<PathBuf> {
    let folder = paths::cache()?.join("debian").join(package);
    let _lock = lock_apt()?;
    if folder.is_dir() {
        return Ok(folder);
    }
    let (downloads, unfinished) = (folder.with_extension("downloads"), folder.with_extension("new"));
    fs::create_dir_all(&downloads).with_context(|| format!("cannot make {}", downloads.display()))?;
    let download = |name: &str| shell::quiet(Command::new("apt-get").args(["download", name]).current_dir(&downloads));
    if download(package).is_err() {
        // The package lists of a fresh machine or image are empty or old.
        shell::quiet(Command::new("apt-get").arg("update"))?;
        download(package)?;
    }
    for name in optional {
        download(name).ok();
    }
    for file in entries(&downloads) {
        shell::quiet(Command::new("dpkg").arg("-x").arg(file).arg(&unfinished))?;
    }
    fs::rename(&unfinished, &folder).with_context(|| format!("cannot make {}", folder.display()))?;
    fs::remove_dir_all(&downloads).with_context(|| format!("cannot remove {}", downloads.display()))?;
    Ok(folder)
}

/// Does the same as [`unpack`], and installs the shared libraries that the package depends on.
pub(crate) fn unpack_with_libraries(package: &str) -> Result<PathBuf> {
    let folder = unpack(package, &[])?;
    let listing = shell::capture(Command::new("apt-cache").args(["depends", package]).env("LC_ALL", "C"))?;
    let dependencies = listing.lines().filter_map(|line| line.trim().strip_prefix("Depends: "));
    ensure(&dependencies.filter(|name| name.starts_with("lib")).collect::<Vec<_>>())?;
    Ok(folder)
}

/// Installs those of the Debian packages that are missing. What they recommend is left out, since it can change the
/// machine: QEMU would register itself with the kernel.
pub(crate) fn ensure(packages: &[&str]) -> Result<()> {
    let missing: Vec<_> = packages.iter().copied().filter(|name| !is_installed(name)).collect();
    install_with(&["--no-install-recommends"], &missing)
}

fn is_installed(package: &str) -> bool {
    let query = Command::new("dpkg-query").args(["--show", "--showformat=${db:Status-Status}", package]).output();
    query.is_ok_and(|output| output.stdout.starts_with(b"installed"))
}

/// Waits for the other users of apt-get, which fails while another runs. Steps that run side by side install packages.
fn lock_apt() -> Result<File> {
    let cache = paths::cache()?;
    fs::create_dir_all(&cache).with_context(|| format!("cannot make {}", cache.display()))?;
    let lock = File::create(cache.join("apt.lock")).context("cannot create the lock file for apt-get")?;
    lock.lock().context("cannot wait for another apt-get")?;
    Ok(lock)
}

fn libclang_is_there() -> bool {
    if env::var_os("LIBCLANG_PATH").is_some() {
        return true;
    }
    let mut folders: Vec<PathBuf> = LIBCLANG_FOLDERS.iter().map(PathBuf::from).collect();
    for version in entries(Path::new("/usr/lib")).into_iter().filter(|path| name(path).starts_with("llvm")) {
        folders.push(version.join("lib"));
    }
    folders.iter().flat_map(|folder| entries(folder)).any(|file| is_libclang(&name(&file)))
}

/// Whether bindgen would load a file of that name. `libclang-cpp` is another library.
fn is_libclang(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("libclang") else { return false };
    let version = rest.strip_prefix('-').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let plain = rest.starts_with(".so") || rest.starts_with(".dylib");
    plain || (version && rest.contains(".so"))
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).map(|entries| entries.flatten().map(|entry| entry.path()).collect()).unwrap_or_default()
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clang_library_is_told_from_its_relatives() {
        for name in ["libclang.so", "libclang.so.14", "libclang-14.so.1", "libclang.dylib"] {
            assert!(is_libclang(name), "{name}");
        }
        for name in ["libclang-cpp.so.14", "libclangAST.a", "libclang.a", "libclang_rt.so"] {
            assert!(!is_libclang(name), "{name}");
        }
    }

    #[test]
    fn nothing_to_install_changes_nothing() {
        install(&[]).unwrap();
    }
}
