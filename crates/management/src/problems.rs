//! The kinds of problems. Each node [watches](watch) itself, and `api::problems` adds those of the cluster and its tenants.

pub(crate) mod trail;
pub(crate) mod watch;

use api_documents::{Problem, ProblemObject, Severity};

/// The field of a node's document that has the problems which it has found.
pub(crate) const FIELD: &str = "problems";

/// A kind of problem.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind {
    name: &'static str,
    severity: Severity,
    alerts: &'static [&'static str],
    next_step: &'static str,
}

impl Kind {
    /// Makes a problem of this kind.
    pub(crate) fn of(self, object: ProblemObject, cause: String) -> Problem {
        Problem {
            kind: self.name.to_ascii_lowercase(),
            severity: self.severity,
            object,
            cause,
            next_step: self.next_step.to_owned(),
            alerts: self.alerts.iter().map(|alert| format!("Quorate{alert}")).collect(),
        }
    }
}

/// Each kind is a constant, so the compiler warns of one that nothing reports.
macro_rules! kinds {
    ($($name:ident: $severity:ident, [$($alert:ident),*], $next_step:literal;)*) => {
        $(pub(crate) const $name: Kind = Kind {
            name: stringify!($name),
            severity: Severity::$severity,
            alerts: &[$(stringify!($alert)),*],
            next_step: $next_step,
        };)*
        #[cfg(test)]
        const ALL: &[Kind] = &[$($name),*];
    };
}

kinds! {
    NODE_DOWN: Error, [Down, NodeMissing], "Start the node, or check its log and the network.";
    NODE_UNREACHABLE: Warning, [NodeMissing], "Check the network between the two nodes.";
    MAJORITY_LOST: Error, [MajorityLost], "Start the missing nodes, which quorate ctl cluster status lists.";
    NO_LEADER: Warning, [], "If this lasts, check the nodes' logs.";
    NO_SPARE_NODE: Warning, [], "Do not stop another node until all replicas are back and have caught up.";
    NODE_NOT_IN_SERVICE: Warning, [], "Follow it with quorate ctl cluster status. End a drain with quorate ctl cluster undrain.";
    CLUSTER_CHANGING: Warning, [], "Follow it with quorate ctl cluster status.";
    MIXED_VERSIONS: Warning, [], "Upgrade the remaining nodes.";
    REPLICA_FAILED: Error, [ReplicaFailed], "Check the node's log and restart it. Its data is kept.";
    REPLICA_STUCK: Error, [ReplicaStuck], "Check the node's log, disk and network, and do not stop another node.";
    RESOURCE_ALARM: Error, [PublishersBlocked], "Consume or purge messages, or add capacity.";
    MEMORY_FILLS: Warning, [MemoryFills], "Consume messages, delete unused queues, or add memory.";
    VHOST_HELD_FOR_MEMORY: Error, [], "Consume its messages, delete its unused queues and bindings, or add memory.";
    DISK_FILLS: Warning, [DiskFills], "Consume or purge messages, or enlarge the disk.";
    DISK_SLOW: Warning, [DiskSlow], "Check what else uses the disk.";
    MESSAGES_LOST: Error, [MessagesLost], "Start any missing node. quorate ctl disks status lists the queues.";
    DISK_DAMAGED: Warning, [DiskDamaged], "Check quorate ctl disks status and the disk.";
    STORE_SET_ASIDE: Warning, [StoreSetAside], "Check the disk, and delete the store.damaged-N folder once no messages are reported lost.";
    SCRUB_OVERDUE: Warning, [ScrubOverdue], "Run quorate ctl disks scrub, and check storage.scrub_interval_hours.";
    BACKLOG_GROWS: Warning, [BacklogGrows], "Check the consumers of the largest queues.";
    QUEUE_STUCK: Warning, [QueueStuck], "quorate ctl queues show tells why its messages wait.";
    MESSAGES_PARKED: Warning, [MessagesParked], "quorate ctl messages search --parked tells why. Mend their route, or move or delete them. Those of a queue can also be returned.";
    SESSION_IDLE: Warning, [], "If the device is gone, run quorate ctl mqtt discard. mqtt.session_expiry_s_max limits all sessions.";
    CLOCK_OFF: Warning, [ClockOff], "Check NTP on the node's host.";
    CERTIFICATE_EXPIRES: Error, [CertificateExpires], "Replace the certificate.";
    CERTIFICATE_REFUSED: Error, [], "Install matching files before the node restarts. A new CA goes into the CA file first.";
    SECRET_UNREADABLE: Error, [], "Put the secret back before the node restarts. quorate ctl cluster secret prints it.";
    HANDSHAKE_FAILS: Error, [], "Compare the secret, certificates and peer_tls.mode of the two nodes.";
    PEER_PORT_OPEN: Warning, [], "Upgrade all nodes, and run quorate ctl upgrade finish.";
    SECOND_CLUSTER: Error, [], "To join the other cluster, stop this node, run quorate reset, and start it with cluster.seeds. Otherwise stop the other node, and restart this one.";
    DIALLED_BY_OTHER_CLUSTER: Warning, [], "Stop that node, or remove this one from its cluster.";
    DEAD_LETTERS_LOST: Warning, [DeadLettersLost], "Check the bindings of the dead letter exchanges.";
    PUBLISHES_REFUSED: Warning, [PublishesRefused], "Check for full queues that reject publishes, and for a lost majority.";
    CONNECTIONS_MANY: Warning, [ConnectionsMany], "Add nodes, or raise the open file limit or listen.connections_max.";
    CLIENTS_TURNED_AWAY: Warning, [ClientsTurnedAway], "Add nodes, or raise the open file limit or listen.connections_max.";
    CLIENTS_EVICTED: Warning, [ClientsEvicted], "The node's log names them. Lower their prefetch, or add memory.";
    QUOTA_FULL: Error, [QuotaFills], "Raise the quota with quorate ctl limits. To free stored bytes, consume or purge messages.";
    QUOTA_FILLS: Warning, [QuotaFills], "Check quorate ctl limits usage, and lower the usage or raise the quota.";
    TRANSACTION_UNFINISHED: Warning, [TransactionUnfinished], "Check quorate ctl cluster status for a Raft group without a majority.";
    LINK_FAILED: Error, [LinkFailed], "Remove the cause, or stop the link. It retries by itself.";
    LINK_BLOCKED: Warning, [], "Make room at its destination.";
    BACKUP_OVERDUE: Warning, [BackupOverdue], "Check the job that runs quorate ctl backup create.";
    ROUND_OVERDUE: Warning, [RoundOverdue], "Check the log of quorate ctl backup follow.";
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use super::*;

    #[test]
    fn every_shipped_alert_has_a_problem() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/monitoring/alerts.yaml");
        let rules = fs::read_to_string(path).unwrap();
        let shipped = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ").map(str::to_owned));
        let covered = ALL.iter().flat_map(|kind| kind.of(ProblemObject::Cluster, String::new()).alerts);
        assert_eq!(shipped.collect::<BTreeSet<_>>(), covered.collect::<BTreeSet<_>>());
    }
}
