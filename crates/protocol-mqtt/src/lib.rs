//! Serves MQTT.

mod config;

pub use config::Config;
