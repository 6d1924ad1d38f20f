//! The keys for expiry and for scaling the cluster.

use strobe_wire::settings::{SettingKey, Settings, SettingsError, duration_within};

/// Returns the largest jump of the clock that does not delay expiry.
pub fn clock_jump_ms_max(settings: &Settings) -> Result<u64, SettingsError> {
    settings
        .parse("broker.clock_jump_max", |text| duration_within(text, 300_000, 3650 * 86_400_000))
}

/// The settings of expiry and scaling.
pub const OPERATION_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.clock_jump_max",
        flag: "clock-jump-max",
        env: "STROBE_CLOCK_JUMP_MAX",
        default: "1h",
        help: "After a larger jump of the clock, or a longer stop, expiry is delayed; 5m to 3650d.",
    },
    SettingKey {
        name: "broker.scale_agents",
        flag: "scale-agents",
        env: "STROBE_SCALE_AGENTS",
        default: "5000",
        help: "Average agents per broker above which the leader proposes adding a broker.",
    },
    SettingKey {
        name: "broker.scale_cpu",
        flag: "scale-cpu",
        env: "STROBE_SCALE_CPU",
        default: "70",
        help: "Average CPU per broker, in percent of a core, above which the leader proposes adding a broker.",
    },
    SettingKey {
        name: "broker.scale_ack",
        flag: "scale-ack",
        env: "STROBE_SCALE_ACK",
        default: "500ms",
        help: "p99 acknowledgement latency, on more than half of the brokers, above which the leader \
             proposes adding a broker.",
    },
    SettingKey {
        name: "broker.scale_memory",
        flag: "scale-memory",
        env: "STROBE_SCALE_MEMORY",
        default: "4GiB",
        help: "Resident memory per broker above which the leader proposes adding a broker.",
    },
    SettingKey {
        name: "broker.scale_wal",
        flag: "scale-wal",
        env: "STROBE_SCALE_WAL",
        default: "4GiB",
        help: "Unsealed WAL bytes, on more than half of the brokers, above which the leader proposes adding \
             a broker.",
    },
    SettingKey {
        name: "broker.scale_hold",
        flag: "scale-hold",
        env: "STROBE_SCALE_HOLD",
        default: "5m",
        help: "How long a condition must last before scaling is proposed.",
    },
    SettingKey {
        name: "broker.scale_cool_down",
        flag: "scale-cool-down",
        env: "STROBE_SCALE_COOL_DOWN",
        default: "15m",
        help: "Cooldown after a proposal or a membership change.",
    },
    SettingKey {
        name: "broker.scale_min",
        flag: "scale-min",
        env: "STROBE_SCALE_MIN",
        default: "3",
        help: "Minimum number of brokers; scaling in below it is never proposed.",
    },
    SettingKey {
        name: "broker.scale_max",
        flag: "scale-max",
        env: "STROBE_SCALE_MAX",
        default: "9",
        help: "Maximum number of brokers; scaling out above it is never proposed.",
    },
    SettingKey {
        name: "broker.scale_command",
        flag: "scale-command",
        env: "STROBE_SCALE_COMMAND",
        default: "",
        help: "Program that adds and removes machines; run as PROGRAM out WHY, or PROGRAM in WHY BROKER ADDRESS.",
    },
    SettingKey {
        name: "broker.scale_webhook",
        flag: "scale-webhook",
        env: "STROBE_SCALE_WEBHOOK",
        default: "",
        help: "http:// or https:// URL to which scaling proposals are posted as JSON.",
    },
];
