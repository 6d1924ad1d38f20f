//! Makes the secret URLs of jobs, and takes their reports.

use crate::check_labels::{CheckKey, CheckLabels};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::rate::{RateLimit, RateTable, SECOND_US};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::live::LiveSettings;
use strobe_broker_base::settings::operator_command::quoted_path;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::own_entries::OwnEntryWriter;
use strobe_broker_metrics::live_feed::LiveFeed;
use strobe_cluster::kinds::job_runs::{self, FAILED, JobChange, JobRecord, JobReport};

/// Gives jobs their URLs, and records what they report.
#[derive(Debug)]
pub struct JobService {
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) live_feed: LiveFeed,
    gate: Arc<FeatureGate>,
    store: strobe_store::Store,
    config: Arc<BrokerConfig>,
    settings: LiveSettings,
    default_url: Mutex<Option<String>>,
    /// Set if the dashboard in this process has a certificate from the fleet's CA.
    authority_file: Mutex<Option<PathBuf>>,
    messages: OwnEntryWriter,
    rates: Mutex<RateTable>,
    started_at: Instant,
}

impl JobService {
    pub(crate) fn new(parts: &BrokerParts, live_feed: LiveFeed, messages: OwnEntryWriter) -> Self {
        Self {
            live_feed,
            plane: parts.plane.clone(),
            gate: parts.gate.clone(),
            store: parts.store.clone(),
            config: parts.config.clone(),
            settings: parts.settings.clone(),
            default_url: Mutex::default(),
            authority_file: Mutex::default(),
            messages,
            rates: Mutex::default(),
            started_at: monotonic(),
        }
    }

    /// Sets the dashboard's address, for the case that none is configured.
    pub fn set_default_url(&self, url: &str) {
        *lock(&self.default_url) = Some(url.to_owned());
    }

    /// Sets the file of the CA that a job needs to trust the dashboard's certificate.
    pub fn set_authority_file(&self, file: &Path) {
        *lock(&self.authority_file) = Some(file.to_owned());
    }

    /// Returns the lines that say how a job reports to its URL.
    pub(crate) fn url_advice(&self, url: &str) -> String {
        // Another URL than the dashboard's own leads to a proxy, which has a certificate of its own.
        let own_url = lock(&self.default_url).clone();
        let is_own = own_url.as_ref().is_some_and(|own| port_of(own) == port_of(url));
        let authority = lock(&self.authority_file).clone().filter(|_| is_own);
        let (trust, remark) = match authority {
            Some(file) => (
                format!("--cacert {} ", quoted_path(&file)),
                " Another machine or user needs a copy of authority.crt, which is not secret.",
            ),
            None if own_url.is_none() && url.starts_with("https:") => (
                String::new(),
                " If the dashboard has Strobe's default certificate, add --cacert with a copy of its authority.crt.",
            ),
            None => (String::new(), ""),
        };

        // Without -L, curl takes a redirect for a success.
        format!(
            "\nRun this after each success. The URL is secret, and is not shown again:\n\n    \
             curl -fsSL --max-redirs 0 -m 10 --retry 5 -o /dev/null {trust}{url}\n\n\
             Append /start before a run, /fail after a failure, or /$? for the exit code.{remark}"
        )
    }

    /// Gives a job a new secret by `change`. Returns its URL, which cannot be had again.
    pub(crate) fn issue_url(
        &self,
        job: JobRecord,
        change: fn(JobRecord) -> JobChange,
    ) -> Result<String, ServiceError> {
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(ServiceError::unavailable)?;
        let secret = format!("{:032x}", u128::from_le_bytes(random));
        self.propose(change(JobRecord { hash: Sha256::digest(&secret).to_vec(), ..job }))?;

        let mut settings = self.settings.combined_with(&self.config);
        if let Some(url) = &*lock(&self.default_url) {
            settings = settings.with_default(URL_KEY, url);
        }
        Ok(format!("{}/api/strobe/v1/ping/{secret}", settings.text(URL_KEY).trim_end_matches('/')))
    }

