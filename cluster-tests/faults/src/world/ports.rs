//! Checks that no other broker has the nodes' ports. Clients would use that one, which suffers no fault, and a scenario
//! would pass without testing anything.

use std::{
    net::TcpListener,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};

/// The time in which the killed nodes of the scenario before release their ports.
const RELEASE_MAX: Duration = Duration::from_secs(20);

/// Waits until nobody listens at the address.
pub(super) fn wait_free(address: &str) -> Result<()> {
    let deadline = Instant::now() + RELEASE_MAX;
    while let Err(error) = TcpListener::bind(address) {
        ensure!(Instant::now() < deadline, "cannot listen at {address}: {error}. Stop the broker that runs there");
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}
