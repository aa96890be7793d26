//! Packed rows against a plain map.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    /// Inserts so many rows, each this far from the one before in every column.
    Insert([u64; 4], [u64; 4], u64),
    PopFirst(usize),
    PopEarliest(usize),
    /// Removes all rows but each so-manieth.
    Thin(usize),
    /// For each so-manieth row, removes the first row that has its first column, and the first that has the next number there.
    ThinByFirst(usize),
}

fn value() -> impl Strategy<Value = u64> {
    prop_oneof![0..3_u64, 0..70_000_u64, any::<u64>(), Just(u64::MAX)]
}

fn step() -> impl Strategy<Value = Step> {
    let row = || [value(), value(), value(), value()];
    prop_oneof![
        4 => (row(), row(), 1..300_u64).prop_map(|(first, step, count)| Step::Insert(first, step, count)),
        1 => (1..200_usize).prop_map(Step::PopFirst),
        1 => (1..200_usize).prop_map(Step::PopEarliest),
        1 => (2..50_usize).prop_map(Step::Thin),
        1 => (1..5_usize).prop_map(Step::ThinByFirst),
    ]
}

fn apply(step: &Step, rows: &mut Rows<4, true>, model: &mut BTreeMap<Key, [u64; 4]>) {
    match *step {
        Step::Insert(first, step, count) => {
            for n in 0..count {
                let row: [u64; 4] = std::array::from_fn(|at| first[at].wrapping_add(step[at].wrapping_mul(n)));
                assert_eq!(rows.insert(row), !model.contains_key(&(row[0], row[1])));
                model.entry((row[0], row[1])).or_insert(row);
            }
        }
        Step::PopFirst(count) => {
            (0..count).for_each(|_| assert_eq!(rows.pop_first(), model.pop_first().map(|(_, row)| row)));
        }
        Step::PopEarliest(count) => {
            let deadlines: BTreeSet<_> = model.iter().map(|(key, row)| (row[DEADLINE], *key)).collect();
            for (deadline, key) in deadlines.into_iter().filter(|(deadline, _)| *deadline != 0).take(count) {
                assert_eq!(rows.earliest(), Some((deadline, key)));
                assert_eq!(rows.remove(key), model.remove(&key));
            }
        }
        Step::Thin(kept) => {
            let keys: Vec<Key> = model.keys().copied().collect();
            for key in keys.chunks(kept).flat_map(|keys| &keys[1..]) {
                assert_eq!(rows.remove(*key), model.remove(key));
                assert_eq!(rows.remove(*key), None);
            }
        }
        Step::ThinByFirst(distance) => {
            let firsts: Vec<u64> = model.keys().step_by(distance).map(|(first, _)| *first).collect();
            for first in firsts.into_iter().flat_map(|first| [first, first.wrapping_add(1)]) {
                let key = model.range((first, 0)..=(first, u64::MAX)).next().map(|(key, _)| *key);
                assert_eq!(rows.remove_with_first(first), key.and_then(|key| model.remove(&key)));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn packed_rows_agree_with_a_map_and_leave_their_clones_alone(
        steps in prop::collection::vec(step(), 1..20),
        from in value(),
    ) {
        let (mut rows, mut model) = (Rows::default(), BTreeMap::new());
        for step in &steps {
            let (clone, before) = (rows.clone(), model.clone());
            apply(step, &mut rows, &mut model);
            rows.check().unwrap();
            prop_assert!(rows.iter().eq(model.values().copied()));
            prop_assert!(rows.iter_from(from).eq(model.range((from, 0)..).map(|(_, row)| *row)));
            prop_assert!(rows.with_first(from).eq(model.range((from, 0)..=(from, u64::MAX)).map(|(_, row)| *row)));
            prop_assert_eq!(rows.last_key(), model.keys().next_back().copied());
            prop_assert!(clone.iter().eq(before.into_values()));
        }
    }
}

#[test]
fn few_rows_that_are_left_do_not_keep_their_blocks() {
    let mut rows = Rows::<3>::default();
    (0..12_800).for_each(|key| assert!(rows.insert([key, 0, 0])));
    assert_eq!(rows.blocks.len(), 100);
    (0..12_800).filter(|key| key % 128 != 0).for_each(|key| assert!(rows.remove((key, 0)).is_some()));
    assert_eq!(rows.len(), 100);
    assert!(rows.blocks.len() <= 2, "{} blocks", rows.blocks.len());
}
