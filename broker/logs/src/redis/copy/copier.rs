//! Brings this store's copy up to date, and releases the replies that wait for it.
//!
//! ```text
//! nothing known ──read all copies' positions──▶ incomplete ──scan the store──▶ complete: follow the tail
//!       ▲                                           ▲── the tail was overrun, or the classes changed ──┤
//!       └── Redis has lost or changed something ───────────────────────────────────────────────────────┘
//! ```

use super::budget::CopyBudget;
use super::index::{CopyIndex, PagePart};
use super::page::{self, RunCollector, RunOrigin};
use super::registry;
use super::session::CopySession;
use super::upkeep::TendedCopy;
use crate::follower::LogFollower;
use crate::redis::classes::StreamClasses;
use crate::redis::counts::LogRedisFigure;
use crate::redis::error::LogRedisError;
use crate::redis::positions::SourcePositions;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::{ArrivalCursor, LineFilter, LogStoreError, ScanRequest, ScannedEntry};
use strobe_store::redis::RedisFailure;
use strobe_wire::logs::LogRun;

/// The only writer of new pages.
#[derive(Debug)]
pub(crate) struct RedisCopier {
    session: CopySession,
    known: Option<KnownCopy>,
    /// The commits before it need nothing more from the tail.
    cursor: ArrivalCursor,
    /// Whether this store has been given what its own copy has beyond it. That is needed once in a run.
    has_recovered: bool,
    upkeep_ms: i64,
}

/// What Redis has, as long as the copy's mark is the one that was left there.
#[derive(Debug)]
struct KnownCopy {
    own: TendedCopy,
    open: Option<OpenPage>,
    /// The positions in the copies of all stores. Read when they are first needed.
    copied: Option<SourcePositions>,
    /// The classes for which nothing before the cursor is missing.
    complete_for: Option<StreamClasses>,
    budget: CopyBudget,
    loaded_ms: i64,
}

#[derive(Debug)]
struct OpenPage {
    number: i64,
    parts: usize,
    runs: Vec<LogRun>,
    bytes: usize,
}

/// Writes the entries that it is shown as parts.
struct PartWriter<'a> {
    session: &'a mut CopySession,
    known: &'a mut KnownCopy,
    classes: &'a StreamClasses,
    origin: LineOrigin,
    collected: RunCollector,
    outcome: Result<(), LogRedisError>,
    now_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LineOrigin {
    /// They have just arrived, and are kept for the whole retention.
    Tail,
    /// They are kept for what is left of it.
    Scan,
}

impl RedisCopier {
    pub(in crate::redis) fn new(session: CopySession) -> Self {
        let cursor = ArrivalCursor::default();
        Self { session, known: None, cursor, has_recovered: false, upkeep_ms: 0 }
    }

    /// Returns whether a failure matters: lines are to be copied, or pages to be looked after.
    pub(in crate::redis) fn is_needed(&self) -> bool {
        let service = &self.session.service;
        service.counts.value(LogRedisFigure::CopyBytes) > 0
            || (service.classes().is_any_copied() && self.session.store.stats().entries > 0)
    }

    /// Copies what Redis lacks, and releases the replies that were waiting before.
    pub(in crate::redis) fn copy(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        let service = Arc::clone(&self.session.service);
        let ticket = service.gate.ticket();
        let classes = service.classes();
        if !classes.is_any_copied() {
            self.cursor = self.session.store.snapshot().cursor();
            self.known.iter_mut().for_each(|known| known.complete_for = None);
        } else if ticket.is_some() || self.is_needed() {
            service.counts.copy_lag.start(now_ms);
            let mut copied = self.try_copy(&classes, ticket.is_some(), now_ms);
            if matches!(copied, Err(LogRedisError::Changed)) {
                self.known = None;
                copied = self.try_copy(&classes, ticket.is_some(), now_ms);
            }
            self.on_outcome(copied).inspect_err(|why| service.gate.set_trouble(why.to_string()))?;
        }

        service.counts.copy_lag.clear();
        service.gate.release(ticket);
        Ok(())
    }

    /// Looks after the pages, and returns whether there is more to do at once. Returns `None` if it is not due.
    pub(in crate::redis) fn tend(&mut self, now_ms: i64) -> Option<Result<bool, LogRedisError>> {
        if now_ms.abs_diff(self.upkeep_ms) < UPKEEP_EVERY_MS {
            return None;
        }
        let outcome = self.try_tend(now_ms);
        self.upkeep_ms = if matches!(outcome, Ok(true)) { 0 } else { now_ms };
        Some(self.on_outcome(outcome))
    }

