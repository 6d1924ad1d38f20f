//! The groups and their alerts during one time in which this broker does the alerting.

use super::source::{BrokerDataSource, RuleEnvironment};
use super::worker::{RoundEvent, RoundJob};
use crate::alert_service::AlertService;
use crate::rule_service::{GroupName, GroupStatus, HEARTBEAT_NAME, PublishedRules};
use crate::rules::ledger::AlertLedger;
use crate::rules::rule_set::RuleSet;
use crate::rules::schedule::{RuleSchedule, ScheduledRound};
use crate::rules::trouble::{RuleTrouble, TroubleWatch};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Instant;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_promql::{CallerHandle, StandingQuery};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::alert_timer::TimerChange;
use strobe_rules::duration::format_ms;
use strobe_rules::labels::LabelSet;
use strobe_rules::log_rules::KeywordWatch;
use strobe_rules::rule_state::{InheritedState, RuleGroupState, RuleState};

/// All that is dropped when another broker takes over.
pub(super) struct RuleTenure {
    pub(super) number: u64,
    pub(super) schedule: RuleSchedule,
    environment: RuleEnvironment,
    rule_set: Arc<RuleSet>,
    groups: BTreeMap<u64, RunningGroup>,
    /// The predecessor's alerts, until the first rules are loaded.
    inherited: InheritedState,
    ledger: AlertLedger,
    /// What has happened to the timers of alerts since the last report.
    timer_changes: Vec<TimerChange>,
    /// The alerts about rules that fire.
    troubles: HashMap<LabelSet, ReportedAlert>,
    began_at: Instant,
    review_ms: u64,
}

struct RunningGroup {
    status: Arc<GroupStatus>,
    standing: Arc<OnceLock<HashMap<String, StandingQuery>>>,
    watches: Arc<Mutex<HashMap<String, KeywordWatch>>>,
    /// Cancels the group's round when the group is dropped.
    caller: CallerHandle,
    failing: TroubleWatch,
    incomplete: TroubleWatch,
    slow: TroubleWatch,
    /// The reviews since its last round. Unlike time, they do not pass while the whole process is paused.
    idle_reviews: u64,
}

impl RuleTenure {
    /// Takes over the pending and firing alerts. Returns `None` if the tenure is over already.
    pub(super) fn begin(
        number: u64,
        environment: &RuleEnvironment,
        alerts: &AlertService,
    ) -> Option<Self> {
        environment.wait_for_copies();
        let firing: Vec<_> = alerts.report(number, |dispatcher, _| {
            dispatcher.alerts().map(|it| it.alert.clone()).collect()
        })?;
        let timers = alerts.report(number, |dispatcher, _| dispatcher.saved_timers())?;
        // No rule owns the alerts about rules, so `review_troubles` carries them on instead.
        let (troubles, firing): (Vec<_>, Vec<_>) =
            firing.into_iter().partition(RuleTrouble::has_raised);

        let caller = CallerHandle::default();
        let mut source = BrokerDataSource::new(environment, &caller, RESTORE_MS_MAX);
        Some(Self {
            number,
            schedule: RuleSchedule::default(),
            environment: environment.clone(),
            rule_set: Arc::default(),
            groups: BTreeMap::new(),
            inherited: InheritedState::restore_saved(firing, timers, wall_ms(), &mut source),
            ledger: AlertLedger::default(),
            timer_changes: Vec::new(),
            troubles: troubles.into_iter().map(|alert| (alert.labels.clone(), alert)).collect(),
            began_at: monotonic(),
            review_ms: 0,
        })
    }

