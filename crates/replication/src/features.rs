//! Feature levels: each node says which contents of logs it understands. While a node of an older version is in the
//! cluster, nothing goes into a log that it could not apply (ADR 0012).

/// A feature level. A node at one level understands everything of the lower levels, too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Features(pub u32);

impl Features {
    /// The metadata has commands that change the members of the cluster.
    pub(crate) const MEMBERS: Features = Features(1);
    /// Patterns of policies and permissions may have look-around. Older versions take them, and match nothing.
    pub(crate) const LOOK_AROUND: Features = Features(2);
    /// Sessions ask for those messages of a consumer that did not come with the others. This came with the level of
    /// look-around.
    pub(crate) const PARTS: Features = Features::LOOK_AROUND;
    /// Passwords may be hashed with argon2id. Older versions cannot read a command that has such a hash.
    pub(crate) const ARGON2ID: Features = Features(3);
    /// Nodes tell each other what their clients do and how full their queues are.
    pub(crate) const STATISTICS: Features = Features(4);
    /// Members tell the cluster in which zone they are. This came with the level of statistics.
    pub(crate) const ZONES: Features = Features::STATISTICS;
    /// Leaders tell of the depths of queues without an entry in the log.
    pub(crate) const LOOKS: Features = Features(5);
    /// Message records have stamps, policies have settings of senders, and queues may be streams.
    pub(crate) const SENDERS: Features = Features(6);
    /// Streams have marks. Older versions keep them, but cannot read a checkpoint with one above 2^60.
    pub(crate) const MARKS: Features = Features(7);
    /// Chunks may name the queues of their messages in target sets. The metadata says when the cluster uses this level.
    pub(crate) const TARGET_SETS: Features = Features(8);
    /// Streams have their own commands and state. The metadata says when the cluster uses this level.
    pub(crate) const STREAM_FORMAT: Features = Features(metadata::STREAM_FORMAT_LEVEL);
    /// Queues withhold and drop messages whose bodies are lost. The metadata says when the cluster uses this level.
    pub(crate) const FORMAT_4: Features = Features(metadata::FORMAT_4_LEVEL);
    /// Nodes supply message bodies to each other, and report on their disks. This came with the level of format 4.
    pub(crate) const REPAIR: Features = Features::FORMAT_4;
    /// The level of this version. The levels up to 9 are released and final. Whatever is new in a log belongs to level 10
    /// and data format 4, and is proposed only when the cluster uses that level.
    pub(crate) const OWN: Features = Features::FORMAT_4;
}
