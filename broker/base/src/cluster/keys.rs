//! The settings from which a cluster forms.

use crate::settings::config::split_list;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, boolean, duration_within};

/// How a broker finds or founds its cluster at the start.
#[derive(Debug)]
pub struct FormationSettings {
    pub name: String,
    /// Sorted, so that all agree on the first however their lists are written.
    pub seeds: BTreeSet<String>,
    /// A restore needs none, since it brings the authority.
    pub secret_dir: Option<PathBuf>,
    pub ephemeral_ms: Option<u64>,
}

impl FormationSettings {
    /// Parses the settings. Returns `None` if the broker is to form no cluster by itself.
    pub fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let ephemeral_ms = settings.parse("broker.ephemeral", |text| match text {
            "0" | "0s" => Ok(None),
            _ => duration_within(text, 1000, 3650 * 86_400_000).map(Some),
        })?;
        let Some(given) = TOGETHER.into_iter().find(|key| !settings.text(key).is_empty()) else {
            return Ok(None);
        };
        let is_restore = settings.parse("broker.restore", boolean)?;
        let is_needed = |key: &&str| !(is_restore && *key == "broker.cluster_secret");
        if let Some(missing) =
            TOGETHER.into_iter().filter(is_needed).find(|key| settings.text(key).is_empty())
        {
            return settings.parse(given, |_| Err(format!("requires {missing}")));
        }

        let seeds: BTreeSet<String> = settings.parse("broker.seeds", |text| {
            split_list(text).iter().map(|it| parse_name(it)).collect()
        })?;
        // A founder that does not ask every member could found a second cluster.
        let name = settings.parse("broker.name", |text| {
            seeds
                .get(&parse_name(text)?)
                .cloned()
                .ok_or_else(|| "must be one of broker.seeds, which lists all brokers".to_owned())
        })?;
        Ok(Some(Self {
            name,
            seeds,
            secret_dir: Some(settings.text("broker.cluster_secret"))
                .filter(|text| !text.is_empty())
                .map(PathBuf::from),
            ephemeral_ms,
        }))
    }
}

fn parse_name(text: &str) -> Result<String, String> {
    let is_host = |host: &str| {
        (1..250).contains(&host.len())
            && host.bytes().all(|it| it.is_ascii_alphanumeric() || b".-_".contains(&it))
    };
    let is_valid = match text.parse::<SocketAddr>() {
        Ok(address) => !address.ip().is_unspecified() && address.port() != 0,
        Err(_) => text
            .rsplit_once(':')
            .is_some_and(|(host, port)| is_host(host) && port.parse::<NonZeroU16>().is_ok()),
    };
    is_valid
        .then(|| text.to_ascii_lowercase())
        .ok_or_else(|| format!("{text:?} is not a HOST:PORT that others can reach"))
}

const TOGETHER: [&str; 3] = ["broker.name", "broker.seeds", "broker.cluster_secret"];

/// The settings for forming a cluster.
pub const FORMATION_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.name",
        flag: "broker-name",
        env: "STROBE_BROKER_NAME",
        default: "",
        help: "HOST:PORT at which others reach this broker, for a cluster that forms from broker.seeds.",
    },
    SettingKey {
        name: "broker.seeds",
        flag: "seeds",
        env: "STROBE_BROKER_SEEDS",
        default: "",
        help: "Comma-separated names of all brokers. An empty broker joins their cluster, or founds it.",
    },
    SettingKey {
        name: "broker.cluster_secret",
        flag: "cluster-secret",
        env: "STROBE_CLUSTER_SECRET",
        default: "",
        help: "The directory from `strobe cluster secret`, which all seeds share.",
    },
    SettingKey {
        name: "broker.ephemeral",
        flag: "ephemeral",
        env: "STROBE_EPHEMERAL",
        default: "0",
        help: "Hosts that enrol with the secret's token retire after this much silence; 0 for never.",
    },
];