    /// Puts newer rules in force. Groups that have not changed go on undisturbed, and the others run at once.
    pub(super) fn load(&mut self, rule_set: Arc<RuleSet>, last_group_id: &mut u64) {
        // The loader may deliver a set that is no newer than the one read when the tenure began.
        if rule_set.generation <= self.rule_set.generation {
            return;
        }
        let old = std::mem::replace(&mut self.rule_set, rule_set);
        let new = Arc::clone(&self.rule_set);
        let has_same_settings =
            old.settings == new.settings && old.default_interval_ms == new.default_interval_ms;

        let mut inherited = std::mem::take(&mut self.inherited);
        let mut to_start: HashMap<_, _> =
            new.evaluated_groups().map(|group| (GroupName::of(group), group)).collect();
        self.groups.retain(|_, running| {
            let name = GroupName::of(running.status.state.group());
            let stays = has_same_settings
                && to_start.get(&name).is_some_and(|group| running.status.is_of(group));
            match stays {
                true => drop(to_start.remove(&name)),
                false => inherited.add_group(&running.status.state),
            }
            stays
        });

        let started =
            new.evaluated_groups().filter(|group| to_start.contains_key(&GroupName::of(group)));
        let mut states: Vec<_> =
            started.map(|group| RuleGroupState::new(group.clone(), new.settings.clone())).collect();
        let (caller, now_ms) = (CallerHandle::default(), wall_ms());
        let mut source = BrokerDataSource::new(&self.environment, &caller, RESTORE_MS_MAX);
        let ended = inherited.distribute(&mut states, now_ms, &mut source);
        // These are only the ends of series, and the next round reports a store that refuses writes.
        drop(source.flush());

        // The first round is dated after the stale markers, in case it continues one of their series.
        let rule_count = states.iter().map(|state| state.group().rules.len()).sum();
        for state in states {
            // Under a new id, the group is safe from late results of the one that it replaces.
            *last_group_id += 1;
            let (group_id, interval_ms) = (*last_group_id, new.interval_ms(state.group()));
            let round =
                ScheduledRound { due_ms: now_ms + 1, group_id, interval_ms, is_slow: false };
            self.schedule.add(round.first_among(rule_count), now_ms);
            self.groups.insert(group_id, RunningGroup::new(state));
        }

        // Alerts may have passed to other rules, so who holds which is worked out anew.
        let statuses = self.groups.values().map(|running| &running.status);
        let mut firing: Vec<_> =
            statuses.clone().flat_map(|status| status.state.firing()).collect();
        // The ledger takes an alert's start from its first holder, which has to be the oldest.
        firing.sort_by_key(|alert| alert.starts_ms);
        (self.ledger, self.review_ms) = (AlertLedger::default(), 0);
        firing.into_iter().chain(ended).for_each(|alert| self.ledger.apply(alert));
        self.timer_changes = vec![TimerChange::EndAll];
        self.timer_changes.extend(statuses.clone().flat_map(|status| status.state.timers()));

        let groups =
            statuses.map(|status| (GroupName::of(status.state.group()), Arc::clone(status)));
        let mut published = lock(&self.environment.rules.published);
        published.groups = groups.collect();
        published.generation = new.generation;
        self.environment.rules.loaded.notify_all();
    }

    /// Returns the most urgent round that one of `idle_count` workers may take.
    pub(super) fn next_job(&mut self, idle_count: usize) -> Option<RoundJob> {
        let now_ms = wall_ms();
        loop {
            // The round of a group that a reload has replaced ends here.
            let round = self.schedule.take_due(now_ms, idle_count)?;
            let Some(group) = self.groups.get(&round.group_id) else { continue };

            let (before, standing) = (Arc::clone(&group.status), Arc::clone(&group.standing));
            return Some(RoundJob {
                round,
                at_ms: round.moment_ms(now_ms),
                before,
                standing,
                watches: Arc::clone(&group.watches),
                caller: group.caller.clone(),
                rule_set: Arc::clone(&self.rule_set),
            });
        }
    }

