//! S29: a running cluster is given certificates in place of its secret, and then another authority.

use anyhow::Result;

use super::{Scenario, bounds};
use crate::{
    host::Need,
    stage::Stage,
    world::peer_tls::{Authorities, Authority},
};

pub(super) const TLS: Scenario = Scenario::new(
    "S29",
    "nodes get certificates one after the other, then those of another authority",
    Need::Processes,
    run,
);

fn run(stage: &mut Stage) -> Result<()> {
    let authorities = Authorities::make(&stage.world)?;
    // A run with TLS has had certificates from the start.
    let first = crate::secure::folder().is_none().then_some("secret-optional");
    for mode in first.into_iter().chain(["optional", "required"]) {
        for node in stage.world.all() {
            stage.fault(format!("TLS of node{node} becomes {mode}"), bounds::HAND_OVER, |stage| {
                stage.world.stop(node)?;
                authorities.configure(&stage.world, node, mode)?;
                stage.world.restart(&[node])
            })?;
        }
    }
    // Without a restart from here on. Nothing may be felt.
    let all = stage.world.all();
    stage.fault("the new authority is believed, too", bounds::HAND_OVER, |stage| {
        authorities.believe(&stage.world, &all, &[Authority::Old, Authority::New])
    })?;
    for node in &all {
        stage.fault(format!("node{node} gets a certificate of the new authority"), bounds::HAND_OVER, |stage| {
            authorities.give(&stage.world, *node, Authority::New)
        })?;
    }
    stage.fault("the old authority is believed no more", bounds::HAND_OVER, |stage| {
        authorities.believe(&stage.world, &all, &[Authority::New])
    })?;
    // Whoever connects anew shows that the new certificates are used.
    stage.fault("node2 is killed", bounds::KILL, |stage| {
        stage.world.kill(&[2])?;
        stage.world.restart(&[2])
    })
}
