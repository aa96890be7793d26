//! Serves STOMP on the broker's core.
