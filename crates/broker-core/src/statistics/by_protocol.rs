//! A table with one value for each protocol.

use std::ops::{Index, IndexMut};

use crate::LoginProtocol;

/// One value for each protocol, indexed by it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ByProtocol<T>([T; LoginProtocol::ALL.len()]);

impl<T> ByProtocol<T> {
    /// Returns the values of all protocols.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}

impl<T> Index<LoginProtocol> for ByProtocol<T> {
    type Output = T;

    fn index(&self, protocol: LoginProtocol) -> &T {
        &self.0[position(protocol)]
    }
}

impl<T> IndexMut<LoginProtocol> for ByProtocol<T> {
    fn index_mut(&mut self, protocol: LoginProtocol) -> &mut T {
        &mut self.0[position(protocol)]
    }
}

#[expect(clippy::as_conversions, reason = "the variants are numbered from zero")]
fn position(protocol: LoginProtocol) -> usize {
    protocol as usize
}
