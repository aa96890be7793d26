//! Decides whether an import starts the shovels and upstreams in its document.

use broker_core::{AdminError, Broker};
use links::store::{Definition, Owner};
use metadata::{Change, Reply};
use serde::Deserialize;

/// The state in which an import leaves the links of its document.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LinkMode {
    /// New ones start, and the others stay started or stopped. A node imports its file at each start, and that must not
    /// start links that an older version has stored.
    #[default]
    #[serde(skip)]
    StartNew,
    Started,
    Stopped,
}

impl LinkMode {
    /// Stores a definition. Returns the reply, and the reason why its links do not run if that was not asked for.
    pub(super) async fn put(
        self,
        broker: &Broker,
        definition: &Definition,
        value: &str,
    ) -> Result<(Reply, Option<String>), AdminError> {
        let was_started = definition.is_started(&broker.read_metadata());
        let reply = definition.put(broker, value.to_owned()).await?;
        let done = match (self, &reply, was_started) {
            (LinkMode::Stopped, ..) => definition.stop(broker).await,
            (_, Reply::Done(Change::Unchanged), true) => Ok(()),
            (LinkMode::Started, ..) | (_, Reply::Done(Change::Created), _) | (.., true) => {
                definition.start(broker, value, Owner::Operator).await
            }
            _ => Ok(()),
        };
        match done {
            Err(AdminError::Refused { text, .. }) => Ok((reply, Some(text))),
            done => done.map(|()| (reply, None)),
        }
    }
}
