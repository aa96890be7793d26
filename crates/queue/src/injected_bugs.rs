//! Deliberate bugs that the tests of the simulation switch on, to check that it finds them. A product build has none.

use stream::bug;

bug! {
    /// Switches on a bug: a queue expires during an outage, and with the dead letters that it owes.
    IMPATIENT_EXPIRY, pub(crate) fn impatient_expiry
}

bug! {
    /// Makes all work limits tiny, which is no bug: the simulation runs with it, so that its small commands take steps.
    TINY_BUDGETS, pub(crate) fn tiny_budgets
}
