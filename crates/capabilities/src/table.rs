//! The table of capabilities. `cargo xtask docs` copies it into the manual.
//!
//! To change what a node stores, or how a state machine applies a command, add a row for a format that is not released. A
//! message between nodes needs only such a level. A released format or level gains no row, and its rows never change.

use crate::{DataFormat, Level, Requirement};

/// Defines [`Capability`]. A row is its name, its subject in a refusal, and what users notice while it is missing, if anything.
macro_rules! table {
    (@text) => { None };
    (@text $text:literal) => { Some($text) };
    ($($requirement:expr => { $($name:ident: $subject:literal $(, $without:literal)?;)+ })+) => {
        /// Something that older versions lack.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Capability {
            $($(#[doc = concat!("Allows ", $subject, ".")] $name,)+)+
        }

        impl Capability {
            /// All capabilities, in the order of the table.
            pub const ALL: &[Capability] = &[$($(Capability::$name,)+)+];

            /// Returns what has to be true before it is used.
            #[inline]
            pub fn requirement(self) -> Requirement {
                #[cfg(feature = "injected-bugs")]
                if crate::injected_bugs::FORCED.get() == Some(self) {
                    return Requirement::Format(DataFormat::V1);
                }
                match self {
                    $($(Capability::$name)|+ => $requirement,)+
                }
            }

            /// Returns its name in a sentence.
            pub const fn subject(self) -> &'static str {
                match self {
                    $($(Capability::$name => $subject,)+)+
                }
            }

            /// Returns what users notice while it is missing, in Markdown; `None` if they notice nothing.
            pub const fn without(self) -> Option<&'static str> {
                match self {
                    $($(Capability::$name => table!(@text $($without)?),)+)+
                }
            }
        }
    };
}

const fn level(number: u32) -> Requirement {
    Requirement::Level(Level::new(number))
}

