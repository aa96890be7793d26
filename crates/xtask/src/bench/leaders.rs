//! Waits until the leaders of a new cluster are where they will stay.
//!
//! When the nodes are first ready, one of them usually leads all groups, and hands most of them over five seconds later. A queue that is
//! declared before that is not placed near its clients, and its leader moves under load. So the broker that is measured first would
//! have other work than the second.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use harness::http;
use serde::Deserialize;

use super::{asking::LOGIN, load::SETTLING};

/// How long the handovers may take after [`SETTLING`]. Nodes put them off while their disk is slow.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between two requests.
const POLL: Duration = Duration::from_millis(200);

/// The part of `/api/cluster` that tells the leaders.
#[derive(Deserialize)]
struct Status {
    nodes: Vec<Node>,
    groups: Vec<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct Node {
    leads: Vec<u64>,
}

impl Status {
    /// Returns whether every group has a leader, and each node leads its share.
    fn is_spread(&self) -> bool {
        let led = || self.nodes.iter().map(|node| node.leads.len());
        led().sum::<usize>() == self.groups.len() && led().max() <= led().min().map(|least| least + 1)
    }
}

/// Returns when the leaders have moved. `address` is the HTTP API of a node that has just become ready.
pub(super) fn wait_until_spread(address: &str) -> Result<()> {
    // The first elections may by chance give an even spread that is not the final one.
    thread::sleep(SETTLING);
    let since = Instant::now();
    loop {
        let (_, text) = http::get_with(address, "/api/cluster", &[LOGIN])?;
        let status: Status = serde_json::from_str(&text).with_context(|| format!("/api/cluster answered {text}"))?;
        if status.is_spread() {
            return Ok(());
        }
        ensure!(since.elapsed() < TIMEOUT, "the leaders have not spread over the nodes: {text}");
        thread::sleep(POLL);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn is_spread(leads: [&[u64]; 3]) -> bool {
        let groups: Vec<_> = (0..7).map(|id| json!({"id": id})).collect();
        let status = json!({"nodes": leads.map(|leads| json!({"leads": leads})), "groups": groups});
        Status::deserialize(status).unwrap().is_spread()
    }

    #[test]
    fn leaders_are_spread_when_no_handover_is_left() {
        assert!(is_spread([&[0, 3, 6], &[1, 4], &[2, 5]]));
        assert!(!is_spread([&[], &[0, 1, 2, 3, 4, 5, 6], &[]]));
        assert!(!is_spread([&[0, 3, 6], &[1, 4, 5], &[2]]));
        assert!(!is_spread([&[0, 3], &[1, 4], &[2, 5]]), "group 6 is in an election");
    }
}
