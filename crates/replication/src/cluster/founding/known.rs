//! Checks the configuration of a node that already has a cluster. What was founded is in its data, so a changed setting
//! would have no effect: the node logs the difference, or does not start.

use std::{sync::Arc, time::Duration};

use proto::generated::peer::FoundReply;
use replication_core::{config::Founder, peers::found_at};
use storage::LogStore;

use super::{Founding, FoundingError, Identity};

/// Key of the cluster's name in the data directory.
pub(crate) const NAME: &str = "cluster_name";
/// How long configured nodes that are not members are asked whether they belong to another cluster. Nodes that are
/// started together can answer within some seconds.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two rounds of asking them.
const PAUSE: Duration = Duration::from_millis(250);

impl Founding {
    /// Refuses a configured cluster name that differs from the one in the data directory.
    pub(super) fn check_name(&self, store: &Arc<dyn LogStore>) -> Result<(), FoundingError> {
        let configured = &self.config.cluster_name;
        match store.read_node_value(NAME)? {
            Some(name) if name != configured.as_bytes() => Err(FoundingError::OtherCluster {
                data: String::from_utf8_lossy(&name).into_owned(),
                configured: configured.clone(),
            }),
            Some(_) => Ok(()),
            // Founded just now, or by a version that did not write it down.
            None => Ok(store.write_node_value(NAME, configured.clone().into_bytes().into())?),
        }
    }

    /// Compares the configured nodes with the members of the cluster.
    pub(super) async fn check_nodes(&self, record: &FoundReply, identity: &Identity) -> Result<(), FoundingError> {
        let is_member = |name: &str| identity.members.values().any(|member| member.name == name);
        let strangers: Vec<&Founder> = self.others().filter(|founder| !is_member(&founder.name)).collect();
        let names = |names: Vec<&str>| names.join(", ");
        if !strangers.is_empty() {
            if record.members.len() == 1 && identity.members.len() == 1 {
                let asking = self.of_other_cluster(record, &strangers);
                if let Ok(Some(founder)) = tokio::time::timeout(QUERY_TIMEOUT, asking).await {
                    let Founder { name, address } = founder.clone();
                    return Err(FoundingError::Alone { other: name, address });
                }
            }
            let nodes = names(strangers.iter().map(|founder| founder.name.as_str()).collect());
            tracing::warn!(
                nodes,
                "cluster.nodes names nodes that are not members of the cluster: each joins when it is started with an empty data directory"
            );
        }
        // Who joined later is in nobody's list.
        let is_named = |name: &str| self.config.founders.iter().any(|founder| founder.name == name);
        let founders = record.members.iter().map(|member| member.name.as_str()).filter(|_| !record.founders.is_empty());
        let left_out: Vec<_> = founders.filter(|name| is_member(name) && !is_named(name)).collect();
        if !left_out.is_empty() && self.others().next().is_some() {
            let nodes = names(left_out);
            tracing::warn!(
                nodes,
                "cluster.nodes does not name all members of the cluster: the others stay until 'quorate ctl cluster decommission' removes them"
            );
        }
        Ok(())
    }

    /// Looks for a configured node that has founded another cluster, which this node should join instead of going on
    /// alone.
    ///
    /// That concerns nodes which were meant to be one cluster, but were founded alone, each with its own data. Of
    /// these, the first by name starts, and so does one whose cluster has other members. The others are refused: they
    /// would go on alone though they are configured to be replicas. Ends when all nodes have answered.
    async fn of_other_cluster<'a>(&self, record: &FoundReply, strangers: &[&'a Founder]) -> Option<&'a Founder> {
        let network = &*self.config.environment.network;
        loop {
            let mut is_complete = true;
            for founder in strangers {
                match found_at(network, &founder.address, self.request()).await {
                    Some(reply) if is_to_join(&self.config.name, record, founder, &reply) => return Some(founder),
                    Some(_) => {}
                    None => is_complete = false,
                }
            }
            if is_complete {
                return None;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Returns whether a node that was founded alone has to give up its cluster for that of another node.
fn is_to_join(own_name: &str, own: &FoundReply, founder: &Founder, reply: &FoundReply) -> bool {
    let is_other = !reply.cluster_id.is_empty() && reply.cluster_id != own.cluster_id;
    is_other && (reply.members.len() > 1 || *founder.name < *own_name)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proto::generated::peer::Member;

    use super::*;

    fn cluster(id: &'static [u8], members: usize) -> FoundReply {
        FoundReply {
            cluster_id: Bytes::from_static(id),
            members: vec![Member::default(); members],
            ..FoundReply::default()
        }
    }

    #[test]
    fn of_nodes_that_were_founded_alone_the_first_by_name_stays() {
        let joins = |name: &str, other: &str, reply: FoundReply| {
            let founder = Founder { name: other.to_owned(), address: String::new() };
            is_to_join(name, &cluster(b"1", 1), &founder, &reply)
        };
        assert!(joins("b", "a", cluster(b"2", 1)) && !joins("a", "b", cluster(b"2", 1)));
        assert!(joins("a", "b", cluster(b"2", 3)), "one that has others counts more");
        assert!(!joins("b", "a", cluster(b"1", 1)), "it is the same cluster");
        assert!(!joins("b", "a", cluster(b"", 0)), "it has no data and will join");
    }
}