    fn try_copy(
        &mut self,
        classes: &StreamClasses,
        is_awaited: bool,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        self.load(now_ms)?;
        let Self { session, known: Some(known), cursor, .. } = self else { return Ok(()) };
        if known.copied.is_none() {
            known.copied = Some(read_all_positions(session, &known.own.index)?);
        }
        let store = session.store.clone();

        known.complete_for.take_if(|before| before != classes);
        let mut writer = PartWriter::new(session, known, classes, LineOrigin::Tail, now_ms);
        let mut follower = LogFollower::after(*cursor);
        let missed = follower.read(&store, &mut |it| writer.visit(it));
        writer.finish()?;
        *cursor = follower.cursor;

        if missed > 0 || known.complete_for.is_none() {
            known.complete_for = None;
            known.refill(session, classes, now_ms)?;
            known.complete_for = Some(classes.clone());
        }

        // A repeated batch causes no write, which would have shown that Redis still has it.
        if is_awaited { known.own.index.check(session) } else { Ok(()) }
    }

    fn try_tend(&mut self, now_ms: i64) -> Result<bool, LogRedisError> {
        self.load(now_ms)?;
        let Self { session, known: Some(known), .. } = self else { return Ok(false) };
        known.budget.expire();
        if known.own.index.pages.is_empty() {
            self.has_recovered = true;
            return Ok(false);
        }
        known.own.index.check(session)?;

        // Sealing the open page after its purge would bring the deleted lines back.
        let is_due = |open: &OpenPage| {
            now_ms.abs_diff(open.number) >= PAGE_AGE_MS || known.own.is_to_purge(open.number)
        };
        if known.open.as_ref().is_some_and(is_due) {
            known.seal(session, now_ms)?;
        }
        let has_more = known.own.step(session, i64::MIN, now_ms)?;
        self.has_recovered |= known.own.pages_to_recover() == 0;
        Ok(has_more)
    }

    fn load(&mut self, now_ms: i64) -> Result<(), LogRedisError> {
        // Reading again forgets the positions of pages that have expired.
        let is_wanted = self.session.service.wants_reload.swap(false, Relaxed);
        if let Some(known) = &mut self.known {
            if is_wanted || now_ms.abs_diff(known.loaded_ms) >= RELOAD_EVERY_MS {
                known.copied = None;
                known.complete_for = None;
                known.loaded_ms = now_ms;
            }
            return Ok(());
        }

        let store_id = self.session.store_id;
        let mut own = TendedCopy::load(&mut self.session, store_id)?;
        if !self.has_recovered {
            own.plan_recovery(&mut self.session)?;
            lock(&self.session.service.unrecovered).own_ns = own.unrecovered_through_ns();
        }
        let budget = CopyBudget::default();
        let loaded_ms = now_ms;
        self.known = Some(KnownCopy {
            own,
            open: None,
            copied: None,
            complete_for: None,
            budget,
            loaded_ms,
        });
        Ok(())
    }

    fn on_outcome<T>(&mut self, outcome: Result<T, LogRedisError>) -> Result<T, LogRedisError> {
        if let Some(known) = &self.known {
            self.session.service.counts.set(LogRedisFigure::CopyBytes, known.own.index.bytes());
            lock(&self.session.service.unrecovered).own_ns = known.own.unrecovered_through_ns();
        }
        if matches!(outcome, Err(LogRedisError::Changed)) {
            self.known = None;
        }
        outcome
    }
}

impl KnownCopy {
    /// Copies the lines within the retention that no copy has.
    fn refill(
        &mut self,
        session: &mut CopySession,
        classes: &StreamClasses,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        let snapshot = session.store.snapshot();
        let trusted_ms = session.store.expiry_limit().clamp_ms(now_ms);
        let start_ns = trusted_ms.saturating_sub(session.retention_ms).saturating_mul(1_000_000);
        let filter = LineFilter::default();
        let stopping = session.stopping.clone();

        for matchers in classes.selectors() {
            let excluded = self.copied.as_ref().map(SourcePositions::to_coverage);
            let request = ScanRequest {
                matchers: &matchers,
                time_ns: start_ns..i64::MAX,
                excluded: excluded.as_deref().unwrap_or_default(),
                is_cancelled: &|| stopping.is_set(),
                ..ScanRequest::all(&filter)
            };
            let mut writer = PartWriter::new(session, self, classes, LineOrigin::Scan, now_ms);
            let summary = snapshot.scan(&request, &mut |found| writer.visit(found))?;
            writer.finish()?;
            for why in summary.warnings {
                log::warn!("not all logs can be copied to Redis: {why}");
            }
        }
        Ok(())
    }

