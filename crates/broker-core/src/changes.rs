//! Changes of metadata: how they are proposed, what follows from them, and what is left to do when queues or
//! connections end.

mod ended_queues;
mod exclusive_queues;
mod history;
mod placement;
mod propose;

pub use self::placement::Placements;
pub(crate) use self::{
    ended_queues::EndedQueues,
    exclusive_queues::delete_exclusive,
    history::Follow,
    placement::{place_queue, spread_queue},
    propose::propose,
};
