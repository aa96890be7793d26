//! The fields that only a stream has.

use std::ops::Range;

use broker_core::stream_admin::StreamState;
use serde_json::{Value, json};
use types::{GroupId, QueueId};

use crate::app::App;

/// Adds the state of this node's replica, or else the offsets that other nodes have reported.
pub(super) fn add_known(app: &App, group: GroupId, stream: QueueId, view: &mut Value) {
    if let Some(state) = app.broker.local_stream_state(group, stream) {
        add(&state, view);
    } else if let Some(offsets) = app.statistics.offsets_of_stream(stream) {
        add_offsets(&offsets, view);
    }
}

pub(super) fn add(state: &StreamState, view: &mut Value) {
    add_offsets(&(state.first_offset..state.next_offset), view);
    if state.next_offset == stream::generation_start(state.next_offset) {
        view["committed_offset"] = json!(state.skipped_from.map(|from| from - 1));
    }
    view["segments"] = json!(state.segments);
    view["first_timestamp"] = json!(state.oldest.map(|time| time.0));
    view["last_timestamp"] = json!(state.newest.map(|time| time.0));
}

fn add_offsets(offsets: &Range<u64>, view: &mut Value) {
    view["first_offset"] = json!(offsets.start);
    view["next_offset"] = json!(offsets.end);
    view["committed_offset"] = json!(offsets.end.checked_sub(1));
}
