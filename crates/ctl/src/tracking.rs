//! Reads the stored offsets and publishing ids of a stream, which the API returns one page at a time.

use serde_json::Value;

use crate::client::{Client, Error, part};

/// One of the two lists.
#[derive(Clone, Copy, Debug)]
pub(crate) struct List {
    segment: &'static str,
    /// The field that has an entry's value.
    pub(crate) field: &'static str,
}

pub(crate) const OFFSETS: List = List { segment: "offsets", field: "offset" };
pub(crate) const PUBLISHING_IDS: List = List { segment: "publishing-ids", field: "publishing_id" };

impl List {
    pub(crate) fn path(self, vhost: &str, stream: &str) -> String {
        format!("quorate/streams/{}/{}/{}", part(vhost), part(stream), self.segment)
    }

    /// Returns the entries of all pages.
    pub(crate) fn read(self, client: &Client, vhost: &str, stream: &str) -> Result<Vec<Value>, Error> {
        let (path, mut entries) = (self.path(vhost, stream), Vec::new());
        let mut page = client.get(&path)?;
        loop {
            entries.extend(page["items"].as_array().into_iter().flatten().cloned());
            let Some(next) = page["next"].as_str().map(part) else { return Ok(entries) };
            page = client.get(&format!("{path}?after={next}"))?;
        }
    }
}
