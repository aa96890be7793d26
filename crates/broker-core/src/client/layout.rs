//! Chooses the layout of the records that a client writes straight into a stream.

use capabilities::Capability;
use message::Layout;

use super::Client;

impl Client {
    /// Returns the newest layout that all nodes of the cluster can read.
    pub fn record_layout(&mut self) -> Layout {
        // A cluster never returns to an older data format.
        if self.record_layout == Layout::ReservedExchange && self.services.metadata().read().has(Capability::FormatByte)
        {
            self.record_layout = Layout::FormatByte;
        }
        self.record_layout
    }
}
