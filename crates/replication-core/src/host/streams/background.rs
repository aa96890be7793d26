//! Threads for the reads of replays. They have a low priority, and so get the processor time that others leave.

use std::{
    sync::{Arc, OnceLock, mpsc},
    thread::JoinHandle,
};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::READS_MAX;

type Job = Box<dyn FnOnce() + Send>;

/// Starts its threads with the first job, and waits for them when it is dropped: a job holds the store open.
#[derive(Debug, Default)]
pub(super) struct Background(OnceLock<(mpsc::Sender<Job>, Vec<JoinHandle<()>>)>);

impl Background {
    /// Runs the job in its turn. Callers bound the number of jobs. Returns `None` when no thread could be started.
    pub(super) async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (jobs, _) = self.0.get_or_init(|| {
            let (jobs, queue) = mpsc::channel();
            let start = |queue: Arc<_>| telemetry::spawn_thread("replay", move || work(&queue)).ok();
            (jobs, std::iter::repeat_n(Arc::new(Mutex::new(queue)), READS_MAX).filter_map(start).collect())
        });
        let (done, result) = oneshot::channel();
        jobs.send(Box::new(move || drop(done.send(job())))).ok()?;
        result.await.ok()
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let Some((jobs, threads)) = self.0.take() else { return };
        drop(jobs);
        for thread in threads {
            thread.join().ok();
        }
    }
}

fn work(queue: &Mutex<mpsc::Receiver<Job>>) {
    // Only Linux has a nice value for each thread.
    #[cfg(target_os = "linux")]
    rustix::process::nice(19).ok();
    let next = || queue.lock().recv().ok();
    while let Some(job) = next() {
        job();
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::process::getpriority_process;

    use super::*;

    #[tokio::test]
    async fn jobs_have_the_lowest_priority_and_their_caller_keeps_its_own() {
        let (background, own) = (Background::default(), getpriority_process(None).unwrap());
        assert_eq!(background.run(|| getpriority_process(None).unwrap()).await, Some((own + 19).min(19)));
        assert_eq!(getpriority_process(None).unwrap(), own);
    }
}
