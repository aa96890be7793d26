//! Finds what pods refer to (ConfigMaps, Secrets, volumes, tokens) by asking the API server.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use super::api::Api;
use crate::pods::{Image, Objects};

/// How long a token is good for. Unit: seconds.
const TOKEN_SECONDS: u64 = 3600;
/// How long a token is given out before another is asked for.
const TOKEN_USE: Duration = Duration::from_secs(TOKEN_SECONDS / 2);

/// Asks the API server.
#[derive(Debug)]
pub(super) struct Stored {
    api: Api,
    image: Image,
    /// The tokens that were given out, each with its time, by what they were asked for.
    tokens: Mutex<BTreeMap<String, (Instant, String)>>,
}

impl Stored {
    /// All containers are made of that image.
    pub(super) fn new(api: &Api, image: Image) -> Self {
        Stored { api: api.clone(), image, tokens: Mutex::default() }
    }
}

impl Objects for Stored {
    fn object(&self, kind: &str, namespace: &str, name: &str) -> Result<Option<Value>> {
        let kinds = match kind {
            "ConfigMap" => "configmaps",
            "Secret" => "secrets",
            _ => bail!("pods do not refer to a {kind}"),
        };
        let found = self.api.get(&format!("/api/v1/namespaces/{namespace}/{kinds}/{name}"))?;
        Ok(found)
    }

    fn services(&self) -> Result<Vec<Value>> {
        self.api.list("/api/v1/services")
    }

    fn claim(&self, namespace: &str, name: &str) -> Result<PathBuf> {
        let claim = self.api.get(&format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}"))?;
        let claim = claim.with_context(|| format!("there is no claim {name}"))?;
        let volume = claim["spec"]["volumeName"].as_str().with_context(|| format!("{name} has no volume yet"))?;
        let volume = self.api.get(&format!("/api/v1/persistentvolumes/{volume}"))?.context("the volume is gone")?;
        Ok(volume["spec"]["local"]["path"].as_str().context("the volume is no folder")?.into())
    }

    fn token(&self, namespace: &str, account: &str, audience: Option<&str>) -> Result<String> {
        let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token");
        let wanted = format!("{path} {audience:?}");
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, token)) = tokens.get(&wanted).filter(|(since, _)| since.elapsed() < TOKEN_USE) {
            return Ok(token.clone());
        }
        let spec = json!({"audiences": audience.into_iter().collect::<Vec<_>>(), "expirationSeconds": TOKEN_SECONDS});
        let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec});
        let answer = self.api.create(&path, &request)?;
        let token = answer["status"]["token"].as_str().context("an answer without a token")?.to_owned();
        tokens.insert(wanted, (Instant::now(), token.clone()));
        Ok(token)
    }

    fn image(&self, _name: &str) -> Result<Image> {
        Ok(self.image.clone())
    }
}
