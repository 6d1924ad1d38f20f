//! The settings for Prometheus HA pairs.

use strobe_wire::settings::{SettingKey, Settings, SettingsError, duration_within};

/// How the replicas of a Prometheus pair are told apart.
#[derive(Debug)]
pub struct HaSettings {
    pub(super) replica_label: String,
    pub(super) cluster_label: String,
    pub(super) failover_ms: u64,
}

impl HaSettings {
    /// Returns `None` if pairs are not deduplicated.
    pub fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let cluster_label = settings.parse("broker.ha_cluster_label", |text| match text {
            "" => Err("expected a label name".to_owned()),
            _ => Ok(text.to_owned()),
        })?;
        let replica_label = settings.parse("broker.ha_replica_label", |text| {
            if ["__name__", "job", "instance", &cluster_label].contains(&text) {
                return Err(
                    "expected a label that only tells the replicas apart, such as __replica__"
                        .to_owned(),
                );
            }
            Ok(text.to_owned())
        })?;
        let failover_ms =
            settings.parse("broker.ha_failover", |text| duration_within(text, 1_000, 3_600_000))?;
        Ok((!replica_label.is_empty()).then_some(Self {
            replica_label,
            cluster_label,
            failover_ms,
        }))
    }
}

/// The settings for pairs of Prometheus servers.
pub const HA_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.ha_replica_label",
        flag: "ha-replica-label",
        env: "STROBE_HA_REPLICA_LABEL",
        default: "",
        help: "Label that tells the replicas of a Prometheus HA pair apart, such as `__replica__`. If set, one \
             replica is accepted at a time, and the label is removed.",
    },
    SettingKey {
        name: "broker.ha_cluster_label",
        flag: "ha-cluster-label",
        env: "STROBE_HA_CLUSTER_LABEL",
        default: "cluster",
        help: "Label that names a Prometheus HA pair.",
    },
    SettingKey {
        name: "broker.ha_failover",
        flag: "ha-failover",
        env: "STROBE_HA_FAILOVER",
        default: "30s",
        help: "How long the accepted replica may be silent before another takes over (1s to 1h).",
    },
];