    pub(super) fn on_event(&mut self, event: RoundEvent) {
        match event {
            RoundEvent::Finished(next) => self.schedule.add(next, wall_ms()),
            RoundEvent::Evaluated { group_id, status, changes } => {
                // A reload may have replaced the group while its round was running.
                let Some(running) = self.groups.get_mut(&group_id) else { return };
                changes.into_iter().for_each(|alert| self.ledger.apply(alert));
                self.timer_changes.extend(status.state.timer_changes_since(&running.status.state));
                if std::mem::take(&mut running.idle_reviews) >= HEARTBEAT_REVIEWS_MAX
                    && running.is_heartbeat()
                {
                    status.state.firing().into_iter().for_each(|alert| self.ledger.apply(alert));
                }

                let group = status.state.group();
                running.observe(
                    &status,
                    self.rule_set.interval_ms(group),
                    elapsed_ms(self.began_at),
                );
                lock(&self.environment.rules.published)
                    .groups
                    .insert(GroupName::of(group), Arc::clone(&status));
                running.status = status;
            }
        }
    }

    /// Hands what has changed to routing.
    pub(super) fn report(&mut self, alerts: &AlertService) {
        let now_ms = elapsed_ms(self.began_at);
        let is_review_due = self.review_ms <= now_ms;
        if is_review_due {
            self.review_ms = now_ms + REVIEW_EVERY_MS;
            self.ledger.offer_refused_again();
            self.review_idle_groups();
            self.review_troubles();
        }

        if is_review_due || self.ledger.has_unreported() || !self.timer_changes.is_empty() {
            // One input is written atomically, so an alert that fires is never stored as neither pending nor firing.
            alerts.report(self.number, |dispatcher, now_ms| {
                dispatcher.save_timers(std::mem::take(&mut self.timer_changes), now_ms);
                self.ledger.report(|alert| {
                    dispatcher.report(alert, now_ms).map_err(|why| why.to_string())
                });
            });
            lock(&self.environment.rules.published).refusal = self.ledger.refusal();
        }
    }

    /// Ends the heartbeat if its rule no longer runs, as when all workers wait for a disk. Routing would repeat it.
    fn review_idle_groups(&mut self) {
        for running in self.groups.values_mut() {
            running.idle_reviews += 1;
            if running.idle_reviews == HEARTBEAT_REVIEWS_MAX && running.is_heartbeat() {
                for alert in running.status.state.firing() {
                    self.ledger.apply(ReportedAlert { ends_ms: Some(wall_ms()), ..alert });
                }
            }
        }
    }

    /// Returns a sentence if no group has finished a round for long.
    fn standstill(&self) -> Option<String> {
        let is_overdue = |running: &RunningGroup| {
            let interval_ms = self.rule_set.interval_ms(running.status.state.group());
            running.idle_reviews * REVIEW_EVERY_MS > interval_ms.unsigned_abs() + STANDSTILL_MS
        };
        let idle_reviews = self.groups.values().map(|running| running.idle_reviews).min()?;
        (idle_reviews * REVIEW_EVERY_MS > STANDSTILL_MS && self.groups.values().any(is_overdue))
            .then(|| "No rule has been evaluated for 5 minutes. The disk may be hung.".to_owned())
    }

    /// Raises and ends the alerts about rules.
    fn review_troubles(&mut self) {
        let RuleSet { settings, files, cycles, .. } = &*self.rule_set;
        let failure = files.iter().find_map(|file| file.error.clone());
        let failure = failure.or_else(|| self.ledger.refusal()).or_else(|| self.standstill());
        let mut wanted =
            Vec::from_iter(failure.map(|why| RuleTrouble::Failing.alert(&why, settings)));
        wanted.extend(
            (!cycles.is_empty()).then(|| RuleTrouble::Cycle.alert(&cycles.join("\n"), settings)),
        );
        wanted.extend(self.incomplete_data_alert());

        // The heartbeat says that it fails by stopping.
        for running in self.groups.values().filter(|running| !running.is_heartbeat()) {
            for watch in [&running.failing, &running.slow]
                .into_iter()
                .filter(|it| it.is_troubled != Some(false))
            {
                let mut alert = watch.trouble.alert(&watch.description, settings);
                alert.labels.set("rule_file", &running.status.state.group().file);
                alert.labels.set("rule_group", &running.status.state.group().name);
                // Until a group has been watched for long enough, an alert from before stays as it is.
                match watch.is_troubled {
                    Some(_) => wanted.push(alert),
                    None => wanted.extend(self.troubles.get(&alert.labels).cloned()),
                }
            }
        }

        let (mut before, now_ms) = (std::mem::take(&mut self.troubles), wall_ms());
        for mut alert in wanted {
            let known = before.remove(&alert.labels);
            // A lasting trouble comes by at every review, and would otherwise fill the log.
            if known.is_none() {
                log::warn!(
                    "{}",
                    strobe_wire::foreign::line(alert.annotations.value("description"))
                );
            }
            alert.starts_ms = known.map_or(now_ms, |known| known.starts_ms);
            self.troubles.insert(alert.labels.clone(), alert.clone());
            self.ledger.apply(alert);
        }
        before
            .into_values()
            .for_each(|alert| self.ledger.apply(ReportedAlert { ends_ms: Some(now_ms), ..alert }));
    }

