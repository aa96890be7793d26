//! Installs conda-forge's build of RocksDB, which takes seconds instead of a quarter of an hour.
//!
//! That build has no hardware CRC32C, which doubles the CPU time of a write. So programs load it through a small library
//! with that one file, whose functions take precedence. They are linked with a stub that has RocksDB's C functions and
//! the absolute path of the small library as its name. So they need no further flags, and run only on this machine.
//!
//! Do not link the package's archive instead: GNU ld 2.40 silently turns some `push` instructions of its objects into calls.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::pieces;
use crate::shell;

/// The file name of the stub.
const LIBRARY: &str = "librocksdb.so";
/// The file name of the library with the checksum.
const LOADER: &str = "librocksdb-crc32c.so";
/// The programs that can install conda packages, in order of preference.
const TOOLS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// After this time, a download that hangs gives way to the build from source.
const DOWNLOAD_LIMIT: &str = "10m";

/// A package of conda-forge for linux-64.
struct Package {
    name: &'static str,
    version: &'static str,
    build: &'static str,
    sha256: &'static str,
}

/// RocksDB in the version of `pieces::KNOWN`, and the libraries that it calls.
const PACKAGES: [Package; 7] = [
    Package {
        name: "rocksdb",
        version: "11.8.1",
        build: "h5280e37_1_default",
        sha256: "00c1c04f682a110b5be390e407f855a08104dc24645c69c52114fdcd6ee58489",
    },
    Package {
        name: "gflags",
        version: "2.3.1",
        build: "h54a6638_0",
        sha256: "f7026323ac769ef432c747a6c22abd39c583d0d4f6985a7100fb371e2167f214",
    },
    Package {
        name: "libstdcxx",
        version: "16.2.0",
        build: "h934c35e_7",
        sha256: "fa7018298629fc429971fffd6ecba3d27a7b02e4e890d6a93ea01ffebe8cb745",
    },
    Package {
        name: "libzlib",
        version: "1.3.2",
        build: "h25fd6f3_3",
        sha256: "eb8a0db0aa570124f7d2a93d7c7f596e3390df5e047818d873baad32985fc736",
    },
    Package {
        name: "lz4-c",
        version: "1.10.0",
        build: "hee9eb32_2",
        sha256: "b8c0e930183e6b7f83cd35ace102f2b8c2f0faae41dc05255dc72f247dfc556a",
    },
    Package {
        name: "snappy",
        version: "1.2.2",
        build: "h34e00bb_2",
        sha256: "8635d10c7f127808b09c0c8e77b21a255829e0934e49326548c949f7e0551f09",
    },
    Package {
        name: "zstd",
        version: "1.5.7",
        build: "hb78ec9c_7",
        sha256: "47d682b9f6d6ec9eb1a6e6c3e75ea6273e899e78fb7fc59f81d39745009fbc60",
    },
];

/// A program that exits with 0 if RocksDB can be loaded, and its calls reach the fast checksum.
const PROBE: &str = r#"#include <dlfcn.h>
#include <string.h>
#include "rocksdb/c.h"
int main() {
    Dl_info found;
    void *extend = dlsym(RTLD_DEFAULT, "_ZN7rocksdb6crc32c6ExtendEjPKcm");
    return rocksdb_options_create() && dladdr(extend, &found) && strstr(found.dli_fname, "-crc32c.so") ? 0 : 1;
}
"#;

/// Returns the conda tool on `PATH`, if the packages fit this machine and this version of librocksdb-sys.
pub(super) fn tool(version: &str) -> Option<PathBuf> {
    if !pieces::is_known(version) {
        return None;
    }
    TOOLS.into_iter().find_map(shell::which)
}

/// Returns whether `folder` has the libraries that a program is linked with, and those that it loads.
pub(super) fn is_installed(folder: &Path) -> bool {
    [LIBRARY, LOADER, "conda/lib/librocksdb.so"].iter().all(|file| folder.join(file).is_file())
}

/// Installs the packages below `folder`, and makes [`LIBRARY`] in it. `work` is for intermediate files.
///
/// # Errors
/// When a package is unavailable or has another hash, or the library does not work here. `folder` is then removed.
pub(super) fn build(root: &Path, tool: &Path, folder: &Path, work: &Path) -> Result<()> {
    let prefix = folder.join("conda");
    let result = install(tool, &prefix).and_then(|()| link(root, &prefix.join("lib"), folder, work));
    if result.is_err() && folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    result
}

