//! Pages through the ready, delayed and parked messages of a queue, and evaluates a selector on them.

use std::time::Duration;

use bytes::BytesMut;
use capabilities::Capability;
use filter::Filter;
use message::{
    Format, Stored,
    amqp10::{Section, Sections},
};
use queue::{Command, Place};
use replication::{Answer, PeekedRecords, clock};
use routing::Properties;
use tokio::time::Instant;
use types::{QueueId, ShortStr};

use super::{FoundMessage, NOT_FOUND, SearchCursor};
use crate::{AdminError, Broker, failure::Failure};

/// The descriptor of the section `application-properties` (AMQP 1.0 §3.2.5).
const APPLICATION_PROPERTIES: &[u8] = &[0x00, 0x53, 0x74];
/// The place after all ready messages.
const FIRST_DELAYED: Place = Place::Ready(u64::MAX);

/// A page ends after this time, since a long selector may take milliseconds for each message.
const PAGE_TIME: Duration = Duration::from_millis(200);

/// A checked search in one queue.
#[derive(Debug)]
pub struct Search {
    queue: QueueId,
    filter: Filter,
}

/// The result of examining up to [`queue::PEEKED_MAX`] messages.
#[derive(Debug, Default)]
pub struct FoundPage {
    /// Those that match, in order.
    pub messages: Vec<FoundMessage>,
    /// The number of messages that were examined.
    pub examined: u64,
    /// The start of the next page; `None` after the last.
    pub next: Option<SearchCursor>,
}

impl Broker {
    /// Prepares a search by a JMS selector. An empty one matches all messages.
    ///
    /// # Errors
    /// When the selector is invalid, or the queue is a stream.
    pub fn search(&self, queue: QueueId, selector: &str) -> Result<Search, AdminError> {
        self.check_no_stream(queue, "searched")?;
        if selector.trim().is_empty() {
            return Ok(Search { queue, filter: Filter::default() });
        }
        let filter = Filter::jms_selector(selector).map_err(|why| refusal(format!("invalid selector: {why}")))?;
        Ok(Search { queue, filter })
    }

    /// Examines the first page, or that at a cursor, until `most` messages match. Messages that become ready after the
    /// first page are skipped, so a search ends although those that it moves come back.
    ///
    /// # Errors
    /// When the queue is deleted, or no majority answers.
    pub async fn search_page(
        &self,
        search: &Search,
        from: Option<SearchCursor>,
        most: usize,
    ) -> Result<FoundPage, AdminError> {
        let queue = search.queue;
        let place = from.map_or(Place::Ready(0), |from| from.place);
        if matches!(place, Place::Parked(_)) {
            self.require(Capability::Parking)?;
        }
        let listed = self.read_queue(queue, Command::Find { queue, from: place }).await?;
        let end = match from {
            Some(from) => from.end,
            None => self.end_of_ready(queue, &listed).await?,
        };
        let is_new = |place| matches!(place, Place::Ready(position) if position >= end);
        let cursor = |place| SearchCursor { queue, end, place };
        let next = listed.next_place.map(|place| cursor(if is_new(place) { FIRST_DELAYED } else { place }));
        let mut page = FoundPage { next, ..FoundPage::default() };
        let began = Instant::now();
        for (place, record) in listed.places.into_iter().zip(listed.records) {
            if is_new(place) {
                continue;
            }
            if page.messages.len() == most || (page.examined > 0 && began.elapsed() > PAGE_TIME) {
                page.next = Some(cursor(place));
                break;
            }
            page.examined += 1;
            // A lost message has no record, and `quorate ctl disks` deals with it.
            if record.is_empty() {
                continue;
            }
            let stored = Stored::decode(record).map_err(|_| AdminError::Unrepaired)?;
            if search.matches(&stored) {
                page.messages.push(FoundMessage { cursor: cursor(place), stored });
            }
            if !search.filter.is_empty() {
                tokio::task::yield_now().await;
            }
        }
        Ok(page)
    }

    /// Returns the position after the last ready message, by bisection. Without gaps the first guess is right.
    async fn end_of_ready(&self, queue: QueueId, first_page: &PeekedRecords) -> Result<u64, AdminError> {
        let position = |place: &Place| if let Place::Ready(position) = place { Some(*position) } else { None };
        let Some(next) = first_page.next_place.as_ref().and_then(position) else {
            return Ok(first_page.places.iter().rev().find_map(position).map_or(0, |last| last + 1));
        };
        let (group, _) = self.place_of(queue).ok_or_else(deleted)?;
        let (ready, _) = self.depths(group, &[queue]).await?.pop().flatten().ok_or_else(deleted)?;
        let mut low = (first_page.places.first().and_then(position).unwrap_or(0) + ready).max(next + 1);
        let mut high = low;
        let mut step = 1_u64;
        while self.has_ready_from(queue, high).await? {
            low = high + 1;
            high = high.saturating_add(step);
            step = step.saturating_mul(8);
        }
        while low < high {
            let middle = low.midpoint(high);
            if self.has_ready_from(queue, middle).await? {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(high)
    }

    async fn has_ready_from(&self, queue: QueueId, from: u64) -> Result<bool, AdminError> {
        Ok(!self.read_queue(queue, Command::Peek { queue, from, bytes_max: 0 }).await?.records.is_empty())
    }

    async fn read_queue(&self, queue: QueueId, command: Command) -> Result<PeekedRecords, AdminError> {
        let (group, _) = self.place_of(queue).ok_or_else(deleted)?;
        if let Answer::Peeked(page) = self.read_group(group, command).await? { Ok(page) } else { Err(deleted()) }
    }
}

impl Search {
    /// Names are the headers that an operator is shown. A consumer's selector does not see those that begin with `x-`.
    fn matches(&self, stored: &Stored) -> bool {
        if self.filter.is_empty() {
            return true;
        }
        let Ok(converted) = stored.clone().into_format(Format::Amqp10, &ShortStr::EMPTY) else { return false };
        let mut headers = BytesMut::from(APPLICATION_PROPERTIES);
        message::put_table(&mut headers, &stored.view().headers().unwrap_or_default());
        let mut sections =
            Sections::scan(&[&converted.message.properties, &converted.message.body]).unwrap_or_default();
        sections.application_properties = Section::all(&headers).find_map(Result::ok);
        self.filter.matches(&sections, clock::now().0)
    }
}

fn refusal(why: String) -> AdminError {
    let failure = Failure::precondition(why);
    AdminError::Refused { code: failure.kind.code(), text: failure.to_string() }
}

fn deleted() -> AdminError {
    AdminError::Refused { code: NOT_FOUND, text: super::gone().to_string() }
}
