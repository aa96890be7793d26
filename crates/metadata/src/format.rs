//! The cluster's data format, the hold of its next upgrade, and the capabilities that commands need (ADR 0012).

use capabilities::{Capability, DataFormat, Level, Missing};

use crate::{
    Change, ClusterCommand, ClusterRefusal, Command, Machine, Quota, SetUserLimit, SetVhostLimit, UserLimit,
    VhostLimit,
    effective::{deduplication, groups},
};

impl Command {
    /// Returns the command that switches the cluster to a data format. All members must read that format.
    pub fn adopt(format: DataFormat) -> Self {
        Command::Cluster(ClusterCommand::UseFeatureLevel { level: format.level().number() })
    }

    /// Returns the quota that the command sets or clears, with its value.
    pub fn quota(&self) -> Option<(Quota, Option<i64>)> {
        match *self {
            Command::SetVhostLimit(SetVhostLimit { limit: VhostLimit::Quota(quota), value, .. })
            | Command::SetUserLimit(SetUserLimit { limit: UserLimit::Quota(quota), value, .. }) => Some((quota, value)),
            _ => None,
        }
    }

    /// Returns the capabilities that the cluster must have before an operator's command is proposed.
    pub fn capabilities(&self) -> Vec<Capability> {
        let has_key = |key: &str| matches!(self, Command::PutPolicy(policy) if policy.definition.get(key).is_some());
        let is_set = |setting: deduplication::Setting| setting.keys().iter().any(|key| has_key(key));
        let uses = [
            (Capability::Quotas, self.quota().is_some()),
            (Capability::PausedQueues, matches!(self, Command::PauseQueue { .. })),
            (Capability::QueueTypeChange, matches!(self, Command::SetQueueType(_))),
            (Capability::PriorityPolicy, has_key("max-priority")),
            (Capability::ClassicPolicy, has_key(crate::RABBITMQ_CLASSIC)),
            (Capability::MessageGroups, groups::SETTINGS.into_iter().any(is_set)),
            (Capability::Deduplication, deduplication::SETTINGS.into_iter().any(is_set)),
            (Capability::LookAround, self.has_look_around()),
            (Capability::Argon2id, self.has_argon2id()),
        ];
        uses.into_iter().filter(|(_, is_used)| *is_used).map(|(capability, _)| capability).collect()
    }
}

impl Machine {
    /// Creates a machine without any metadata in the latest format. A replica begins with [`Machine::new`] instead, since its
    /// log has the switches.
    pub fn latest() -> Self {
        let mut machine = Machine::new();
        machine.level = DataFormat::LATEST.level();
        machine
    }

    /// Returns the cluster's data format. All members read it.
    pub fn data_format(&self) -> DataFormat {
        if self.level.has(Capability::Senders) {
            self.level.format()
        } else if self.uses_senders() {
            Capability::Senders.format()
        } else {
            DataFormat::default()
        }
    }

    /// Returns whether the cluster's data format has a capability.
    #[inline]
    pub fn has(&self, capability: Capability) -> bool {
        // No command switches to format 2, and it takes a search to find out. Callers on the path of a message ask for later ones.
        self.level.has(capability) || (DataFormat::V2.has(capability) && self.uses_senders())
    }

    /// Checks that the cluster's data format has a capability.
    ///
    /// # Errors
    /// When it has not.
    pub fn require(&self, capability: Capability) -> Result<(), Missing> {
        if self.has(capability) { Ok(()) } else { Err(capability.into()) }
    }

    /// Returns the lowest level of a node that understands all of this metadata.
    pub fn level_in_use(&self) -> Level {
        if self.level != Level::default() {
            return self.level;
        }
        let newest = if self.uses_senders() {
            Capability::Senders
        } else if !self.zones.is_empty() {
            Capability::Zones
        } else if self.has_argon2id() {
            Capability::Argon2id
        } else if self.has_look_around() {
            Capability::LookAround
        } else {
            Capability::MembershipChanges
        };
        newest.requirement().level()
    }

    /// Returns whether [`ClusterCommand::HoldUpgrade`] keeps the cluster at its data format.
    pub fn is_upgrade_held(&self) -> bool {
        self.is_upgrade_held
    }

    /// Applies [`ClusterCommand::UseFeatureLevel`]. The hold is checked here, since a proposer may not have seen it yet.
    pub(crate) fn use_level(&mut self, level: Level) -> Result<Change, ClusterRefusal> {
        if self.level.includes(level) {
            return Ok(Change::Unchanged);
        }
        if self.is_upgrade_held {
            return Err(ClusterRefusal::UpgradeHeld);
        }
        self.level = level;
        Ok(Change::Updated)
    }

    /// Applies [`ClusterCommand::HoldUpgrade`].
    pub(crate) fn hold_upgrade(&mut self, is_held: bool) -> Change {
        let was_held = std::mem::replace(&mut self.is_upgrade_held, is_held);
        if was_held == is_held { Change::Unchanged } else { Change::Updated }
    }
}

#[cfg(test)]
mod tests {
    use types::Timestamp;

    use super::*;
    use crate::{Refusal, Reply};

    fn apply(machine: &mut Machine, command: ClusterCommand) -> Reply {
        machine.apply(&Command::Cluster(command), Timestamp(1)).0
    }

    #[test]
    fn a_hold_refuses_the_next_format_until_it_is_released_also_after_a_snapshot() {
        let own = ClusterCommand::UseFeatureLevel { level: Level::OWN.number() };
        let next = ClusterCommand::UseFeatureLevel { level: Level::OWN.number() + 1 };
        let mut machine = Machine::default();
        apply(&mut machine, own.clone());
        let unheld = machine.digest();
        assert_eq!(apply(&mut machine, ClusterCommand::HoldUpgrade(true)), Reply::Done(Change::Updated));
        assert_eq!(apply(&mut machine, ClusterCommand::HoldUpgrade(true)), Reply::Done(Change::Unchanged));
        assert_ne!(machine.digest(), unheld);

        let mut machine = Machine::from_records(machine.records()).unwrap();
        assert_eq!(apply(&mut machine, own), Reply::Done(Change::Unchanged));
        assert_eq!(apply(&mut machine, next.clone()), Reply::Refused(Refusal::Cluster(ClusterRefusal::UpgradeHeld)));
        assert_eq!(machine.level_in_use(), Level::OWN);

        apply(&mut machine, ClusterCommand::HoldUpgrade(false));
        assert_eq!(machine.digest(), unheld);
        assert_eq!(apply(&mut machine, next), Reply::Done(Change::Updated));
    }

    #[test]
    fn a_switch_brings_the_capabilities_of_its_format_and_no_later_ones() {
        let mut machine = Machine::default();
        assert_eq!(machine.data_format(), DataFormat::V1);
        for (format, ..) in DataFormat::flags() {
            machine.apply(&Command::adopt(format), Timestamp(1));
            assert_eq!(machine.data_format(), format);
            for capability in Capability::ALL {
                assert_eq!(machine.require(*capability).is_ok(), format.has(*capability), "{capability:?}");
            }
        }
    }
}
