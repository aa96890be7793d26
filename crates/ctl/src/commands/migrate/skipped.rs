//! The queues that `--skip` leaves out. A global parameter keeps the patterns for the later commands, until `finish`.

use anyhow::{Context, Result};
use patterns::Expression;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    copied::record_prefix,
    documents::{GlobalParameter, read},
};
use crate::client::{Client, Error};

/// The value of the global parameter.
#[derive(Serialize, Deserialize)]
struct Record {
    patterns: Vec<String>,
}

#[derive(Default)]
pub(super) struct Skipped {
    path: String,
    given: Vec<String>,
    patterns: Vec<Expression>,
}

impl Skipped {
    /// Compiles the patterns of the command line, or else the stored ones.
    pub(super) fn load(client: &Client, vhost: Option<&str>, given: &[String]) -> Result<Self> {
        let path = format!("global-parameters/{}skipped", record_prefix(vhost));
        let mut texts = given.to_vec();
        // The patterns for all virtual hosts also hold for a command that names one.
        for path in [&path, &format!("global-parameters/{}skipped", record_prefix(None))] {
            if !texts.is_empty() {
                break;
            }
            match client.get(path) {
                Ok(stored) => {
                    let stored: GlobalParameter = read(path, &stored)?;
                    texts = read::<Record>(path, &stored.value)?.patterns;
                }
                Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let mut patterns = Vec::new();
        for text in texts.iter().filter(|text| !text.is_empty()) {
            patterns.push(Expression::new(text).with_context(|| format!("--skip '{text}' is not a valid pattern"))?);
        }
        Ok(Skipped { path, given: given.to_vec(), patterns })
    }

    pub(super) fn store(&self, client: &Client) -> Result<()> {
        if !self.given.is_empty() {
            client.put(&self.path, &json!({"value": Record { patterns: self.given.clone() }}))?;
        }
        Ok(())
    }

    pub(super) fn includes(&self, queue: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.matches(queue.as_bytes()))
    }
}
