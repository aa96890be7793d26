//! A Merkle tree over the digests of a batch. The two children of a node are hashed in ascending order, so that a proof
//! needs no positions.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};

/// A value of SHA-256.
pub(crate) type Hash = [u8; 32];

/// A hash in base64url. Each is encoded once, since half of all proofs have the same.
type Text = [u8; 43];

/// The nodes of a tree, level by level from the leaves to the root.
pub(crate) struct Tree(Vec<Vec<Text>>);

impl Tree {
    /// Builds the tree of at least one leaf. A node without a sibling moves up as it is.
    pub(crate) fn new(mut level: Vec<Hash>) -> Self {
        let mut levels = vec![level.iter().map(text).collect()];
        while level.len() > 1 {
            level = level.chunks(2).map(|pair| if let [a, b] = pair { parent(a, b) } else { pair[0] }).collect();
            levels.push(level.iter().map(text).collect());
        }
        Tree(levels)
    }

    /// Returns the root in base64url.
    pub(crate) fn root(&self) -> String {
        self.0.last().into_iter().flatten().flatten().copied().map(char::from).collect()
    }

    /// Replaces `out` with the siblings on the way from a leaf to the root, with dots between them.
    pub(crate) fn proof(&self, leaf: usize, out: &mut Vec<u8>) {
        out.clear();
        for sibling in self.0.iter().enumerate().filter_map(|(height, level)| level.get((leaf >> height) ^ 1)) {
            out.extend_from_slice(sibling);
            out.push(b'.');
        }
        out.pop();
    }
}

/// Returns the node above two others.
pub(crate) fn parent(a: &Hash, b: &Hash) -> Hash {
    Sha256::new().chain_update([1]).chain_update(a.min(b)).chain_update(a.max(b)).finalize().into()
}

fn text(hash: &Hash) -> Text {
    let mut text = [0; 43];
    URL_SAFE_NO_PAD.encode_slice(hash, &mut text).expect("32 bytes take 43 characters");
    text
}
