//! Reads and changes the rule files and the routing, at any broker.

pub(crate) use crate::configuration::{AlertDocuments, DocumentSource, RuleDocument};

use super::configuration::{OBJECT_AUTHOR, RESTORED, SENDING_OFF};
use super::peer_service::AlertPeerService;
use super::settings::{AlertSettings, EXTERNAL_URL_KEY};
use crate::documents::{DocumentStamp, DocumentTable, ReloadScope};
use crate::files::{self, LocalFiles, ROUTING_NAME, RoutingFiles};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::{ServiceError, UNCONFIRMED};
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::settings::desired::DesiredConfig;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::query_service::QueryService;
use strobe_cluster::kinds::{documents, versions};
use strobe_cluster::{CommandRefusal, ProposalOutcome};
use strobe_rules::default_rules::RuleAdjustment;
use strobe_wire::settings::Settings;

/// Keeps this broker's copy of alerting's configuration, and has changes of it agreed.
#[derive(Debug)]
pub struct DocumentService {
    config: Arc<BrokerConfig>,
    plane: Arc<PlaneHandle>,
    peers: Arc<AlertPeerService>,
    queries: Arc<QueryService>,
    current: Mutex<Arc<AlertDocuments>>,
    /// Held for a whole refresh, so that an older state never replaces a newer one.
    basis: Mutex<DocumentBasis>,
    /// Held for a whole change, so that this broker's own changes do not conflict.
    changing: Mutex<()>,
    /// Whether this broker's files were refused the last time. Relaxed: it carries nothing else.
    has_reload_failed: AtomicBool,
    /// A sentence for each valid PrometheusRule that could not be stored.
    refused_objects: Mutex<Vec<String>>,
}

/// What the current configuration was made from.
#[derive(Debug)]
struct DocumentBasis {
    own_settings: Settings,
    mark: Option<DocumentMark>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct DocumentMark {
    /// Joining a cluster replaces the state, whose revision may happen to be the same.
    me: u64,
    revision: u64,
    versions: u128,
}

impl DocumentService {
    pub(crate) fn new(
        config: Arc<BrokerConfig>,
        plane: Arc<PlaneHandle>,
        peers: Arc<AlertPeerService>,
        queries: Arc<QueryService>,
    ) -> Self {
        // A broker with wrong settings has not come this far.
        let settings = AlertSettings::of(&config.settings).unwrap_or_default();
        Self {
            current: Mutex::new(Arc::new(AlertDocuments::of_settings(settings))),
            basis: Mutex::new(DocumentBasis { own_settings: config.settings.clone(), mark: None }),
            changing: Mutex::default(),
            has_reload_failed: AtomicBool::new(false),
            refused_objects: Mutex::default(),
            config,
            plane,
            peers,
            queries,
        }
    }

    /// Returns the configuration as of the last refresh.
    pub fn current(&self) -> Arc<AlertDocuments> {
        Arc::clone(&lock(&self.current))
    }

    /// Brings the configuration up to this broker's copy of the agreed state. Cheap if nothing has changed.
    pub(crate) fn refresh(&self, me: u64) -> Result<Arc<AlertDocuments>, ServiceError> {
        let mut basis = lock(&self.basis);
        let known = basis.mark;
        let changed = self.plane.read(move |state| {
            let (revision, versions) = (documents::revision(state), versions::mark(state));
            let mark = Some(DocumentMark { me, revision, versions });
            (mark != known).then(|| (mark, DocumentTable::of(state), DesiredConfig::of(state)))
        })?;
        let before = self.current();
        let Some((mark, table, desired)) = changed else { return Ok(before) };

        // A version that this broker refuses changes nothing here, and `strobe config status` says why.
        let settings = desired.for_broker(me).and_then(|fleet| {
            let overlay =
                basis.own_settings.overlay_fleet(fleet.version, &fleet.values, &self.config.locked);
            AlertSettings::of_stored(&overlay.settings).ok()
        });
        let after =
            Arc::new(before.updated(settings.unwrap_or_else(|| before.settings.clone()), &table));
        if after.is_restored && !before.is_restored {
            log::warn!("{RESTORED}");
        }

        basis.mark = mark;
        self.queries.set_subquery_step(after.subquery_step_ms());
        *lock(&self.current) = Arc::clone(&after);
        Ok(after)
    }

    /// Sets the URL for links in messages, unless one is configured.
    pub fn set_default_url(&self, url: &str) -> Result<(), ServiceError> {
        let own_settings = self.config.settings.clone().with_default(EXTERNAL_URL_KEY, url);
        *lock(&self.basis) = DocumentBasis { own_settings, mark: None };
        self.refresh(self.peers.view()?.me).map(drop)
    }

