//! Serves ZeroMQ sockets on the broker's core.
