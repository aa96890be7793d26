//! Which queues a list has, and in which order: found without making a view of any.

use std::cmp::Ordering;

use metadata::{Machine, Queue};
use types::{QueueId, ShortStr};

use super::places::Places;
use crate::{
    app::App,
    fields,
    list::{ListQuery, Names, Page, SortKey},
    name_filter::{NameFilter, TooSlow},
};

/// How many queues are looked at before others have a turn with the metadata.
const TURN: usize = 2048;

/// The queues of a list.
#[derive(Debug, Default)]
pub(super) struct QueueSelection {
    /// How many there are, whatever their names.
    pub(super) total: usize,
    /// Those whose names match, in order.
    pub(super) queues: Vec<QueueId>,
}

/// Finds the queues of these vhosts that a request asks for. Takes time in their number.
pub(super) fn find(app: &App, vhosts: &[ShortStr], query: &ListQuery) -> Result<QueueSelection, TooSlow> {
    let all = Names::All;
    let names = query.page.as_ref().map_or(&all, Page::names);
    let matching = match names {
        Names::Like(_) => Some(NameFilter::new(|name: &[u8]| names.have(name)).queues(&app.broker, vhosts)?),
        Names::All | Names::Containing(_) => None,
    };
    let is_wanted = |queue: &Queue| match &matching {
        Some(matching) => matching.contains(&queue.id),
        None => names.have(queue.name.as_bytes()),
    };
    let path = query.sort.as_deref().unwrap_or_default();
    let figures = if path.is_empty() { None } else { app.statistics.queue_figures(path) };
    let mut total = 0;
    let queues = match (&figures, path) {
        (_, []) => {
            let mut queues = Vec::new();
            visit(app, vhosts, |_, queue| {
                total += 1;
                if is_wanted(queue) {
                    queues.push(queue.id);
                }
            });
            queues
        }
        (Some(figures), _) => {
            let mut keyed = Vec::new();
            visit(app, vhosts, |_, queue| {
                total += 1;
                if is_wanted(queue) {
                    keyed.push((figures.get(&queue.id).copied().unwrap_or(0.0), queue.id));
                }
            });
            sorted(keyed, f64::total_cmp)
        }
        (None, path) => {
            let places = Places::of(app);
            let mut keyed = Vec::new();
            visit(app, vhosts, |machine, queue| {
                total += 1;
                if is_wanted(queue) {
                    keyed.push((key(machine, &places, queue, path), queue.id));
                }
            });
            sorted(keyed, SortKey::cmp)
        }
    };
    let mut wanted = QueueSelection { total, queues };
    if query.is_reversed {
        wanted.queues.reverse();
    }
    Ok(wanted)
}

/// Looks at the queues of these vhosts, by vhost and name.
fn visit(app: &App, vhosts: &[ShortStr], mut look: impl FnMut(&Machine, &Queue)) {
    for vhost in vhosts {
        let mut last: Option<ShortStr> = None;
        loop {
            let machine = app.broker.read_metadata();
            let mut seen = 0;
            let mut name = None;
            for queue in machine.queues_in_vhost_after(vhost.as_bytes(), last.as_ref()).take(TURN) {
                look(&machine, queue);
                (seen, name) = (seen + 1, Some(&queue.name));
            }
            last = name.cloned();
            if seen < TURN {
                break;
            }
        }
    }
}

/// Queues that are alike keep their order.
fn sorted<K>(mut keyed: Vec<(K, QueueId)>, compare: fn(&K, &K) -> Ordering) -> Vec<QueueId> {
    keyed.sort_by(|(one, _), (other, _)| compare(one, other));
    keyed.into_iter().map(|(_, queue)| queue).collect()
}

/// Returns a queue's place in a list that is ordered by something else than a figure. What a list does not show counts as
/// zero.
fn key(machine: &Machine, places: &Places, queue: &Queue, path: &[String]) -> SortKey {
    let text = |text: &ShortStr| SortKey::Text(text.to_string());
    let word = |text: Option<&str>| {
        text.map_or_else(|| SortKey::Word("null".to_owned()), |text| SortKey::Text(text.to_owned()))
    };
    let truth = |truth: bool| SortKey::Word(truth.to_string());
    let [field] = path else {
        return match path {
            [first, rest @ ..] if first == "arguments" => SortKey::of(&fields::to_json(&queue.arguments), rest),
            _ => SortKey::Number(0.0),
        };
    };
    match field.as_str() {
        "name" => text(&queue.name),
        "vhost" => text(&queue.vhost),
        "type" => SortKey::Text(queue.type_name().to_owned()),
        "durable" => truth(queue.durable),
        "auto_delete" => truth(queue.auto_delete),
        "exclusive" => truth(queue.owner.is_some()),
        "node" | "leader" => word(places.leader(queue.group)),
        "state" => SortKey::Text(places.state_of_queue(queue.group, queue.is_paused).to_owned()),
        "policy" | "operator_policy" => {
            let applied = machine.applied_to_queue(queue);
            let name = applied.and_then(|all| if field == "policy" { all.policy_name() } else { all.operator_name() });
            word(name.map(ToString::to_string).as_deref())
        }
        _ => SortKey::Number(0.0),
    }
}