    /// Replaces the text of an applied rule file by what `edit` makes of it; `None` stands for no file.
    /// `edit` is called again if another broker has changed something meanwhile.
    pub(crate) fn edit_rule_file(
        &self,
        name: &str,
        author: &str,
        mut edit: impl FnMut(Option<&str>) -> Result<Option<String>, ServiceError>,
    ) -> Result<(), ServiceError> {
        self.change(|table, _| {
            let is_fixed =
                |file: &RuleDocument| file.name == name && file.source != DocumentSource::Applied;
            if self.current().rule_files.iter().any(is_fixed) {
                return Err(ServiceError::refused(format!(
                    "{name:?} comes from the broker's files or configuration: change it there"
                )));
            }

            let old = table.rule_file(name).map(|stored| stored.content.text);
            table.set_rule_file(name, edit(old.as_deref())?, &stamp(None, author));
            Ok(())
        })
    }

    /// Stores the rule file of a PrometheusRule object; `None` removes it.
    pub(super) fn store_rule_object(
        &self,
        name: &str,
        text: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.change(|table, _| {
            table.set_rule_file(name, text.map(str::to_owned), &stamp(None, OBJECT_AUTHOR));
            Ok(())
        })
    }

    pub(super) fn set_refused_objects(&self, sentences: Vec<String>) {
        *lock(&self.refused_objects) = sentences;
    }

    /// Replaces the changes to one default rule by what `edit` makes of them.
    pub(crate) fn adjust_rule(
        &self,
        name: &str,
        author: &str,
        edit: impl Fn(&mut RuleAdjustment) -> Result<(), ServiceError>,
    ) -> Result<(), ServiceError> {
        self.change(|table, _| {
            let mut all = table.adjustments();
            edit(all.0.entry(name.to_owned()).or_default())?;
            all.0.retain(|_, adjustment| *adjustment != RuleAdjustment::default());
            table.set_adjustments(all, &stamp(None, author));
            Ok(())
        })
    }

    /// Lets the changes to default rules follow a renamed host.
    pub fn rename_host(&self, old: &str, new: &str) -> Result<(), ServiceError> {
        if !self.current().adjustments.clone().rename_host(old, new) {
            return Ok(());
        }
        self.change(|table, _| {
            let mut all = table.adjustments();
            all.rename_host(old, new);
            table.set_adjustments(all, &stamp(None, new));
            Ok(())
        })
    }

    /// Puts an `alertmanager.yml` in force. Returns its warnings.
    pub(crate) fn apply_routing(
        &self,
        files: &RoutingFiles,
        author: &str,
    ) -> Result<Vec<String>, ServiceError> {
        let mut warnings = files.check().map_err(ServiceError::invalid)?;
        self.change(|table, _| {
            table.set_routing(Some(files.clone()), &stamp(None, author));
            Ok(())
        })?;
        warnings.extend(self.added_channel_warnings());
        Ok(warnings)
    }

    /// Replaces the added channels by what `edit` makes of them; `None` stands for none. `edit` is called again if
    /// another broker has changed something meanwhile.
    pub(crate) fn edit_channels(
        &self,
        author: &str,
        edit: impl Fn(Option<&RoutingFiles>) -> Result<Option<RoutingFiles>, ServiceError>,
    ) -> Result<(), ServiceError> {
        self.change(|table, _| {
            let files = edit(table.added_channels().map(|stored| stored.content).as_ref())?;

            // Nobody has seen the text that is made of these channels, so a position in it does not help.
            files.as_ref().map(RoutingFiles::check).transpose().map_err(|why| {
                let placed = why.strip_prefix(ROUTING_NAME).and_then(|rest| rest.split_once(": "));
                ServiceError::invalid(placed.map_or(why.as_str(), |(_, message)| message))
            })?;
            table.set_added_channels(files, &stamp(None, author));
            Ok(())
        })
    }

    /// Lets a state that comes from a backup send notifications. Returns whether it was held back.
    pub(crate) fn resume_sending(&self) -> Result<bool, ServiceError> {
        self.change(|table, _| {
            table.set_restored(false);
            Ok(table.is_changed())
        })
    }

    /// Reads this broker's files, and puts all of them in force or none. Returns a report for people.
    pub(crate) fn reload(&self, scope: ReloadScope, author: &str) -> Result<String, ServiceError> {
        let outcome = self.change(|table, me| {
            let settings = &self.current().settings;
            let files = LocalFiles::read(settings).map_err(ServiceError::invalid)?;

            // A standalone broker is broker 1 of the cluster that it may found.
            table.publish(&files, &stamp(Some(me.max(1)), author), scope);
            let mut lines = files::unmatched_patterns(settings);
            if table.is_changed() {
                lines.extend(files.check().map_err(ServiceError::invalid)?);
            }
            lines.insert(0, describe(&files, table.is_changed()));
            Ok(lines)
        });
        let outcome = outcome.map(|mut lines| {
            lines.extend(self.added_channel_warnings());
            lines.join("\nwarning: ")
        });

        // A cluster that does not answer says nothing about the files.
        match &outcome {
            Ok(_) => self.has_reload_failed.store(false, Ordering::Relaxed),
            Err(why) if why.is_temporary() => {}
            Err(why) => {
                log::error!("{NOT_RELOADED}: {why}");
                self.has_reload_failed.store(true, Ordering::Relaxed);
            }
        }
        outcome
    }

