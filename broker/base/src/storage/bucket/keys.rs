//! The settings of the archive.

use crate::http::client::{HttpRoute, ProxyRules, TlsSettings, parse_url, system_roots};
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::{Path, absolute};
use std::sync::Arc;
use std::time::Duration;
use strobe_bucket::{ArchiveTarget, CredentialSources, FolderId, S3Options, TargetAddress};
use strobe_wire::settings::{
    SettingKey, Settings, SettingsError, boolean, duration_within, size_bytes, size_within,
};
use ureq::Agent;
use ureq::http::Uri;

/// Where the archive is, and how it is written.
#[derive(Debug)]
pub struct BucketSettings {
    pub address: TargetAddress,
    pub options: S3Options,
    pub interval_ms: u64,
    pub snapshots_kept: usize,
    pub verify_ms: Option<NonZeroU64>,
    cache_bytes: Option<u64>,
    /// Whether an empty broker restores itself from the archive.
    pub is_restore: bool,
    pub restore_id: Option<FolderId>,
}

/// Opens the archive that the settings name, for a command.
///
/// # Errors
/// They are invalid, or name none.
pub fn open_archive(settings: &Settings) -> Result<ArchiveTarget, String> {
    let settings = BucketSettings::of(settings).map_err(|why| why.to_string())?;
    let settings = settings.ok_or("specify the archive: s3://BUCKET/PREFIX or a directory")?;
    ArchiveTarget::new(&settings.address, settings.options, Arc::default())
        .map_err(|why| why.to_string())
}

impl BucketSettings {
    /// Parses the settings. Returns `None` if no archive is set.
    pub fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let address = settings.parse("broker.archive", |text| match text {
            "" => Ok(None),
            _ => text.parse().map(Some).map_err(str::to_owned),
        })?;
        let cache_bytes =
            settings.parse("broker.archive_cache", |text| match size_bytes(text)? {
                0 => Ok(None),
                _ if address.is_none() => Err("requires broker.archive".to_owned()),
                _ => size_within(text, 1 << 20, u64::MAX).map(Some),
            })?;
        let interval_ms = settings
            .parse("broker.archive_interval", |text| duration_within(text, 1000, 86_400_000))?;
        let snapshots_kept = settings.parse("broker.archive_snapshots", |text| {
            text.parse()
                .ok()
                .filter(|count| (2..=500).contains(count))
                .ok_or_else(|| "expected 2 to 500".to_owned())
        })?;
        let verify_ms = settings.parse("broker.archive_verify", |text| match text {
            "0" => Ok(None),
            _ => duration_within(text, 1000, 365 * 86_400_000).map(NonZeroU64::new),
        })?;
        let is_restore = settings.parse("broker.restore", |text| match boolean(text)? {
            true if address.is_none() => Err("requires broker.archive".to_owned()),
            is_restore => Ok(is_restore),
        })?;
        let restore_id = settings.parse("broker.restore_id", |text| match text {
            "" => Ok(None),
            _ if !is_restore => Err("requires broker.restore".to_owned()),
            _ => text.parse::<FolderId>().map(Some).map_err(|why| why.to_string()),
        })?;
        let options = s3_options(settings)?;
        Ok(address.map(|address| Self {
            address,
            options,
            interval_ms,
            snapshots_kept,
            verify_ms,
            cache_bytes,
            is_restore,
            restore_id,
        }))
    }

    /// Checks the settings for a broker that writes from `dir`.
    pub fn check(settings: &Settings, dir: &Path) -> Result<(), SettingsError> {
        let may_be_plain = settings.parse("broker.archive_unencrypted", boolean)?;
        let Some(Self { address, .. }) = Self::of(settings)? else { return Ok(()) };
        settings.parse("broker.archive", |_| match &address {
            TargetAddress::Directory(path)
                if absolute(path)
                    .is_ok_and(|it| absolute(dir).is_ok_and(|dir| it.starts_with(dir))) =>
            {
                Err("must be outside the state directory".to_owned())
            }
            _ if may_be_plain || !settings.text("broker.encryption_key_file").is_empty() => Ok(()),
            _ => Err(NO_KEY.to_owned()),
        })
    }

    /// The share of the cache for pages of evicted segments.
    pub(super) fn page_cache_bytes(&self) -> u64 {
        self.cache_bytes.map_or(PAGE_CACHE_BYTES, |bytes| (bytes / 4).min(PAGE_CACHE_BYTES_MAX))
    }

    /// The rest, for the newest segments and for stubs.
    pub fn segment_bytes_max(&self) -> Option<u64> {
        Some(self.cache_bytes? - self.page_cache_bytes())
    }
}

