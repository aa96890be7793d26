//! The arguments that many commands have.

use anyhow::{Context, Result};
use serde_json::Value;

use crate::units;

/// The virtual host of a command that is given none.
pub(super) const VHOST: &str = "/";

/// Parses the definition of a policy or the arguments of a queue, whose sizes and times may have units.
pub(super) fn settings(what: &str, text: &str) -> Result<Value> {
    let mut settings = parsed(what, text)?;
    units::resolve(&mut settings);
    Ok(settings)
}

/// Parses an argument that is JSON, which `what` names in the error.
pub(super) fn parsed(what: &str, text: &str) -> Result<Value> {
    serde_json::from_str(text).with_context(|| format!("{what} is not JSON"))
}
