//! The functions other than reads and syncs with which RocksDB and Rust's standard library use files. They fail in a
//! [sweep](crate::sweep). The crate `rustix` bypasses the C library, so its calls cannot be made to fail.

use std::{
    ffi::{c_char, c_int, c_uint, c_void},
    ptr::null_mut,
};

use libc::{DIR, FILE, mode_t, off_t, size_t, ssize_t};

use crate::sweep::{
    self,
    Target::{self, At, Open},
};

/// Defines a function of the C library that returns `$failure` if `$fails`.
macro_rules! failing {
    ($name:ident($($argument:ident: $type:ty),* $(,)?) -> $result:ty, $fails:expr, $failure:expr) => {
        /// Does as the C library's function of this name, unless the orders let it fail.
        ///
        /// # Safety
        /// As for that function.
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            use std::{ffi::{CStr, c_void}, mem, sync::atomic::AtomicUsize};
            static NEXT: AtomicUsize = AtomicUsize::new(0);
            const NAME: &CStr = match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
                Ok(name) => name,
                Err(_) => panic!("a name has no zero"),
            };
            if $fails {
                return $failure;
            }
            let address = $crate::next(NAME, &NEXT) as *const c_void;
            type Real = unsafe extern "C" fn($($type),*) -> $result;
            // SAFETY: this is the signature of the C library's function, and the caller has met its conditions.
            unsafe { mem::transmute::<*const c_void, Real>(address)($($argument),*) }
        }
    };
}
pub(crate) use failing;

/// Defines functions with one signature, which are one kind of operation.
macro_rules! swept {
    ($operation:literal, [$($name:ident),+] $arguments:tt -> $result:ty, $target:expr, $failure:expr) => {
        $(failing!(
            $name $arguments -> $result,
            // SAFETY: the caller passes paths that end with a zero, and open directories.
            unsafe { sweep::fails($operation, || $target) },
            $failure
        );)+
    };
}

type Name = *const c_char;

// The mode is a variadic argument. On Linux it is passed as a fixed one would be.
swept!("open", [open64](path: Name, flags: c_int, mode: mode_t) -> c_int, Target::path(path), -1);
swept!("open", [openat, openat64](at: c_int, path: Name, flags: c_int, mode: mode_t) -> c_int, At(at, path), -1);
swept!("open", [fopen, fopen64](path: Name, mode: Name) -> *mut FILE, Target::path(path), null_mut());
swept!("list", [opendir](path: Name) -> *mut DIR, Target::path(path), null_mut());
swept!("list", [readdir, readdir64](entries: *mut DIR) -> *mut c_void, at_first_entry(entries), null_mut());
swept!("write", [write](file: c_int, from: *const c_void, bytes: size_t) -> ssize_t, Open(file), -1);
swept!("write", [pwrite, pwrite64](file: c_int, from: *const c_void, bytes: size_t, at: off_t) -> ssize_t, Open(file), -1);
swept!("truncate", [ftruncate, ftruncate64](file: c_int, bytes: off_t) -> c_int, Open(file), -1);
swept!("rename", [rename](from: Name, to: Name) -> c_int, Target::path(from), -1);
swept!("link", [link, symlink](from: Name, to: Name) -> c_int, Target::path(to), -1);
swept!("link", [linkat](from_at: c_int, from: Name, at: c_int, to: Name, flags: c_int) -> c_int, At(at, to), -1);
swept!("unlink", [unlink, rmdir](path: Name) -> c_int, Target::path(path), -1);
swept!("unlink", [unlinkat](at: c_int, path: Name, flags: c_int) -> c_int, At(at, path), -1);
swept!("mkdir", [mkdir](path: Name, mode: mode_t) -> c_int, Target::path(path), -1);
swept!("access", [access](path: Name, mode: c_int) -> c_int, Target::path(path), -1);
swept!("stat", [stat, stat64, lstat, lstat64, statvfs](path: Name, to: *mut c_void) -> c_int, Target::path(path), -1);
swept!("stat", [fstat, fstat64](file: c_int, to: *mut c_void) -> c_int, Open(file), -1);
swept!("stat", [statx](at: c_int, path: Name, flags: c_int, mask: c_uint, to: *mut c_void) -> c_int, At(at, path), -1);

/// Returns the directory for its first entry, and no file for the others, which come from the C library's buffer.
///
/// # Safety
/// The directory must be open.
unsafe fn at_first_entry(entries: *mut DIR) -> Target {
    // SAFETY: the caller's promise.
    Open(unsafe { if libc::telldir(entries) == 0 { libc::dirfd(entries) } else { -1 } })
}

/// Is `open64`. The standard library uses this name itself, so the compiler insists on its exact signature.
///
/// # Safety
/// As for `open`.
#[unsafe(no_mangle)]
unsafe extern "C" fn open(path: Name, flags: c_int, mut rest: ...) -> c_int {
    let creates = flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
    // SAFETY: the caller's promise, which includes a mode if a file may be created.
    unsafe { open64(path, flags, if creates { rest.next_arg() } else { 0 }) }
}

/// Is `stat` to a library that was built with an old C library, as conda-forge's RocksDB is.
///
/// # Safety
/// As for `stat`.
#[unsafe(no_mangle)]
unsafe extern "C" fn __xstat(_version: c_int, path: Name, to: *mut c_void) -> c_int {
    // SAFETY: the caller's promise.
    unsafe { stat(path, to) }
}

/// Is `fstat` to such a library.
///
/// # Safety
/// As for `fstat`.
#[unsafe(no_mangle)]
unsafe extern "C" fn __fxstat(_version: c_int, file: c_int, to: *mut c_void) -> c_int {
    // SAFETY: the caller's promise.
    unsafe { fstat(file, to) }
}
