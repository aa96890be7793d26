//! Proposals for chosen and for seeded loads.

use super::*;

/// Returns a generator of numbers below its argument.
fn seeded(mut state: u64) -> impl FnMut(u64) -> u64 {
    move |bound| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    }
}

fn groups(count: usize, nodes: usize) -> Vec<Group> {
    let members = |first: usize| (first..first + nodes.min(3)).map(|node| node % nodes).collect();
    (0..count).map(|at| Group { replicas: 3, leader: Some(at % nodes), members: members(at) }).collect()
}

fn queue(group: usize, message_rate: u64, bytes: u64) -> Queue {
    Queue { group, load: Load { queues: 1, message_rate, bytes }, is_movable: true }
}

#[test]
fn after_growth_from_one_node_to_seven_each_is_within_a_third_of_its_share() {
    let groups = groups(14, 7);
    for seed in 0..60 {
        let mut below = seeded(seed);
        let (count, rate, bytes) = (28 + below(120), 1 << below(12), 1 << (16 + below(15)));
        let mut queues: Vec<_> =
            (0..count).map(|_| queue(usize::from(below(2) == 0), below(rate), below(bytes))).collect();
        propose(&groups, &queues).apply(&mut queues);
        let loads = group_loads(&groups, &queues);
        for measure in [Measure::Queues, Measure::Bytes] {
            let nodes: Vec<u64> = (0..7).map(|node| node_load(node, &groups, &loads).of(measure)).collect();
            let sum: u64 = nodes.iter().sum();
            assert!(
                nodes.iter().all(|load| (7 * load).abs_diff(sum) <= sum / 3),
                "seed {seed}, {measure:?}: {nodes:?}"
            );
        }
        assert_eq!(propose(&groups, &queues), Proposal::default(), "seed {seed}");
        queues.iter_mut().for_each(|queue| queue.load.message_rate = queue.load.message_rate * (97 + below(7)) / 100);
        assert_eq!(propose(&groups, &queues), Proposal::default(), "seed {seed}, with noise");
    }
}

#[test]
fn skewed_loads_move_only_between_available_groups_of_one_size_and_only_once() {
    for seed in 0..60 {
        let (mut below, mut groups) = (seeded(seed), groups(12, 5));
        for group in &mut groups {
            group.replicas = if below(3) == 0 { 5 } else { 3 };
            group.leader = group.leader.filter(|_| below(6) > 0);
        }
        let any = |at: usize| Queue { is_movable: below(8) > 0, ..queue(at % 5, 1 << below(16), 1 << below(64)) };
        let mut queues: Vec<_> = (0..50).map(any).collect();
        let proposal = propose(&groups, &queues);
        for step in &proposal.moves {
            let (from, to) = (&groups[queues[step.queue].group], &groups[step.to]);
            assert!(from.replicas == to.replicas && from.leader.and(to.leader).is_some(), "seed {seed}");
            assert!(queues[step.queue].is_movable && queues[step.queue].group != step.to, "seed {seed}");
        }
        proposal.apply(&mut queues);
        assert_eq!(propose(&groups, &queues), Proposal::default(), "seed {seed}");
    }
}

#[test]
fn a_nearly_even_load_needs_no_moves_and_an_uneven_one_few() {
    let moves = |first, second| {
        let queues = [vec![queue(0, 50, 1 << 20); first], vec![queue(1, 50, 1 << 20); second]].concat();
        propose(&groups(2, 2), &queues).moves.len()
    };
    assert_eq!([moves(0, 0), moves(1, 0), moves(58, 42), moves(20, 0)], [0, 0, 0, 10]);
    assert_eq!(propose(&[], &[]), Proposal::default());
}

#[test]
fn small_neighbours_move_instead_of_a_huge_backlog() {
    let queues = [vec![queue(0, 5000, 50 << 30)], vec![queue(0, 100, 1 << 20); 9]].concat();
    let moves = propose(&groups(2, 2), &queues).moves;
    assert!(moves.len() >= 5 && moves.iter().all(|step| step.queue != 0), "{moves:?}");
}

#[test]
fn two_busy_queues_are_separated() {
    let mut queues: Vec<_> = (0..60).map(|at| queue(at % 3, 0, 0)).collect();
    (queues[0], queues[3]) = (queue(0, 9000, 0), queue(0, 8000, 0));
    let moves = propose(&groups(3, 3), &queues).moves;
    assert!(matches!(moves[..], [Move { queue: 0 | 3, reason: Measure::MessageRate, .. }]), "{moves:?}");
}

#[test]
fn a_proposal_for_very_many_queues_is_bounded() {
    let mut below = seeded(1);
    let queues: Vec<_> = (0..200_000).map(|at| queue(at % 6, below(10), below(1 << 20))).collect();
    let proposal = propose(&groups(162, 81), &queues);
    assert_eq!((proposal.moves.len(), proposal.is_partial), (MOVES_MAX, true));
}
