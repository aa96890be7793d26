//! Builds RocksDB in about twenty pieces. Each piece includes some files that are neighbours in the list of sources, so
//! that the headers, which are most of the work, are compiled twenty times instead of 343.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::{LIBRARY, progress::Progress};
use crate::{cargo, install, shell};

/// The version of librocksdb-sys whose build script the flags below follow. When `Cargo.lock` names another one,
/// compare the two scripts, change the flags, and then this; until then cargo builds the library.
pub(super) const KNOWN: &str = "0.19.0+11.8.1";
/// The amount of source text at which a piece is full. Unit: bytes.
const PIECE_BYTES: u64 = 400_000;
/// The memory that a compiler needs for one piece. Unit: bytes.
const COMPILER_BYTES: u64 = 1_300_000_000;
/// The pause between two looks at the compilers' progress.
const POLL: Duration = Duration::from_millis(200);
/// The source file that is left out, since the crate has one of its own in place of this generated one.
const REPLACED: &str = "util/build_version.cc";

/// The arguments that the build script gives to the compiler, for the features that this workspace enables.
const FLAGS: [&str; 23] = [
    "-O2",
    "-w",
    "-std=c++20",
    "-fPIC",
    "-ffunction-sections",
    "-fdata-sections",
    "-include",
    "cstdint",
    "-DLZ4=1",
    "-DNDEBUG=1",
    "-DHAVE_ALIGNED_NEW",
    "-DHAVE_UINT128_EXTENSION",
    "-DOS_LINUX",
    "-DROCKSDB_PLATFORM_POSIX",
    "-DROCKSDB_LIB_IO_POSIX",
    "-DROCKSDB_SCHED_GETCPU_PRESENT",
    "-DROCKSDB_AUXV_GETAUXVAL_PRESENT",
    "-DROCKSDB_FALLOCATE_PRESENT",
    "-DROCKSDB_RANGESYNC_PRESENT",
    "-DROCKSDB_JEMALLOC=1",
    "-DJEMALLOC_NO_DEMANGLE=1",
    "-Irocksdb/include",
    "-Irocksdb",
];

/// The arguments for a processor: for this one as `.cargo/config.toml` names it, for others what all servers have.
fn processor(arch: &str) -> Option<&'static [&'static str]> {
    match arch {
        "x86_64" => Some(&["-m64", "-march=x86-64-v2", "-msse4.2", "-mpclmul"]),
        // RocksDB asks the processor before it uses what not all have.
        "aarch64" => Some(&["-march=armv8-a+crc+aes+crypto"]),
        _ => None,
    }
}

/// A source file that includes others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Piece {
    text: String,
    bytes: u64,
}

/// Returns whether [`FLAGS`] are right for this version of librocksdb-sys on this machine.
pub(super) fn is_known(version: &str) -> bool {
    cfg!(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64")) && version == KNOWN
}

/// Builds the library in `work`; returns its path. Objects that an interrupted build has left there are used.
///
/// # Errors
/// When the library cannot be built in pieces on this machine.
pub(super) fn build(root: &Path, version: &str, work: &Path, arch: &str) -> Result<PathBuf> {
    ensure!(is_known(version), "the flags for version {version} on this system are not known");
    let sources = Sources::find(root, arch)?;
    let pieces = sources.pieces()?;
    let jobs = jobs(thread::available_parallelism().map_or(1, usize::from), memory_available());
    println!("compiling RocksDB, once on this machine: {} pieces, {jobs} at a time", pieces.len());
    let objects = compile(&sources, &pieces, work, jobs)?;
    let library = work.join(LIBRARY);
    // An archive is added to, and may be there from an earlier attempt.
    fs::remove_file(&library).ok();
    shell::quiet(Command::new(tool("ar", arch)).arg("crs").arg(&library).args(objects))?;
    Ok(library)
}

/// The name of a GNU tool that works for a processor.
fn tool(name: &str, arch: &str) -> String {
    if arch == env::consts::ARCH { name.to_owned() } else { format!("{arch}-linux-gnu-{name}") }
}

/// The folders in which cargo has unpacked the crates with the sources.
pub(super) struct Sources {
    rocksdb: PathBuf,
    lz4: PathBuf,
    /// The arguments for the processor.
    flags: &'static [&'static str],
    arch: String,
}

