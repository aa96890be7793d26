//! Measures the floor: the least that one confirmed message can cost on this machine.
//!
//! A client, a leader and a follower are three threads, connected over loopback. The leader forwards 1 KiB, both write
//! it into a file that has its final size and sync it, and then the client gets one byte.

use std::{
    fs::{self, File},
    io::{Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream},
    os::unix::fs::FileExt,
    panic,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

use super::outcome::Outcome;

const MESSAGE: [u8; 1024] = [1; 1024];
/// A log file is overwritten from its start after this many messages.
const LOG_MESSAGES: usize = 4096;

/// Sends one message after the other for `duration`, and at least one. The log files are in `folder`.
pub(super) fn measure(folder: &Path, duration: Duration) -> Result<Outcome> {
    let ((client, from_client), (to_follower, from_leader)) = (connection()?, connection()?);
    let (leader_log, follower_log) = (log(&folder.join("leader"))?, log(&folder.join("follower"))?);
    let replicas = [
        thread::spawn(move || replicate(from_client, Some(to_follower), &leader_log)),
        thread::spawn(move || replicate(from_leader, None, &follower_log)),
    ];
    let waits = publish(client, duration);
    let cpu_times = replicas.map(|replica| replica.join().unwrap_or_else(|panic| panic::resume_unwind(panic)));
    let cpu_time: Duration = cpu_times.into_iter().sum::<Result<_>>()?;
    let mut waits = waits?;
    waits.sort_unstable();
    let seconds = waits.iter().sum::<Duration>().as_secs_f64();
    let [p50_ms, p99_ms, p999_ms] = [500, 990, 999].map(|at| Some(waits[waits.len() * at / 1000].as_secs_f64() * 1e3));
    let rate = Some(f64::from(u32::try_from(waits.len())?) / seconds);
    Ok(Outcome { rate, p50_ms, p99_ms, p999_ms, ..Outcome::default() }
        .with_cores(Some(cpu_time.as_secs_f64() / seconds)))
}

fn connection() -> Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let ends = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0);
    ends.0.set_nodelay(true)?;
    ends.1.set_nodelay(true)?;
    Ok(ends)
}

fn log(path: &Path) -> Result<File> {
    let mut file = File::create(path).with_context(|| format!("cannot write {}", path.display()))?;
    // In small writes, or the page cache would use large folios, which make each sync cost more.
    (0..LOG_MESSAGES).try_for_each(|_| file.write_all(&[0; MESSAGE.len()]))?;
    file.sync_all()?;
    Ok(file)
}

/// Returns how long each message took.
fn publish(mut leader: TcpStream, duration: Duration) -> Result<Vec<Duration>> {
    let (start, mut waits) = (Instant::now(), Vec::new());
    while waits.is_empty() || start.elapsed() < duration {
        let sent = Instant::now();
        leader.write_all(&MESSAGE)?;
        leader.read_exact(&mut [0])?;
        waits.push(sent.elapsed());
    }
    Ok(waits)
}

/// Stores messages until `source` is closed, and returns the thread's CPU time.
fn replicate(mut source: TcpStream, mut follower: Option<TcpStream>, log: &File) -> Result<Duration> {
    let mut message = [0; MESSAGE.len()];
    for slot in (0..LOG_MESSAGES).cycle() {
        if source.read_exact(&mut message).is_err() {
            break;
        }
        follower.iter_mut().try_for_each(|follower| follower.write_all(&message))?;
        log.write_all_at(&message, u64::try_from(slot * message.len())?)?;
        log.sync_data()?;
        follower.iter_mut().try_for_each(|follower| follower.read_exact(&mut [0]))?;
        source.write_all(&[1])?;
    }
    let schedstat = fs::read_to_string("/proc/thread-self/schedstat").context("cannot read a thread's CPU time")?;
    Ok(Duration::from_nanos(schedstat.split(' ').next().unwrap_or_default().parse()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmed_message_is_in_both_logs() {
        let folder = tempfile::tempdir().unwrap();
        assert!(measure(folder.path(), Duration::ZERO).unwrap().rate.unwrap() > 0.0);
        for name in ["leader", "follower"] {
            let log = fs::read(folder.path().join(name)).unwrap();
            assert_eq!(log.iter().position(|byte| *byte == 0), Some(MESSAGE.len()));
        }
    }
}
