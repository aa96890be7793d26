//! A node's progress with its file of definitions, as other nodes see it.

/// Where a node is with its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It has yet to import.
    Waiting,
    /// It imports.
    Importing,
    /// It has imported, or has nothing to.
    Done,
}

impl Stage {
    pub(crate) const ALL: [Stage; 3] = [Stage::Waiting, Stage::Importing, Stage::Done];

    /// Returns the stage's name between nodes.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Stage::Waiting => "waiting",
            Stage::Importing => "importing",
            Stage::Done => "done",
        }
    }

    /// Returns the stage of that name. What is not known is done: nobody waits for it.
    pub(crate) fn parse(text: &str) -> Self {
        Stage::ALL.into_iter().find(|stage| stage.as_str() == text).unwrap_or(Stage::Done)
    }

    /// Whether a node waits for another of that stage, which comes before it or not.
    pub(crate) fn is_waited_for(self, comes_before: bool) -> bool {
        match self {
            Stage::Waiting => comes_before,
            Stage::Importing => true,
            Stage::Done => false,
        }
    }
}
