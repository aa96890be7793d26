//! The CPU time of processes, as Linux reports it. It includes threads that have ended.

use std::fs;

/// The unit of times in `/proc`, which is the same on all platforms that we run on.
const TICKS_PER_SECOND: f64 = 100.0;
/// The places of `utime` and `stime` in `/proc/PID/stat`, counted from the field after the program's name.
const OWN_TIMES: [usize; 2] = [11, 12];
/// The places of `cutime` and `cstime`.
const CHILDREN_TIMES: [usize; 2] = [13, 14];

/// Returns the CPU seconds that a process has used so far.
pub(crate) fn of_process(pid: u32) -> Option<f64> {
    seconds(&format!("/proc/{pid}/stat"), OWN_TIMES)
}

/// Returns the CPU seconds of the children that this process has waited for.
pub(crate) fn of_children() -> Option<f64> {
    seconds("/proc/self/stat", CHILDREN_TIMES)
}

fn seconds(path: &str, places: [usize; 2]) -> Option<f64> {
    let stat = fs::read_to_string(path).ok()?;
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
    let mut ticks = 0.0;
    for place in places {
        ticks += fields.get(place)?.parse::<f64>().ok()?;
    }
    Some(ticks / TICKS_PER_SECOND)
}
