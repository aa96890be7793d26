//! Checks that each node has its fair share of something, such as leaders or bytes, to within a third.

use std::fmt;

use super::Finding;

/// How much of something each node has.
#[derive(Debug)]
pub(crate) struct Shares {
    name: &'static str,
    amounts: Vec<u64>,
}

impl Shares {
    /// Adds up amounts, each of which comes with the number of its node.
    pub(crate) fn new(name: &'static str, nodes: usize, parts: impl IntoIterator<Item = (usize, u64)>) -> Self {
        let mut amounts = vec![0; nodes];
        parts.into_iter().for_each(|(node, amount)| amounts[node - 1] += amount);
        Shares { name, amounts }
    }

    /// Returns a finding if a node is more than a third from the mean, or if there is nothing to share.
    pub(crate) fn check(&self) -> Option<Finding> {
        let (deviation, total) = self.deviation();
        (total == 0 || 3 * deviation > total).then(|| Finding {
            invariant: "balance",
            count: 1,
            text: self.to_string(),
        })
    }

    /// Returns the largest deviation from the mean, relative to the mean, as a numerator and a denominator.
    fn deviation(&self) -> (u64, u64) {
        let (nodes, total) = self.amounts.iter().fold((0, 0), |(nodes, total), amount| (nodes + 1, total + amount));
        (self.amounts.iter().map(|amount| u64::abs_diff(amount * nodes, total)).max().unwrap_or(0), total)
    }
}

impl fmt::Display for Shares {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (deviation, total) = self.deviation();
        write!(f, "{}: {:?}, up to {}% from the fair share", self.name, self.amounts, 100 * deviation / total.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_third_above_or_below_the_mean_is_the_limit() {
        let is_fair = |amounts: [u64; 3]| Shares::new("bytes", 3, (1..).zip(amounts)).check().is_none();
        assert!(is_fair([20, 30, 40]));
        assert!(!is_fair([19, 35, 36]) && !is_fair([24, 25, 41]) && !is_fair([0, 0, 0]));
    }
}