impl Sources {
    /// Finds the folders; cargo downloads crates that are not there yet.
    pub(super) fn find(root: &Path, arch: &str) -> Result<Self> {
        let flags = processor(arch).with_context(|| format!("the flags for {arch} are not known"))?;
        if !Path::new("/usr/include/jemalloc/jemalloc.h").exists() {
            install::install(&["libjemalloc-dev"])?;
        }
        let mut command = cargo::command(root, &["metadata", "--locked", "--format-version", "1"])?;
        let metadata: Value = serde_json::from_str(&shell::capture(&mut command)?)?;
        let folder = |name: &str| {
            let package = metadata["packages"].as_array().into_iter().flatten().find(|package| package["name"] == name);
            let manifest = package.and_then(|package| package["manifest_path"].as_str()).map(Path::new);
            manifest.and_then(Path::parent).map(Path::to_owned).with_context(|| format!("cargo does not know {name}"))
        };
        Ok(Sources { rocksdb: folder("librocksdb-sys")?, lz4: folder("lz4-sys")?, flags, arch: arch.to_owned() })
    }

    fn pieces(&self) -> Result<Vec<Piece>> {
        let list = self.rocksdb.join("rocksdb_lib_sources.txt");
        let list = fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
        let mut files = Vec::new();
        for file in list.split_whitespace().filter(|file| *file != REPLACED) {
            let path = self.rocksdb.join("rocksdb").join(file);
            let bytes = fs::metadata(&path).with_context(|| format!("cannot read {}", path.display()))?.len();
            files.push((file, bytes));
        }
        let mut pieces = cut(&files);
        pieces.push(Piece { text: "#include \"build_version.cc\"\n".to_owned(), bytes: 1 });
        // What was compiled otherwise is not taken for this.
        pieces
            .iter_mut()
            .for_each(|piece| piece.text.insert_str(0, &format!("// {} {}\n", FLAGS.join(" "), self.flags.join(" "))));
        Ok(pieces)
    }

    /// The compiler's command line, without the file to compile.
    pub(super) fn compiler(&self) -> Command {
        let named = env::var_os("CXX").filter(|_| self.arch == env::consts::ARCH);
        let there = || if shell::which("g++").is_some() { tool("g++", &self.arch) } else { "c++".to_owned() };
        let mut compiler = Command::new(named.unwrap_or_else(|| there().into()));
        compiler.current_dir(&self.rocksdb).args(FLAGS).args(self.flags);
        compiler.arg("-I.").arg("-I").arg(self.lz4.join("liblz4").join("lib"));
        // The headers of jemalloc are the same for all processors, and are there for this one only.
        compiler.args(["-idirafter", "/usr/include"]);
        compiler
    }
}

/// Cuts the list of files, each with its size, into pieces of neighbours.
fn cut(files: &[(&str, u64)]) -> Vec<Piece> {
    let mut pieces = vec![Piece::default()];
    for (file, bytes) in files {
        if pieces.last().is_some_and(|piece| piece.bytes > PIECE_BYTES) {
            pieces.push(Piece::default());
        }
        if let Some(piece) = pieces.last_mut() {
            piece.text.push_str(&format!("#include \"{file}\"\n"));
            piece.bytes += bytes;
        }
    }
    pieces
}

/// Compiles the pieces that have no object yet, the largest first; returns the paths of all objects.
fn compile(sources: &Sources, pieces: &[Piece], work: &Path, jobs: usize) -> Result<Vec<PathBuf>> {
    let object = |number: usize| work.join(format!("piece{number:02}.o"));
    let mut todo: Vec<usize> =
        (0..pieces.len()).filter(|number| !is_compiled(&pieces[*number], &object(*number))).collect();
    todo.sort_by_key(|number| pieces[*number].bytes);
    let total = pieces.iter().map(|piece| piece.bytes).sum();
    let done = AtomicU64::new(total - todo.iter().map(|number| pieces[*number].bytes).sum::<u64>());
    let (todo, failed, mut progress) = (Mutex::new(todo), Mutex::new(None), Progress::new(total));
    let take = || todo.lock().ok().and_then(|mut todo| todo.pop());
    let worker = || {
        while let Some(number) = take() {
            match compile_one(sources, &pieces[number], &object(number)) {
                Ok(()) => {
                    done.fetch_add(pieces[number].bytes, Ordering::Relaxed);
                }
                Err(why) => {
                    // The others end with what they are at.
                    todo.lock().map(|mut todo| todo.clear()).ok();
                    failed.lock().map(|mut failed| *failed = Some(why)).ok();
                }
            }
        }
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(worker)).collect();
        while workers.iter().any(|worker| !worker.is_finished()) {
            progress.tell(done.load(Ordering::Relaxed));
            thread::sleep(POLL);
        }
    });
    match failed.into_inner() {
        Ok(None) => Ok((0..pieces.len()).map(object).collect()),
        Ok(Some(why)) => Err(why),
        Err(_) => bail!("a thread panicked"),
    }
}

