//! The process that measures a step's CPU time adopts every orphan, so it is tested as a program.
#![cfg(target_os = "linux")]

use std::process::Command;

#[test]
fn the_cpu_time_of_an_orphan_counts_and_the_exit_status_is_kept() {
    // The kernel kills the orphan when it has used one second of CPU time.
    let script = "orphan=$(sh -c 'ulimit -t 1; while :; do :; done' >/dev/null & echo $!)
        while kill -0 $orphan 2>/dev/null; do sleep 0.1; done
        exit 3";
    let mut xtask = Command::new(env!("CARGO_BIN_EXE_xtask"));
    let output = xtask.args(["test", "--measure", "sh", "-c", script]).output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    let text = String::from_utf8(output.stdout).unwrap();
    let seconds: f64 = text.trim().strip_prefix("CPU seconds: ").unwrap().parse().unwrap();
    assert!(seconds > 0.5, "{text}");
}
