//! Holds, reports and finishes the upgrade of a cluster (ADR 0012).
//!
//! Once all members read a newer data format, any of them switches the cluster to it, unless the upgrade is held.

use capabilities::{Capability, DataFormat, Level};
use metadata::ClusterCommand;
use proto::generated::peer::HeldSecrets;
use replication_core::peers::announcement::Announcement;
use types::NodeId;

use super::{ClusterError, Replication, admin::until};

/// The upgrade of a cluster, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpgradeStatus {
    /// The cluster's data format.
    pub format: DataFormat,
    /// Whether the metadata has a hold.
    pub has_stored_hold: bool,
    /// All members.
    pub members: Vec<MemberVersion>,
}

/// What a member has last announced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberVersion {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Whether this node can reach it.
    pub is_up: bool,
    /// Its feature level; `None` if this node has not heard from it since its own start.
    pub level: Option<Level>,
    /// Its version, under the same condition.
    pub release: Option<String>,
    /// Set for a node of 0.5.0 with `cluster.hold_upgrade`.
    pub holds_upgrade: bool,
    secrets: HeldSecrets,
}

/// What a node whose secret is negotiable has to do, so that all such members get the same (ADR 0085).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretStep {
    /// None of them has a secret, and it is the first.
    Generate,
    /// It lacks that of this member.
    TakeFrom(NodeId),
}

impl MemberVersion {
    fn shares_secret(&self, other: &MemberVersion) -> bool {
        self.secrets.fingerprints.iter().any(|own| other.secrets.fingerprints.contains(own))
    }
}

impl UpgradeStatus {
    /// Returns whether the cluster keeps its data format until an operator finishes the upgrade.
    pub fn is_held(&self) -> bool {
        self.has_stored_hold || self.members.iter().any(|member| member.holds_upgrade)
    }

    /// Returns whether the cluster has the newest format that any member is known to read, and no member is older.
    pub fn is_complete(&self) -> bool {
        self.format.level().includes(self.highest_level()) && self.member_below_format().is_none()
    }

    /// Says what the switch to that format waits for, apart from a hold; `None` if nothing, or if no switch is due.
    pub fn obstacle(&self) -> Option<String> {
        if self.is_complete() {
            return None;
        }
        if let Some(member) = self.member_below_format() {
            return Some(format!("node {} cannot read the cluster's data format: upgrade it now", member.name));
        }
        let highest = self.highest_level();
        let is_older = |member: &&MemberVersion| member.level.is_some_and(|level| !level.includes(highest));
        if let Some(member) = self.members.iter().filter(|member| member.is_up).find(is_older) {
            return Some(format!("node {} runs an older version: upgrade it first", member.name));
        }
        if let Some(down) = self.members.iter().find(|member| !member.is_up) {
            return Some(format!("node {} is down: start it first, or remove it", down.name));
        }
        let (closing, other) = self.without_common_secret()?;
        Some(format!(
            "nodes {} and {} have no cluster secret in common: if that lasts, set the same cluster.secret and peer_tls.mode on all nodes",
            closing.name, other.name
        ))
    }

    /// Returns a member that would close its peer port at the switch, and one that it would shut out.
    fn without_common_secret(&self) -> Option<(&MemberVersion, &MemberVersion)> {
        let mut closing = self.members.iter().filter(|member| member.secrets.closes_at_switch);
        closing.find_map(|closing| {
            let mut others = self.members.iter().filter(|other| other.node != closing.node);
            Some((closing, others.find(|other| !closing.shares_secret(other))?))
        })
    }

    /// Returns whether the switch to this format would split the cluster.
    pub(super) fn would_split(&self, format: DataFormat) -> bool {
        format.has(Capability::ClosedPeerPort) && self.without_common_secret().is_some()
    }

    /// Returns the next step of a node. All take the secret of the first member that has one. They wait until they see all
    /// members, so that they choose the same.
    pub fn secret_step(&self, node: NodeId) -> Option<SecretStep> {
        let knows_secrets = |level: Level| level.has(Capability::ClosedPeerPort);
        if !self.members.iter().all(|member| member.is_up && member.level.is_some_and(knows_secrets)) {
            return None;
        }
        let negotiating = || self.members.iter().filter(|member| member.secrets.is_negotiable);
        let own = negotiating().find(|member| member.node == node)?;
        let giver = negotiating().min_by_key(|member| (member.secrets.fingerprints.is_empty(), member.node))?;
        if giver.secrets.fingerprints.is_empty() {
            return (giver.node == node).then_some(SecretStep::Generate);
        }
        (!own.shares_secret(giver)).then_some(SecretStep::TakeFrom(giver.node))
    }

