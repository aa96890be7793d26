//! Founding: how nodes without data become a cluster, and how a node with data knows which cluster it belongs to (ADR
//! 0010).
//!
//! Every node generates a uuid once, before it answers anybody. A node founds the cluster only after it has heard from
//! all configured founders, and when all of them would found the same one. The cluster's id is derived from their
//! uuids, so whichever node is first, the cluster is the same. What the founders compare is described in `plan.rs`;
//! what happens when the configuration changes afterwards, in `known.rs`.
//!
//! A node that is not a founder never founds a cluster, nor does a founder that lost its disk and so has another uuid:
//! it asks the cluster that it finds to let it join.

mod claim;
mod known;
pub(crate) mod plan;
pub(crate) mod restored;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use bytes::Bytes;
use capabilities::Level;
use parking_lot::{Mutex, RwLock};
use prost::Message as _;
use proto::generated::peer::{
    FoundReply, FoundRequest, FoundingPlan, JoinReply, JoinRequest, Member, Members, RestoredVolumes,
};
use replication_core::{
    config::{Config, Founder},
    peers::{VERSION, found_at, join_at},
};
use sha2::{Digest, Sha256};
use storage::LogStore;
use tokio::{sync::watch, time::Instant};
use types::{NodeId, ShortStr};

pub(crate) use replication_core::node_values::{CLUSTER, UUID};

pub use self::claim::Claim;
pub(crate) use self::known::NAME;
use self::plan::Answered;

/// Bytes of a uuid.
pub(crate) const UUID_BYTES: usize = 16;
/// Key of the members that this node knew last.
pub(crate) const MEMBERS: &str = "members";
/// Pause between two rounds of asking the other founders.
const ROUND: Duration = Duration::from_millis(100);
/// Number of rounds after which the log names the missing nodes, if they have changed since it did so last.
const ROUNDS_PER_LINE: u32 = 50;
/// Longest name of another cluster that is kept for messages to the operator. Unit: bytes.
const NAME_BYTES_MAX: usize = 255;

/// The place of a node in its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The node's id in the cluster.
    pub node: NodeId,
    /// The cluster's id.
    pub cluster_id: Bytes,
    /// Number of shard groups that the cluster has.
    pub shards: u32,
    /// The members that the node knew last, by id, with name and peer address.
    pub members: BTreeMap<NodeId, Founder>,
    /// The cluster as it was founded. On a node that joined later, only the members at that time.
    pub(crate) founded: metadata::Cluster,
    /// The uuid of the data directory, generated once.
    pub(crate) uuid: Bytes,
}

/// What the answer of another node tells of its cluster.
#[derive(Debug)]
enum Heard {
    /// The node belongs to a cluster of which this node is a member.
    Record(Box<FoundReply>),
    /// The node belongs to a cluster that does not know this node.
    Cluster(Bytes),
    /// The node belongs to no cluster.
    Nothing,
}

