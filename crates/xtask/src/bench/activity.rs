//! How long the threads of processes have run and how often they were woken, as Linux shows it under `/proc`.

use std::{collections::BTreeMap, fs, path::PathBuf, time::Instant};

use anyhow::{Context, Result};

use super::outcome::Outcome;

/// One reading of all threads, process by process.
pub(super) struct Activity {
    at: Instant,
    processes: Vec<BTreeMap<PathBuf, Thread>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Thread {
    run_ns: f64,
    wakes: f64,
    is_raft: bool,
}

/// The threads that have run longest in a period.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Busiest {
    /// The CPU time of the busiest thread of all nodes. Unit: seconds.
    pub(super) seconds: f64,
    /// The largest share that one Raft thread has of all those of its node; `None` if no node has several.
    pub(super) raft_share: Option<f64>,
}

impl Activity {
    pub(super) fn of(pids: &[u32]) -> Result<Self> {
        let threads = |pid: &u32| {
            let folders =
                fs::read_dir(format!("/proc/{pid}/task")).with_context(|| format!("process {pid} has ended"))?;
            let threads = folders.flatten().filter_map(|folder| {
                let read = |name| fs::read_to_string(folder.path().join(name)).ok();
                Some((folder.path(), Thread::parse(&read("schedstat")?, &read("status")?)?))
            });
            Ok(threads.collect())
        };
        Ok(Activity { at: Instant::now(), processes: pids.iter().map(threads).collect::<Result<_>>()? })
    }

    /// Returns the cores of all processes since an earlier reading, and the wake-ups of the one that had most.
    pub(super) fn since(&self, before: &Activity) -> Outcome {
        let seconds = (self.at - before.at).as_secs_f64();
        let rates = |figure: fn(&Thread) -> f64| {
            self.processes.iter().zip(&before.processes).map(move |(now, then)| {
                now.iter().map(|(id, thread)| figure(thread) - then.get(id).map_or(0.0, figure)).sum::<f64>() / seconds
            })
        };
        let cores = rates(|thread| thread.run_ns).sum::<f64>() / 1e9;
        Outcome { cores: Some(cores), wakes: rates(|thread| thread.wakes).reduce(f64::max), ..Outcome::default() }
    }

    /// Returns the busiest threads since an earlier reading; `None` without processes.
    pub(super) fn busiest_since(&self, before: &Activity) -> Option<Busiest> {
        let (mut seconds, mut shares) = (Vec::new(), Vec::new());
        for (now, then) in self.processes.iter().zip(&before.processes) {
            let run = |(id, thread): (&PathBuf, &Thread)| {
                (thread.run_ns - then.get(id).map_or(0.0, |then| then.run_ns)) / 1e9
            };
            seconds.extend(now.iter().map(run));
            let raft: Vec<f64> = now.iter().filter(|(_, thread)| thread.is_raft).map(run).collect();
            if raft.len() > 1 {
                shares.push(raft.iter().copied().fold(0.0, f64::max) / raft.iter().sum::<f64>());
            }
        }
        Some(Busiest {
            seconds: seconds.into_iter().reduce(f64::max)?,
            raft_share: shares.into_iter().reduce(f64::max),
        })
    }
}

impl Thread {
    fn parse(schedstat: &str, status: &str) -> Option<Self> {
        let wakes = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        let is_raft = status.starts_with("Name:\traft\n");
        Some(Thread { run_ns: schedstat.split(' ').next()?.parse().ok()?, wakes: wakes.trim().parse().ok()?, is_raft })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_share_is_that_among_the_raft_threads_of_one_node() {
        let thread = |(id, seconds, is_raft): (&str, f64, bool)| {
            (id.into(), Thread { run_ns: seconds * 1e9, wakes: 0.0, is_raft })
        };
        let node = [("1", 3.0, true), ("2", 1.0, true), ("3", 5.0, false)].map(thread).into();
        let [before, now] = [BTreeMap::new(), node].map(|node| Activity { at: Instant::now(), processes: vec![node] });
        assert_eq!(now.busiest_since(&before), Some(Busiest { seconds: 5.0, raft_share: Some(0.75) }));
    }

    #[test]
    fn cores_are_those_of_all_nodes_and_wake_ups_those_of_the_busiest() {
        let process = |ms: u32, wakes: u32| {
            let status = format!("nonvoluntary_ctxt_switches:\t9\nvoluntary_ctxt_switches:\t{wakes}\n");
            BTreeMap::from([(PathBuf::new(), Thread::parse(&format!("{ms}000000 5 6"), &status).unwrap())])
        };
        let before = Activity { at: Instant::now(), processes: vec![process(100, 10), BTreeMap::new()] };
        let at = before.at + Duration::from_secs(2);
        let outcome = Activity { at, processes: vec![process(600, 70), process(500, 20)] }.since(&before);
        assert_eq!((outcome.cores, outcome.wakes), (Some(0.5), Some(30.0)));
    }
}
