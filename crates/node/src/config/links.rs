//! The settings of shovels and federation links.

use anyhow::anyhow;
use links::Hosts;
use serde::{Deserialize, Serialize};

use super::Config;

/// `[links]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LinksSection {
    pub hosts: Vec<String>,
    pub count_max: usize,
}

impl Default for LinksSection {
    fn default() -> Self {
        LinksSection { hosts: vec!["*".to_owned()], count_max: 25_000 }
    }
}

impl LinksSection {
    pub(super) fn hosts(&self) -> anyhow::Result<Hosts> {
        Hosts::parse(&self.hosts).map_err(|why| anyhow!("links.hosts: {why}"))
    }
}

impl Config {
    pub(crate) fn for_links(&self, cluster_id: String) -> anyhow::Result<links::Config> {
        Ok(links::Config {
            hosts: self.links.hosts()?,
            count_max: self.links.count_max,
            message_bytes_max: self.limits.message_bytes_max.try_into()?,
            cluster_name: self.cluster.name.clone(),
            cluster_id,
        })
    }
}