/// The reason why a node cannot take its place in a cluster.
#[derive(Debug, thiserror::Error)]
pub enum FoundingError {
    /// The store failed.
    #[error("cannot read or write the node's identity in its data directory")]
    Store(#[from] storage::Error),
    /// The node's identity in the store is damaged.
    #[error("the node's identity in its data directory is damaged")]
    Damaged(#[from] proto::DecodeError),
    /// The configuration does not name this node as a founder, nor does it say where other nodes are.
    #[error(
        "cluster.nodes does not name this node, '{0}': add it there, or set cluster.seeds to join an existing cluster"
    )]
    NotAFounder(String),
    /// The node is not a founder, so its configuration has to contain its own address, and does not.
    #[error(
        "cluster.nodes does not name this node, '{0}', so that other nodes do not know its address: set cluster.address"
    )]
    NoAddress(String),
    /// The data directory belongs to a node of another name.
    #[error(
        "the data directory belongs to node '{0}': set node.name to that, or use a different data directory for this node"
    )]
    OtherName(String),
    /// The data directory belongs to a cluster of another name.
    #[error(
        "the data directory belongs to the cluster '{data}', but cluster.name is '{configured}': set it to '{data}', or use a different data directory"
    )]
    OtherCluster {
        /// The name of the cluster that the data directory belongs to.
        data: String,
        /// The name in the configuration.
        configured: String,
    },
    /// The data directory belongs to a cluster of this node alone, while another configured node belongs to another
    /// cluster.
    #[error(
        "this node already founded a cluster of its own, and node '{other}' of cluster.nodes, at {address}, belongs to another cluster. \
         To join that cluster, empty this node's data directory: its data is lost. To keep the data, remove '{other}' from cluster.nodes"
    )]
    Alone {
        /// The node of the other cluster.
        other: String,
        /// The address of that node.
        address: String,
    },
    /// The data directory's record of the cluster does not contain the directory's uuid.
    #[error("the data directory of node '{0}' belongs to another node")]
    OtherDisk(String),
}

/// Finds this node's cluster, and answers the [`FoundRequest`]s of other nodes that look for theirs.
#[derive(Debug)]
pub(crate) struct Founding {
    config: Config,
    uuid: Bytes,
    founders: Bytes,
    record: RwLock<Option<FoundReply>>,
    /// Id of the cluster that this node would found now; empty while somebody is missing.
    proposed: RwLock<Bytes>,
    /// The cluster that was founded before, and who says so. Empty: none. A node that knows of one founds no other, even if
    /// everybody whom it asks has an empty disk.
    founded_before: String,
    /// Where this node stands; empty: nobody has said.
    zone: ShortStr,
    /// Founders that are configured with another cluster name, and that name.
    elsewhere: Mutex<BTreeMap<String, String>>,
    /// What this node tells the others about a restore of all volumes.
    restored: RwLock<Option<RestoredVolumes>>,
    claim: watch::Sender<Option<Claim>>,
    /// Since when the node listens, if it has to wait for claims before it founds a cluster.
    listens_since: Option<Instant>,
    has_founded: AtomicBool,
}

impl Founding {
    /// Reads the node's uuid, or generates it, and reads what the node knows of its cluster.
    pub(crate) fn open(config: &Config, store: &Arc<dyn LogStore>) -> Result<Self, FoundingError> {
        let is_founder = config.founders.iter().any(|founder| founder.name == config.name);
        if !is_founder && config.founders.is_empty() && config.seeds.is_empty() {
            return Err(FoundingError::NotAFounder(config.name.clone()));
        }
        if !is_founder && config.address.is_none() {
            return Err(FoundingError::NoAddress(config.name.clone()));
        }
        let uuid = match store.read_node_value(UUID)? {
            Some(uuid) => uuid,
            None => {
                let uuid = Bytes::copy_from_slice(&rand::random::<[u8; UUID_BYTES]>());
                store.write_node_value(UUID, uuid.clone())?;
                uuid
            }
        };
        let record = match store.read_node_value(CLUSTER)? {
            Some(bytes) => Some(FoundReply::decode(bytes).map_err(|_| proto::DecodeError::new("founding record"))?),
            None => None,
        };
        Ok(Founding {
            founders: digest(config),
            config: config.clone(),
            uuid,
            record: RwLock::new(record),
            proposed: RwLock::default(),
            founded_before: String::new(),
            zone: ShortStr::default(),
            elsewhere: Mutex::default(),
            restored: RwLock::default(),
            claim: watch::Sender::new(None),
            listens_since: None,
            has_founded: AtomicBool::new(false),
        })
    }

    /// Keeps this node from founding a cluster if `id` is not empty: that cluster is there, and the node has to join it.
    pub(crate) fn knowing(self, id: &str) -> Self {
        Founding { founded_before: id.to_owned(), ..self }
    }

