//! The check loop's part for probes: it starts a thread for each attempt, and follows the file of credentials.
//!
//! A thread costs far less than a handshake, and none is left over after an outage of many sites.

use crate::check_service::{CheckMessage, CheckService};
use crate::probes::{CheckCredentials, ProbeDefaults, ProbeJob, ProbeSchedule};
use hugepage_config::available;
use std::io;
use std::path::Path;
use std::sync::Arc;
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::host_checks::checks_for_all;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::error::BrokerError;
use strobe_config::yaml::FileProblem;
use strobe_wire::text_file::WatchedText;

pub(super) struct ProbeRunner {
    pub(super) schedule: ProbeSchedule,
    service: Arc<CheckService>,
    credentials: Arc<CheckCredentials>,
    credentials_file: Option<WatchedText>,
}

impl ProbeRunner {
    pub(super) fn new(
        config: &BrokerConfig,
        service: Arc<CheckService>,
    ) -> Result<Self, BrokerError> {
        let path = config.settings.text("broker.check_credentials");
        let credentials_file = (!path.is_empty()).then(|| WatchedText::open(Path::new(path)));
        let credentials = parse_credentials(credentials_file.as_ref()).map_err(|why| {
            BrokerError::Io { doing: "use broker.check_credentials", source: io::Error::other(why) }
        })?;

        // The settings were checked when the configuration was parsed.
        let for_all = checks_for_all(&config.settings).unwrap_or_default();
        let fitting_count = usize::try_from(available::memory_bytes() / MEMORY_SHARE_BYTES);
        let schedule = ProbeSchedule::new(ProbeDefaults {
            for_all: for_all.into_iter().filter_map(AnyCheck::into_probe).collect(),
            interval: config.lookout.check_every,
            timeout: config.lookout.patience,
            strikes_max: config.lookout.strikes_max,
            running_max: RUNNING_MAX
                .min(available::open_files() / 8)
                .min(fitting_count.unwrap_or(usize::MAX)),
        });
        Ok(Self { schedule, service, credentials: Arc::new(credentials), credentials_file })
    }

    pub(super) fn start_due(&mut self, now_ms: u64) {
        for job in self.schedule.take_due(now_ms, wall_ms()) {
            if let Err(why) = self.start(Arc::clone(&job)) {
                // The broker's own shortage is no failure of the site.
                log::warn!("a check is skipped, because its thread cannot be started: {why}");
                self.schedule.finish(&job, None, now_ms, wall_ms());
            }
        }
    }

    pub(super) fn reload_credentials(&mut self) {
        if !self.credentials_file.as_mut().is_some_and(WatchedText::poll) {
            return;
        }
        match parse_credentials(self.credentials_file.as_ref()) {
            Ok(credentials) => {
                log::info!("reloaded broker.check_credentials");
                self.credentials = Arc::new(credentials);
            }
            Err(why) => log::error!("checks keep their previous credentials: {why}"),
        }
    }

    fn start(&self, job: Arc<ProbeJob>) -> io::Result<()> {
        let credentials = Arc::clone(&self.credentials);
        let service = Arc::clone(&self.service);
        let thread = std::thread::Builder::new().name("strobe-probe".to_owned());
        let started = thread.stack_size(STACK_BYTES).spawn(move || {
            let addressed = job.with_found_address(|name| service.address_in_place_of(name));
            let result = Box::new(addressed.as_ref().unwrap_or(&job).run(&credentials));
            service.send(CheckMessage::Probed(job, result));
        });
        started.map(drop)
    }
}

/// Loads a file for `broker.check_credentials` as a starting broker does.
pub fn check_probe_credentials(path: &Path) -> Result<(), String> {
    let loaded = parse_credentials(Some(&WatchedText::open(path)));
    loaded.map(drop).map_err(|why| format!("cannot use broker.check_credentials: {why}"))
}

fn parse_credentials(file: Option<&WatchedText>) -> Result<CheckCredentials, FileProblem> {
    let Some(file) = file else { return CheckCredentials::parse(Path::new(""), "") };
    let text = file.text().map_err(|why| FileProblem::new(&file.path().to_string_lossy(), why))?;
    CheckCredentials::parse(file.path(), text)
}

/// Enough for 1,000 sites that all stop answering at once, beside those that live.
const RUNNING_MAX: usize = 2048;
/// The machine's memory, divided by this, limits the probes that run at once.
const MEMORY_SHARE_BYTES: u64 = 2 << 20;
const STACK_BYTES: usize = 512 << 10;
