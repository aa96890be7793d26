//! The functions with which RocksDB and Rust's standard library read files. They fail for the file that the
//! [`Orders`](crate::Orders) name, and in a [sweep](crate::sweep).

use std::{
    ffi::{c_int, c_uint, c_void},
    mem::MaybeUninit,
    sync::atomic::Ordering::Relaxed,
};

use libc::{FILE, iovec, loff_t, off_t, off64_t, size_t, ssize_t};

use crate::{
    files::failing,
    orders,
    sweep::{self, Target},
};

/// Defines a function of the C library that returns `$failure` if a read from the descriptor `$file` is to fail.
macro_rules! failing_read {
    ($name:ident($($argument:ident: $type:ty),* $(,)?) -> $result:ty, $file:expr, $failure:expr) => {
        failing!($name($($argument: $type),*) -> $result, fails(|| $file), $failure);
    };
}

failing_read!(read(file: c_int, to: *mut c_void, bytes: size_t) -> ssize_t, file, -1);
failing_read!(readv(file: c_int, to: *const iovec, count: c_int) -> ssize_t, file, -1);
failing_read!(pread(file: c_int, to: *mut c_void, bytes: size_t, offset: off_t) -> ssize_t, file, -1);
failing_read!(pread64(file: c_int, to: *mut c_void, bytes: size_t, offset: off64_t) -> ssize_t, file, -1);
// `std::fs::copy` uses this one.
failing_read!(
    copy_file_range(
        file: c_int,
        at: *mut loff_t,
        to: c_int,
        to_at: *mut loff_t,
        bytes: size_t,
        flags: c_uint,
    ) -> ssize_t,
    file,
    -1
);
// RocksDB reads its log, MANIFEST and CURRENT as streams, which do not call `read` through this library. It takes a
// short read before the end of the file for an error.
failing_read!(
    fread(to: *mut c_void, size: size_t, count: size_t, stream: *mut FILE) -> size_t,
    // SAFETY: the caller passes an open stream.
    unsafe { libc::fileno(stream) },
    0
);
failing_read!(
    fread_unlocked(to: *mut c_void, size: size_t, count: size_t, stream: *mut FILE) -> size_t,
    // SAFETY: the caller passes an open stream.
    unsafe { libc::fileno(stream) },
    0
);

/// Returns whether a read from this descriptor is to fail. If so, counts it and sets `errno`.
fn fails(file: impl Fn() -> c_int) -> bool {
    // SAFETY: there is no path.
    if unsafe { sweep::fails("read", || Target::Open(file())) } {
        return true;
    }
    let Some(orders) = orders() else { return false };
    let inode = orders.unreadable_inode.load(Relaxed);
    if inode == 0 || identity(file()) != Some((orders.unreadable_device.load(Relaxed), inode)) {
        return false;
    }
    orders.failed_reads.fetch_add(1, Relaxed);
    let error = c_int::try_from(orders.read_error.load(Relaxed)).ok().filter(|error| *error != 0);
    // SAFETY: the thread's own place for its error.
    unsafe { *libc::__errno_location() = error.unwrap_or(libc::EIO) };
    true
}

/// Returns the device and the inode of an open file.
fn identity(file: c_int) -> Option<(u64, u64)> {
    let mut status = MaybeUninit::<libc::stat>::uninit();
    // SAFETY: any number is allowed, and the status is read only after the kernel has written it.
    let status = unsafe { (libc::fstat(file, status.as_mut_ptr()) == 0).then(|| status.assume_init()) }?;
    Some((status.st_dev, status.st_ino))
}

#[cfg(test)]
mod tests {
    use std::{
        env,
        fs::File,
        os::{fd::AsRawFd, unix::fs::FileExt, unix::fs::MetadataExt},
    };

    use super::*;

    #[test]
    fn a_file_is_identified_by_its_inode_and_readable_without_orders() {
        let file = File::open(env::current_exe().unwrap()).unwrap();
        let metadata = file.metadata().unwrap();
        assert_eq!(identity(file.as_raw_fd()), Some((metadata.dev(), metadata.ino())));
        assert_eq!(identity(-1), None);
        let mut magic = [0; 3];
        file.read_exact_at(&mut magic, 1).unwrap();
        assert_eq!(&magic, b"ELF");
    }
}
