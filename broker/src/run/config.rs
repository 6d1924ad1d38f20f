//! Joins the features' lists of keys, and has each feature check its settings.

use crate::access::keys::ACCESS_KEYS;
use crate::access::oidc::settings::OidcSettings;
use crate::access::settings::AuthSettings;
use crate::alerting::keys::ALERTING_KEYS;
use crate::alerting::settings::AlertSettings;
use crate::cluster::keys::{FORMATION_KEYS, FormationSettings};
use crate::copies::keys::{COPY_KEYS, CopySettings};
use crate::dashboards::keys::DASHBOARD_KEYS;
use crate::forwarding::keys::{FORWARDING_KEYS, backlog_bytes_max};
use crate::hosts::keys::HOST_KEYS;
use crate::logs::keys::LOG_KEYS;
use crate::logs::mysql::keys::MYSQL_KEYS;
use crate::logs::mysql::settings::MysqlSettings;
use crate::logs::settings::LogSettings;
use crate::metrics::ha_pairs::keys::{HA_KEYS, HaSettings};
use crate::metrics::keys::{METRIC_KEYS, MetricSettings};
use crate::metrics::series_limits::SeriesLimits;
use crate::metrics::series_limits::keys::SERIES_KEYS;
use crate::operations::keys::OPERATION_KEYS;
use crate::scraping::keys::SCRAPE_KEYS;
use crate::scraping::kubernetes::pod_labels;
use crate::scraping::kubernetes::settings::KubeSettings;
use crate::settings::config::{
    BrokerConfig, Durability, HotSettings, StoreChoice, address, audit_bytes_max, count, file,
    fit_defaults, parse_store, prefix, raft_timing, redis_identity, retention_ms, split_list,
    state_dir, trusted_dashboards,
};
use crate::settings::durability::{WAL_PEER, broker_class};
use crate::settings::host_checks::HostChecksConfig;
use crate::settings::ingest_threads;
use crate::settings::keys::GENERAL_KEYS;
use crate::settings::scaling::ScalingConfig;
use crate::settings::size_defaults::fit_to_disk;
use crate::storage::bucket::keys::{BUCKET_KEYS, BucketSettings};
use std::path::Path;
use strobe_store::redis::RedisConfig;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, duration_within};

impl BrokerConfig {
    /// Parses and checks the settings. `home` and `root` decide which state directory `auto` means.
    ///
    /// # Errors
    /// The first value that is wrong, who set it, and what is wanted.
    pub fn of(settings: &Settings, home: Option<&Path>, root: bool) -> Result<Self, SettingsError> {
        let memory_bytes = hugepage_config::available::memory_bytes();
        let dir = settings.parse("broker.dir", |text| state_dir(text, home, root))?;
        let settings = &fit_to_disk(fit_defaults(settings, memory_bytes)?, &dir);
        SeriesLimits::of(settings, memory_bytes)?;
        HaSettings::of(settings)?;
        MetricSettings::of(settings)?;
        backlog_bytes_max(settings)?;
        FormationSettings::of(settings)?;
        crate::settings::config::query_memory_total(settings)?;
        CopySettings::of(settings)?;
        LogSettings::of(settings)?;
        pod_labels::allowed_names(settings)?;
        KubeSettings::of(settings)?;
        MysqlSettings::of(settings)?;
        crate::operations::keys::clock_jump_ms_max(settings)?;

        let age = |name| settings.parse(name, |text| retention_ms(text, 3_600_000));
        let url = settings.parse("broker.store", parse_store)?;

        trusted_dashboards(settings)?;

        // `HotSettings` keeps this value. It is parsed here as well because it has to fit the store.
        settings.parse("broker.durability", |text| match (broker_class(text)?, &url) {
            (_, Some(_)) if text == WAL_PEER => {
                Err("cannot be used with a Redis; use wal+redis".into())
            }
            (Durability::WalRedis, None) => Err("requires broker.store to be a Redis URL".into()),
            _ => Ok(()),
        })?;

        audit_bytes_max(settings)?;

        // These are only checked here. Alerting reads them anew with each version of the fleet's configuration.
        AlertSettings::of(settings)?;
        AuthSettings::of(settings)?;
        OidcSettings::of(settings)?;

        BucketSettings::check(settings, &dir)?;
        settings.parse(ingest_threads::KEY, ingest_threads::parse)?;
        Ok(Self {
            dir,
            listen: settings.parse("broker.listen", address)?,
            store: match &url {
                None => StoreChoice::Local,
                Some(_) => StoreChoice::Redis,
            },
            redis: RedisConfig {
                url: url.unwrap_or_default(),
                ca: settings.parse("broker.redis_ca", file)?,
                identity: redis_identity(settings)?.map(|files| (files.certificate, files.key)),
                read_replicas: settings.parse("broker.redis_reads", |text| match text {
                    "primary" => Ok(false),
                    "replica" => Ok(true),
                    _ => Err("expected primary or replica".to_owned()),
                })?,
                prefix: settings.parse("broker.redis_prefix", prefix)?,
                raw_ms: age("broker.redis_retention")?,
                metadata_ms: age("broker.redis_metadata_retention")?,
                queue_ms: age("broker.redis_queue_retention")?,
                queue_max: settings.parse("broker.redis_queue", count)?,
            },
            hot: HotSettings::of(settings)?,
            locked: split_list(settings.text("broker.locked")),
            settings: settings.clone(),
            commit_ms: settings
                .parse("broker.commit_interval", |text| duration_within(text, 1, 30_000))?,
            certificate_life_s: settings.parse("broker.certificate_life", |text| {
                duration_within(text, 2_000, 365 * 86_400_000).map(|ms| ms / 1000)
            })?,
            pace: raft_timing(settings)?,
            lookout: HostChecksConfig::of(settings)?,
            scaling: ScalingConfig::of(settings)?,
        })
    }
}

/// Every key of the broker.
pub const KEYS: &[SettingKey] = &{
    // `concat` does not work in a constant.
    let mut all = [GENERAL_KEYS[0]; key_count(KEY_LISTS)];
    let (mut free, mut lists) = (all.as_mut_slice(), KEY_LISTS);
    while let [list, later_lists @ ..] = lists {
        let (place, rest) = free.split_at_mut(list.len());
        place.copy_from_slice(list);
        (free, lists) = (rest, later_lists);
    }
    all
};

/// In the order of `--help`.
const KEY_LISTS: &[&[SettingKey]] = &[
    GENERAL_KEYS,
    FORMATION_KEYS,
    HOST_KEYS,
    OPERATION_KEYS,
    COPY_KEYS,
    BUCKET_KEYS,
    ALERTING_KEYS,
    DASHBOARD_KEYS,
    SERIES_KEYS,
    HA_KEYS,
    METRIC_KEYS,
    SCRAPE_KEYS,
    FORWARDING_KEYS,
    LOG_KEYS,
    MYSQL_KEYS,
    ACCESS_KEYS,
];

const fn key_count(lists: &[&[SettingKey]]) -> usize {
    match lists {
        [] => 0,
        [list, rest @ ..] => list.len() + key_count(rest),
    }
}
