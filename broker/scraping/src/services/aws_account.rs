//! Finds the region and the keys where AWS's own clients look for them.

use super::aws_signature::AwsKeys;
use std::collections::BTreeMap;
use std::path::PathBuf;
use strobe_broker_base::storage::bucket::keys::connect;
use strobe_bucket::{CredentialCache, CredentialSources};
use strobe_scrape::services::ec2::Ec2Discovery;

pub(super) struct AwsAccount {
    pub(super) region: String,
    configured: Option<AwsKeys>,
    found: CredentialCache,
}

impl AwsAccount {
    pub(super) fn new(config: &Ec2Discovery) -> Result<Self, String> {
        let sources = credential_sources(config);
        let region = Some(config.region.clone())
            .filter(|region| !region.is_empty())
            .or_else(|| variable("AWS_REGION"))
            .or_else(|| variable("AWS_DEFAULT_REGION"))
            .or_else(region_of_profile);
        let region = match region {
            Some(region) => region,
            None if may_use_metadata() => {
                sources.instance_region().map_err(|why| format!("{NO_REGION}; {why}"))?
            }
            None => return Err(NO_REGION.to_owned()),
        };

        // It becomes a part of the server's name.
        if !region.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-') {
            return Err("the region is not a name such as eu-west-1".to_owned());
        }
        let has_keys = !config.access_key.is_empty() && !config.secret_key.0.is_empty();
        let configured = has_keys.then(|| AwsKeys {
            access_key: config.access_key.clone(),
            secret_key: config.secret_key.0.clone(),
            session_token: None,
        });
        let found = CredentialCache::new(sources, service_url("sts", &region));
        Ok(Self { region, configured, found })
    }

    pub(super) fn keys(&self, now: jiff::Timestamp) -> Result<AwsKeys, String> {
        if let Some(keys) = &self.configured {
            return Ok(keys.clone());
        }
        let found = self.found.current(now).map_err(|why| match why {
            strobe_bucket::BucketError::NoCredentials => NO_KEYS.to_owned(),
            other => other.to_string(),
        })?;
        Ok(AwsKeys {
            access_key: found.key().to_owned(),
            secret_key: found.secret().to_owned(),
            session_token: found.token().map(str::to_owned),
        })
    }
}

pub(super) fn service_url(service: &str, region: &str) -> String {
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    variable(&format!("AWS_ENDPOINT_URL_{}", service.to_ascii_uppercase()))
        .or_else(|| variable("AWS_ENDPOINT_URL"))
        .unwrap_or_else(|| format!("https://{service}.{region}.{domain}"))
}

fn credential_sources(config: &Ec2Discovery) -> CredentialSources {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let mut environment: BTreeMap<String, String> = names
        .filter(|name| name.starts_with("AWS_") && name != SHARED_FILE)
        .filter_map(|name| variable(&name).map(|value| (name, value)))
        .collect();
    if !config.profile.is_empty() {
        environment.insert("AWS_PROFILE".to_owned(), config.profile.clone());
    }
    let is_in_container = environment.keys().any(|name| name.starts_with("AWS_CONTAINER_CRED"));
    let mut sources = CredentialSources {
        file: shared_file(SHARED_FILE, "credentials"),
        environment,
        may_use_metadata: may_use_metadata() && !is_in_container,
        connect,
    };

    // A profile that is named here comes first. Otherwise the file comes after the environment, if it has keys.
    if config.profile.is_empty() {
        let has_keys = matches!(sources.read_file(), Some(Ok(())));
        let path = sources.file.take().filter(|_| has_keys);
        sources.environment.extend(path.map(|it| (SHARED_FILE.into(), it.display().to_string())));
    }
    sources
}

fn may_use_metadata() -> bool {
    !variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"))
}

fn shared_file(variable_name: &str, usual_name: &str) -> Option<PathBuf> {
    let usual = || Some(PathBuf::from(variable("HOME")?).join(".aws").join(usual_name));
    variable(variable_name).map(PathBuf::from).or_else(usual)
}

/// A file that cannot be read names no region, as for AWS's own clients.
fn region_of_profile() -> Option<String> {
    let text = strobe_wire::text_file::read(&shared_file("AWS_CONFIG_FILE", "config")?).ok()?;
    let profile = variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    let is_heading = |line: &&str| {
        let name = line.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        name.is_some_and(|(name, _)| name.trim().trim_start_matches("profile ") == profile)
    };
    let section = text.lines().map(str::trim).skip_while(|line| !is_heading(line)).skip(1);
    section.take_while(|line| !line.starts_with('[')).find_map(|line| {
        let (_, value) = line.split_once('=').filter(|(key, _)| key.trim() == "region")?;
        value.split_whitespace().next().map(str::to_owned)
    })
}

pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

const SHARED_FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";
const NO_REGION: &str = "no region: set `region` or AWS_REGION";
const NO_KEYS: &str = "no credentials: set `access_key` and `secret_key`, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
