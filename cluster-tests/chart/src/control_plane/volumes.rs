//! Gives each claim of storage a folder of this machine: what a provisioner does in a cluster.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::api::Api;

/// The name of the provisioner, and of the class of storage, which is the default one.
pub(super) const NAME: &str = "folders";

/// Makes volumes for claims.
#[derive(Debug)]
pub(super) struct Volumes {
    api: Api,
    folder: PathBuf,
}

impl Volumes {
    /// Creates the class of storage; volumes will be folders in `folder`.
    ///
    /// # Errors
    /// When the API server refuses.
    pub(super) fn new(api: &Api, folder: &Path) -> Result<Self> {
        let class = json!({
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": NAME, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": format!("test/{NAME}"),
            "volumeBindingMode": "WaitForFirstConsumer",
            "allowVolumeExpansion": true,
        });
        api.create("/apis/storage.k8s.io/v1/storageclasses", &class)?;
        Ok(Volumes { api: api.clone(), folder: folder.to_owned() })
    }

    /// Makes a volume for each claim for which the scheduler has chosen a node. The controller binds them.
    ///
    /// # Errors
    /// When the API server refuses, or a folder cannot be made.
    pub(super) fn provision(&self) -> Result<()> {
        for claim in self.api.list("/api/v1/persistentvolumeclaims?resourceVersion=0")? {
            let is_placed = claim["metadata"]["annotations"]["volume.kubernetes.io/selected-node"].is_string();
            if is_placed && claim["status"]["phase"] == "Pending" && claim["spec"]["volumeName"].is_null() {
                self.make(&claim)?;
            }
        }
        Ok(())
    }

    fn make(&self, claim: &Value) -> Result<()> {
        let meta = &claim["metadata"];
        let uid = meta["uid"].as_str().context("a claim without an id")?;
        let folder = self.folder.join(uid);
        fs::create_dir_all(&folder)?;
        let anywhere = json!({"key": "kubernetes.io/os", "operator": "Exists"});
        let volume = json!({
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": format!("pvc-{uid}"), "annotations": {"pv.kubernetes.io/provisioned-by": format!("test/{NAME}")}},
            "spec": {
                "capacity": claim["spec"]["resources"]["requests"],
                "accessModes": claim["spec"]["accessModes"],
                "storageClassName": claim["spec"]["storageClassName"],
                "persistentVolumeReclaimPolicy": "Retain",
                // A kubelet applies `fsGroup` to a local volume, but not to a `hostPath`.
                "local": {"path": folder},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [anywhere]}]}},
                "claimRef": {
                    "apiVersion": "v1",
                    "kind": "PersistentVolumeClaim",
                    "namespace": meta["namespace"],
                    "name": meta["name"],
                    "uid": uid,
                },
            },
        });
        self.api.create("/api/v1/persistentvolumes", &volume).map(drop)
    }
}
