//! The filter of the node's log, which an administrator can change while the node runs.
//!
//! The crate `node` [installs](install) the function that applies a filter.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Applies a filter, or says what is wrong with it. Returns the filter as it is in force.
type Apply = Box<dyn Fn(&str) -> Result<String, String> + Send>;

static INSTALLED: Mutex<Option<(Filters, Apply)>> = Mutex::new(None);

/// The filters of this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filters {
    /// The one that is in force.
    pub current: String,
    /// The one with which the node has started.
    pub configured: String,
}

/// Why a filter was not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The program has not called [`install`].
    #[error("this program has no log filter that can be changed")]
    NotInstalled,
    /// The text is not a filter. Holds what is wrong with it.
    #[error("{0}")]
    Invalid(String),
}

/// Makes the filter changeable. `apply` puts a filter in force and returns it, or says what is wrong with it.
pub fn install(configured: &str, apply: impl Fn(&str) -> Result<String, String> + Send + 'static) {
    *lock() = Some((Filters { current: configured.to_owned(), configured: configured.to_owned() }, Box::new(apply)));
}

/// Returns the filters.
///
/// # Errors
/// [`Error::NotInstalled`].
pub fn get() -> Result<Filters, Error> {
    lock().as_ref().map(|(filters, _)| filters.clone()).ok_or(Error::NotInstalled)
}

/// Puts a filter in force, or with `None` the configured one.
///
/// # Errors
/// The filter stays as it was then.
pub fn set(filter: Option<&str>) -> Result<Filters, Error> {
    let mut installed = lock();
    let (filters, apply) = installed.as_mut().ok_or(Error::NotInstalled)?;
    filters.current = apply(filter.unwrap_or(&filters.configured)).map_err(Error::Invalid)?;
    Ok(filters.clone())
}

fn lock() -> MutexGuard<'static, Option<(Filters, Apply)>> {
    // Each change is one assignment.
    INSTALLED.lock().unwrap_or_else(PoisonError::into_inner)
}
