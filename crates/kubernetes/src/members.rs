//! The members of the cluster, as a node tells of them, and which pods they are.

use serde_json::Value;

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) name: String,
    /// Whether the node that was asked hears from it.
    pub(crate) is_live: bool,
    /// `joining`, `up`, `draining` or `leaving`.
    pub(crate) state: String,
}

/// Reads the members from the answer to `/api/cluster`. A cluster has at least one, so `None` means that the answer is
/// something else, from which nothing follows.
pub(crate) fn members(cluster: &Value) -> Option<Vec<Member>> {
    let nodes = cluster["nodes"].as_array().filter(|nodes| !nodes.is_empty())?;
    let member = |node: &Value| {
        let text = |key: &str| node[key].as_str().unwrap_or_default().to_owned();
        Member { name: text("name"), is_live: node["live"] == true, state: text("state") }
    };
    Some(nodes.iter().map(member).collect())
}

/// Returns the number at the end of a pod's name, if the rest of it is `prefix`: 2 for `mq-quorate-2` and `mq-quorate-`.
pub fn ordinal(name: &str, prefix: &str) -> Option<u64> {
    let digits = name.strip_prefix(prefix)?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_pods_of_the_set_have_an_ordinal() {
        assert_eq!(ordinal("mq-quorate-12", "mq-quorate-"), Some(12));
        for name in ["mq-quorate-", "mq-quorate-x", "mq-quorate-1-2", "other-1", "mq-quorate-+1"] {
            assert_eq!(ordinal(name, "mq-quorate-"), None, "{name}");
        }
    }

    #[test]
    fn members_are_read_from_the_cluster_s_state() {
        let cluster = json!({"nodes": [{"name": "a", "live": true, "state": "up"}, {"name": "b", "live": false, "state": "leaving"}]});
        let read = members(&cluster).unwrap();
        assert!(read[0].is_live && read[0].name == "a" && !read[1].is_live && read[1].state == "leaving");
        assert_eq!((members(&Value::Null), members(&json!({"nodes": []}))), (None, None));
    }
}
