//! Answers the queries of one round of a group from the cluster's stores, and writes what it records.

use crate::alert_service::AlertService;
use crate::peer_service::AlertPeerService;
use crate::rule_service::RuleService;
use crate::rules::rule_set::RuleSet;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_access::auth_service::AuthService;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::peers::{LIST_TIMEOUT_MS, PeerClient};
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::system::broker_health::BrokerHealth;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, with_deadline};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::query_service::{LogQueryCaller, LogQueryService};
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_scraping::ScrapeService;
use strobe_cluster::kinds::targets;
use strobe_logql::LogEngine;
use strobe_promql::{
    CallerHandle, LabelScope, NAME, QueryError, SeriesOwners, StandingAnswer, StandingQuery,
};
use strobe_rules::default_rules::DEFAULT_RULES_NAME;
use strobe_rules::labels::LabelSet;
use strobe_rules::log_rules::{KeywordWatch, query_logs};
use strobe_rules::rule_file::{RecordingRules, RuleDefinition, RuleGroup};
use strobe_rules::rule_state::{PartialRecordings, QueryAnswer, RecordedSample, RuleDataSource};
use strobe_store::DataOutage;
use strobe_store::RemoteSeries;
use strobe_wire::limits::{LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, SERIES_LABELS_MAX};
use strobe_wire::schema::Labels;

/// The parts of the broker that rules are evaluated with.
#[derive(Clone)]
pub(super) struct RuleEnvironment {
    pub(super) queries: Arc<QueryService>,
    /// Unlike `queries`, these wait for the copy of a broker that has just failed.
    pub(super) waiting_queries: Arc<QueryService>,
    pub(super) log_queries: LogQueryService,
    /// When the broker started, if it had logs then.
    pub(super) restarted_at: Option<Instant>,
    pub(super) writes: Arc<WriteService>,
    pub(super) rules: Arc<RuleService>,
    pub(super) alerts: Arc<AlertService>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) auth: Arc<AuthService>,
    /// For each confined namespace, what its monitors and rules may write.
    pub(super) namespace_scopes: Arc<[LabelScope]>,
    pub(super) registry: HostRegistry,
    pub(super) peers: Arc<AlertPeerService>,
    pub(super) members: PeerClient,
    pub(super) scraping: Arc<ScrapeService>,
    pub(super) health: BrokerHealth,
    pub(super) partial_recordings: Arc<PartialRecordings>,
}

/// The data source of one round. [`Self::flush`] has to be called at its end.
pub(super) struct BrokerDataSource<'a> {
    environment: &'a RuleEnvironment,
    caller: &'a CallerHandle,
    /// The rules' own queries by their text. Any other is parsed when it is asked.
    pub(super) standing: Option<&'a HashMap<String, StandingQuery>>,
    /// What the LogQL rules keep from round to round, by their ids.
    pub(super) watches: Option<&'a mut HashMap<String, KeywordWatch>>,
    pub(super) rule_durations: Vec<Duration>,
    time_ms_max: u64,
    started_at: Instant,
    rule_started_at: Instant,
    unwritten: Vec<RemoteSeries>,
    retired: Option<HashSet<String>>,
    agents: Option<HashSet<String>>,
    reported_lost: Option<HashSet<String>>,
    outages: Option<Vec<DataOutage>>,
    /// Set if a query of the present rule has lacked samples that agents still have.
    has_late_samples: bool,
    /// Whose series the queries keep apart. Only those of the default rules do.
    pub(super) query_owners: SeriesOwners,
    /// The rules that were in force when the round was handed out.
    pub(super) rule_set: Option<&'a RuleSet>,
}

impl<'a> BrokerDataSource<'a> {
    /// Queries fail once `time_ms_max` have passed, or `caller` has left.
    pub(super) fn new(
        environment: &'a RuleEnvironment,
        caller: &'a CallerHandle,
        time_ms_max: u64,
    ) -> Self {
        let now = monotonic();
        Self {
            environment,
            caller,
            standing: None,
            watches: None,
            rule_durations: Vec::new(),
            time_ms_max,
            started_at: now,
            rule_started_at: now,
            unwritten: Vec::new(),
            retired: None,
            agents: None,
            reported_lost: None,
            outages: None,
            has_late_samples: false,
            query_owners: SeriesOwners::default(),
            rule_set: None,
        }
    }

    /// Writes the samples that were held back.
    pub(super) fn flush(&mut self) -> Result<(), String> {
        // A cancelled round must not write behind the stale markers of its rules.
        let series = std::mem::take(&mut self.unwritten);
        if series.is_empty() || self.caller.has_left() {
            Ok(())
        } else {
            self.environment.writes.store_recorded(series).map_err(|why| why.to_string())
        }
    }

    fn time_left_ms(&self) -> Result<u64, String> {
        let left_ms = self.time_ms_max.saturating_sub(elapsed_ms(self.started_at));
        if left_ms == 0 || self.caller.has_left() {
            Err(self.time_up_reason())
        } else {
            Ok(left_ms)
        }
    }

