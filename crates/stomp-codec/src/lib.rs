//! The frames of STOMP 1.0 to 1.2.
