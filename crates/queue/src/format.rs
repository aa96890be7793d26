//! The group's data format. Each group follows the cluster's switch at one index of its own log (ADR 0012).

use capabilities::{DataFormat, Feature};

use crate::{Command, Machine, Outcome, Reply};

capabilities::rules! {
    /// What formats before the previous one lack. A log is replayed by the rules of its time, which decide what exists.
    pub(crate) enum Rule {
        /// Allows a client id.
        ClientIds = V3,
        /// Allows a shovel or federation link.
        Links = V3,
        /// Allows adding groups or moving queues.
        QueueMoves = V3,
        /// Allows the state machine of streams.
        StreamMachine = V3,
        /// Allows recording when messages have arrived.
        ArrivalTimes = V4,
        /// Allows an atomic commit.
        AtomicCommits = V4,
        /// Allows ending a shared MQTT subscription with its last session.
        LeaseHolders = V4,
        /// Allows an MQTT connection's wait for the last one.
        OrderedTakeover = V4,
        /// Allows moving a queue with only its own deduplication rows.
        OwnRowsInMoves = V4,
        /// Allows recording the user of a stored subscription.
        SubscriberRecords = V4,
        /// Allows taking a durable subscription over in AMQP 1.0.
        SubscriptionTakeover = V4,
        /// Allows limiting the receipts of shovels for each virtual host.
        TenantReceipts = V4,
        /// Allows storing why a consumer has ended.
        TimeoutNotices = V4,
        /// Allows noting the dead letter that carries a will.
        WillNotes = V4,
        /// Allows doing the work of a large command in steps.
        BoundedCommands = V5,
        /// Allows leaving a durable subscription to a subscriber that answers.
        ContestedTakeover = V5,
        /// Allows counting equal deduplication keys of one commit once.
        EqualKeysInCommit = V5,
        /// Allows forgetting the deduplication keys of a queue.
        ForgetKeys = V5,
        /// Allows leaving the broker's interruptions out of delivery counts.
        Interruptions = V5,
        /// Allows keeping priority 0 in order with no priority.
        JoinedPriorities = V5,
        /// Allows keeping no arrival times of messages that have left.
        LiveArrivalTimes = V5,
        /// Allows passing any number of declined messages.
        ManyDeclined = V5,
        /// Allows naming a group's format in its snapshots.
        NamedGroupFormat = V5,
        /// Allows releasing the inputs of a commit after its outputs.
        OrderedCommits = V5,
        /// Allows postponing the end of a queue.
        PatientExpiry = V5,
        /// Allows counting messages in all states.
        WholeCounts = V5,
    }
}

/// The formats that change anything for a group, the latest first, each with the command that switches to it.
const SWITCHES: [(DataFormat, Command); 4] = [
    (DataFormat::V6, Command::AdoptFormat(DataFormat::V6)),
    (DataFormat::V5, Command::AdoptFormat(DataFormat::V5)),
    (DataFormat::V4, Command::AdoptFormat4),
    (DataFormat::V3, Command::AdoptStreamFormat),
];

/// The latest format that changes anything for a group.
pub const GROUP_FORMAT_LATEST: DataFormat = DataFormat::V6;

/// Returns the command with which a group follows a cluster of that format; `None` if it needs none.
pub fn switch_command(group: DataFormat, cluster: DataFormat) -> Option<Command> {
    let (format, command) = SWITCHES.into_iter().find(|(format, _)| cluster.includes(*format))?;
    (!group.includes(format)).then_some(command)
}

impl Machine {
    /// Creates a machine without queues in the latest format. A replica begins with [`Machine::new`] instead, since its log
    /// has the switches.
    pub fn latest() -> Self {
        Machine::in_format(DataFormat::LATEST)
    }

    /// Creates a machine without queues that has followed a cluster of this format.
    pub fn in_format(cluster: DataFormat) -> Self {
        let mut machine = Machine::new();
        if let Some(command) = machine.command_to_follow(cluster) {
            machine.switch(&command, &mut Outcome::default());
        }
        machine
    }

    /// Returns whether the group's format has a feature.
    #[inline]
    pub fn has(&self, feature: impl Feature) -> bool {
        self.format.has(feature)
    }

    /// Returns the group's format.
    pub fn data_format(&self) -> DataFormat {
        self.format
    }

    /// Returns the command with which the group follows a cluster of this format; `None` if it needs none.
    pub fn command_to_follow(&self, cluster: DataFormat) -> Option<Command> {
        switch_command(self.format, cluster)
    }

    /// Applies one of the commands of [`Machine::command_to_follow`].
    pub(crate) fn switch(&mut self, command: &Command, out: &mut Outcome) -> Reply {
        let (format, _) = SWITCHES.into_iter().find(|(_, switch)| switch == command).expect("the command is a switch");
        self.switch_to(format, out)
    }

    pub(crate) fn switch_to(&mut self, format: DataFormat, out: &mut Outcome) -> Reply {
        self.raise_format(format, out);
        Reply::Done
    }

    /// Switches to the first format with this rule, for a command that relies on it. Only a node that knows of the
    /// cluster's switch proposes such a command, and it may come before the group's leader has followed.
    pub(crate) fn adopt(&mut self, rule: impl Feature, out: &mut Outcome) {
        if !self.has(rule) {
            self.raise_format(rule.format(), out);
        }
    }

    fn raise_format(&mut self, format: DataFormat, out: &mut Outcome) {
        let before = self.format;
        self.format = before.at_least(format);
        let is_new = |rule: Rule| format.has(rule) && !before.has(rule);
        if is_new(Rule::StreamMachine) {
            self.migrate_streams(out);
        }
        if is_new(Rule::OwnRowsInMoves) {
            self.track_offers();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_follows_each_format_of_the_cluster_with_at_most_one_command() {
        let commands = DataFormat::ALL.map(|cluster| Machine::new().command_to_follow(cluster));
        let (three, four) = (Some(Command::AdoptStreamFormat), Some(Command::AdoptFormat4));
        let [five, six] = [DataFormat::V5, DataFormat::V6].map(|format| Some(Command::AdoptFormat(format)));
        assert_eq!(commands, [None, None, three, four, five, six]);
        for cluster in DataFormat::ALL {
            assert_eq!(Machine::in_format(cluster).command_to_follow(cluster), None, "format {cluster}");
        }
        assert_eq!(SWITCHES[0].0, GROUP_FORMAT_LATEST);
    }

    #[test]
    fn a_log_is_replayed_from_format_1() {
        assert_eq!((Machine::new().format, Machine::latest().format), (DataFormat::V1, GROUP_FORMAT_LATEST));
    }

    #[test]
    fn the_format_survives_a_snapshot_and_never_falls() {
        let mut machine = Machine::new();
        for (command, format) in [
            (Command::AdoptStreamFormat, DataFormat::V3),
            (Command::AdoptFormat4, DataFormat::V4),
            (Command::AdoptStreamFormat, DataFormat::V4),
            (Command::AdoptFormat(DataFormat::V5), DataFormat::V5),
            (Command::AdoptFormat4, DataFormat::V5),
            (Command::AdoptFormat(DataFormat::V6), DataFormat::V6),
            (Command::AdoptFormat(DataFormat::V5), DataFormat::V6),
        ] {
            machine.switch(&command, &mut Outcome::default());
            assert_eq!(Machine::restore(machine.snapshot()).unwrap().format, format);
        }
    }
}