    /// Stores a report, and its message if it has one. `suffix` is what follows the secret and its slash.
    ///
    /// The message gets the labels that `labels_of` returns for its job, since they decide who may read it.
    pub(crate) fn report(
        &self,
        secret: &str,
        suffix: &str,
        message: &[u8],
        labels_of: impl Fn(&CheckKey) -> Result<CheckLabels, ServiceError>,
    ) -> Result<(), ServiceError> {
        let hash = Sha256::digest(secret);
        let Some(job) = self.plane.read(move |state| job_runs::job_with_hash(state, &hash))? else {
            return Err(ServiceError::not_found("no job has this URL; it may have been replaced"));
        };
        // Only the end of a long body arrives here, which may begin inside a character.
        let cut_count =
            message.iter().take(3).take_while(|byte| (0x80..0xC0).contains(*byte)).count();
        let message = message[cut_count..].trim_ascii_end();
        let store_message = |exit_code| {
            let key = [job.instance.clone(), job.check.clone()];
            self.store_message(&job, labels_of(&key)?, exit_code, message)
        };

        let exit_code = match suffix {
            "" => Some(0),
            "start" => None,
            "fail" => Some(FAILED),
            "log" if message.is_empty() => return Ok(()),
            "log" => {
                // Messages have a rate of their own, so that they cannot keep a run from being recorded.
                self.check_rate(secret.as_bytes())?;
                return store_message(None);
            }
            code => Some(code.parse::<u8>().map_err(|_| ServiceError::invalid("the URL may be followed by /start, /fail, or an exit code from /0 to /255"))?.into()),
        };

        self.check_rate(&hash)?;
        self.propose(JobChange::Report(JobReport {
            hash: hash.to_vec(),
            exit_code,
            broker: self.own_id()?,
            keeps_failure: !self.store.has_older_peers(),
        }))?;

        // The run is recorded, and an error would make the job report it again.
        if !message.is_empty()
            && let Err(why) = store_message(exit_code)
        {
            log::warn!("the message of {} of {} is not stored: {why}", job.check, job.instance);
        }
        Ok(())
    }

    fn store_message(
        &self,
        job: &JobRecord,
        mut labels: CheckLabels,
        exit_code: Option<u32>,
        message: &[u8],
    ) -> Result<(), ServiceError> {
        let own =
            [("service_name", "strobe-job"), ("instance", &job.instance), ("check", &job.check)];
        labels.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));

        // By this, a notification finds the output of the run that has failed.
        let has_failed = exit_code.is_some_and(|code| code != 0);
        let metadata = BTreeMap::from_iter(FAILURE_METADATA.into_iter().filter(|_| has_failed));
        self.messages.store(&labels, &metadata, &String::from_utf8_lossy(message))
    }

    /// A standalone broker is broker 1 of the cluster that it may found.
    pub(super) fn own_id(&self) -> Result<u64, ServiceError> {
        if self.plane.is_clustered() { Ok(self.plane.report()?.me) } else { Ok(1) }
    }

    pub(crate) fn propose(&self, change: JobChange) -> Result<(), ServiceError> {
        // An older broker may have joined since the job was added, and would stop at this command.
        self.gate.check(job_runs::FEATURE)?;
        self.plane.propose(change.at(wall_ms())).map(drop)
    }

    fn check_rate(&self, hash: &[u8]) -> Result<(), ServiceError> {
        let mut rates = lock(&self.rates);
        let meter = rates.meter(REPORT_RATE, hash);
        rates
            .take(&[meter], elapsed_ms(self.started_at) * 1000)
            .map_err(|wait| ServiceError::rate_limited("this job reports too often", wait.seconds))
    }
}

fn port_of(url: &str) -> Option<u16> {
    url::Url::parse(url).ok()?.port_or_known_default()
}

const FAILURE_METADATA: [(&str, &str); 2] = [("run", "failed"), ("level", "error")];
const URL_KEY: &str = "broker.alerts.external_url";
const REPORT_RATE: RateLimit = RateLimit { burst: 30, every_us: SECOND_US };