    fn append(
        &mut self,
        session: &mut CopySession,
        collected: RunCollector,
        kept_from_ms: i64,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        let is_full = |open: &OpenPage| open.bytes >= PAGE_BYTES || open.parts >= PAGE_PARTS_MAX;
        if self.open.as_ref().is_some_and(is_full) {
            self.seal(session, now_ms)?;
        }
        let index = &mut self.own.index;
        self.budget.check(session, || index.bytes())?;

        let open = match &mut self.open {
            Some(open) if index.pages.contains_key(&open.number) => open,
            none => {
                // Nobody could recover a copy that is not listed, or whose data key is missing.
                registry::beat(session, index.bytes().max(1), now_ms)?;
                session.client.exchange_keys()?;
                let after_last = index.pages.last_key_value().map_or(0, |(last, _)| last + 1);
                let number = now_ms.max(after_last);
                none.insert(OpenPage { number, parts: 0, runs: Vec::new(), bytes: 0 })
            }
        };

        let RunCollector { batch, bytes } = collected;
        let part = PagePart { page: open.number, number: open.parts, batch: &batch, kept_from_ms };
        let added_bytes = index.append(session, &part, now_ms)?;
        self.budget.spend(added_bytes);
        let counts = &session.service.counts;
        counts.add(LogRedisFigure::CopyBytes, added_bytes);
        counts.add(LogRedisFigure::CopiedLines, page::line_count(&batch.runs));

        if let Some(copied) = &mut self.copied {
            batch.runs.iter().for_each(|run| copied.add(run));
        }
        open.parts += 1;
        open.bytes += bytes;
        open.runs.extend(batch.runs);
        Ok(())
    }

    fn seal(&mut self, session: &mut CopySession, now_ms: i64) -> Result<(), LogRedisError> {
        // If this fails, the page keeps its parts, which can be read as well.
        let Some(open) = self.open.take() else { return Ok(()) };
        self.own.index.seal(session, open.number, &page::merge(&open.runs, |_, _| true), now_ms)
    }
}

impl<'a> PartWriter<'a> {
    fn new(
        session: &'a mut CopySession,
        known: &'a mut KnownCopy,
        classes: &'a StreamClasses,
        origin: LineOrigin,
        now_ms: i64,
    ) -> Self {
        let collected = RunCollector::default();
        Self { session, known, classes, origin, collected, outcome: Ok(()), now_ms }
    }

    fn visit(&mut self, found: &ScannedEntry<'_>) -> ControlFlow<()> {
        let labels = &found.stream.labels;
        let is_wanted = self.outcome.is_ok()
            && self.classes.is_copied(labels)
            && !self.known.copied.as_ref().is_some_and(|copied| copied.has_entry(found))
            && !(self.origin == LineOrigin::Tail && self.session.service.is_inherited(found));
        if is_wanted {
            let origin = RunOrigin { labels, source: found.source, unit: found.unit };
            self.collected.push(origin, &found.placed);
        }

        if self.collected.bytes >= PART_BYTES {
            self.outcome = self.write_part();
        }
        if self.outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn finish(mut self) -> Result<(), LogRedisError> {
        std::mem::replace(&mut self.outcome, Ok(()))?;
        if self.collected.batch.runs.is_empty() { Ok(()) } else { self.write_part() }
    }

    fn write_part(&mut self) -> Result<(), LogRedisError> {
        let collected = std::mem::take(&mut self.collected);
        if self.session.stopping.is_set() {
            return Err(LogStoreError::Cancelled.into());
        }

        let entries = || collected.batch.runs.iter().flat_map(|run| run.entries.iter());
        let kept_from_ms = match self.origin {
            // With a clock that was set back, the page would expire as soon as that is corrected.
            LineOrigin::Tail => {
                self.now_ms.max(self.session.store.expiry_limit().trusted_ms().unwrap_or(0))
            }
            LineOrigin::Scan => entries().map(|it| it.time_ns / 1_000_000 + 1).max().unwrap_or(0),
        };
        self.known.append(self.session, collected, kept_from_ms, self.now_ms)
    }
}

/// Returns what the copies of all stores have. A drain or a recovery leaves lines in another store's.
fn read_all_positions(
    session: &mut CopySession,
    own: &CopyIndex,
) -> Result<SourcePositions, LogRedisError> {
    session.client.exchange_keys()?;
    let mut copied = SourcePositions::default();
    own.read_positions(session, &mut |_, page| page.runs.iter().for_each(|run| copied.add(run)))?;

    for store in registry::read_others(session)?.into_keys() {
        let read = CopyIndex::load(session, store)?.read_positions(session, &mut |_, page| {
            page.runs.iter().for_each(|run| copied.add(run));
        });

        // A copy that this broker cannot decrypt is of no use to it, and must not stop its own.
        match read {
            Err(LogRedisError::Call(error)) if error.failure == RedisFailure::Refused => {}
            read => read?,
        }
    }
    Ok(copied)
}

const PART_BYTES: usize = 256 << 10;
const PAGE_BYTES: usize = 1 << 20;
const PAGE_PARTS_MAX: usize = 1024;
const PAGE_AGE_MS: u64 = 600_000;
const UPKEEP_EVERY_MS: u64 = 900;
const RELOAD_EVERY_MS: u64 = 86_400_000;
