//! Tells which capabilities the cluster has (ADR 0012).

use capabilities::{Capability, Missing, Requirement};

use super::Host;
use crate::api;

impl Host {
    /// See [`Metadata::require`](api::Metadata::require).
    pub fn require(&self, capability: Capability) -> Result<(), Missing> {
        let has_format = self.meta.read().has(capability);
        api::require(capability, has_format, |requirement| self.member_without(requirement))
    }

    /// See [`Metadata::member_without`](api::Metadata::member_without).
    pub fn member_without(&self, requirement: Requirement) -> Option<String> {
        let level = requirement.level();
        let mut others = self.members.nodes().into_iter().filter(|node| *node != self.node);
        let old = match requirement {
            Requirement::Level(_) => {
                others.find(|node| self.liveness.is_older(*node, level, self.config.timers.replace_after))
            }
            Requirement::Format(format) if self.meta.read().data_format().includes(format) => None,
            // A silent member counts too: if it came back with an older version, it could not read the data.
            Requirement::Format(_) => {
                others.find(|node| !self.liveness.announced(*node).is_some_and(|peer| peer.level.includes(level)))
            }
        }?;
        Some(format!("node {old} ({})", self.members.name(old)))
    }
}