    /// Has this node wait for the members of an earlier cluster to dial it, if it may be missed.
    pub(crate) fn listening_first(self, may_be_missed: bool) -> Self {
        Founding { listens_since: may_be_missed.then(Instant::now), ..self }
    }

    /// Stores the record of a new cluster that has only this node.
    pub(crate) fn found_alone(
        config: &Config,
        shards: u32,
        store: &Arc<dyn LogStore>,
    ) -> Result<NodeId, FoundingError> {
        let name = config.name.clone();
        let address = config.own_address().ok_or_else(|| FoundingError::NoAddress(name.clone()))?;
        let this = Self::open(&Config { founders: vec![Founder { name, address }], shards, ..config.clone() }, store)?;
        let record = this.found(&this.own_answer());
        store.write_node_value(CLUSTER, record.encode_to_vec().into())?;
        Ok(this.identity(&record, store)?.node)
    }

    /// Says where this node stands.
    pub(crate) fn standing_in(self, zone: &ShortStr) -> Self {
        Founding { zone: zone.clone(), ..self }
    }

    /// Answers a node that asks who this one is and which cluster it belongs to.
    pub(crate) fn answer(&self, request: &FoundRequest) -> FoundReply {
        if request.cluster_name != self.config.cluster_name {
            if self.others().any(|founder| founder.name == request.name) && request.cluster_name.len() <= NAME_BYTES_MAX
            {
                self.elsewhere.lock().insert(request.name.clone(), request.cluster_name.clone());
            }
            return FoundReply::default();
        }
        let reply = self.record.read().clone().unwrap_or_else(|| FoundReply {
            name: self.config.name.clone(),
            uuid: self.uuid.clone(),
            founders: self.founders.clone(),
            plan: Some(self.plan(self.proposed.read().clone())),
            ..FoundReply::default()
        });
        FoundReply { restored: self.restored.read().clone(), ..reply }
    }

    /// Waits until this node knows its cluster. After each round without success, `tell` gets the nodes that are
    /// missing.
    pub(crate) async fn complete(
        &self,
        store: &Arc<dyn LogStore>,
        tell: &(dyn Fn(&[String]) + Send + Sync),
    ) -> Result<Identity, FoundingError> {
        let known = self.record.read().clone();
        if let Some(record) = known {
            let identity = self.identity(&record, store)?;
            self.check_name(store)?;
            self.check_nodes(&record, &identity).await?;
            self.recall_founded(&**store)?;
            return Ok(identity);
        }
        let (mut round, mut told) = (0, Vec::new());
        let mut is_confirming = false;
        loop {
            let mut missing = Vec::new();
            let proposed = self.proposed.read().clone();
            if let Some(record) = self.round(&mut missing).await {
                if !record.founders.is_empty() {
                    Self::note_founded(&**store, &record.cluster_id)?;
                }
                store.write_node_value(CLUSTER, record.encode_to_vec().into())?;
                self.check_name(store)?;
                *self.record.write() = Some(record.clone());
                self.recall_founded(&**store)?;
                let identity = self.identity(&record, store)?;
                let role = if record.founders.is_empty() { "new member" } else { "founder" };
                let node = &self.config.name;
                tracing::info!(node, id = %identity.node, members = identity.members.len(), role, "this node is a member of the cluster");
                return Ok(identity);
            }
            tell(&missing);
            if round % ROUNDS_PER_LINE == ROUNDS_PER_LINE - 1 && missing != told {
                tracing::warn!(missing = missing.join(", "), "waiting for the other nodes");
                told = missing;
            }
            round += 1;
            // What is proposed anew is confirmed at once, when the others have proposed it before.
            is_confirming = !is_confirming && *self.proposed.read() != proposed;
            if !is_confirming {
                tokio::time::sleep(ROUND).await;
            }
        }
    }

