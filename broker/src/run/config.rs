//! Joins the features' lists of keys, and has each feature check its settings.

use std::path::Path;
use strobe_broker_access::keys::ACCESS_KEYS;
use strobe_broker_access::oidc::settings::OidcSettings;
use strobe_broker_access::settings::AuthSettings;
use strobe_broker_alerting::keys::ALERTING_KEYS;
use strobe_broker_alerting::settings::AlertSettings;
use strobe_broker_base::cluster::keys::{FORMATION_KEYS, FormationSettings};
use strobe_broker_base::settings::config::{
    BrokerConfig, Durability, HotSettings, StoreChoice, address, audit_bytes_max, count, file,
    fit_defaults, parse_store, prefix, raft_timing, redis_identity, retention_ms, split_list,
    state_dir, trusted_dashboards,
};
use strobe_broker_base::settings::durability::{WAL_PEER, broker_class};
use strobe_broker_base::settings::host_checks::HostChecksConfig;
use strobe_broker_base::settings::ingest_threads;
use strobe_broker_base::settings::keys::GENERAL_KEYS;
use strobe_broker_base::settings::size_defaults::fit_to_disk;
use strobe_broker_base::storage::bucket::keys::{BUCKET_KEYS, BucketSettings};
use strobe_broker_copies::keys::{COPY_KEYS, CopySettings};
use strobe_broker_dashboards::keys::DASHBOARD_KEYS;
use strobe_broker_forwarding::keys::{FORWARDING_KEYS, backlog_bytes_max};
use strobe_broker_hosts::keys::HOST_KEYS;
use strobe_broker_logs::keys::LOG_KEYS;
use strobe_broker_logs::mysql::keys::MYSQL_KEYS;
use strobe_broker_logs::mysql::settings::MysqlSettings;
use strobe_broker_logs::settings::LogSettings;
use strobe_broker_metrics::ha_pairs::keys::{HA_KEYS, HaSettings};
use strobe_broker_metrics::keys::{METRIC_KEYS, MetricSettings};
use strobe_broker_metrics::series_limits::SeriesLimits;
use strobe_broker_metrics::series_limits::keys::SERIES_KEYS;
use strobe_broker_operations::keys::OPERATION_KEYS;
use strobe_broker_operations::scaling;
use strobe_broker_scraping::keys::SCRAPE_KEYS;
use strobe_broker_scraping::kubernetes::pod_labels;
use strobe_broker_scraping::kubernetes::settings::KubeSettings;
use strobe_store::redis::RedisConfig;
use strobe_wire::settings::{SettingKey, Settings, SettingsError, duration_within};

/// Parses and checks the settings. `home` and `root` decide which state directory `auto` means.
///
/// # Errors
/// The first value that is wrong, who set it, and what is wanted.
pub fn parse(
    settings: &Settings,
    home: Option<&Path>,
    root: bool,
) -> Result<BrokerConfig, SettingsError> {
    let memory_bytes = hugepage_config::available::memory_bytes();
    let dir = settings.parse("broker.dir", |text| state_dir(text, home, root))?;
    let settings = &fit_to_disk(fit_defaults(settings, memory_bytes)?, &dir);
    SeriesLimits::of(settings, memory_bytes)?;
    HaSettings::of(settings)?;
    MetricSettings::of(settings)?;
    backlog_bytes_max(settings)?;
    FormationSettings::of(settings)?;
    strobe_broker_base::settings::config::query_memory_total(settings)?;
    CopySettings::of(settings)?;
    LogSettings::of(settings)?;
    pod_labels::allowed_names(settings)?;
    KubeSettings::of(settings)?;
    MysqlSettings::of(settings)?;
    strobe_broker_operations::keys::clock_jump_ms_max(settings)?;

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
    Ok(BrokerConfig {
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
        scaling: scaling::parse_config(settings)?,
    })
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

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_cluster::RaftTiming;

    fn config(args: &[&str]) -> Result<BrokerConfig, SettingsError> {
        let args: Vec<String> = args.iter().map(|a| (*a).to_owned()).collect();
        let settings = Settings::from_sources(KEYS, None, &|_| None, &args)?;
        parse(&settings, Some(Path::new("/home/a")), false)
    }

    #[test]
    fn defaults_are_valid_and_as_documented() {
        let config = config(&[]).unwrap();
        assert_eq!(config.dir, Path::new("/home/a/.local/share/strobe"));
        assert_eq!(config.listen.to_string(), "127.0.0.1:7801");
        assert_eq!((config.hot.raw_retention_ms, config.commit_ms), (604_800_000, 20));
        assert_eq!(config.pace, RaftTiming::USUAL);
    }

    #[test]
    fn a_small_host_lowers_the_default_memory_of_a_query_but_not_a_chosen_one() {
        let fitted = |args: &[String], memory_bytes| {
            let settings = Settings::from_sources(KEYS, None, &|_| None, args).unwrap();
            fit_defaults(&settings, memory_bytes).unwrap().text("broker.query_memory").to_owned()
        };
        assert_eq!(fitted(&[], 1 << 30), "256MiB");
        assert_eq!(fitted(&[], 8 << 30), "512MiB");
        assert_eq!(fitted(&["--query-memory".into(), "900MiB".into()], 1 << 30), "900MiB");
    }

    #[test]
    fn wrong_values_say_what_is_wanted() {
        let check = |args: &[&str], wanted: &str| {
            let said = config(args).unwrap_err().to_string();
            assert!(said.contains(wanted), "{said}");
        };
        check(
            &["--commit-interval", "1m"],
            "--commit-interval: `broker.commit_interval` is \"1m\"",
        );
        check(&["--store", "mysql://x"], "redis://HOST:PORT");
        check(&["--retention", "1m"], "1h or more");
        let redis = |more: [&'static str; 2]| [&["--store", "redis://h"], &more[..]].concat();
        check(&redis(["--redis-prefix", "a{b}"]), "without { and }");
        check(&redis(["--redis-retention", "1m"]), "1h or more");
        check(&redis(["--redis-key", "x"]), "must be set together");
        check(&redis(["--redis-reads", "all"]), "primary or replica");
        check(&["--durability", "wal+redis"], "requires broker.store to be a Redis");
        check(&["--durability", "none"], "wal, wal+peer or wal+redis");
        check(&["--series-max", "1e6"], "a number of series, 0 for no limit, or auto");
        check(&["--size-max", "1MiB"], "16MiB or more");
        check(&["--cluster-heartbeat", "3s"], "expected 50ms to 2s");
        check(&["--cluster-heartbeat", "600ms"], "twice broker.cluster_heartbeat");
        check(&["--broker-listen", "7801"], "ADDRESS:PORT");
        check(&["--broker-listn", "x"], "did you mean `broker-listen`?");
    }
}
