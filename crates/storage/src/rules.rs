//! What a store of a format before the previous one must not have, since its node may return to its release.

capabilities::rules! {
    /// What such a format lacks.
    pub(crate) enum Rule {
        /// Allows packing partly consumed batches.
        PackedBodies = V3,
        /// Allows encrypting the metadata.
        SealedStore = V4,
    }
}
