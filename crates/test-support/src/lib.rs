//! What the AMQP clients in the tests of other crates have in common: they hear whole messages, and expect methods.
//!
//! Each client brings its own way to the server, a socket or a call. Scaling tests measure a [`Cost`].

mod cost;
mod expected;
mod inbox;

use types::ShortStr;

pub use self::{
    cost::Cost,
    expected::Expected,
    inbox::{Heard, Inbox},
};

/// Makes a short string.
///
/// # Panics
/// When the text is too long for one.
pub fn short(text: &str) -> ShortStr {
    ShortStr::copy_from(text).expect("the text is short")
}
