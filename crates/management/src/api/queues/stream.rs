//! The fields that only a stream has.

use std::ops::Range;

use api_documents::{Queue, StreamOffsets, StreamStorage};
use broker_core::stream_admin::StreamState;
use types::{GroupId, QueueId};

use crate::app::App;

/// Adds the state of this node's replica, or else the offsets that other nodes have reported.
pub(super) fn add_known(app: &App, group: GroupId, stream: QueueId, view: &mut Queue) {
    if let Some(state) = app.broker.local_stream_state(group, stream) {
        add(&state, view);
    } else if let Some(offsets) = app.statistics.offsets_of_stream(stream) {
        view.offsets = Some(offsets_of(&offsets));
    }
}

pub(super) fn add(state: &StreamState, view: &mut Queue) {
    let mut offsets = offsets_of(&(state.first_offset..state.next_offset));
    if state.next_offset == stream::generation_start(state.next_offset) {
        offsets.committed_offset = state.skipped_from.map(|from| from - 1);
    }
    view.offsets = Some(offsets);
    view.storage = Some(StreamStorage {
        segments: state.segments,
        first_timestamp: state.oldest.map(|time| time.0),
        last_timestamp: state.newest.map(|time| time.0),
    });
}

fn offsets_of(retained: &Range<u64>) -> StreamOffsets {
    StreamOffsets {
        first_offset: retained.start,
        committed_offset: retained.end.checked_sub(1),
        next_offset: retained.end,
    }
}