    /// Returns one alert for all groups, since a broker that is down leaves all of them without its data.
    fn incomplete_data_alert(&self) -> Option<ReportedAlert> {
        let alert =
            |description| RuleTrouble::Incomplete.alert(description, &self.rule_set.settings);
        let watches = || self.groups.values().map(|running| &running.incomplete);
        if let Some(watch) = watches().find(|watch| watch.is_troubled == Some(true)) {
            return Some(alert(&watch.description));
        }

        // Until all groups have been watched for long enough, an alert from before stays as it is.
        let is_undecided = watches().any(|watch| watch.is_troubled.is_none());
        self.troubles.get(&alert("").labels).filter(|_| is_undecided).cloned()
    }
}

impl Drop for RuleTenure {
    fn drop(&mut self) {
        *lock(&self.environment.rules.published) = PublishedRules::default();
    }
}

impl RunningGroup {
    fn new(state: RuleGroupState) -> Self {
        let [failing, incomplete, slow] =
            [RuleTrouble::Failing, RuleTrouble::Incomplete, RuleTrouble::Slow]
                .map(TroubleWatch::new);
        Self {
            status: GroupStatus::new(state),
            standing: Arc::default(),
            watches: Arc::default(),
            caller: CallerHandle::default(),
            failing,
            incomplete,
            slow,
            idle_reviews: 0,
        }
    }

    fn is_heartbeat(&self) -> bool {
        self.status.state.group().file == HEARTBEAT_NAME
    }

    fn observe(&mut self, status: &GroupStatus, interval_ms: i64, now_ms: u64) {
        let failure = |rule: &RuleState| {
            rule.last_error()
                .map(|why| format!("The rule {} is failing: {why}", rule.definition().name))
        };
        self.failing.observe(status.state.rules().iter().find_map(failure), now_ms);

        let lack = |rule: &RuleState| {
            let why = rule.partial_reason().filter(|_| rule.last_error().is_none())?;
            Some(format!(
                "The rule {} cannot be evaluated fully, because {why}",
                rule.definition().name
            ))
        };
        self.incomplete.observe(status.state.rules().iter().find_map(lack), now_ms);

        // A quick group also misses rounds when the workers have too many others to do.
        let duration_ms = i64::try_from(status.duration.as_millis()).unwrap_or(i64::MAX);
        let is_behind =
            interval_ms < duration_ms || self.status.missed_rounds < status.missed_rounds;
        let describe = || {
            let [interval, duration] = [interval_ms, duration_ms].map(format_ms);
            let (name, missed) = (&status.state.group().name, status.missed_rounds);
            format!(
                "The group {name} has an interval of {interval}, takes {duration}, and has missed \
                 {missed} evaluations."
            )
        };
        self.slow.observe(is_behind.then(describe), now_ms);
    }
}

impl Drop for RunningGroup {
    fn drop(&mut self) {
        self.caller.leave();
    }
}

/// No rule runs while the pending alerts are looked up, so they are not waited for long.
const RESTORE_MS_MAX: u64 = 5_000;
const REVIEW_EVERY_MS: u64 = 5_000;
/// A minute, in which the heartbeat has four rounds.
const HEARTBEAT_REVIEWS_MAX: u64 = 12;
const STANDSTILL_MS: u64 = 300_000;
