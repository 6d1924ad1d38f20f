//! The keys of the state directory, the store, queries and the cluster. Other features have lists of their own.

use strobe_wire::settings::SettingKey;

/// The settings that belong to no single feature.
pub const GENERAL_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.dir",
        flag: "dir",
        env: "STROBE_DIR",
        default: "auto",
        help: "State directory. auto: /var/lib/strobe for root, else ~/.local/share/strobe.",
    },
    SettingKey {
        name: "broker.listen",
        flag: "broker-listen",
        env: "STROBE_BROKER_LISTEN",
        default: "127.0.0.1:7801",
        help: "UDP listen address for agents and dashboards; port 0 selects a free port.",
    },
    SettingKey {
        name: "broker.trusted_dashboards",
        flag: "trusted-dashboards",
        env: "STROBE_TRUSTED_DASHBOARDS",
        default: "127.0.0.0/8,::1",
        help: "Comma-separated addresses or networks of separate dashboards that may sign users in. Once a \
             user or API key exists, no other dashboard is served.",
    },
    SettingKey {
        name: "broker.store",
        flag: "store",
        env: "STROBE_STORE",
        default: "local",
        help: "local: files in the state directory. redis://[USER:PASSWORD@]HOST:PORT/DB, \
             redis+sentinel://HOST:PORT,…/NAME or redis+cluster://HOST:PORT,…: also write sealed blocks \
             to Redis; rediss…: with TLS.",
    },
    SettingKey {
        name: "broker.durability",
        flag: "durability",
        env: "STROBE_DURABILITY",
        default: "auto",
        help: "auto: wal+peer while a partner has a copy, and otherwise wal. \
             wal: acknowledge once the WAL is on disk. wal+peer: once another broker has it too. \
             wal+redis: once Redis has the data too \
             (broker.store must be a Redis URL).",
    },
    SettingKey {
        name: "broker.encryption_key_file",
        flag: "encryption-key-file",
        env: "STROBE_ENCRYPTION_KEY_FILE",
        default: "",
        help: "Keys that encrypt the state directory, backups and Redis: PATH, env:NAME or credential:NAME; \
             empty disables encryption.",
    },
    SettingKey {
        name: "broker.redis_ca",
        flag: "redis-ca",
        env: "STROBE_REDIS_CA",
        default: "",
        help: "PEM file of CA certificates for rediss… servers; empty uses the system's.",
    },
    SettingKey {
        name: "broker.redis_certificate",
        flag: "redis-certificate",
        env: "STROBE_REDIS_CERTIFICATE",
        default: "",
        help: "PEM file of the client certificate, if Redis requires one.",
    },
    SettingKey {
        name: "broker.redis_key",
        flag: "redis-key",
        env: "STROBE_REDIS_KEY",
        default: "",
        help: "PEM file of the client certificate's private key.",
    },
    SettingKey {
        name: "broker.redis_reads",
        flag: "redis-reads",
        env: "STROBE_REDIS_READS",
        default: "primary",
        help: "Redis node to read history from: primary, or replica (which may lack the newest data).",
    },
    SettingKey {
        name: "broker.redis_prefix",
        flag: "redis-prefix",
        env: "STROBE_REDIS_PREFIX",
        default: "monitor:",
        help: "Prefix of all Redis keys.",
    },
    SettingKey {
        name: "broker.redis_retention",
        flag: "redis-retention",
        env: "STROBE_REDIS_RETENTION",
        default: "7d",
        help: "Retention of raw samples in Redis (1h or more).",
    },
    SettingKey {
        name: "broker.redis_metadata_retention",
        flag: "redis-metadata-retention",
        env: "STROBE_REDIS_METADATA_RETENTION",
        default: "30d",
        help: "Retention of hosts, schemas and marks in Redis after their last block (1h or more).",
    },
    SettingKey {
        name: "broker.redis_queue",
        flag: "redis-queue",
        env: "STROBE_REDIS_QUEUE",
        default: "2000",
        help: "Approximate length, in rows, of each of the 256 Redis streams of recent rows; 0 disables them.",
    },
    SettingKey {
        name: "broker.redis_queue_retention",
        flag: "redis-queue-retention",
        env: "STROBE_REDIS_QUEUE_RETENTION",
        default: "1h",
        help: "Retention of a Redis stream after its last row (1h or more).",
    },
    SettingKey {
        name: "broker.retention",
        flag: "retention",
        env: "STROBE_RETENTION",
        default: "7d",
        help: "Retention of raw samples (1h or more). If it is not set, they stay for up to broker.minute_retention \
             while there is room, except with Redis or an archive.",
    },
    SettingKey {
        name: "broker.minute_retention",
        flag: "minute-retention",
        env: "STROBE_MINUTE_RETENTION",
        default: "90d",
        help: "Retention of 1-minute rollups.",
    },
    SettingKey {
        name: "broker.hour_retention",
        flag: "hour-retention",
        env: "STROBE_HOUR_RETENTION",
        default: "730d",
        help: "Retention of 1-hour rollups. They stay at least as long as finer data.",
    },
    SettingKey {
        name: "broker.size_max",
        flag: "size-max",
        env: "STROBE_SIZE_MAX",
        default: "20GiB",
        help: "Limit on stored samples; history is thinned from its old end (16MiB or more). On a large \
             disk, the default is 25 % of it.",
    },
    SettingKey {
        name: "broker.free_min",
        flag: "free-min",
        env: "STROBE_FREE_MIN",
        default: "256MiB",
        help: "Minimum free disk space; below it nothing more is acknowledged, and agents keep their data.",
    },
    SettingKey {
        name: "broker.head_max",
        flag: "head-max",
        env: "STROBE_HEAD_MAX",
        default: "64MiB",
        help: "Memory for unsealed rows; exceeding it triggers an early seal (1MiB or more). From 64MiB on, \
             it grows to 768 bytes for each active remote-write series.",
    },
    SettingKey {
        name: "broker.query_time",
        flag: "query-time",
        env: "STROBE_QUERY_TIME",
        default: "30s",
        help: "Query timeout (100ms to 10m).",
    },
    SettingKey {
        name: "broker.query_samples",
        flag: "query-samples",
        env: "STROBE_QUERY_SAMPLES",
        default: "100000000",
        help: "Maximum samples that one query may scan.",
    },
    SettingKey {
        name: "broker.query_memory_total",
        flag: "query-memory-total",
        env: "STROBE_QUERY_MEMORY_TOTAL",
        default: "auto",
        help: "Memory that all running queries share, PromQL and LogQL (64MiB or more). auto: a third of the \
             available memory.",
    },
    SettingKey {
        name: "broker.query_memory",
        flag: "query-memory",
        env: "STROBE_QUERY_MEMORY",
        default: "512MiB",
        help: "Maximum memory per PromQL query (16MiB or more). The default is at most \
             a quarter of the available memory.",
    },
    SettingKey {
        name: "broker.query_series",
        flag: "query-series",
        env: "STROBE_QUERY_SERIES",
        default: "200000",
        help: "Maximum series that one selector of a query may match. Does not apply to requests for label \
             names and values.",
    },
    SettingKey {
        name: "broker.query_answer",
        flag: "query-answer",
        env: "STROBE_QUERY_ANSWER",
        default: "15MiB",
        help: "Maximum response size before compression (64KiB to 256MiB). Unless it is set, it does not \
             apply to PromQL results over HTTP, which are streamed.",
    },
    SettingKey {
        name: "broker.audit_size",
        flag: "audit-size",
        env: "STROBE_AUDIT_SIZE",
        default: "256MiB",
        help: "Size of the audit log at which its oldest quarter is removed (1MiB to 16GiB).",
    },
    SettingKey {
        name: "broker.locked",
        flag: "broker-locked",
        env: "STROBE_BROKER_LOCKED",
        default: "",
        help: "Settings that the fleet configuration (`strobe config apply`) cannot override on this \
             broker, such as broker.retention,broker.size_max; * locks all.",
    },
    SettingKey {
        name: "broker.commit_interval",
        flag: "commit-interval",
        env: "STROBE_COMMIT_INTERVAL",
        default: "20ms",
        help: "Maximum batching delay before a frame's fdatasync (1ms to 30s). Pushed samples wait at most 50ms. On an SD card, \
             use 15s.",
    },
    SettingKey {
        name: "broker.ingest_threads",
        flag: "ingest-threads",
        env: "STROBE_INGEST_THREADS",
        default: "auto",
        help: "Threads for the network, and as many for the store's writer (1 to 16). auto: half of the cores, at most 4, \
             used only under heavy load.",
    },
    SettingKey {
        name: "broker.certificate_life",
        flag: "certificate-life",
        env: "STROBE_CERTIFICATE_LIFE",
        default: "30d",
        help: "Certificate lifetime (2s to 365d). Certificates are renewed after two thirds of it; for one \
             more lifetime after expiry, they are accepted only for renewal.",
    },
    SettingKey {
        name: "broker.cluster_heartbeat",
        flag: "cluster-heartbeat",
        env: "STROBE_CLUSTER_HEARTBEAT",
        default: "500ms",
        help: "Heartbeat interval of the cluster leader (50ms to 2s); a broker is considered down after 3 \
             missed heartbeats. Must be the same on all brokers.",
    },
    SettingKey {
        name: "broker.cluster_election",
        flag: "cluster-election",
        env: "STROBE_CLUSTER_ELECTION",
        default: "1s",
        help: "Election timeout: a new leader is elected after 1 to 1.5 times this long without a \
             heartbeat. At least 2 heartbeats, at most 10s.",
    },
];
