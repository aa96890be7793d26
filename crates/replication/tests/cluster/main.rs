//! Three nodes in one process, on loopback: what the broker may rely on, also when nodes go and come back.
#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod administration;
mod cluster;
mod consumers;
mod dead_letters;
mod failover;
mod fan_out;
mod gate;
mod joining_snapshots;
mod large;
mod looks;
mod majority;
mod membership;
mod memories;
mod metadata;
mod moves;
mod quorum;
mod recorder;
mod repair;
mod requests;
mod rounds;
mod snapshots;
mod stalls;
mod streams;
mod submissions;
mod time;
mod trimming;
mod zones;