fn install(tool: &Path, prefix: &Path) -> Result<()> {
    if prefix.exists() {
        fs::remove_dir_all(prefix).with_context(|| format!("cannot remove {}", prefix.display()))?;
    }
    let mut create = Command::new("timeout");
    create.arg(DOWNLOAD_LIMIT).arg(tool);
    create.args(["create", "--yes", "--no-deps", "--override-channels", "--channel", "conda-forge", "--prefix"]);
    create.arg(prefix);
    create.args(PACKAGES.iter().map(|package| format!("{}={}={}", package.name, package.version, package.build)));
    shell::quiet(&mut create)?;
    PACKAGES.iter().try_for_each(|package| check_hash(prefix, package))
}

/// Compares the pinned hash with the one against which the tool has verified its download.
fn check_hash(prefix: &Path, package: &Package) -> Result<()> {
    #[derive(Deserialize)]
    struct Record {
        sha256: String,
    }
    let Package { name, version, build, sha256 } = package;
    let file = prefix.join(format!("conda-meta/{name}-{version}-{build}.json"));
    let text = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let record: Record = serde_json::from_slice(&text).with_context(|| format!("{} has no hash", file.display()))?;
    ensure!(record.sha256 == *sha256, "the package {name} has the SHA-256 {} instead of {sha256}", record.sha256);
    Ok(())
}

fn link(root: &Path, libraries: &Path, folder: &Path, work: &Path) -> Result<()> {
    let sources = pieces::Sources::find(root, env::consts::ARCH)?;
    let rocksdb = libraries.join("librocksdb.so");
    let loader = folder.join(LOADER);
    let mut compiler = sources.compiler();
    compiler.args(["-shared", "rocksdb/util/crc32c.cc", "-Wl,--no-as-needed"]).arg(&rocksdb).arg("-o").arg(&loader);
    shell::quiet(compiler.args(["-Xlinker", "-rpath", "-Xlinker"]).arg(libraries))?;

    let symbols = shell::capture(Command::new("nm").args(["--dynamic", "--defined-only"]).arg(&rocksdb))?;
    let stub = work.join(LIBRARY);
    let mut compiler = sources.compiler();
    compiler.arg("-shared").arg(write(work, "stub.cc", &stub_source(&symbols))?).arg("-o").arg(&stub);
    shell::quiet(compiler.args(["-Xlinker", "-soname", "-Xlinker"]).arg(&loader))?;

    let probe = work.join("probe");
    shell::quiet(sources.compiler().arg(write(work, "probe.cc", PROBE)?).arg(&stub).args(["-ldl", "-o"]).arg(&probe))?;
    shell::quiet(&mut Command::new(&probe))?;
    // Other builds take this file for proof that the library works.
    let library = folder.join(LIBRARY);
    fs::rename(&stub, &library).with_context(|| format!("cannot write {}", library.display()))
}

/// Defines the C functions in the output of `nm`, without bodies.
fn stub_source(symbols: &str) -> String {
    let names = symbols.lines().filter_map(|line| Some(line.split_once(" T ")?.1));
    names.filter(|name| name.starts_with("rocksdb_")).map(|name| format!("extern \"C\" void {name}() {{}}\n")).collect()
}

fn write(folder: &Path, name: &str, text: &str) -> Result<PathBuf> {
    let file = folder.join(name);
    fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_package_has_the_version_of_the_bindings() {
        let (_, version) = pieces::KNOWN.split_once('+').unwrap();
        assert_eq!((PACKAGES[0].name, PACKAGES[0].version), ("rocksdb", version));
    }

    #[test]
    fn a_package_with_another_hash_is_refused() {
        let prefix = tempfile::tempdir().unwrap();
        let package = Package { name: "a", version: "1", build: "b", sha256: "00" };
        assert!(check_hash(prefix.path(), &package).is_err(), "it is not installed");
        let record = prefix.path().join("conda-meta/a-1-b.json");
        fs::create_dir(record.parent().unwrap()).unwrap();
        fs::write(&record, r#"{"sha256": "01"}"#).unwrap();
        let error = check_hash(prefix.path(), &package).unwrap_err().to_string();
        assert_eq!(error, "the package a has the SHA-256 01 instead of 00");
        fs::write(&record, r#"{"sha256": "00"}"#).unwrap();
        check_hash(prefix.path(), &package).unwrap();
    }
}
