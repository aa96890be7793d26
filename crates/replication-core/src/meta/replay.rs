//! Decodes the checkpoints and entries of the metadata group, and applies them without a node.

use bytes::{Buf, Bytes};
use proto::DecodeError;
use types::NodeId;

use super::{machine::ORIGIN_BYTES, proposals::Proposals};
use crate::{raft::batcher, raft_types::Batch};

/// The key of [`Proposals`] in snapshots, far from those of the metadata.
pub(super) const PROPOSALS_KEY: u64 = u64::MAX;

/// A command with the incarnation that has proposed it, and its number there.
pub(super) struct Proposal {
    pub node: NodeId,
    pub boot: u64,
    pub id: u64,
    pub command: metadata::Command,
}

pub(super) fn decode_proposal(mut chunk: Bytes) -> Result<Proposal, DecodeError> {
    if chunk.len() < ORIGIN_BYTES {
        return Err(DecodeError::new("origin of a proposal"));
    }
    let (node, boot, id) = (NodeId(chunk.get_u64_le()), chunk.get_u64_le(), chunk.get_u64_le());
    Ok(Proposal { node, boot, id, command: proto::metadata::decode_command(chunk)? })
}

/// The replicated state of the metadata group.
#[derive(Debug, Default)]
pub struct Replay {
    /// The metadata.
    pub machine: metadata::Machine,
    pub(super) proposals: Proposals,
}

impl Replay {
    /// Decodes a checkpoint.
    pub fn restore(mut segments: Vec<(u64, Bytes)>) -> Result<Self, DecodeError> {
        let proposals = segments.iter().position(|(key, _)| *key == PROPOSALS_KEY).map(|at| segments.remove(at).1);
        let proposals = proposals.map(Proposals::decode).transpose()?.unwrap_or_default();
        Ok(Replay { machine: proto::metadata::decode_snapshot(segments)?, proposals })
    }

    /// Applies the commands of an entry.
    pub fn apply(&mut self, batch: Batch) -> Result<(), DecodeError> {
        let (now, chunks) = batcher::disassemble(batch.head)?;
        for chunk in chunks {
            let Proposal { node, boot, id, command } = decode_proposal(chunk)?;
            if self.proposals.is_first(node, boot, id) {
                self.machine.apply(&command, now);
            }
        }
        Ok(())
    }
}