    /// Asks all other founders and seeds once. Returns the record of the cluster when all founders agree on a new one,
    /// or when an existing one knows this node or lets it join.
    async fn round(&self, missing: &mut Vec<String>) -> Option<FoundReply> {
        let mut answered = self.own_answer();
        let network = &*self.config.environment.network;
        let mut seeds_answered = true;
        let seeds = self.config.seeds.iter().map(|address| (None, address));
        for (founder, address) in self.others().map(|founder| (Some(founder), &founder.address)).chain(seeds) {
            let reply = found_at(network, address, self.request()).await;
            seeds_answered &= founder.is_some() || reply.is_some();
            let heard = match founder {
                Some(founder) => self.hear(founder, reply, &mut answered, missing),
                None => self.hear_seed(address, reply, missing),
            };
            match heard {
                Heard::Record(record) => return Some(*record),
                Heard::Cluster(cluster) => {
                    let reply = join_at(network, address, self.join_request(cluster.clone())).await;
                    match reply {
                        Some(reply) if reply.node != 0 => return Some(joined(cluster, reply)),
                        Some(reply) => missing.push(format!("{address} ({})", reply.refused)),
                        None => missing.push(format!("{address} (no answer to this node's request to join)")),
                    }
                    // A cluster is there: another must not be founded.
                    seeds_answered = false;
                }
                Heard::Nothing => {}
            }
        }
        // A seed that does not answer may know a cluster.
        self.agreed(&answered, missing).filter(|_| seeds_answered)
    }

    fn others(&self) -> impl Iterator<Item = &Founder> {
        self.config.founders.iter().filter(|founder| founder.name != self.config.name)
    }

    fn own_answer(&self) -> BTreeMap<String, Answered> {
        let plan = Some(self.plan(Bytes::new()));
        BTreeMap::from([(self.config.name.clone(), Answered { uuid: self.uuid.clone(), plan })])
    }

    fn plan(&self, cluster_id: Bytes) -> FoundingPlan {
        FoundingPlan { zone: self.zone.to_string(), ..plan::own(&self.config, cluster_id) }
    }

    fn request(&self) -> FoundRequest {
        FoundRequest {
            cluster_name: self.config.cluster_name.clone(),
            name: self.config.name.clone(),
            uuid: self.uuid.clone(),
            founders: self.founders.clone(),
            cluster_id: Bytes::new(),
        }
    }

    fn join_request(&self, cluster_id: Bytes) -> JoinRequest {
        JoinRequest {
            cluster_name: self.config.cluster_name.clone(),
            cluster_id,
            name: self.config.name.clone(),
            uuid: self.uuid.clone(),
            address: self.own_address().unwrap_or_default(),
            version: VERSION,
            features: Level::OWN.number(),
            zone: self.zone.to_string(),
        }
    }

    /// Returns the address at which other nodes reach this one.
    fn own_address(&self) -> Option<String> {
        self.config.own_address()
    }

    fn refusal(&self, address: &str) -> Option<String> {
        self.config.environment.network.refusal(address).map(|refusal| refusal.reason)
    }

    /// Evaluates a founder's answer.
    fn hear(
        &self,
        founder: &Founder,
        reply: Option<FoundReply>,
        answered: &mut BTreeMap<String, Answered>,
        missing: &mut Vec<String>,
    ) -> Heard {
        let Founder { name, address } = founder;
        let why = match reply {
            None => self.refusal(address).unwrap_or_else(|| format!("no answer at {address}")),
            Some(reply) if !reply.cluster_id.is_empty() => return self.adopt(reply),
            Some(reply) if reply.founders.is_empty() => {
                let there =
                    self.elsewhere.lock().get(name).map_or_else(|| "another".to_owned(), |there| format!("'{there}'"));
                format!("cluster.name is '{}' here and {there} there", self.config.cluster_name)
            }
            Some(reply) => {
                let is_alike = reply.name == *name && reply.founders == self.founders;
                match plan::difference(&self.config, &self.uuid, founder, &reply).filter(|_| !is_alike) {
                    Some(difference) => difference,
                    None => {
                        answered.insert(reply.name, Answered { uuid: reply.uuid, plan: reply.plan });
                        return Heard::Nothing;
                    }
                }
            }
        };
        missing.push(format!("{name} ({why})"));
        Heard::Nothing
    }

