//! Where the cut of a round was taken, and what its reader has already (ADR 0080).

use bytes::{Buf, Bytes};

use crate::{
    Runs,
    runs::{list, number, put_list, put_numbers},
};

/// The most runs of one group that a reader asks for again. They travel with the request to pause.
pub(crate) const WANTED_RUNS_MAX: usize = 2048;
/// Far above the number of groups that a cluster can have.
const GROUPS_MAX: u64 = 4096;

/// The history to which the log indexes of a round belong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The cluster's id.
    pub cluster_id: Vec<u8>,
    /// The cluster's generation.
    pub generation: u64,
    /// One for each group, beginning with the metadata.
    pub marks: Vec<Mark>,
}

/// Identifies the state of a group within its history. The default stands for an unknown state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The leader's term.
    pub term: u64,
    /// The index of the first entry that the state lacks.
    pub next_index: u64,
}

/// What the reader of a round has: the states and live blobs of an earlier one. The default is nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Base {
    /// The id of the earlier round.
    pub id: u64,
    /// That of the earlier round.
    pub origin: Origin,
    /// For each group, the blobs that are to be sent again. Any number in it also asks for the group's state.
    pub wanted: Vec<Runs>,
}

impl Origin {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_list(&self.cluster_id, out, |byte, out| out.push(*byte));
        put_numbers([self.generation], out);
        put_list(&self.marks, out, |mark, out| put_numbers([mark.term, mark.next_index], out));
    }

    pub(crate) fn decode(bytes: &mut Bytes) -> Option<Origin> {
        Some(Origin {
            cluster_id: list(bytes, |bytes| bytes.try_get_u8().ok())?,
            generation: number(bytes)?,
            marks: of_groups(bytes, |bytes| Some(Mark { term: number(bytes)?, next_index: number(bytes)? }))?,
        })
    }
}

impl Base {
    /// Returns the body of the request for a round.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        put_numbers([self.id], &mut out);
        self.origin.encode(&mut out);
        put_list(&self.wanted, &mut out, Runs::encode);
        out.into()
    }

    /// Reads the body of a request; `None` if it is malformed. It may then want more blobs than were named.
    pub fn decode(mut bytes: Bytes) -> Option<Base> {
        let id = number(&mut bytes)?;
        let origin = Origin::decode(&mut bytes)?;
        let wanted = of_groups(&mut bytes, |bytes| Some(Runs::decode(bytes)?.widened_to(WANTED_RUNS_MAX)))?;
        (bytes.is_empty() && wanted.len() == origin.marks.len()).then_some(Base { id, origin, wanted })
    }

    /// Returns the mark of a group and the blobs that are wanted again; `None` if the reader has nothing of it.
    pub fn of_group(&self, group: u32) -> Option<(Mark, &Runs)> {
        let at = usize::try_from(group).ok()?;
        Some((*self.origin.marks.get(at).filter(|mark| mark.next_index > 0)?, self.wanted.get(at)?))
    }
}

/// Reads a list that has at most one item for each group.
pub(crate) fn of_groups<T>(bytes: &mut Bytes, item: impl FnMut(&mut Bytes) -> Option<T>) -> Option<Vec<T>> {
    (number(&mut bytes.clone())? <= GROUPS_MAX).then(|| list(bytes, item))?
}
