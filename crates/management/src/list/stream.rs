//! Writes a list while its reader takes it, so that only one item at a time exists as a tree.

use std::{convert::Infallible, iter::Peekable};

use axum::{
    body::{Body, Bytes},
    http::{HeaderValue, header},
    response::{IntoResponse, Response},
};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use super::{
    ListQuery, PageCounts,
    columns::{Chosen, Columns},
};

/// A part ends with the item that brings it to this size. Unit: bytes.
const PART_BYTES: usize = 1024 * 1024;
/// Most items in a part. Making an item takes time even if `columns` leaves little of it.
const PART_ITEMS: u64 = 1000;
/// Most samples of each figure in a part, for the same reason.
const PART_SAMPLES: u64 = 20_000;

/// What is left of a list.
struct Rest {
    items: Peekable<Box<dyn Iterator<Item = Value> + Send>>,
    columns: Option<Columns>,
    page: Option<PageCounts>,
    part_items: u64,
    written: usize,
    is_over: bool,
}

/// Answers with a list, or with a page that holds it. A list of one part has a `Content-Length`.
pub(super) fn answer(
    query: &ListQuery,
    items: Box<dyn Iterator<Item = Value> + Send>,
    page: Option<PageCounts>,
) -> Response {
    let part_items = PART_ITEMS.min(PART_SAMPLES / query.ranges.samples_max().max(1));
    let start = if page.is_some() { r#"{"items":["# } else { "[" };
    let mut rest =
        Rest { items: items.peekable(), columns: query.columns.clone(), page, part_items, written: 0, is_over: false };
    let first = rest.next_part(start.into());
    let body = if rest.is_over {
        Body::from(first)
    } else {
        let others = stream::unfold(rest, |mut rest| async move {
            tokio::task::yield_now().await;
            (!rest.is_over).then(|| (rest.next_part(Vec::new()), rest))
        });
        // What compresses the answer asks once more after the end.
        Body::from_stream(stream::iter([first]).chain(others).map(Ok::<_, Infallible>).fuse())
    };
    let mut response = body.into_response();
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.extensions_mut().insert(Chosen);
    response
}

impl Rest {
    /// Appends the next items to `part`, and the end of the document after the last one.
    fn next_part(&mut self, mut part: Vec<u8>) -> Bytes {
        for _ in 0..self.part_items {
            let Some(mut item) = self.items.next() else { break };
            if let Some(columns) = &self.columns {
                item = columns.choose(item);
            }
            if self.written > 0 {
                part.push(b',');
            }
            self.written += 1;
            serde_json::to_writer(&mut part, &item).expect("a value has a JSON form");
            if part.len() >= PART_BYTES {
                break;
            }
        }
        if self.items.peek().is_none() {
            self.is_over = true;
            part.push(b']');
            part.extend(self.page.map(|page| self.page_end(page)).unwrap_or_default().as_bytes());
        }
        part.into()
    }

    fn page_end(&self, PageCounts { number, size, total, filtered }: PageCounts) -> String {
        let (items, pages) = (self.written, filtered.div_ceil(size));
        format!(
            r#","filtered_count":{filtered},"item_count":{items},"page":{number},"page_count":{pages},"page_size":{size},"total_count":{total}}}"#
        )
    }
}
