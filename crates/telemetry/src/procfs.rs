//! Reads the resource usage of this process from `/proc`.

use std::{collections::BTreeMap, ffi::OsString, fs};

/// The unit of `/proc/self/status` and `/proc/meminfo`. Unit: bytes.
const KIB: u64 = 1024;
/// The unit of times in `/proc/self/stat`: Linux reports hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;

/// The resource usage of this process. A field is `None` if the system does not report it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Process {
    /// Open file descriptors.
    pub open_files: Option<u64>,
    /// The soft limit on open file descriptors.
    pub open_files_max: Option<u64>,
    /// System calls that read.
    pub read_calls: Option<u64>,
    /// System calls that wrote.
    pub write_calls: Option<u64>,
    /// Data read from disk. Unit: bytes.
    pub read_bytes: Option<u64>,
    /// Data written to disk. Unit: bytes.
    pub written_bytes: Option<u64>,
    /// Resident memory that is backed by files. Unit: bytes.
    pub mapped_files: Option<u64>,
    /// Voluntary and involuntary context switches of the main thread.
    pub context_switches: Option<u64>,
    /// CPU time in user and kernel mode.
    pub cpu_seconds: Option<f64>,
}

impl Process {
    /// Reads the current values.
    pub fn read() -> Self {
        let (limits, io, status) = (own_file("limits"), own_file("io"), own_file("status"));
        Process {
            open_files: open_files(),
            open_files_max: number(&limits, "Max open files"),
            read_calls: number(&io, "syscr:"),
            write_calls: number(&io, "syscw:"),
            read_bytes: number(&io, "read_bytes:"),
            written_bytes: number(&io, "write_bytes:"),
            mapped_files: number(&status, "RssFile:").map(|kib| kib * KIB),
            context_switches: context_switches(&status),
            cpu_seconds: cpu_seconds(&own_file("stat")),
        }
    }
}

/// Counts the context switches of all threads of this process. The system reports them only for running threads.
#[derive(Debug, Default)]
pub struct ContextSwitches {
    /// The count of each thread at the last reading, by thread id.
    threads: BTreeMap<OsString, u64>,
    total: u64,
}

impl ContextSwitches {
    /// Returns the total. A thread that has ended counts as it was last read.
    pub fn read(&mut self) -> u64 {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten().filter_map(|thread| {
            let status = fs::read_to_string(thread.path().join("status")).ok()?;
            Some((thread.file_name(), context_switches(&status)?))
        });
        self.update(threads.collect())
    }

    fn update(&mut self, threads: BTreeMap<OsString, u64>) -> u64 {
        for (thread, count) in &threads {
            self.total += count.saturating_sub(self.threads.get(thread).copied().unwrap_or(0));
        }
        self.threads = threads;
        self.total
    }
}

/// Returns the resident memory of this process, if the system reports it. Unit: bytes.
pub fn resident_bytes() -> Option<u64> {
    number(&own_file("status"), "VmRSS:").map(|kib| kib * KIB)
}

/// Returns the total memory of the machine, if the system reports it. Unit: bytes.
pub fn machine_memory_bytes() -> Option<u64> {
    number(&fs::read_to_string("/proc/meminfo").ok()?, "MemTotal:").map(|kib| kib * KIB)
}

/// Returns a file of `/proc/self`, or an empty text if it cannot be read.
fn own_file(name: &str) -> String {
    fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default()
}

/// Newer kernels report the number of descriptors as the size of the directory, which saves listing thousands of them.
fn open_files() -> Option<u64> {
    let reported = fs::metadata("/proc/self/fd").ok()?.len();
    if reported > 0 {
        return Some(reported);
    }
    // The listing itself uses one descriptor.
    fs::read_dir("/proc/self/fd").ok().and_then(|all| u64::try_from(all.count().saturating_sub(1)).ok())
}

/// Returns the voluntary and involuntary context switches in a thread's `status` file.
fn context_switches(status: &str) -> Option<u64> {
    Some(number(status, "voluntary_ctxt_switches:")? + number(status, "nonvoluntary_ctxt_switches:")?)
}

/// Returns the first number on the line that starts with `name`.
fn number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

/// The times in user and kernel mode are the 14th and 15th field. The second is the program's name in parentheses, which
/// may contain any character.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(11);
    let (user, system): (f64, f64) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
    Some((user + system) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usage_of_this_process_is_reported() {
        let process = Process::read();
        assert!(process.open_files.unwrap() > 0 && process.open_files < process.open_files_max);
        assert!(process.mapped_files.unwrap() > 0);
    }

    #[test]
    fn the_context_switches_of_a_thread_remain_when_it_ends() {
        let mut switches = ContextSwitches::default();
        assert_eq!(switches.update(BTreeMap::from([("1".into(), 5), ("2".into(), 7)])), 12);
        assert_eq!(switches.update(BTreeMap::from([("1".into(), 6), ("3".into(), 2)])), 15);
    }

    #[test]
    fn the_name_of_the_program_is_no_field() {
        let stat = "7 (a) b 1 2) S 1 1 1 0 -1 4194304 101 0 0 0 150 25 0 0 20 0 1 0 2686337";
        assert_eq!(cpu_seconds(stat), Some(1.75));
    }

    #[test]
    fn a_number_is_found_by_the_start_of_its_line() {
        assert_eq!(number("Max open files      1024      20000     files", "Max open files"), Some(1024));
        assert_eq!(number("cancelled_write_bytes: 1\nwrite_bytes: 2", "write_bytes:"), Some(2));
        assert_eq!(number("", "read_bytes:"), None);
    }
}
