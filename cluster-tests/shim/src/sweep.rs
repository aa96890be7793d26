//! Counts the file operations below one folder, and fails the one with a given number. `cluster-tests/repairs` gives the orders.

use std::{
    ffi::{CStr, OsStr, c_char, c_int},
    fs,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::atomic::{
        AtomicU8, AtomicU64,
        Ordering::{Acquire, Relaxed, Release},
    },
};

use crate::orders;

/// The bits of [`Sweep::scope`], with which the fault lasts: for all operations, for those on a file of the same name, and for
/// the same operation on files with the same extension.
const ALL: u64 = 1;
const SAME_FILE: u64 = 2;
const SAME_KIND: u64 = 4;

/// The orders of a sweep.
#[derive(Debug)]
#[repr(C)]
pub struct Sweep {
    /// The number of the first operation that fails with EIO, counted from 1; zero if none is counted.
    pub fail_at: AtomicU64,
    /// Which later operations fail too; zero for none.
    pub scope: AtomicU64,
    /// The number of operations. The library counts it up.
    pub operations: AtomicU64,
    /// The number of those that have failed. The library counts it up.
    pub failures: AtomicU64,
    /// The scopes that have had an operation after the first failure. The library sets these bits.
    pub reached: AtomicU64,
    /// The folder, without symbolic links in its path.
    pub folder: Text,
    /// The first operation that has failed, such as "read". The library writes it.
    pub failed_operation: Text,
    /// Its file, relative to the folder. The library writes it.
    pub failed_path: Text,
}

/// Bytes that are padded with zeros.
#[derive(Debug)]
#[repr(C)]
pub struct Text([AtomicU8; 256]);

impl Text {
    fn get(&self) -> PathBuf {
        let bytes: Vec<u8> = self.0.iter().map(|byte| byte.load(Relaxed)).take_while(|byte| *byte != 0).collect();
        OsStr::from_bytes(&bytes).into()
    }

    fn set(&self, text: &Path) {
        self.0.iter().zip(text.as_os_str().as_bytes()).for_each(|(place, byte)| place.store(*byte, Relaxed));
    }
}

/// The way in which a call names its file.
#[derive(Clone, Copy)]
pub(crate) enum Target {
    Open(c_int),
    /// A path, which may be relative to an open directory.
    At(c_int, *const c_char),
}

impl Target {
    pub(crate) fn path(path: *const c_char) -> Self {
        Target::At(libc::AT_FDCWD, path)
    }

    /// # Safety
    /// The path must be null, or end with a zero.
    unsafe fn resolve(self) -> Option<PathBuf> {
        let of_descriptor = |file| fs::read_link(format!("/proc/self/fd/{file}")).ok();
        match self {
            Target::Open(file) => of_descriptor(file),
            Target::At(_, path) if path.is_null() => None,
            Target::At(directory, path) => {
                // SAFETY: the caller's promise.
                let path = unsafe { CStr::from_ptr(path) };
                let base = if directory == libc::AT_FDCWD { PathBuf::new() } else { of_descriptor(directory)? };
                Some(base.join(OsStr::from_bytes(path.to_bytes())))
            }
        }
    }
}

/// Counts an operation, and returns whether it is to fail. If so, sets `errno`.
///
/// # Safety
/// A path in the target must be null, or end with a zero.
pub(crate) unsafe fn fails(operation: &str, target: impl FnOnce() -> Target) -> bool {
    let Some(sweep) = orders().map(|orders| &orders.sweep).filter(|sweep| sweep.fail_at.load(Relaxed) != 0) else {
        return false;
    };
    // SAFETY: the thread's own place for its error, which callers of `readdir` expect to stay as it is, and the caller's promise.
    unsafe {
        let errno = libc::__errno_location();
        let before = *errno;
        let fails = target().resolve().is_some_and(|path| sweep.fails(operation.as_ref(), &path));
        // RocksDB takes a refused `access` for a missing file.
        let error = if operation == "access" { libc::EACCES } else { libc::EIO };
        *errno = if fails { error } else { before };
        fails
    }
}

impl Sweep {
    fn fails(&self, operation: &Path, path: &Path) -> bool {
        let Ok(path) = path.strip_prefix(self.folder.get()) else { return false };
        let fails = if self.operations.fetch_add(1, Relaxed) + 1 == self.fail_at.load(Relaxed) {
            self.failed_operation.set(operation);
            self.failed_path.set(path);
            true
        } else {
            self.failures.load(Acquire) > 0 && self.lasts_for(operation, path)
        };
        self.failures.fetch_add(u64::from(fails), Release);
        fails
    }

    fn lasts_for(&self, operation: &Path, path: &Path) -> bool {
        let first = self.failed_path.get();
        let mut scopes = ALL;
        if path.file_name() == first.file_name() {
            scopes |= SAME_FILE;
        }
        if path.extension() == first.extension() && operation == self.failed_operation.get() {
            scopes |= SAME_KIND;
        }
        self.reached.fetch_or(scopes, Relaxed);
        scopes & self.scope.load(Relaxed) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_operation_fails_and_the_later_ones_of_its_scope() {
        let calls = [
            ("read", "/d/a/1.log"),
            ("read", "/elsewhere/1.log"),
            ("read", "/d/a/1.log"),
            ("open", "/d/b/1.log"),
            ("read", "/d/a/2.log"),
            ("read", "/d/a/3.sst"),
        ];
        for (scope, expected) in [(0, "..x..."), (ALL, "..xxxx"), (SAME_FILE, "..xx.."), (SAME_KIND, "..x.x.")] {
            // SAFETY: zero is a value of each atomic.
            let sweep = Sweep { fail_at: 2.into(), scope: scope.into(), ..unsafe { std::mem::zeroed() } };
            sweep.folder.set("/d".as_ref());
            let results = calls.map(|(call, path)| if sweep.fails(call.as_ref(), path.as_ref()) { 'x' } else { '.' });
            assert_eq!(String::from_iter(results), expected, "scope {scope}");
            assert_eq!(sweep.failed_path.get(), Path::new("a/1.log"));
            assert_eq!(sweep.reached.load(Relaxed), ALL | SAME_FILE | SAME_KIND);
        }
    }
}