    /// Returns whether the nodes are about to switch the format, as far as the members' announcements tell. Just after a
    /// founding, a member has announced itself before the link to it is up.
    pub fn is_switch_due(&self) -> bool {
        let highest = self.highest_level();
        let is_ready = |member: &MemberVersion| member.level.is_some_and(|level| level.includes(highest));
        !self.is_complete() && !self.is_held() && self.members.iter().all(is_ready)
    }

    /// Returns a member that was downgraded although the cluster had switched, or while it did.
    fn member_below_format(&self) -> Option<&MemberVersion> {
        self.members.iter().find(|member| member.level.is_some_and(|level| !level.includes(self.format.level())))
    }

    fn highest_level(&self) -> Level {
        let levels = self.members.iter().filter_map(|member| member.level);
        levels.fold(Level::default(), |highest, level| if highest.includes(level) { highest } else { level })
    }

    /// Returns the latest format, if a command can switch the cluster to it now. A member that is down prevents that
    /// whatever it has announced, since it may be on its way to an older version.
    fn next_format(&self) -> Option<DataFormat> {
        let is_upgraded =
            |member: &MemberVersion| member.is_up && member.level.is_some_and(|level| level.includes(Level::OWN));
        let latest = DataFormat::LATEST;
        (self.format != latest && self.members.iter().all(is_upgraded) && !self.would_split(latest)).then_some(latest)
    }
}

impl Replication {
    /// Returns the state of the upgrade.
    pub fn upgrade_status(&self) -> UpgradeStatus {
        let inner = &self.0;
        let version = |node: NodeId| {
            let is_own = node == inner.identity.node;
            // In this order, since a link comes up together with the announcement of its incarnation.
            let is_up = is_own || inner.host.liveness.is_up(node);
            let announced = if is_own {
                Some(Announcement::own(inner.host.peers.local()))
            } else {
                inner.host.liveness.announced(node)
            };
            let level = announced.as_ref().map(|announced| announced.level);
            let Announcement { release, holds_upgrade, secrets, .. } = announced.unwrap_or_default();
            let release = (!release.is_empty()).then(|| release.to_string_lossy());
            MemberVersion { node, name: inner.host.members.name(node), is_up, level, release, holds_upgrade, secrets }
        };
        let members = inner.host.members.nodes().into_iter().map(version).collect();
        let metadata = inner.host.meta.read();
        UpgradeStatus { format: metadata.data_format(), has_stored_hold: metadata.is_upgrade_held(), members }
    }

    /// Switches the cluster to the newest data format that all members read, unless the upgrade is held. Returns whether
    /// this node has nothing more to do while it runs.
    pub async fn advance_upgrade(&self) -> bool {
        let status = self.upgrade_status();
        if !status.is_held()
            && let Some(format) = status.next_format()
        {
            self.adopt(format).await;
        }
        self.0.host.meta.read().data_format() == DataFormat::LATEST
    }

    /// Keeps the cluster at its data format until [`Replication::finish_upgrade`].
    ///
    /// # Errors
    /// When this node does not serve in the cluster's format, a member cannot read it, or no majority answers.
    pub async fn hold_upgrade(&self) -> Result<(), ClusterError> {
        if let Some(why) = self.unserved_format() {
            return Err(ClusterError::Refused(why));
        }
        let status = self.upgrade_status();
        if let Some(obstacle) = status.member_below_format().and_then(|_| status.obstacle()) {
            return Err(ClusterError::Refused(obstacle));
        }
        self.0.change(ClusterCommand::HoldUpgrade(true)).await.map(drop)
    }

    /// Releases the stored hold, and switches the cluster to the latest data format. One with a format in which this node does
    /// not serve is only switched to the previous one, whatever the settings of its members say.
    ///
    /// # Errors
    /// When a switch is due and a member is down or runs an older version, or when no majority answers.
    pub async fn finish_upgrade(&self) -> Result<(), ClusterError> {
        if !self.0.is_served() {
            return self.switch(DataFormat::PREVIOUS).await;
        }
        // The nodes agree on a secret only after the last one is upgraded.
        until(|| {
            let status = self.upgrade_status();
            status.members.iter().all(|member| status.secret_step(member.node).is_none())
        })
        .await;
        let status = self.upgrade_status();
        if let Some(obstacle) = status.obstacle() {
            return Err(ClusterError::Refused(obstacle));
        }
        // Also if this node knows of no hold: its metadata may lag.
        self.0.change(ClusterCommand::HoldUpgrade(false)).await?;
        match status.next_format() {
            Some(format) => self.switch(format).await,
            None => Ok(()),
        }
    }