    /// Evaluates a seed's answer.
    fn hear_seed(&self, address: &str, reply: Option<FoundReply>, missing: &mut Vec<String>) -> Heard {
        match reply {
            Some(reply) if !reply.cluster_id.is_empty() => return self.adopt(reply),
            Some(reply) if reply.name.is_empty() => {
                missing.push(format!("{address} (its cluster.name is not '{}')", self.config.cluster_name));
            }
            // This node itself, or another that waits.
            Some(_) => {}
            None => missing
                .push(self.refusal(address).map_or_else(|| address.to_owned(), |why| format!("{address} ({why})"))),
        }
        Heard::Nothing
    }

    /// Returns the record of a new cluster when all founders agree on it.
    ///
    /// Each founder proposes a cluster before it asks the others, and founds only what it has proposed. A founder that
    /// answers with another proposal does not take part. So two clusters cannot be founded, whatever changes while the
    /// founders ask each other. Founders of versions without proposals must have exactly the same configuration.
    fn agreed(&self, answered: &BTreeMap<String, Answered>, missing: &mut Vec<String>) -> Option<FoundReply> {
        if !self.config.founders.iter().any(|founder| founder.name == self.config.name) {
            if missing.is_empty() {
                missing.push(format!("a cluster to join, since cluster.nodes does not name '{}'", self.config.name));
            }
            return None;
        }
        if !self.founded_before.is_empty() {
            missing.push(format!("a member of the cluster {}", self.founded_before));
            return None;
        }
        if let Some(awaited) = self.awaited_claim() {
            missing.push(awaited);
            return None;
        }
        if answered.len() != self.config.founders.len() {
            *self.proposed.write() = Bytes::new();
            return None;
        }
        let record = self.found(answered);
        let was_proposed =
            std::mem::replace(&mut *self.proposed.write(), record.cluster_id.clone()) == record.cluster_id;
        let plans = || {
            answered
                .iter()
                .filter(|(name, _)| **name != self.config.name)
                .filter_map(|(name, a)| Some((name, a.plan.as_ref()?)))
        };
        for (name, plan) in plans().filter(|(_, plan)| plan.cluster_id != record.cluster_id) {
            let why = plan::other_address(&self.config, plan);
            missing.push(format!("{name} ({})", why.as_deref().unwrap_or("it is waiting for other nodes")));
        }
        let is_agreed = plans().all(|(_, plan)| plan.cluster_id == record.cluster_id);
        (is_agreed && (was_proposed || plans().next().is_none())).then_some(record)
    }

    fn adopt(&self, reply: FoundReply) -> Heard {
        let known = reply.members.iter().any(|member| member.name == self.config.name && member.uuid == self.uuid);
        if known { Heard::Record(Box::new(reply)) } else { Heard::Cluster(reply.cluster_id) }
    }

    fn found(&self, answered: &BTreeMap<String, Answered>) -> FoundReply {
        let shards = plan::shards(&self.config, answered);
        let mut hash = Sha256::new();
        hash.update(self.config.cluster_name.as_bytes());
        hash.update(shards.to_le_bytes());
        for (name, Answered { uuid, .. }) in answered {
            hash.update(name.as_bytes());
            hash.update(uuid);
        }
        let names = plan::in_turns(answered);
        if !answered.keys().eq(names.iter().copied()) {
            // Who sees other zones gives other ids: that is another cluster.
            names.iter().for_each(|name| hash.update(name.as_bytes()));
        }
        let cluster_id = Bytes::copy_from_slice(&hash.finalize()[..16]);
        let members = (1..).zip(names).map(|(node, name)| Member {
            node,
            name: name.clone(),
            uuid: answered[name].uuid.clone(),
            address: self
                .config
                .founders
                .iter()
                .find(|f| f.name == *name)
                .map_or_else(String::new, |f| f.address.clone()),
        });
        FoundReply {
            name: self.config.name.clone(),
            uuid: self.uuid.clone(),
            founders: self.founders.clone(),
            cluster_id,
            members: members.collect(),
            agreed: true,
            shards,
            plan: None,
            restored: None,
        }
    }

