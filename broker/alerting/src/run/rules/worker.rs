//! A thread that evaluates one round of a group at a time.

use super::source::{BrokerDataSource, RuleEnvironment};
use crate::rule_service::GroupStatus;
use crate::rules::rule_set::RuleSet;
use crate::rules::schedule::ScheduledRound;
use std::collections::HashMap;
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, Mutex, OnceLock};
use strobe_broker_base::system::clock::monotonic;
use strobe_broker_base::system::threads::lock;
use strobe_promql::{CallerHandle, StandingQuery};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::default_rules::DEFAULT_RULES_NAME;
use strobe_rules::log_rules::KeywordWatch;
use strobe_rules::rule_file::RuleGroup;

/// A round that is to be evaluated.
pub(super) struct RoundJob {
    pub(super) round: ScheduledRound,
    pub(super) at_ms: i64,
    pub(super) before: Arc<GroupStatus>,
    /// The group's queries, which keep what they have worked out from round to round.
    pub(super) standing: Arc<OnceLock<HashMap<String, StandingQuery>>>,
    pub(super) watches: Arc<Mutex<HashMap<String, KeywordWatch>>>,
    pub(super) caller: CallerHandle,
    pub(super) rule_set: Arc<RuleSet>,
}

/// What a worker says of a job, in this order.
pub(super) enum RoundEvent {
    Evaluated {
        group_id: u64,
        status: Arc<GroupStatus>,
        changes: Vec<ReportedAlert>,
    },
    /// The worker is idle again, and this is the group's next round.
    Finished(ScheduledRound),
}

/// What the workers share.
pub(super) struct RuleWorker {
    pub(super) environment: RuleEnvironment,
    pub(super) jobs: Mutex<Receiver<RoundJob>>,
    pub(super) events: Sender<RoundEvent>,
    /// Set before the first job is sent.
    pub(super) coordinator: OnceLock<std::thread::Thread>,
}

impl RuleWorker {
    /// Runs until the coordinator has ended.
    pub(super) fn run(&self) {
        loop {
            let Ok(job) = lock(&self.jobs).recv() else { return };
            self.evaluate(&job);
        }
    }

    fn evaluate(&self, job: &RoundJob) {
        let RoundJob { round, at_ms, .. } = *job;
        // Working on a copy lets a reload go on from the last finished round without waiting.
        let mut state = job.before.state.clone();
        self.environment.observe_outages();
        let stepped_ms = lock(&self.environment.rules.outages).stepped_ms;
        if let Some(followed_ms) = job.before.stepped_ms.filter(|ms| *ms != stepped_ms) {
            state.follow_clock_step(stepped_ms - followed_ms);
        }
        let standing =
            job.standing.get_or_init(|| standing_queries(state.group(), round.interval_ms));

        let started_at = monotonic();
        let round_ms_max = self.environment.queries.time_ms_max().saturating_mul(ROUND_QUERY_TIMES);
        let time_ms_max = round.interval_ms.unsigned_abs().max(round_ms_max);
        // A group has one round at a time, so nobody waits for this lock.
        let mut watches = lock(&job.watches);
        let mut source = BrokerDataSource::new(&self.environment, &job.caller, time_ms_max);
        source.standing = Some(standing);
        source.query_owners = self.environment.query_owners(state.group());
        source.watches = Some(&mut watches);
        source.rule_set = Some(&job.rule_set);
        let changes = state.evaluate(at_ms, &mut source);

        let status = Arc::new(GroupStatus {
            state,
            evaluated_ms: Some(at_ms),
            duration: monotonic() - started_at,
            rule_durations: std::mem::take(&mut source.rule_durations),
            missed_rounds: job.before.missed_rounds
                + (at_ms - round.due_ms).max(0) / round.interval_ms,
            stepped_ms: Some(stepped_ms),
        });
        let is_slow = SLOW_ROUND_MS < status.duration.as_millis();
        // This goes before the flush, so that alerts do not wait for the disk.
        self.send(RoundEvent::Evaluated { group_id: round.group_id, status, changes });

        // The store logs its own failures, and `ALERTS` is written again within seconds.
        drop(source.flush());
        self.send(RoundEvent::Finished(ScheduledRound {
            // The clock may have been set back since the round became due.
            due_ms: round.next_after(at_ms.max(round.due_ms)),
            is_slow,
            ..round
        }));
    }

    fn send(&self, event: RoundEvent) {
        if let (Ok(()), Some(coordinator)) = (self.events.send(event), self.coordinator.get()) {
            coordinator.unpark();
        }
    }
}

fn standing_queries(group: &RuleGroup, interval_ms: i64) -> HashMap<String, StandingQuery> {
    // In a healthy fleet, most guards of the default rules have nothing to guard.
    let is_lazy = group.file == DEFAULT_RULES_NAME;

    // One that cannot be prepared is asked like any other query, and shows its error there.
    let prepare = |text: &str| {
        Some((text.to_owned(), StandingQuery::parse(text).ok()?.every(interval_ms).lazy(is_lazy)))
    };
    group
        .rules
        .iter()
        .filter(|rule| !rule.is_logql())
        .filter_map(|rule| prepare(rule.query()))
        .collect()
}

/// A round may take this many times `broker.query_time`, or its interval. The rules that are left then fail.
const ROUND_QUERY_TIMES: u64 = 4;
/// Groups that take longer than this leave one worker to the others.
const SLOW_ROUND_MS: u128 = 500;
