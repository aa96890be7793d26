//! The release of the Helm chart that this pod belongs to: how many pods it is to have, and which cluster it founded.

use std::env;

use serde_json::{Value, json};

use crate::api::{Api, Error};

/// The variables by which the chart names its objects; they are settings of the server, too.
const CONFIG_MAP: &str = "QUORATE_KUBERNETES_CONFIG_MAP";
const STATEFUL_SET: &str = "QUORATE_KUBERNETES_STATEFUL_SET";

/// How many pods a release is to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Size {
    /// This many; their names end with the numbers from 0.
    Pods(u64),
    /// None: it is being deleted, or stopped as a whole.
    None,
}

/// The objects of a release that its nodes may see.
#[derive(Clone, Debug)]
pub struct Release {
    api: Api,
    config_map: String,
    stateful_set: String,
}

impl Release {
    /// Finds the release of this pod by the names of its ConfigMap and its StatefulSet.
    ///
    /// # Errors
    /// When this process runs in no pod with a service account.
    pub fn new(config_map: &str, stateful_set: &str) -> Result<Self, Error> {
        Ok(Release { api: Api::of_pod()?, config_map: config_map.to_owned(), stateful_set: stateful_set.to_owned() })
    }

    /// Finds the release by the variables of the chart; `None` where they are not set.
    ///
    /// # Errors
    /// As [`Release::new`].
    pub(crate) fn of_variables() -> Result<Option<Self>, Error> {
        let read = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
        match (read(CONFIG_MAP), read(STATEFUL_SET)) {
            (config_map, Some(stateful_set)) => Release::new(&config_map.unwrap_or_default(), &stateful_set).map(Some),
            _ => Ok(None),
        }
    }

    /// Asks how many pods the release is to have.
    ///
    /// # Errors
    /// When the API does not answer, refuses the service account, or gives an answer that leaves the size in doubt.
    pub fn size(&self) -> Result<Size, Error> {
        size(self.api.get("apis/apps/v1", &format!("statefulsets/{}", self.stateful_set)))
    }

    /// Writes down which cluster the release founded, so that nodes with empty disks found no other. Returns whether
    /// something else was there.
    ///
    /// # Errors
    /// When the API does not answer, or refuses.
    pub fn record_cluster(&self, id: &str) -> Result<bool, Error> {
        let name = format!("configmaps/{}", self.config_map);
        if self.api.get("api/v1", &name)?["data"]["cluster_id"] == id {
            return Ok(false);
        }
        self.api.patch("api/v1", &name, &json!({ "data": { "cluster_id": id } })).map(|_| true)
    }
}

/// Reads how many pods a StatefulSet is to have. Nodes stop without waiting, or leave the cluster, because of the result,
/// so nothing is assumed: an expired token or a missing permission does not mean that the release is deleted.
fn size(answer: Result<Value, Error>) -> Result<Size, Error> {
    let set = match answer {
        Err(Error::Refused { status: 404, .. }) => return Ok(Size::None),
        other => other?,
    };
    let unusable = |what: &str| Err(Error::Unavailable(format!("the StatefulSet {what}")));
    match set["spec"]["replicas"].as_u64() {
        _ if set["metadata"]["deletionTimestamp"].is_string() => Ok(Size::None),
        Some(0) => Ok(Size::None),
        Some(_) if set["spec"]["ordinals"]["start"].as_u64().is_some_and(|start| start > 0) => {
            unusable("does not number its pods from 0")
        }
        Some(replicas) => Ok(Size::Pods(replicas)),
        None => unusable("in its answer has no number of replicas"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::document;

    #[test]
    fn only_a_clear_answer_gives_a_size() {
        let status = r#"{"kind": "Status", "status": "Failure"}"#;
        for (code, text, expected) in [
            (200, r#"{"metadata": {}, "spec": {"replicas": 3}}"#, Some(Size::Pods(3))),
            (200, r#"{"metadata": {}, "spec": {"replicas": 0}}"#, Some(Size::None)),
            (
                200,
                r#"{"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"replicas": 3}}"#,
                Some(Size::None),
            ),
            (404, status, Some(Size::None)),
            (404, "404 page not found", None),
            (401, status, None),
            (403, status, None),
            (429, status, None),
            (503, status, None),
            (200, "{}", None),
            (200, r#"{"spec": {"replicas": -1}}"#, None),
            (200, r#"{"spec": {"replicas": 3, "ordinals": {"start": 5}}}"#, None),
            (200, &"[".repeat(1_000_000), None),
        ] {
            assert_eq!(size(document("set", code, text)).ok(), expected, "{code} {text:.100}");
        }
    }
}
