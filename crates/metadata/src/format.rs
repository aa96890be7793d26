//! The switch to data format 4 (ADR 0012).

use crate::{
    ClusterCommand, Command, Machine, Quota, SetUserLimit, SetVhostLimit, UserLimit, VhostLimit,
    effective::{deduplication, groups},
};

/// The feature level of data format 4.
pub const FORMAT_4_LEVEL: u32 = 10;

impl Command {
    /// Returns the quota that the command sets or clears, with its value. Such a command needs data format 4.
    pub fn quota(&self) -> Option<(Quota, Option<i64>)> {
        match *self {
            Command::SetVhostLimit(SetVhostLimit { limit: VhostLimit::Quota(quota), value, .. })
            | Command::SetUserLimit(SetUserLimit { limit: UserLimit::Quota(quota), value, .. }) => Some((quota, value)),
            _ => None,
        }
    }

    /// Returns the name of a feature of data format 4 that the command uses, apart from quotas.
    pub fn format_4_feature(&self) -> Option<&'static str> {
        match self {
            Command::PauseQueue { .. } => Some("pausing a queue"),
            Command::SetQueueType(_) => Some("changing the type of a queue"),
            Command::PutPolicy(policy) if policy.definition.get("max-priority").is_some() => {
                Some("the policy key max-priority")
            }
            Command::PutPolicy(policy) => {
                let is_set = |setting: deduplication::Setting| {
                    setting.keys().iter().any(|key| policy.definition.get(key).is_some())
                };
                if groups::SETTINGS.into_iter().any(is_set) {
                    return Some("a policy for message groups");
                }
                deduplication::SETTINGS.into_iter().any(is_set).then_some("deduplication")
            }
            _ => None,
        }
    }

    /// Returns the command that switches the cluster to data format 4, which includes format 3. All members must understand it.
    pub fn adopt_format_4() -> Self {
        Command::Cluster(ClusterCommand::UseFeatureLevel { level: FORMAT_4_LEVEL })
    }
}

impl Machine {
    /// Returns whether the cluster has adopted data format 4. That is never undone, and all members understand it.
    pub fn has_format_4(&self) -> bool {
        self.feature_level() >= FORMAT_4_LEVEL
    }
}
