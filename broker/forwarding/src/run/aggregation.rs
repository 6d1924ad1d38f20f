//! The threads of aggregation. One fills this broker's windows from the WAL. The other merges the windows of all brokers,
//! while this one owns a certain shard; that needs no quorum.

use crate::service::{ForwardingService, WINDOW_PATH, WindowRequest};
use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Duration;
use strobe_aggregator::merger::RuleMerger;
use strobe_aggregator::rule::AggregationRule;
use strobe_aggregator::windows::{KEPT_MS, WindowPage, WindowRefusal};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic, wall_ms};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::lock;
use strobe_broker_metrics::aggregation_windows::RuleInput;
use strobe_formats::remote_write::WrittenSample;
use strobe_store::{StoreError, WalFollower};
use strobe_wire::ids::HostId;

struct WindowFiller {
    service: Arc<ForwardingService>,
    follower: WalFollower,
    /// By the follower's series numbers.
    inputs: Vec<Box<[RuleInput]>>,
}

struct WindowMerger {
    service: Arc<ForwardingService>,
    /// When each of the other brokers last owned a shard, and so may have received samples.
    owners_ms: BTreeMap<u64, i64>,
    /// The brokers that have not answered in this turn, and are not waited for again.
    silent: BTreeMap<u64, String>,
    /// Hashes of the series and times that were stored in this turn.
    stored: HashSet<u64>,
}

#[derive(Default)]
struct RuleProgress {
    merger: RuleMerger,
    next_end_ms: i64,
    was_incomplete: bool,
}

pub(super) fn start(service: &Arc<ForwardingService>) -> Result<(), BrokerError> {
    let ForwardingService { parts, config, .. } = &**service;
    if config.aggregations.is_empty() {
        return Ok(());
    }

    let follower = WalFollower::new(parts.store.clone(), parts.store.wal_end().file);
    let mut filler = WindowFiller { service: Arc::clone(service), follower, inputs: Vec::new() };
    parts.threads.repeat("strobe-windows", move || {
        if let Err(why) = filler.turn() {
            note_trouble(&filler.service, &format!("has stopped: {why}"));
        }
        TURN_EVERY
    })?;

    let mut merger = WindowMerger {
        service: Arc::clone(service),
        owners_ms: BTreeMap::new(),
        silent: BTreeMap::new(),
        stored: HashSet::new(),
    };
    let mut progress = Vec::from_iter(config.aggregations.iter().map(|_| RuleProgress::default()));
    parts.threads.repeat("strobe-merge", move || {
        merger.turn(&mut progress);
        TURN_EVERY
    })
}

impl WindowFiller {
    fn turn(&mut self) -> Result<(), StoreError> {
        let ForwardingService { parts, writes, status, .. } = &*self.service;
        let now_ms = wall_ms();
        let end = parts.store.wal_end();
        loop {
            let chunk = self.follower.read(end)?;
            self.inputs
                .extend(chunk.new_series.iter().map(|labels| writes.aggregation.inputs(labels)));
            let mut skipped = chunk.samples.iter().filter_map(|it| {
                writes
                    .aggregation
                    .add(
                        &self.inputs[it.series],
                        WrittenSample { at_ms: it.at_ms, value: it.value },
                    )
                    .err()
            });
            if let Some(first) = skipped.next() {
                let count = 1 + skipped.count() as u64;
                lock(&status.aggregation).skipped_samples += count;
                let why = match first.why {
                    WindowRefusal::Late => "came after `delay` or out of order",
                    WindowRefusal::Full => "do not fit in its memory",
                };
                note_trouble(
                    &self.service,
                    &format!(
                        "{} has skipped samples that {why}",
                        writes.aggregation.rules[first.rule].name()
                    ),
                );
            }
            if chunk.damaged_records > 0 {
                note_trouble(&self.service, "has skipped a damaged WAL record");
            }
            if chunk.ends_file {
                self.inputs.clear();
            }
            if chunk.reached >= Some(end) {
                break;
            }
        }
        lock(&status.aggregation).file = Some(end.file);
        writes.aggregation.windows.iter().for_each(|it| lock(it).close(now_ms));
        let withdrawn: u64 =
            writes.aggregation.windows.iter().map(|it| lock(it).take_withdrawn()).sum();
        if withdrawn > 0 {
            lock(&status.aggregation).skipped_samples += withdrawn;
            note_trouble(&self.service, "has skipped samples with timestamps in the future");
        }
        Ok(())
    }
}