    fn explain(&self, why: &dyn std::fmt::Display) -> String {
        // The rule that the round ends in may be a quick one, which `query_time` would not have stopped.
        let is_time_up = self.time_ms_max <= elapsed_ms(self.started_at);
        if is_time_up { self.time_up_reason() } else { why.to_string() }
    }

    fn time_up_reason(&self) -> String {
        let limit_s = self.time_ms_max / 1000;
        format!("its group exceeded the limit of {limit_s} s per evaluation; split the group")
    }

    fn evaluate(
        &mut self,
        expression: &str,
        at_ms: i64,
        left_ms: u64,
    ) -> Result<StandingAnswer, QueryError> {
        self.environment.queries.run(self.caller, |query| {
            let deadline = query.deadline.within(left_ms);
            let engine = query.engine.clone().with_owners(self.query_owners.clone());
            let engine = engine.ignoring_label_history();
            let answer = if let Some(standing) = self.standing.and_then(|all| all.get(expression)) {
                engine.standing(standing, at_ms, query.limits, deadline)?
            } else {
                // A host's stale markers are dated a millisecond before the `up` that explains them.
                let at_ms = at_ms + i64::from(expression == "up");
                let output = engine.instant(expression, at_ms, query.limits, deadline)?;
                StandingAnswer { output, warnings: engine.store().warnings() }
            };

            // `up` is about all hosts, and not about those that the rule reads.
            if expression != "up" {
                self.has_late_samples |= engine.store().has_late_notice();
            }
            Ok(answer)
        })
    }
}

impl RuleDataSource for BrokerDataSource<'_> {
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        let left_ms = self.time_left_ms()?;

        // The store logs its own failures, and `ALERTS` is written again within seconds.
        drop(self.flush());
        let answer = self.evaluate(expression, at_ms, left_ms).map_err(|why| self.explain(&why))?;
        Ok(QueryAnswer::from_output(answer.output)?.with_warnings(answer.warnings))
    }

    fn query_logs(
        &mut self,
        rule: &RuleDefinition,
        expression: &str,
        at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        let left_ms = self.time_left_ms()?;
        let scope = &LabelScope::default();
        let caller = LogQueryCaller { handle: self.caller, scope, is_tail_poll: false };
        let watches = self.watches.as_mut().filter(|_| expression == rule.query());
        let answer = self.environment.log_queries.run(caller, |engine| {
            let engine = &LogEngine { deadline: engine.deadline.within(left_ms), ..*engine };
            match watches {
                Some(all) => {
                    let watch = all.entry(rule.id.clone()).or_default();
                    watch.set_owners(self.query_owners.clone());
                    watch.evaluate(rule, engine, at_ms)
                }
                None => query_logs(engine, expression, at_ms),
            }
        });
        let mut answer = answer.map_err(|why| self.explain(&why))?;

        // What was logged while the broker was down is still with the agents.
        let is_early = self.environment.restarted_at.is_some_and(|at| elapsed_ms(at) < CATCH_UP_MS);
        if is_early && rule.can_fire_on_missing_data() {
            answer
                .partial_reason
                .get_or_insert_with(|| "the broker has just restarted".to_owned().into());
        }
        Ok(answer)
    }

    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String> {
        let is_alert = |sample: &RecordedSample| sample.labels.value(NAME).starts_with("ALERTS");
        // One series that is too large must not keep the others from being written.
        let (fitting, oversized): (Vec<_>, Vec<_>) =
            samples.iter().partition(|sample| fits_the_store(sample));
        self.unwritten.extend(fitting.into_iter().map(|sample| {
            RemoteSeries {
                labels: Labels(
                    sample
                        .labels
                        .iter()
                        .map(|(name, value)| (name.to_owned(), value.to_owned()))
                        .collect(),
                ),
                samples: vec![(at_ms, sample.value)],
            }
        }));

        // An alert does not wait for the disk: its series are written after it has been reported.
        if !samples.iter().all(is_alert) {
            self.flush()?;
        }
        match oversized.into_iter().find(|sample| !is_alert(sample)) {
            None => Ok(()),
            Some(sample) => Err(format!(
                "a series of {} has more than {SERIES_LABELS_MAX} labels, or one that is too long",
                sample.labels.value(NAME)
            )),
        }
    }

    fn is_retired(&mut self, instance: &str) -> bool {
        self.retired.get_or_insert_with(|| self.environment.retired_instances()).contains(instance)
    }

    fn is_loss_reported(&mut self, instance: &str) -> bool {
        let collect = || {
            let published = self.environment.rules.snapshot();
            let lost = published.groups.values().flat_map(|group| group.state.lost_instances());
            lost.filter(|(_, labels)| !self.environment.alerts.is_silenced_alone(labels))
                .map(|(instance, _)| instance.to_owned())
                .collect()
        };
        self.reported_lost.get_or_insert_with(collect).contains(instance)
    }

    fn has_agent(&mut self, instance: &str) -> bool {
        let RuleEnvironment { registry, members, .. } = self.environment;
        let collect = || {
            let at_peers = with_deadline(LIST_TIMEOUT_MS, |deadline| members.hosts(deadline));
            registry.hosts().into_iter().chain(at_peers).map(|it| it.hello.instance).collect()
        };
        self.agents.get_or_insert_with(collect).contains(instance)
    }

    fn is_silenced_alone(&mut self, labels: &LabelSet) -> bool {
        self.environment.alerts.is_silenced_alone(labels)
    }

    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        self.rule_set.map(|rule_set| &rule_set.recording_rules)
    }

    fn partial_recordings(&self) -> Option<Arc<PartialRecordings>> {
        Some(Arc::clone(&self.environment.partial_recordings))
    }

    fn outages(&mut self) -> &[DataOutage] {
        self.outages.get_or_insert_with(|| self.environment.observe_outages())
    }

    fn pauses(&mut self) -> Vec<DataOutage> {
        self.environment.health.pauses().recent(monotonic())
    }

    fn lossy_failure(&mut self) -> Option<DataOutage> {
        let answering_ms = self.environment.members.inexact_stand_in_ms()?;
        Some(DataOutage {
            reason: "a broker has failed, and its copy may lack the newest sample".to_owned(),
            length_ms: 0,
            ended_ago_ms: i64::try_from(answering_ms).unwrap_or(i64::MAX),
        })
    }

    fn scrape_outages(&mut self) -> Vec<DataOutage> {
        self.environment.scraping.outages()
    }

    fn has_late_samples(&mut self) -> bool {
        self.has_late_samples
    }

    fn series_owners(&mut self) -> SeriesOwners {
        self.environment.owners(&self.environment.namespace_scopes)
    }

    fn finish_rule(&mut self) {
        self.has_late_samples = false;
        let now = monotonic();
        self.rule_durations.push(now - std::mem::replace(&mut self.rule_started_at, now));
    }
}

