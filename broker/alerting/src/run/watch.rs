//! The thread for what the alerting thread must not wait for: it asks the other members whether they support
//! alerting, loads this broker's files and Kubernetes' rules when they change, and tells people when nobody does the alerting.

use super::file_follower::{FileFollower, FileStamps};
use super::forward::own_alerts;
use super::parts::AlertingParts;
use super::rule_objects::RuleObjectSync;
use crate::AlertingServices;
use crate::alert_service::OutageAlerts;
use crate::delivery_service::{LinkChoice, not_sent};
use crate::documents::ReloadScope;
use crate::files::{LocalFiles, unmatched_patterns};
use crate::outage::{OutageReporter, is_reporter, lacks_leader, no_leader_alert};
use crate::record_writer::RecordSnapshot;
use crate::settings::AlertSettings;
use crate::view::{PeerAlerting, PlaneView};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strobe_broker_access::audit_service::AuditService;
use strobe_broker_base::cluster::feature_support::ProposalGate;
use strobe_broker_base::http::audit_event::AuditEvent;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{lock, spawn};
use strobe_broker_scraping::ScrapeService;
use strobe_rules::dispatch::AlertDispatcher;

struct AlertWatchLoop {
    parts: AlertingParts,
    audit: Arc<AuditService>,
    view: PlaneView,
    gate: ProposalGate,
    /// The id that this broker had when it last loaded its files, and the settings that named them.
    loaded_as: Option<u64>,
    loaded_settings: AlertSettings,
    /// `None` until they have been loaded.
    follower: Option<FileFollower>,
    scraping: Arc<ScrapeService>,
    rule_objects: RuleObjectSync,
    /// How long an outage lasts before people are told.
    outage_timeout_ms: i64,
    /// When the outage began, on the monotonic clock.
    outage_ms: Option<i64>,
    /// Shared with the threads that send its messages.
    reporter: Option<Arc<Mutex<OutageReporter>>>,
}

/// Fails if a file that the broker's own settings name is wrong, and otherwise returns the warnings about them.
pub fn check_files(config: &BrokerConfig) -> Result<Vec<String>, String> {
    let settings = AlertSettings::of(&config.settings).map_err(|why| why.to_string())?;
    Ok([unmatched_patterns(&settings), LocalFiles::read(&settings)?.check()?].concat())
}

pub(crate) fn start(parts: &BrokerParts, services: &AlertingServices) -> Result<(), BrokerError> {
    let timeout = (ELECTIONS_AWAITED * parts.config.pace.election_min).max(OUTAGE_TIMEOUT_MIN);
    let mut watch = AlertWatchLoop {
        parts: AlertingParts::of(parts, services),
        audit: Arc::clone(&services.audit),
        view: PlaneView::default(),
        gate: ProposalGate::Open,
        loaded_as: None,
        loaded_settings: AlertSettings::default(),
        follower: None,
        scraping: Arc::clone(&services.scraping),
        rule_objects: RuleObjectSync::default(),
        outage_timeout_ms: i64::try_from(timeout.as_millis()).unwrap_or(i64::MAX),
        outage_ms: None,
        reporter: None,
    };

    // A standalone broker needs nobody for this, and so never runs with the files of its last start.
    if !parts.plane.is_clustered() {
        watch.turn();
    }
    parts.threads.repeat("strobe-alert-watch", move || {
        watch.turn();
        TURN_EVERY
    })
}

impl AlertWatchLoop {
    fn turn(&mut self) {
        self.parts.refresh_view(&mut self.view);
        if self.parts.peers.has_questions(&self.view) {
            self.parts.peers.survey();
        }

        let gate = self.parts.peers.gate(&self.view);
        if let (ProposalGate::Older(_), Some(obstacle)) = (&gate, gate.obstacle("alerting"))
            && gate != self.gate
        {
            log::warn!("{obstacle}");
        }
        self.gate = gate;

        self.watch_outage();
        self.send_outage_messages();
        if self.view.leader.is_some() && !self.view.has_left && self.gate == ProposalGate::Open {
            self.load_files();
            self.store_rule_objects();
        }
    }

    fn load_files(&mut self) {
        let settings = &self.parts.documents.current().settings;
        let config = self.scraping.config();
        let stamp = || {
            FileStamps::take(settings, config.as_ref().map_or(&[], |config| &config.rule_patterns))
        };

        if self.loaded_as != Some(self.view.me) || !self.loaded_settings.has_same_paths(settings) {
            let stamps = stamp();
            if self.reload(ReloadScope::Changed) {
                self.loaded_as = Some(self.view.me);
                self.loaded_settings = settings.clone();
                self.follower = Some(FileFollower::new(stamps, monotonic()));
            }
        } else if let Some(scope) =
            self.follower.as_mut().and_then(|follower| follower.poll(monotonic(), stamp))
            && self.reload(scope)
        {
            self.follower.iter_mut().for_each(FileFollower::settle);
        }
    }

