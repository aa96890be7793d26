//! A library between a node and its kernel, which makes the node's clocks jump, its syncs slow or failing,
//! one of its files unreadable, or any one file operation fail.
//!
//! It is loaded before the C library (`LD_PRELOAD`) and takes the place of `clock_gettime`, `time`, `fsync`, `fdatasync`,
//! the functions that read files (`reads`), and the other file operations (`files`).
//! What it does is in a file that the environment variable [`VARIABLE`] names, and that whoever makes the faults shares
//! with it. The file holds the [`Orders`] and can be written to at any time; without it these functions do what the C
//! library's do. Processes in which this library is not loaded notice nothing, which no change of the machine's own
//! clock could promise.

mod files;
mod reads;
mod sweep;

use std::{
    ffi::{CStr, c_int, c_void},
    mem, ptr,
    sync::{
        OnceLock,
        atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
};

use libc::{clockid_t, timespec};

use self::sweep::Target;
pub use self::sweep::{Sweep, Text};

/// The environment variable that names the file with the orders.
pub const VARIABLE: &CStr = c"QUORATE_FAULTS_SHIM";
const NANOS_PER_SECOND: i64 = 1_000_000_000;
const MICROS_PER_SECOND: u64 = 1_000_000;

/// The orders, with which the file begins. Numbers are in the machine's own order of bytes.
#[derive(Debug)]
#[repr(C)]
pub struct Orders {
    /// How far the node's wall clock is from the kernel's. Unit: nanoseconds.
    pub clock_offset: AtomicI64,
    /// By how much every sync takes longer. Unit: microseconds.
    pub sync_delay: AtomicU64,
    /// How many of the next syncs fail with EIO, without having been tried. The library counts it down.
    pub sync_errors: AtomicU64,
    /// How many syncs there were. The library counts it up, so that others can see that it is at work.
    pub syncs: AtomicU64,
    /// The device of the file whose reads fail.
    pub unreadable_device: AtomicU64,
    /// The inode of that file; zero if all files are readable.
    pub unreadable_inode: AtomicU64,
    /// The number of reads that have failed for this reason. The library counts it up.
    pub failed_reads: AtomicU64,
    /// The `errno` of those reads; zero for EIO.
    pub read_error: AtomicU64,
    /// How far the node's monotonic clock is ahead of the kernel's. It must never shrink. A wait that the kernel ends at an absolute
    /// time lasts that much longer; those of tokio and parking_lot do not. Unit: nanoseconds.
    pub uptime_offset: AtomicI64,
    /// Which file operations below a folder fail.
    pub sweep: Sweep,
}

/// Returns the orders; maps the file at the first call. `None` when there is no file.
fn orders() -> Option<&'static Orders> {
    static ORDERS: OnceLock<Option<&'static Orders>> = OnceLock::new();
    *ORDERS.get_or_init(map)
}

fn map() -> Option<&'static Orders> {
    let size = mem::size_of::<Orders>();
    // SAFETY: the strings end with a zero, as they are CStr or come from the environment, which is not changed while we
    // look.
    let (file, map) = unsafe {
        let name = libc::getenv(VARIABLE.as_ptr());
        if name.is_null() {
            return None;
        }
        // This library's own `open` would ask for the orders.
        let file = libc::syscall(libc::SYS_openat, libc::AT_FDCWD, name, libc::O_RDWR | libc::O_CLOEXEC) as c_int;
        if file < 0 {
            return None;
        }
        (file, libc::mmap(ptr::null_mut(), size, libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED, file, 0))
    };
    // SAFETY: it was opened above, and is used by nobody else; the map stays when it is closed.
    unsafe { libc::close(file) };
    if map == libc::MAP_FAILED {
        return None;
    }
    // SAFETY: the map begins at a page, is as long as `Orders`, and is never unmapped. Other processes write to it, but
    // only atomics are in it.
    Some(unsafe { &*map.cast::<Orders>() })
}

/// Returns the address of the C library's own function, which the one in this library hides.
fn next(name: &CStr, found: &AtomicUsize) -> usize {
    let known = found.load(Relaxed);
    if known != 0 {
        return known;
    }
    // SAFETY: the name ends with a zero.
    let address = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) } as usize;
    found.store(address, Relaxed);
    address
}

