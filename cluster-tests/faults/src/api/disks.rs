//! The requests that concern damaged disks: scrubs, repairs, lost messages, and the comparison of stored messages.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{AUTHORIZATION, Api, number_of};

/// The rate of a requested scrub, which is no limit for the data of a test. Unit: MiB per second.
const SCRUB_RATE: u64 = 1000;

/// The state of the cluster's disks.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Disks {
    nodes: Vec<DiskReport>,
    pub(crate) lost: Vec<Lost>,
}

/// A node's findings since its start, counted in log entries.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct DiskReport {
    name: String,
    pub(crate) damaged: u64,
    pub(crate) repaired: u64,
    pub(crate) unrepaired: u64,
    scrub: Scrub,
}

#[derive(Clone, Debug, Deserialize)]
struct Scrub {
    passes: u64,
    running: Option<Value>,
}

/// The messages of a queue that no replica can read.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Lost {
    queue: String,
    messages: usize,
}

impl Disks {
    pub(crate) fn of(&self, number: usize) -> Result<&DiskReport> {
        let report = self.nodes.iter().find(|report| number_of(&report.name) == Some(number));
        report.with_context(|| format!("node{number} does not report its disk"))
    }

    pub(crate) fn lost_in(&self, queue: &str) -> usize {
        self.lost.iter().filter(|lost| lost.queue == queue).map(|lost| lost.messages).sum()
    }
}

impl DiskReport {
    /// Returns whether a scrub has ended since the node started, and no other runs.
    pub(crate) fn is_scrubbed(&self) -> bool {
        self.scrub.passes > 0 && self.scrub.running.is_none()
    }
}

impl Api {
    pub(crate) fn disks(&self) -> Result<Disks> {
        Ok(serde_json::from_value(self.get("/api/cluster/disks")?)?)
    }

    pub(crate) fn start_scrub(&self, number: usize) -> Result<()> {
        self.post("/api/cluster/disks/scrub", &json!({"node": format!("node{number}"), "mb_per_second": SCRUB_RATE}))
    }

    /// Drops the lost messages of a queue, and returns their number.
    pub(crate) fn drop_lost(&self, queue: &str) -> Result<usize> {
        let path = format!("{}/api/queues/%2F/{queue}/lost", self.node);
        let mut response = self.patient.delete(path).header("authorization", AUTHORIZATION).call()?;
        let answer: Value = serde_json::from_str(&response.body_mut().read_to_string()?)?;
        Ok(usize::deserialize(&answer["dropped"])?)
    }

    /// Returns whether the health check of the cluster's alarms answers 503.
    pub(crate) fn has_alarm(&self) -> Result<bool> {
        match self.get("/api/health/checks/alarms") {
            Ok(_) => Ok(false),
            Err(error) if matches!(error.downcast_ref(), Some(ureq::Error::StatusCode(503))) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Checks that all nodes read the same messages from their stores, past their caches.
    pub(crate) fn compare_stores(&self) -> Result<()> {
        let mut query = "group=1".to_owned();
        loop {
            let page = self.get(&format!("/api/quorate/audit?{query}"))?;
            let is_alike =
                ["altered", "damaged", "silent"].iter().all(|list| page[list][0].is_null()) && page["alone"] == 0;
            ensure!(is_alike, "the stores differ: {page}");
            match page["next"].as_str() {
                Some(next) => next.clone_into(&mut query),
                None => return Ok(()),
            }
        }
    }
}