    /// Returns `false` if it has to be tried again. A wrong file stays wrong until it changes.
    fn reload(&self, scope: ReloadScope) -> bool {
        let before = self.parts.documents.audited_state();
        let report = self.parts.documents.reload(scope, "broker");

        // Files that were edited while the broker was down are a change like any other.
        let after = self.parts.documents.audited_state();
        if let Some(report) = report.as_ref().ok().filter(|_| before != after) {
            if self.follower.is_some() {
                log::info!("files have changed: {report}");
            }
            let (who, outcome) = ("broker".to_owned(), "done".to_owned());
            let event = AuditEvent { who, what: "alerts/reload", on: String::new(), outcome };
            self.audit.write_change(event, before, after);
        }

        let is_settled = !report.is_err_and(|why| why.is_temporary());
        if is_settled {
            self.parts.alerts.work.raise();
        }
        is_settled
    }

    fn store_rule_objects(&mut self) {
        if self.parts.alerts.tenure().is_some()
            && let Some(wanted) = self.scraping.wanted_rule_files()
            && self.rule_objects.sync(wanted, &self.parts.documents)
        {
            self.parts.alerts.work.raise();
        }
    }

    fn watch_outage(&mut self) {
        let now = self.parts.peers.now();
        let is_outage = lacks_leader(&self.view) && self.parts.alerts.tenure().is_none();
        self.outage_ms = is_outage.then(|| self.outage_ms.unwrap_or(now.monotonic_ms));
        let is_due =
            self.outage_ms.is_some_and(|since| since + self.outage_timeout_ms <= now.monotonic_ms);

        match (is_outage, &self.reporter) {
            (true, _) if is_due && !self.is_reporting() => self.begin_report(),
            (false, Some(reporter)) => {
                lock(reporter).resolve(now);
                *lock(&self.parts.alerts.outage_alerts) = None;
            }
            _ => {}
        }
        self.reporter.take_if(|reporter| lock(reporter).is_finished(now));

        let (sees_leader, reports_outage) = (self.view.leader.is_some(), self.is_reporting());
        self.parts.peers.set_own_answer(PeerAlerting { sees_leader, reports_outage });
    }

    fn is_reporting(&self) -> bool {
        self.reporter.as_ref().is_some_and(|reporter| lock(reporter).is_firing())
    }

    fn begin_report(&mut self) {
        let documents = self.parts.documents.current();
        let (config, settings) = (documents.sending_config(), &documents.settings);
        let has_audience = documents.why_not_sending().is_none()
            && (config.has_routes() || documents.forwarding().is_some());
        if !has_audience || !is_reporter(self.view.me, &self.parts.peers.survey()) {
            return;
        }

        // If even the local copy of the state cannot be read, telling too much is the lesser harm.
        let (seed, now_ms) = (self.parts.alerts.new_seed(), self.parts.peers.now().wall_ms);
        let snapshot = self.parts.plane.read(RecordSnapshot::of).ok();
        let last_state = snapshot.map(|it| it.restore(Arc::clone(&config), seed, now_ms));
        let silences = last_state.as_ref().map(|state| state.silences().cloned().collect());

        let mut alert =
            no_leader_alert(self.view.me, settings.external_labels.clone(), &settings.external_url);
        alert.starts_ms = now_ms;
        *lock(&self.parts.alerts.outage_alerts) = Some(OutageAlerts {
            cause: Arc::new(alert.clone()),
            firing: last_state.as_ref().map(own_alerts),
        });

        let dispatcher = AlertDispatcher::new(config, seed, now_ms);
        let reporter = OutageReporter::new(dispatcher, silences.unwrap_or_default(), alert, now_ms);
        self.reporter = Some(Arc::new(Mutex::new(reporter)));
    }

    fn send_outage_messages(&self) {
        let Some(reporter) = &self.reporter else { return };
        let (config, now_ms) =
            (self.parts.documents.current().sending_config(), self.parts.peers.now().wall_ms);
        let due = lock(reporter).poll(&config, now_ms);

        for notification in due {
            let id = notification.id.clone();
            let (shared, config) = (Arc::clone(reporter), Arc::clone(&config));
            let (delivery, peers) =
                (Arc::clone(&self.parts.delivery), Arc::clone(&self.parts.peers));
            let started = spawn("strobe-send", move || {
                let outcome = delivery.send(&config, &notification, LinkChoice::Without);
                lock(&shared).on_delivery(&notification.id, outcome, peers.now().wall_ms);
            });
            if let Err(why) = started {
                lock(reporter).on_delivery(&id, not_sent(&why.to_string()), now_ms);
            }
        }
    }
}

const TURN_EVERY: Duration = Duration::from_millis(500);
/// An election that fails a few times is no outage yet, nor is a restart of all brokers.
const ELECTIONS_AWAITED: u32 = 5;
const OUTAGE_TIMEOUT_MIN: Duration = Duration::from_secs(15);
