//! Messages of several frames.
