//! The cluster's data format, and the hold of its next upgrade (ADR 0012).

use capabilities::{Capability, DataFormat, Feature, Level, Missing};

use crate::{
    Change, ClusterCommand, ClusterRefusal, Command, Machine, Quota, SetUserLimit, SetVhostLimit, UserLimit, VhostLimit,
};

capabilities::rules! {
    /// What formats before the previous one lack. A log is replayed by the rules of its time, which decide what exists.
    pub(crate) enum Rule {
        /// Allows the exchanges of federation.
        Links = V3,
        /// Allows streams without a signing key, and stores them with their own type.
        StreamMachine = V3,
    }
}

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
        // No command switches to format 2: it begins with the first signing key or policy for senders.
        match self.level.format() {
            DataFormat::V1 if self.uses_senders() => DataFormat::V2,
            format => format,
        }
    }

    /// Returns whether the cluster's data format has a feature.
    #[inline]
    pub fn has(&self, feature: impl Feature) -> bool {
        self.level.includes(feature.format().level())
    }

    /// Returns the level to which the cluster has switched. A node below it may not understand this metadata.
    pub fn level_in_use(&self) -> Level {
        self.level
    }

    /// Checks that the cluster's data format has a capability.
    ///
    /// # Errors
    /// When it has not.
    pub fn require(&self, capability: Capability) -> Result<(), Missing> {
        if self.has(capability) { Ok(()) } else { Err(capability.into()) }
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
}