impl RuleEnvironment {
    /// Waits until the copy of a broker that has just failed answers, for at most 15 s. That broker has a share of the
    /// `ALERTS_FOR_STATE` series. The successor ends the outdated ones, and reads them if no timers were saved.
    pub(super) fn wait_for_copies(&self) {
        let outcome = self.waiting_queries.run(&CallerHandle::default(), |query| {
            let deadline = query.deadline.within(COPY_QUERY_MS_MAX);
            query.engine.instant("count(ALERTS_FOR_STATE)", query.now_ms, query.limits, deadline)
        });

        // The queries that follow meet any error again.
        drop(outcome);
    }

    /// Returns whose series the queries of a group keep apart.
    pub(super) fn query_owners(&self, group: &RuleGroup) -> SeriesOwners {
        match group.name.as_str() {
            _ if group.file != DEFAULT_RULES_NAME => SeriesOwners::default(),
            // These match on the namespace already, and have to count over all namespaces too.
            "strobe-containers" | "strobe-kubernetes" => self.owners(&[]),
            _ => self.owners(&self.namespace_scopes),
        }
    }

    fn owners(&self, more: &[LabelScope]) -> SeriesOwners {
        let of_accounts = self.auth.directory().limited_writer_scopes();
        SeriesOwners::new(of_accounts.into_iter().chain(more.iter().cloned()))
    }

    pub(super) fn observe_outages(&self) -> Vec<DataOutage> {
        // The clocks are read under the lock, so that the watch never sees time go back for that reason.
        let mut watch = lock(&self.rules.outages);
        watch.observe(self.peers.now(), self.health.disk().is_storing())
    }

    /// Returns the hosts that were retired, removed or revoked.
    fn retired_instances(&self) -> HashSet<String> {
        let all = self.plane.read(targets::targets).unwrap_or_default().into_iter();
        let ended = all.map(|target| (target.name, target.retired_ms.max(target.removed_ms)));
        let mut ended_ms: HashMap<_, _> = ended.filter(|(_, at_ms)| *at_ms != 0).collect();

        for retirement in
            self.registry.grants().hosts.values().filter_map(|it| it.retirement.as_ref())
        {
            let at_ms = ended_ms.entry(retirement.instance.clone()).or_default();
            *at_ms = retirement.at_ms.max(*at_ms);
        }

        // A name is in use again if a host has sent under it since.
        let mut seen = Vec::new();
        self.registry.each_host(&mut |info, certificates| {
            let instance = info.hello.instance.clone();
            if certificates.is_revoked() {
                ended_ms.insert(instance, info.last_seen_ms);
            } else {
                seen.push((instance, info.last_seen_ms));
            }
        });
        for (instance, seen_ms) in seen {
            if ended_ms.get(&instance).is_some_and(|at_ms| *at_ms < seen_ms) {
                ended_ms.remove(&instance);
            }
        }
        ended_ms.into_keys().collect()
    }
}

fn fits_the_store(sample: &RecordedSample) -> bool {
    let mut labels = sample.labels.iter();
    labels.len() <= SERIES_LABELS_MAX
        && labels.all(|(name, value)| {
            name.len() <= LABEL_NAME_BYTES_MAX && value.len() <= LABEL_VALUE_BYTES_MAX
        })
}

/// A query waits for a broker with a stalled disk for three quarters of its time.
const COPY_QUERY_MS_MAX: u64 = 20_000;
/// Agents try to connect at least every 8 s, and then send their backlog.
const CATCH_UP_MS: u64 = 30_000;