/// Whether an earlier build has compiled the same piece.
fn is_compiled(piece: &Piece, object: &Path) -> bool {
    object.is_file() && fs::read_to_string(object.with_extension("cc")).is_ok_and(|text| text == piece.text)
}

fn compile_one(sources: &Sources, piece: &Piece, object: &Path) -> Result<()> {
    let source = object.with_extension("cc");
    fs::remove_file(object).ok();
    fs::write(&source, &piece.text).with_context(|| format!("cannot write {}", source.display()))?;
    // A compiler that outlived an interrupted build may still be writing its own.
    let partial = object.with_extension(format!("{}.partial", std::process::id()));
    shell::quiet(sources.compiler().arg("-c").arg(&source).arg("-o").arg(&partial))?;
    fs::rename(&partial, object).with_context(|| format!("cannot write {}", object.display()))
}

/// How many compilers may run at a time: one for each core, as far as the memory goes.
fn jobs(cores: usize, memory: Option<u64>) -> usize {
    let fit = memory.map_or(cores, |bytes| usize::try_from(bytes / COMPILER_BYTES).unwrap_or(usize::MAX));
    cores.min(fit).max(1)
}

/// The memory that the machine can give to new programs. Unit: bytes.
fn memory_available() -> Option<u64> {
    let told = fs::read_to_string("/proc/meminfo").ok()?;
    let (_, rest) = told.split_once("MemAvailable:")?;
    rest.split_whitespace().next()?.parse::<u64>().ok().map(|kib| kib * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::paths;

    #[test]
    fn neighbours_are_compiled_together_and_nothing_is_left_out() {
        let files = [("a.cc", PIECE_BYTES), ("b.cc", 1), ("c.cc", 2), ("d.cc", 3 * PIECE_BYTES), ("e.cc", 4)];
        let texts: Vec<String> = cut(&files).into_iter().map(|piece| piece.text).collect();
        let first = "#include \"a.cc\"\n#include \"b.cc\"\n";
        assert_eq!(texts, [first, "#include \"c.cc\"\n#include \"d.cc\"\n", "#include \"e.cc\"\n"]);
    }

    #[test]
    fn the_flags_are_those_of_the_version_that_is_locked() {
        let version = super::super::version(&paths::root().unwrap()).unwrap();
        assert_eq!(version, KNOWN, "compare the build scripts of the two versions: see KNOWN");
    }

    #[test]
    fn compilers_fit_into_the_memory() {
        assert_eq!(jobs(8, Some(3 * COMPILER_BYTES)), 3);
        assert_eq!(jobs(2, Some(64 * COMPILER_BYTES)), 2);
        assert_eq!(jobs(4, Some(0)), 1);
        assert_eq!(jobs(4, None), 4);
    }

    #[test]
    fn an_object_counts_when_it_was_made_of_the_same_text() {
        let folder = tempfile::tempdir().unwrap();
        let object = folder.path().join("piece00.o");
        let piece = Piece { text: "int a;".to_owned(), bytes: 6 };
        fs::write(object.with_extension("cc"), &piece.text).unwrap();
        assert!(!is_compiled(&piece, &object), "the build was interrupted");
        fs::write(&object, "").unwrap();
        assert!(is_compiled(&piece, &object));
        assert!(!is_compiled(&Piece { text: "int b;".to_owned(), bytes: 6 }, &object));
    }
}