    fn identity(&self, record: &FoundReply, store: &Arc<dyn LogStore>) -> Result<Identity, FoundingError> {
        let own = record.members.iter().find(|member| member.uuid == self.uuid);
        let own = own.ok_or_else(|| FoundingError::OtherDisk(self.config.name.clone()))?;
        if own.name != self.config.name {
            return Err(FoundingError::OtherName(own.name.clone()));
        }
        let latest = match store.read_node_value(MEMBERS)? {
            Some(bytes) => Members::decode(bytes).map_err(|_| proto::DecodeError::new("list of members"))?.members,
            None => record.members.clone(),
        };
        let members = latest.into_iter().map(|member| {
            let is_founder = record.members.iter().any(|founder| founder.uuid == member.uuid);
            let address = match is_founder {
                true => self.config.founder_address(&member.name, &member.address),
                false => member.address,
            };
            (NodeId(member.node), Founder { name: member.name, address })
        });
        let cluster_members = record.members.iter().map(|member| metadata::Member {
            node: NodeId(member.node),
            name: ShortStr::truncated(&member.name),
            uuid: member.uuid.clone(),
            address: self.config.founder_address(&member.name, &member.address),
            state: metadata::MemberState::Up,
            replaces: None,
        });
        // Who joined does not know where groups were when it did.
        let is_founder = !record.founders.is_empty();
        let mut founded = metadata::Cluster::founded(cluster_members, record.shards);
        if !is_founder {
            founded.placements.clear();
        }
        Ok(Identity {
            node: NodeId(own.node),
            cluster_id: record.cluster_id.clone(),
            shards: record.shards,
            members: members.collect(),
            founded,
            uuid: self.uuid.clone(),
        })
    }
}

/// Stores the members that are known now, for the next start.
pub(crate) fn remember(store: &Arc<dyn LogStore>, cluster: &metadata::Cluster) -> Result<(), storage::Error> {
    store.write_node_value(MEMBERS, Members { members: members_to_wire(cluster) }.encode_to_vec().into())
}

/// Returns all members in the form in which a joining node is told of them.
pub(crate) fn members_to_wire(cluster: &metadata::Cluster) -> Vec<Member> {
    let member = |member: &metadata::Member| Member {
        node: member.node.0,
        name: member.name.to_string(),
        uuid: member.uuid.clone(),
        address: member.address.clone(),
    };
    cluster.members.values().map(member).collect()
}

/// Returns the record that a node keeps when a cluster has let it join. It names no founders.
fn joined(cluster_id: Bytes, reply: JoinReply) -> FoundReply {
    FoundReply { cluster_id, members: reply.members, shards: reply.shards, agreed: true, ..FoundReply::default() }
}

/// Hashes the founders as the configuration writes them, which is what versions without plans compare.
fn digest(config: &Config) -> Bytes {
    let mut founders: Vec<&Founder> = config.founders.iter().collect();
    founders.sort_by(|a, b| a.name.cmp(&b.name));
    let mut hash = Sha256::new();
    hash.update(config.cluster_name.as_bytes());
    hash.update(plan::shards_alone(config).to_le_bytes());
    for founder in founders {
        hash.update(founder.name.as_bytes());
        hash.update([0]);
        hash.update(founder.address.as_bytes());
        hash.update([0]);
    }
    Bytes::copy_from_slice(&hash.finalize())
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