impl WindowMerger {
    fn turn(&mut self, progress: &mut [RuleProgress]) {
        let service = Arc::clone(&self.service);
        let now_ms = wall_ms();
        let mut is_merging = true;
        if let Some(map) = service.writes.owners.shared_map() {
            self.owners_ms
                .extend(map.owned().map(|it| (it.1.broker, now_ms)).filter(|it| it.0 != map.me));
            is_merging = map.owner(HostId(0)).is_some_and(|it| it.broker == map.me);
        }
        self.silent.clear();
        self.stored.clear();

        for (rule, progress) in service.config.aggregations.iter().zip(progress) {
            let closed_ms = now_ms - rule.delay_ms;
            let next_end_ms = closed_ms - closed_ms.rem_euclid(rule.interval_ms) + rule.interval_ms;
            if !is_merging {
                *progress = RuleProgress::default();
            } else if !(closed_ms - KEPT_MS..=next_end_ms + KEPT_MS).contains(&progress.next_end_ms)
            {
                progress.next_end_ms = next_end_ms;
            }
            while is_merging && progress.next_end_ms < next_end_ms && !service.stopping.is_set() {
                self.merge(rule, progress);
                progress.next_end_ms += rule.interval_ms;
            }
        }
    }

    fn merge(&mut self, rule: &AggregationRule, progress: &mut RuleProgress) {
        let end_ms = progress.next_end_ms;
        let others = self.owners_ms.iter().filter(|it| *it.1 > end_ms - rule.interval_ms);
        let mut pages = Vec::new();
        let mut lack = None;
        for broker in Vec::from_iter(others.map(|it| Some(*it.0)).chain([None])) {
            if let Err(why) =
                self.fetch(broker, WindowRequest { rule: rule.id, end_ms, offset: 0 }, &mut pages)
            {
                pages.push(WindowPage::default());
                lack = Some(broker.map_or_else(
                    || format!("this broker: {why}"),
                    |id| format!("broker {id}: {why}"),
                ));
            }
        }

        if pages.iter().any(|page| !page.is_whole) {
            lock(&self.service.status.aggregation).incomplete_windows += 1;
        }
        // One such window is what any restart causes.
        if std::mem::replace(&mut progress.was_incomplete, lack.is_some())
            && let Some(why) = lack
        {
            let text = format!("aggregation {} lacks the samples of {why}", rule.name());
            lock(&self.service.status.aggregation).trouble.note(text, rule.interval_ms + KEPT_MS);
        }
        let results = progress.merger.merge(rule, end_ms, pages);
        if !results
            .iter()
            .all(|it| self.stored.insert(self.stored.hasher().hash_one((&it.labels, end_ms))))
        {
            let text = format!(
                "aggregation {} produces the same series as an earlier rule, so its values are lost",
                rule.name()
            );
            lock(&self.service.status.aggregation).trouble.note(text, rule.interval_ms + KEPT_MS);
        }
        if let Err(why) = self.service.writes.store_recorded(results) {
            note_trouble(&self.service, &format!("cannot store its results: {why}"));
        }
    }

    /// Appends the pages of another broker, or with `None` of this one.
    fn fetch(
        &mut self,
        broker: Option<u64>,
        mut request: WindowRequest,
        pages: &mut Vec<WindowPage>,
    ) -> Result<(), String> {
        let service = &self.service;
        let mut asked_at = monotonic();
        loop {
            let is_wanted = || elapsed_ms(asked_at) < ANSWER_WAIT_MS && !service.stopping.is_set();
            let page = match broker {
                None => service.window_page(&request)?,
                Some(id) => {
                    self.silent.get(&id).map_or(Ok(()), Err)?;
                    let body = serde_json::to_vec(&request).map_err(|why| why.to_string())?;
                    let answer = service.parts.peers.ask_while(id, WINDOW_PATH, body, is_wanted);
                    let bytes = answer
                        .inspect_err(|why| {
                            self.silent.extend((!is_wanted()).then(|| (id, why.to_string())));
                        })
                        .map_err(|why| why.to_string())?;
                    rkyv::from_bytes::<Option<WindowPage>, rkyv::rancor::Failure>(&bytes)
                        .map_err(|_| "its answer is malformed")?
                }
            };
            match page {
                Some(page) => {
                    let next = page.next;
                    pages.push(page);
                    let Some(offset) = next else { return Ok(()) };
                    request.offset = offset;
                    asked_at = monotonic();
                }
                None if is_wanted() => service.stopping.sleep(TURN_EVERY),
                None => {
                    return Err("its window is still open; check its clock and its load".to_owned());
                }
            }
        }
    }
}

/// Shows it so briefly that the alert fires only if it recurs.
fn note_trouble(service: &ForwardingService, what: &str) {
    lock(&service.status.aggregation).trouble.note(format!("aggregation {what}"), TROUBLE_SHOWN_MS);
}

const TURN_EVERY: Duration = Duration::from_millis(200);
const ANSWER_WAIT_MS: u64 = 5_000;
const TROUBLE_SHOWN_MS: i64 = 120_000;