    /// Fails if a version of the fleet's configuration names files that this broker cannot load.
    pub fn check_fleet_settings(&self, settings: &Settings) -> Result<(), ServiceError> {
        self.peers.check_support()?;
        let settings = AlertSettings::of(settings).map_err(ServiceError::invalid)?;
        if !settings.has_same_paths(&self.current().settings) {
            LocalFiles::read(&settings)
                .and_then(|files| files.check())
                .map_err(ServiceError::invalid)?;
        }
        Ok(())
    }

    /// Returns the agreed rule files and routing, as the audit log compares them.
    pub fn audited_state(&self) -> serde_json::Value {
        self.plane.read(DocumentTable::of).map(|table| table.audited_state()).unwrap_or_default()
    }

    /// Returns whether the last reload of the files has failed.
    pub fn has_reload_failed(&self) -> bool {
        self.has_reload_failed.load(Ordering::Relaxed)
    }

    /// Returns sentences about what is not in force as configured.
    pub(super) fn problems(&self) -> Vec<String> {
        // Everybody may read these, and the error about a file could quote from it.
        let documents = self.current();
        let problems = [
            self.has_reload_failed()
                .then(|| format!("{NOT_RELOADED}; run `strobe alerts reload` to see why")),
            documents.is_routing_unreadable.then(|| UNREADABLE_ROUTING.to_owned()),
            documents.is_restored.then(|| RESTORED.to_owned()),
            (!documents.settings.send).then(|| SENDING_OFF.to_owned()),
        ];
        problems.into_iter().flatten().chain(lock(&self.refused_objects).clone()).collect()
    }

    /// Says which added channels do not work beside the file. It logs that too, because nobody reads the report of a
    /// reload at startup or on SIGHUP.
    fn added_channel_warnings(&self) -> Vec<String> {
        let routing = self.current().routing.clone();
        let Some(routing) = routing.filter(|routing| routing.has_file() && routing.added.is_some())
        else {
            return Vec::new();
        };

        let warnings = routing.conflicts.iter().cloned();
        warnings.inspect(|warning| log::warn!("{warning}")).collect()
    }

    /// Calls `edit` with the current documents and this broker's id, and has its changes agreed.
    fn change<T>(
        &self,
        mut edit: impl FnMut(&mut DocumentTable, u64) -> Result<T, ServiceError>,
    ) -> Result<T, ServiceError> {
        let _changing = lock(&self.changing);
        for _ in 0..ATTEMPTS_MAX {
            let me = self.peers.view()?.me;
            let mut table = self.plane.confirmed_read(DocumentTable::of)?;
            self.refresh(me)?;

            let result = edit(&mut table, me)?;
            if !table.is_changed() || self.propose(table)? {
                self.refresh(me)?;
                return Ok(result);
            }
        }
        Err(ServiceError::unavailable(
            "concurrent changes to the rules or routing on other brokers; try again",
        ))
    }

    /// Returns `false` if another broker's change has come in between.
    fn propose(&self, table: DocumentTable) -> Result<bool, ServiceError> {
        self.peers.check_support()?;
        for command in table.into_commands() {
            match self.plane.proposal_outcome(command) {
                ProposalOutcome::Applied(_) => {}
                ProposalOutcome::Refused(CommandRefusal::TooMuch) => {
                    return Err(ServiceError::refused(files::too_large()));
                }
                ProposalOutcome::Refused(_) => return Ok(false),
                ProposalOutcome::Unknown => return Err(ServiceError::unavailable(UNCONFIRMED)),
            }
        }
        Ok(true)
    }
}

fn stamp(broker: Option<u64>, author: &str) -> DocumentStamp {
    DocumentStamp { broker, author: author.to_owned(), changed_ms: wall_ms() }
}

fn describe(files: &LocalFiles, is_changed: bool) -> String {
    let rules = match files.rules.len() {
        0 => "no rule files (--rules)".to_owned(),
        1 => "1 rule file".to_owned(),
        count => format!("{count} rule files"),
    };
    let routing = files.routing.as_ref().map(|routing| routing.config.name.as_str());
    let routing = routing.unwrap_or("no routing (--alertmanager-config)");
    let result = if is_changed { "The changes are applied" } else { "Nothing has changed" };
    match &files.prometheus {
        // Whether its jobs have changed is not known here.
        Some(file) => format!("This broker loaded {}, {rules} and {routing}.", file.name),
        None => format!("This broker loaded {rules} and {routing}. {result}."),
    }
}

const ATTEMPTS_MAX: usize = 8;
const NOT_RELOADED: &str =
    "the rule files and routing were not loaded, and the previous ones remain active";
const UNREADABLE_ROUTING: &str =
    "this broker cannot read the replicated alertmanager.yml: upgrade it, or apply the file again";
