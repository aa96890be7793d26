//! The sources of a queue's settings, and which of several values is in force.

use bytes::Bytes;
use types::{FieldTable, FieldValue};

use crate::AppliedPolicies;

/// A queue's arguments and policies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sources<'a> {
    arguments: &'a FieldTable,
    policies: Option<&'a AppliedPolicies>,
}

/// The names of a setting: first as an argument, then in policies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Names(pub(super) &'static str, pub(super) &'static str);

/// Returns which of two numbers is in force: the first is the policies', the second the argument's.
pub(super) type Rule = fn(i64, i64) -> i64;

/// Which text is in force when an argument and a policy both have one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Winner {
    Argument,
    Policy,
}

impl<'a> Sources<'a> {
    pub(super) fn new(arguments: &'a FieldTable, policies: Option<&'a AppliedPolicies>) -> Self {
        Sources { arguments, policies }
    }

    pub(super) fn number(&self, names: Names, rule: Rule) -> Option<i64> {
        let by_policies = self.policies.and_then(|policies| policies.value(names.1)?.as_i64());
        let by_argument = self.arguments.get(names.0).and_then(FieldValue::as_i64);
        match (by_policies, by_argument) {
            (Some(a), Some(b)) => Some(rule(a, b)),
            (one, None) | (None, one) => one,
        }
    }

    pub(super) fn text(&self, names: Names, winner: Winner) -> Option<&'a Bytes> {
        let by_policies = self.policies.and_then(|policies| text(policies.value(names.1)?));
        let by_argument = self.arguments.get(names.0).and_then(text);
        match winner {
            Winner::Argument => by_argument.or(by_policies),
            Winner::Policy => by_policies.or(by_argument),
        }
    }

    /// Returns an argument, or else the policy key of the same name, with or without its `x-`.
    pub(super) fn either(&self, name: &str) -> Option<&'a FieldValue> {
        let by_policies = |key| self.policies?.value(key);
        self.arguments.get(name).or_else(|| by_policies(name)).or_else(|| by_policies(name.trim_start_matches("x-")))
    }

    /// Returns the value of a setting that only an argument can have.
    pub(super) fn argument(&self, name: &str) -> Option<&'a FieldValue> {
        self.arguments.get(name)
    }
}

fn text(value: &FieldValue) -> Option<&Bytes> {
    match value {
        FieldValue::LongStr(text) => Some(text),
        _ => None,
    }
}
