//! The refusal of something that the cluster cannot do yet.

use std::fmt;

use crate::{Capability, Feature};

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
        match &self.member {
            Some(member) => write!(
                f,
                "{member} is down or runs an older version that does not support {subject}: start or upgrade it first"
            ),
            None => {
                let flag = self.capability.format().flag();
                write!(f, "{subject} needs the feature flag {flag}: upgrade all nodes, and enable it")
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
        assert_eq!(
            Missing::from(Capability::Parking).to_string(),
            "parking messages needs the feature flag data_format_6: upgrade all nodes, and enable it"
        );
        let on_member = Missing { capability: Capability::Parking, member: Some("node 2 (b)".to_owned()) };
        assert!(on_member.to_string().ends_with("parking messages: start or upgrade it first"));
    }
}
