//! The frames and handshakes of ZeroMQ's protocol ZMTP 3.
