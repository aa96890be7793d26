//! Limits that several owners share, such as users or virtual hosts. At the limit, the owner that uses most is the one
//! that waits or loses an entry.

mod budget;
mod cache;

pub use budget::FairBudget;
pub use cache::FairCache;