    async fn switch(&self, format: DataFormat) -> Result<(), ClusterError> {
        self.0.change(ClusterCommand::UseFeatureLevel { level: format.level().number() }).await?;
        self.0.mark_data_format().await;
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    const LAST: Level = DataFormat::PREVIOUS.level();

    pub(in crate::node) fn cluster(format: DataFormat, members: [Level; 3]) -> UpgradeStatus {
        let member = |(number, level)| MemberVersion {
            node: NodeId(number),
            name: format!("n{number}"),
            is_up: true,
            level: Some(level),
            release: None,
            holds_upgrade: false,
            secrets: HeldSecrets::default(),
        };
        UpgradeStatus { format, has_stored_hold: false, members: (1..).zip(members).map(member).collect() }
    }

    #[test]
    fn the_oldest_member_decides_the_next_format() {
        let mixed = [Level::OWN, LAST, Level::OWN];
        let waiting = cluster(DataFormat::PREVIOUS, mixed);
        assert_eq!(waiting.next_format(), None);
        assert_eq!(waiting.obstacle().unwrap(), "node n2 runs an older version: upgrade it first");

        let upgraded = cluster(DataFormat::PREVIOUS, [Level::OWN; 3]);
        assert_eq!((upgraded.next_format(), upgraded.obstacle()), (Some(DataFormat::LATEST), None));
    }

    #[test]
    fn a_member_that_is_down_delays_a_switch_but_no_finished_upgrade() {
        for level in [None, Some(Level::OWN)] {
            let mut status = cluster(DataFormat::PREVIOUS, [Level::OWN; 3]);
            status.members[2] = MemberVersion { is_up: false, level, ..status.members[2].clone() };
            assert_eq!(status.next_format(), None);
            assert_eq!(status.obstacle().unwrap(), "node n3 is down: start it first, or remove it");
            status.format = DataFormat::LATEST;
            assert!(status.is_complete() && status.obstacle().is_none());
        }
    }

    #[test]
    fn an_upgrade_is_not_finished_while_a_member_cannot_read_the_format() {
        let status = cluster(DataFormat::LATEST, [Level::OWN, LAST, Level::OWN]);
        assert!(!status.is_complete() && !status.is_switch_due());
        assert_eq!(status.obstacle().unwrap(), "node n2 cannot read the cluster's data format: upgrade it now");
    }

    #[test]
    fn a_member_of_a_later_version_begins_the_next_upgrade() {
        let next = Level::new(Level::OWN.number() + 1);
        let status = cluster(DataFormat::LATEST, [Level::OWN, next, next]);
        assert!(!status.is_complete() && status.next_format().is_none());
        assert_eq!(status.obstacle().unwrap(), "node n1 runs an older version: upgrade it first");
    }

    #[test]
    fn the_switch_waits_until_no_member_would_be_shut_out() {
        let with = |fingerprints: [&[u64]; 3]| {
            let mut status = cluster(DataFormat::PREVIOUS, [Level::OWN; 3]);
            for (member, fingerprints) in status.members.iter_mut().zip(fingerprints) {
                member.secrets =
                    HeldSecrets { fingerprints: fingerprints.to_vec(), closes_at_switch: true, is_negotiable: true };
            }
            status
        };
        let steps = |status: &UpgradeStatus| [1, 2, 3].map(|node| status.secret_step(NodeId(node)));
        assert_eq!(steps(&with([&[], &[], &[]])), [Some(SecretStep::Generate), None, None]);
        let (mut apart, take) = (with([&[], &[7], &[8]]), Some(SecretStep::TakeFrom(NodeId(2))));
        assert_eq!((steps(&apart), apart.next_format()), ([take, None, take], None));
        apart.members[1].is_up = false;
        assert_eq!(steps(&apart), [None; 3]);

        let mut agreed = with([&[7], &[7], &[8, 7]]);
        assert_eq!((steps(&agreed), agreed.next_format()), ([None; 3], Some(DataFormat::LATEST)));
        // Its peer_tls.mode is off.
        agreed.members[2].secrets = HeldSecrets::default();
        assert_eq!((steps(&agreed), agreed.next_format()), ([None; 3], None));
        assert!(agreed.obstacle().unwrap().starts_with("nodes n1 and n3 have no cluster secret in common"));
    }
}
