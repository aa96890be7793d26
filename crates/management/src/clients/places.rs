//! The positions of a node's clients in a sorted list.

use serde::{Deserialize, Serialize};

use crate::{list::SortKey, view::question::Id};

/// Which clients a node has.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Places {
    /// How many there are.
    pub(crate) total: usize,
    /// How many of them have a name that was asked for.
    pub(crate) filtered: usize,
    /// The first of those, in order.
    pub(crate) first: Vec<Place>,
}

/// Where something stands in a list: what was asked for, then the vhost and the name, then what it is known by.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Place(pub(crate) Option<SortKey>, pub(crate) String, pub(crate) String, pub(crate) Id);

impl Place {
    /// Compares two places in the order of a list.
    pub(crate) fn order(&self, other: &Place, is_reversed: bool) -> std::cmp::Ordering {
        let Place(asked, vhost, name, id) = self;
        let order = (asked, vhost, name, id).cmp(&(&other.0, &other.1, &other.2, &other.3));
        if is_reversed { order.reverse() } else { order }
    }
}