table! {
    Requirement::Format(DataFormat::V6) => {
        PatientDelays: "extending delays and consumer timeouts while clocks disagree, and `x-expires` during a move",
            "After a [wrong clock](disk-and-restart.md#a-wrong-clock) or an outage, a delayed message with a TTL can expire as soon as it is due, and a queue that was moving can expire early";
        RetryTimes: "retrying a message at a given time", "`x-opt-delivery-time` in a `modified` outcome has no effect";
        RoomForMoves: "stopping a move or restore of messages at a queue with `drop-head`", "A full one drops its oldest messages for them";
        Parking: "parking messages", "Dead letters that cannot be delivered, and messages at the default delivery limit, are dropped";
        FairBlame: "counting a lost connection only against a consumer's oldest message", "It counts as a failed delivery of all that the consumer holds";
        RoutingWhenDue: "routing a delayed message when it is due", "An `x-delayed-message` exchange routes it at once, and it waits in its queues";
        LastingSessions: "lifting the default expiry of stored MQTT sessions", "One whose client has not connected since the upgrade ends after a day";
        ClosedPeerPort: "closing the peer port of a cluster that ran without TLS", "Its nodes still accept [anybody there](../how-to/secure-a-cluster.md#upgrade-a-cluster-without-tls)";
        OffsetFloor: "starting new streams above the offsets from before a restore", "They start at 0";
    }
    Requirement::Format(DataFormat::V5) => {
        StoredHold: "holding an upgrade with a command", "Refused. [Use the variable](#hold-an-upgrade)";
        Interruptions: "leaving the broker's interruptions out of delivery counts",
            "They drop no message, but bring it closer to its [delivery limit](queue-arguments.md#delivery-limit)";
        PatientExpiry: "postponing the end of a queue",
            "An outage counts towards [`x-expires`](queue-arguments.md#expiry), and a queue can end with dead letters that it has not forwarded";
        ClockDoubts: "extending lifetimes while clocks disagree",
            "With a node down, a [clock that is behind](disk-and-restart.md#a-wrong-clock) can expire messages early";
        WholeCounts: "counting messages in all states",
            "A purge leaves delayed messages, `if-empty` ignores unacknowledged ones and dead letters, and those dropped for offline MQTT sessions are not counted";
        OrderedCommits: "releasing the inputs of a commit after its outputs",
            "A failover can reorder the [outputs of one key](transactions.md#order)";
        ContestedTakeover: "leaving a durable subscription to a subscriber that answers",
            "A second connection [takes it over](amqp-1-0.md#topics-and-subscriptions) at once";
        TextSelectors: "reading the headers of STOMP as text in a selector on a queue", "They are compared as strings, as in JMS";
        ManyDeclined: "passing any number of declined messages", "A consumer with a selector gets nothing behind 1,024 of them";
        JoinedPriorities: "keeping priority 0 in order with no priority", "Messages without a priority overtake those with 0";
        PassedMessages: "letting others pass a message that keeps coming back", "It stays at the head of its quorum queue";
        ClassicPolicy: "the policy key rabbitmq-classic", "Refused";
        BoundedCommands: "doing the work of a large command in steps",
            "A purge, a new limit or a mass expiry of millions of messages holds up the other queues of its thread";
        EqualKeysInCommit: "counting equal deduplication keys of one commit once", "Each counts against `x-max-length`";
        ForgetKeys: "forgetting the deduplication keys of a queue", "Refused";
        LiveArrivalTimes: "keeping no arrival times of messages that have left";
        NamedGroupFormat: "naming a group's format in its snapshots";
    }
    Requirement::Format(DataFormat::V4) => {
        AtomicCommits: "an atomic commit",
            "A [commit](transactions.md) stores its messages and then acknowledges, and can fail in between with `partial tx completion`";
        Deduplication: "deduplication", "Its [arguments](deduplication.md) have no effect, and its policy keys are refused";
        MessageGroups: "grouping messages",
            "The [arguments](groups-and-selectors.md) have no effect, and the policy keys are refused";
        Selectors: "a selector on a queue", "Refused";
        QueueSearch: "searching a queue", "Refused";
        PausedQueues: "pausing a queue", "Refused";
        QueueTypeChange: "changing the type of a queue", "Refused";
        PriorityPolicy: "the policy key max-priority", "Refused";
        Quotas: "a quota", "Refused";
        LostMessages: "skipping or dropping lost messages",
            "A consumer waits at a [lost message](disk-and-restart.md#lost-messages), and `basic.get` fails with 541";
        NodeLoss: "returning a lost node's messages uncounted",
            "The loss of a node can take its consumers' messages over their [delivery limit](queue-arguments.md#delivery-limit)";
        Recall: "recalling unsent messages",
            "They are marked `redelivered`. Fast consumers get no [reserve](queue-arguments.md#prefetch), so they need a larger prefetch for the same rate";
        TimeoutNotices: "storing why a consumer has ended",
            "A failover can lose the notice of a consumer timeout. That consumer then gets no more messages, and no error";
        DeclinedMessages: "declining a message in AMQP 1.0", "`undeliverable-here` is treated as `rejected`";
        SubscriptionTakeover: "taking a durable subscription over in AMQP 1.0", "A second connection is refused";
        MqttManagement: "managing MQTT", "Refused";
        OrderedTakeover: "an MQTT connection's wait for the last one", "A new connection can overtake the DISCONNECT of the last";
        SessionUpdates: "changing the settings of an MQTT session",
            "Sessions keep the settings that they began with, so raise `mqtt.session_expiry_s_max` only afterwards";
        LeaseHolders: "ending a shared MQTT subscription with its last session", "It outlives a discarded session";
        OfflineDrops: "dropping QoS 0 messages of offline MQTT sessions", "`mqtt.queue_qos0` has no effect";
        FilterBatches: "several MQTT filters in one command", "Each filter takes a commit";
        SubscriberRecords: "recording the user of a stored subscription";
        WillNotes: "noting the dead letter that carries a will";
        BareTopicNames: "leaving `topic://` out of the routing keys of AMQP 1.0";
        ArrivalTimes: "recording when messages have arrived";
        TenantReceipts: "limiting the receipts of shovels for each virtual host";
        OwnRowsInMoves: "moving a queue with only its own deduplication rows";
        ForcedRecovery: "a forced recovery";
        PartialRestore: "restoring a backup that leaves groups out";
        SealedStore: "encrypting the metadata in a store";
    }
    Requirement::Format(DataFormat::V3) => {
        Amqp10: "AMQP 1.0", "Links are refused with `amqp:precondition-failed`";
        ClientIds: "a client id", "MQTT clients are refused as \"server unavailable\"";
        Links: "a shovel or federation link", "Refused";
        QueueMoves: "adding groups or moving queues", "Refused";
        ReplicaCounts: "a replica count other than 3", "Queues get three replicas";
        QueueRestore: "restoring a queue", "Refused";
        AwaitedRepair: "waiting for a repair in `basic.get`", "It fails with 541 at a message that is being repaired";
        DeadLettersInFlight: "numbering dead letters in flight",
            "A dead letter can be lost if its route and its queue's leader change within seconds of each other. If it is retried because one target queue is full, the other targets in that Raft group get duplicates";
        PackedBodies: "packing partly consumed batches", "They take 4 bytes of disk for each message up to the last unconsumed one";
        StreamMachine: "the state machine of streams";
        FormatByte: "naming a message's format in its record";
        TargetSets: "naming the queues of a wide fan-out in sets";
    }
    Requirement::Format(DataFormat::V2) => {
        Senders: "sender identities", "Senders are not recorded";
        Streams: "a stream", "Refused until all members are upgraded. After that, creating one switches the cluster to format 3";
    }
    level(11) => {
        TypedRequests: "typed requests between nodes";
        NamedRecords: "deliveries that name records of the receiver's replica";
        Lanes: "a connection for the appends of each Raft thread";
    }
    level(10) => {
        BodyRepair: "repairing message bodies",
            "That node neither repairs nor supplies bodies, and its gets and browsers do not wait for a repair. A leader that lacks a body which a consumer needs transfers its leadership to it";
        DiskReports: "disk reports and scrubs", "That node is left out";
        SharedLogins: "sharing cached logins", "That node shares none";
    }
    level(9) => {
        StreamClientLists: "listing stream publishers and consumers",
            "Those of that node are missing from `/api/stream` and from the commands that list them";
        StreamQueries: "queries to a stream's leader";
    }
    level(7) => {
        StreamMarks: "named stream publishers and stored offsets", "Refused with \"stream not available\"";
    }
    level(5) => {
        DepthsFromMemory: "reading the depths of queues without a log entry";
    }
    level(4) => {
        Zones: "zones", "They are recorded once that node is upgraded";
        NodeStatistics: "requests for statistics, events and selected clients";
    }
    level(3) => {
        Argon2id: "argon2id password hashes", "Refused. Passwords that are set meanwhile are stored as SHA-256";
    }
    level(2) => {
        LookAround: "look-around in patterns", "Refused";
        DeliveriesInParts: "deliveries in parts";
    }
    level(1) => {
        MembershipChanges: "changing the cluster";
    }
}

impl Capability {
    /// Returns the first format in which all members have it.
    pub fn format(self) -> DataFormat {
        DataFormat::ALL.into_iter().find(|format| format.has(self)).expect("the latest format has every capability")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_version_has_every_capability() {
        for capability in Capability::ALL {
            assert!(Level::OWN.has(*capability) && DataFormat::LATEST.has(*capability), "{capability:?}");
        }
    }

    #[test]
    fn a_capability_begins_with_its_format() {
        for capability in Capability::ALL {
            let Requirement::Format(first) = capability.requirement() else { continue };
            assert_eq!(capability.format(), first);
            for format in DataFormat::ALL {
                assert_eq!(format.has(*capability), format.includes(first), "{capability:?} in format {format}");
            }
        }
    }
}
