//! Restarts a federation link by its id.

use super::{Context, Failure, Output, Result};
use crate::{client::part, output::text};

pub(crate) fn restart(context: &Context<'_>) -> Result<Output> {
    let id = &context.call.arguments[0];
    let link = context.items("federation-links")?.into_iter().find(|link| link["id"] == **id);
    let link = link.ok_or_else(|| Failure::unavailable("Link with the given ID was not found"))?;
    context.client.delete(&format!("federation-links/vhost/{}/{id}/any/restart", part(&text(&link["vhost"]))), None)?;
    Ok(Output::Nothing)
}
