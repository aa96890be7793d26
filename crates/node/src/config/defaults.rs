//! What each setting is when nobody sets it.

use std::path::PathBuf;

use auth::Mechanism;
use replication::Checkpoints;

use super::{
    AuthSection, ClusterSection, DefaultsSection, DefinitionsSection, KubernetesSection, LimitsSection, ListenSection,
    LogSection, MemorySection, NodeSection, PeerTlsSection, ProductSection, StorageSection, TlsSection,
};

impl Default for NodeSection {
    fn default() -> Self {
        NodeSection {
            name: "node1".to_owned(),
            data_dir: PathBuf::from("data"),
            state_dir: PathBuf::new(),
            zone: String::new(),
            threads: 0,
        }
    }
}

impl Default for ListenSection {
    fn default() -> Self {
        ListenSection {
            amqp: "localhost:5672".to_owned(),
            amqps: String::new(),
            stream: String::new(),
            stream_tls: String::new(),
            mqtt: String::new(),
            mqtts: String::new(),
            stomp: String::new(),
            stomps: String::new(),
            zeromq: String::new(),
            https: String::new(),
            http: "localhost:15672".to_owned(),
            prometheus: "localhost:15692".to_owned(),
            peer: "127.0.0.1:25672".to_owned(),
            connections_max: 65_536,
        }
    }
}

impl Default for TlsSection {
    fn default() -> Self {
        TlsSection {
            certificate: PathBuf::new(),
            key: PathBuf::new(),
            ca: PathBuf::new(),
            client_certificates: "off".to_owned(),
            revoked: Vec::new(),
            other_certificates: Vec::new(),
            version_min: "1.2".to_owned(),
        }
    }
}

impl Default for PeerTlsSection {
    fn default() -> Self {
        let none = PathBuf::new;
        PeerTlsSection { mode: "secret".to_owned(), certificate: none(), key: none(), ca: none(), revoked: Vec::new() }
    }
}

impl Default for ClusterSection {
    fn default() -> Self {
        ClusterSection {
            name: "quorate".to_owned(),
            nodes: Vec::new(),
            seeds: Vec::new(),
            address: String::new(),
            id: String::new(),
            secret: String::new(),
            secret_file: PathBuf::new(),
            remembered_peers: Vec::new(),
            rejoin: false,
            restored: String::new(),
            hold_upgrade: false,
            shards: 0,
            heartbeat_ms: 100,
            election_min_ms: 300,
            election_max_ms: 500,
            peer_grace_ms: 10_000,
            replace_after_ms: 30_000,
            heal_after_ms: 600_000,
        }
    }
}

impl Default for StorageSection {
    fn default() -> Self {
        let Checkpoints { entries: checkpoint_entries, lag_entries_max, .. } = Checkpoints::default();
        StorageSection {
            memory_mb: 256,
            disk_free_limit_mb: 50,
            checkpoint_entries,
            lag_entries_max,
            recover_from_damage: true,
            scrub_interval_hours: 7 * 24,
            scrub_mb_per_second: 4,
            key_file: PathBuf::new(),
        }
    }
}

impl Default for MemorySection {
    fn default() -> Self {
        MemorySection { high_watermark: 0.6, high_watermark_mb: 0 }
    }
}

impl Default for LimitsSection {
    fn default() -> Self {
        LimitsSection {
            message_bytes_max: types::limits::MESSAGE_BYTES_MAX_DEFAULT,
            frame_max: 131_072,
            channel_max: 2047,
            heartbeat_s: 60,
            connections_per_node_max: 0,
            channels_per_node_max: 0,
            consumers_per_channel_max: broker_core::Config::CONSUMERS_PER_CHANNEL_MAX_DEFAULT,
            consumer_timeout_ms: 0,
        }
    }
}

impl Default for AuthSection {
    fn default() -> Self {
        let mechanisms = Mechanism::USUAL.map(|mechanism| mechanism.as_str().to_owned());
        AuthSection {
            mechanisms: mechanisms.to_vec(),
            anonymous_user: String::new(),
            certificate_login_from: "distinguished_name".to_owned(),
            password_hashing: "argon2id".to_owned(),
            backends_file: PathBuf::new(),
            default_exchange_checks_queue: false,
            one_word_names: false,
        }
    }
}

impl Default for DefaultsSection {
    fn default() -> Self {
        let guest = || "guest".to_owned();
        DefaultsSection {
            vhost: "/".to_owned(),
            user: guest(),
            password: auth::DEFAULT_PASSWORD.to_owned(),
            queue_type: String::new(),
            replicas: metadata::Replicas::USUAL.into(),
            loopback_users: vec![guest()],
            remote_first_user: false,
        }
    }
}

impl Default for DefinitionsSection {
    fn default() -> Self {
        DefinitionsSection { file: PathBuf::new(), skip_if_unchanged: true, strict: false }
    }
}

impl Default for KubernetesSection {
    fn default() -> Self {
        KubernetesSection { config_map: String::new(), stateful_set: String::new(), remove_after_ms: 300_000 }
    }
}

impl Default for LogSection {
    fn default() -> Self {
        LogSection { filter: "info,openraft=error".to_owned(), json: false, audit: PathBuf::new() }
    }
}

impl Default for ProductSection {
    fn default() -> Self {
        ProductSection {
            name: "Quorate".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            rabbitmq_version: management::Statistics::RABBITMQ_VERSION.to_owned(),
            is_name_set: false,
            is_version_set: false,
        }
    }
}
