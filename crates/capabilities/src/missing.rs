//! The refusal of something that the cluster cannot do yet.

use std::fmt;

use crate::{Capability, Requirement};

/// The error of a request that needs a capability which the cluster lacks. Its text says what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// What the request needs.
    pub capability: Capability,
    /// Describes a member that lacks it, if one is known.
    pub member: Option<String>,
}

impl From<Capability> for Missing {
    fn from(capability: Capability) -> Self {
        Missing { capability, member: None }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = self.capability.subject();
        match (self.capability.requirement(), self.member.as_deref()) {
            (Requirement::Level(_), member) => {
                let member = member.unwrap_or("a node");
                write!(f, "{member} runs an older version that does not support {subject}: upgrade it first")
            }
            (Requirement::Format(_), Some(member)) => write!(
                f,
                "{member} is down or runs an older version that does not support {subject}: start or upgrade it first"
            ),
            (Requirement::Format(format), None) => {
                write!(f, "{subject} needs the feature flag {}: upgrade all nodes, and enable it", format.flag())
            }
        }
    }
}

impl std::error::Error for Missing {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_says_what_to_do() {
        let on_member = |capability| Missing { capability, member: Some("node 2 (b)".to_owned()) }.to_string();
        assert_eq!(
            Missing::from(Capability::QueueSearch).to_string(),
            "searching a queue needs the feature flag data_format_4: upgrade all nodes, and enable it"
        );
        assert_eq!(
            on_member(Capability::LookAround),
            "node 2 (b) runs an older version that does not support look-around in patterns: upgrade it first"
        );
        assert!(on_member(Capability::QueueMoves).ends_with("moving queues: start or upgrade it first"));
    }
}
