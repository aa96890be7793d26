//! Chooses few cells of a sweep that have all its features between them, such as each pair of values of two dimensions.

use std::collections::BTreeSet;

use rand::{SeedableRng, rngs::StdRng, seq::SliceRandom};

/// Returns each value, and each pair of values, of a cell's dimensions as a feature of its family.
pub(crate) fn pairs(family: &str, values: &[String]) -> Vec<String> {
    let mut features = Vec::new();
    for (at, first) in values.iter().enumerate() {
        features.extend(values[at..].iter().map(|second| format!("{family}: {first}, {second}")));
    }
    features
}

/// Returns cells that cover all features, in their order. Another seed chooses others.
pub(crate) fn sample<C: Copy>(cells: &[C], seed: u64, features: impl Fn(C) -> Vec<String>) -> Vec<C> {
    let mut candidates: Vec<(usize, Vec<String>)> = cells.iter().map(|cell| features(*cell)).enumerate().collect();
    candidates.shuffle(&mut StdRng::seed_from_u64(seed));
    let mut missing: BTreeSet<&String> = candidates.iter().flat_map(|(_, features)| features).collect();
    let mut chosen = BTreeSet::new();
    while !missing.is_empty() {
        let gain = |features: &[String]| features.iter().filter(|feature| missing.contains(feature)).count();
        let best = candidates.iter().max_by_key(|(_, features)| gain(features));
        let (at, features) = best.expect("a cell has each missing feature");
        missing.retain(|feature| !features.contains(feature));
        chosen.insert(*at);
    }
    chosen.into_iter().map(|at| cells[at]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_each_pair_in_far_fewer_cells_and_depends_on_the_seed() {
        let cells: Vec<[u8; 3]> = (0..125).map(|at| [at % 5, 10 + at / 5 % 5, 20 + at / 25]).collect();
        let of_seed = |seed| sample(&cells, seed, |cell| pairs("", &cell.map(|value| value.to_string())));
        let chosen = of_seed(1);
        for (a, b) in [(0, 1), (0, 2), (1, 2)] {
            assert_eq!(chosen.iter().map(|cell| (cell[a], cell[b])).collect::<BTreeSet<_>>().len(), 25);
        }
        assert!(chosen.len() < 40, "{}", chosen.len());
        assert_eq!(chosen, of_seed(1));
        assert_ne!(chosen, of_seed(2));
    }
}