/// Tells a time as `clock_gettime(2)` does, shifted by [`Orders::clock_offset`] or [`Orders::uptime_offset`].
///
/// # Safety
/// As there: `time` must be a place for a `timespec`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    let address = next(c"clock_gettime", &NEXT) as *const c_void;
    // SAFETY: this is the signature of the C library's function of that name.
    let real =
        unsafe { mem::transmute::<*const c_void, unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int>(address) };
    // SAFETY: the caller's promise.
    let result = unsafe { real(clock, time) };
    if result == 0
        && let Some(orders) = orders()
    {
        let offset = match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => &orders.clock_offset,
            libc::CLOCK_MONOTONIC => &orders.uptime_offset,
            _ => return result,
        };
        // SAFETY: the caller's promise, and the kernel has just written to it.
        shift(unsafe { &mut *time }, offset.load(Relaxed));
    }
    result
}

/// Tells the time as `time(2)` does, by the shifted wall clock. RocksDB dates its files with it.
///
/// # Safety
/// As there: `out` must be null, or a place for a `time_t`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn time(out: *mut libc::time_t) -> libc::time_t {
    let mut now = timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `now` is a place for a `timespec`, and `out` is as the caller has promised.
    unsafe {
        clock_gettime(libc::CLOCK_REALTIME, &raw mut now);
        if let Some(out) = out.as_mut() {
            *out = now.tv_sec;
        }
    }
    now.tv_sec
}

fn shift(time: &mut timespec, offset: i64) {
    let nanos = time.tv_nsec + offset % NANOS_PER_SECOND;
    time.tv_sec += offset / NANOS_PER_SECOND + nanos.div_euclid(NANOS_PER_SECOND);
    time.tv_nsec = nanos.rem_euclid(NANOS_PER_SECOND);
}

/// Syncs a file as `fsync(2)` does, unless the [`Orders`] let that fail or take longer.
///
/// # Safety
/// As there: any number is allowed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fsync(file: c_int) -> c_int {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    sync(c"fsync", &NEXT, file)
}

/// Syncs a file's data as `fdatasync(2)` does, unless the [`Orders`] let that fail or take longer.
///
/// # Safety
/// As there: any number is allowed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fdatasync(file: c_int) -> c_int {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    sync(c"fdatasync", &NEXT, file)
}

fn sync(name: &CStr, found: &AtomicUsize, file: c_int) -> c_int {
    // SAFETY: there is no path.
    if unsafe { sweep::fails("sync", || Target::Open(file)) } {
        return -1;
    }
    if let Some(orders) = orders() {
        orders.syncs.fetch_add(1, Relaxed);
        if orders.sync_errors.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok() {
            // SAFETY: the thread's own place for its error.
            unsafe { *libc::__errno_location() = libc::EIO };
            return -1;
        }
        pause(orders.sync_delay.load(Relaxed));
    }
    let address = next(name, found) as *const c_void;
    // SAFETY: this is the signature of the C library's functions of these names.
    let real = unsafe { mem::transmute::<*const c_void, unsafe extern "C" fn(c_int) -> c_int>(address) };
    // SAFETY: any number is allowed.
    unsafe { real(file) }
}

fn pause(micros: u64) {
    if micros > 0 {
        let nanos = micros % MICROS_PER_SECOND * 1000;
        let time = timespec { tv_sec: (micros / MICROS_PER_SECOND).cast_signed(), tv_nsec: nanos.cast_signed() };
        // SAFETY: the time is there, and what is left of it is of no interest.
        unsafe { libc::nanosleep(&raw const time, ptr::null_mut()) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_shifted_forth_and_back_over_the_second() {
        let shifted = |offset| {
            let mut time = timespec { tv_sec: 100, tv_nsec: 250_000_000 };
            shift(&mut time, offset);
            (time.tv_sec, time.tv_nsec)
        };
        assert_eq!(shifted(0), (100, 250_000_000));
        assert_eq!(shifted(3_600 * NANOS_PER_SECOND), (3700, 250_000_000));
        assert_eq!(shifted(-NANOS_PER_SECOND / 2), (99, 750_000_000));
        assert_eq!(shifted(NANOS_PER_SECOND - 1), (101, 249_999_999));
    }
}
