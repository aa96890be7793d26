//! Encodes and decodes a page of records.

use proto::{
    DecodeError,
    chunk::{place_from_wire, place_to_wire},
};
use types::ShortStr;

use super::{PeekedRecords, p};

pub(super) fn to_wire(page: PeekedRecords) -> p::Peeked {
    let place = |place| p::Place { numbers: place_to_wire(place) };
    p::Peeked {
        records: page.records,
        next: page.next,
        next_key: page.next_key.map(|key| key.bytes()),
        counts: page.counts,
        places: page.places.into_iter().map(place).collect(),
        next_place: page.next_place.map(place),
    }
}

pub(super) fn from_wire(page: p::Peeked) -> Result<PeekedRecords, DecodeError> {
    let damaged = DecodeError::new("answer");
    let place = |place: p::Place| place_from_wire(&place.numbers).ok_or(damaged);
    Ok(PeekedRecords {
        records: page.records,
        next: page.next,
        next_key: page.next_key.map(ShortStr::from_bytes).transpose().map_err(|_| damaged)?,
        counts: page.counts,
        places: page.places.into_iter().map(place).collect::<Result<_, _>>()?,
        next_place: page.next_place.map(place).transpose()?,
    })
}