fn s3_options(settings: &Settings) -> Result<S3Options, SettingsError> {
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let environment: BTreeMap<_, _> = variables
        .filter(|it| !it.1.is_empty() && (it.0.starts_with("AWS_") || it.0 == "HOME"))
        .collect();
    let given = |name: &str| Some(settings.text(name).to_owned()).filter(|text| !text.is_empty());
    let given_or = |name: &str, variables: [&str; 2]| {
        given(name).or_else(|| variables.iter().find_map(|it| environment.get(*it)).cloned())
    };

    settings.parse("broker.archive_endpoint", |text| {
        if text.is_empty() {
            Ok(())
        } else {
            parse_url(text).map(drop).map_err(|why| why.to_string())
        }
    })?;
    Ok(S3Options {
        endpoint: given_or("broker.archive_endpoint", ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]),
        region: given_or("broker.archive_region", ["AWS_REGION", "AWS_DEFAULT_REGION"])
            .unwrap_or_else(|| "us-east-1".to_owned()),
        is_path_style: settings.parse("broker.archive_path_style", |text| {
            if text == "auto" { Ok(None) } else { boolean(text).map(Some) }
        })?,
        credentials: CredentialSources {
            file: given("broker.archive_credentials_file").map(Into::into),
            may_use_metadata: settings.parse("broker.archive_instance_metadata", boolean)?,
            environment,
            connect,
        },
    })
}

/// Creates the HTTP client for an S3 server, with the proxy of the environment.
pub fn connect(server: Option<&Uri>) -> Result<Agent, String> {
    let proxy = server
        .map_or(Ok(None), |uri| ProxyRules::from_environment().proxy_for(uri))
        .map_err(|why| why.to_string())?;
    let options = Agent::config_builder()
        .timeout_connect(Some(Duration::from_secs(5)))
        .max_idle_connections(CONNECTIONS_KEPT)
        .max_idle_connections_per_host(CONNECTIONS_KEPT);
    Ok(HttpRoute::new(proxy, Some(TlsSettings::trusting(system_roots().to_vec())))
        .into_pooling_agent(options))
}

/// The settings of the archive.
pub const BUCKET_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.archive",
        flag: "archive",
        env: "STROBE_ARCHIVE",
        default: "",
        help: "s3://BUCKET/PREFIX, or an existing directory, to which all data is uploaded.",
    },
    SettingKey {
        name: "broker.archive_endpoint",
        flag: "archive-endpoint",
        env: "STROBE_ARCHIVE_ENDPOINT",
        default: "",
        help: "URL of the S3 server, if it is not AWS. The default is AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL.",
    },
    SettingKey {
        name: "broker.archive_region",
        flag: "archive-region",
        env: "STROBE_ARCHIVE_REGION",
        default: "",
        help: "The bucket's region. The default is AWS_REGION, AWS_DEFAULT_REGION or us-east-1.",
    },
    SettingKey {
        name: "broker.archive_path_style",
        flag: "archive-path-style",
        env: "STROBE_ARCHIVE_PATH_STYLE",
        default: "auto",
        help: "Put the bucket's name into the path: true, false, or auto for true with an endpoint.",
    },
    SettingKey {
        name: "broker.archive_credentials_file",
        flag: "archive-credentials-file",
        env: "STROBE_ARCHIVE_CREDENTIALS_FILE",
        default: "",
        help: "S3 keys, in the format of ~/.aws/credentials. By default AWS's environment variables are used.",
    },
    SettingKey {
        name: "broker.archive_instance_metadata",
        flag: "archive-instance-metadata",
        env: "STROBE_ARCHIVE_INSTANCE_METADATA",
        default: "false",
        help: "Ask EC2's instance metadata service for S3 keys if there are no others.",
    },
    SettingKey {
        name: "broker.archive_unencrypted",
        flag: "archive-unencrypted",
        env: "STROBE_ARCHIVE_UNENCRYPTED",
        default: "false",
        help: "Allow an archive without encryption_key_file. Whoever reads it has the fleet's private key.",
    },
    SettingKey {
        name: "broker.archive_interval",
        flag: "archive-interval",
        env: "STROBE_ARCHIVE_INTERVAL",
        default: "5m",
        help: "How often a snapshot is uploaded (1s to 1d).",
    },
    SettingKey {
        name: "broker.archive_snapshots",
        flag: "archive-snapshots",
        env: "STROBE_ARCHIVE_SNAPSHOTS",
        default: "12",
        help: "How many earlier snapshots are kept (2 to 500). Expired and deleted data stays that long.",
    },
    SettingKey {
        name: "broker.archive_verify",
        flag: "archive-verify",
        env: "STROBE_ARCHIVE_VERIFY",
        default: "30d",
        help: "All data is read back from the archive and verified once in this time (1s to 365d, or 0 for never).",
    },
    SettingKey {
        name: "broker.archive_cache",
        flag: "archive-cache",
        env: "STROBE_ARCHIVE_CACHE",
        default: "0",
        help: "Disk space for history (1MiB or more); older data is read from the archive. 0 keeps all on the disk.",
    },
    SettingKey {
        name: "broker.restore",
        flag: "restore",
        env: "STROBE_RESTORE",
        default: "false",
        help: "If the state directory is empty, restore this broker from the archive, and take the original's place.",
    },
    SettingKey {
        name: "broker.restore_id",
        flag: "restore-id",
        env: "STROBE_RESTORE_ID",
        default: "",
        help: "The folder to restore, from `strobe archive list`. By default the broker finds its own.",
    },
];

const CONNECTIONS_KEPT: usize = 32;
const PAGE_CACHE_BYTES: u64 = 256 << 20;
/// Its index takes about a thousandth of this in memory.
const PAGE_CACHE_BYTES_MAX: u64 = 16 << 30;
const NO_KEY: &str = "the archive holds the fleet's private key and other secrets, so it needs --encryption-key-file \
    (`strobe encryption create FILE` makes one), or else --archive-unencrypted";
