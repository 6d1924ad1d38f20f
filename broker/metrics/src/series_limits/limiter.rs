//! The table of active series, and what each sender has used of its limits.
//!
//! A series is known by the hash of its sorted labels. A sender that encodes them in another way gets an *alias*.

use super::SeriesHash;
use super::settings::{SeriesLimit, SeriesLimits, weight};
use super::suspects::SeriesSample;
use crate::write_origin::{SeriesSender, WriteOrigin};
use foldhash::HashMap;
use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::ops::ControlFlow;
use std::time::Instant;
use strobe_store::{RemoteSeries, SeriesHandle, Store};
use strobe_wire::schema::Labels;

/// Admits or refuses series. Call [`Self::inherit`] once, before the first [`Self::admit`].
#[derive(Debug)]
pub(crate) struct SeriesLimiter {
    limits: SeriesLimits,
    active: HashMap<SeriesHash, TableEntry>,
    /// At most two for each series. Without its alias, a series is only slower to find.
    aliases: HashMap<SeriesHash, SeriesHash>,
    conflicts: u64,
    conflict_logged_minute: Option<u64>,
    /// Numbers stand for senders, to keep the table of series small.
    sender_ids: HashMap<SeriesSender, u32>,
    next_sender_id: u32,
    usage: UsageTable,
    started_at: Instant,
    /// Minutes since the start.
    minute: u64,
    refused_samples: [u64; SeriesLimit::ALL.len()],
}

/// What was refused of one write.
#[derive(Debug)]
pub(crate) struct SeriesRefusal {
    pub(crate) samples: u64,
    pub(crate) first: Labels,
    /// Names the limit, the metric and the label. It continues "samples …".
    pub(crate) explanation: String,
}

/// The limiter's numbers, for `/metrics`.
#[derive(Clone, Copy, Debug)]
pub struct SeriesCounts {
    pub limits: SeriesLimits,
    /// Writes to a series that two senders write in turns.
    pub conflicts: u64,
    /// How much of each limit is used, in the order of [`SeriesLimit::ALL`]; for keys, by the fullest.
    pub used: [u64; SeriesLimit::ALL.len()],
    pub refused_samples: [u64; SeriesLimit::ALL.len()],
}

/// A sender, prepared for [`SeriesLimiter::find`].
pub(crate) struct SeriesWriter<'a> {
    origin: &'a WriteOrigin,
    id: u32,
    /// Stands for its account and address: 1 to 127.
    mark: u8,
}

#[derive(Debug)]
struct TableEntry {
    series: ActiveSeries,
    /// `None` until its first sample since the start.
    handle: Option<SeriesHandle>,
}

#[derive(Clone, Copy, Debug)]
struct ActiveSeries {
    /// Who wrote it last.
    sender_id: u32,
    weight: u16,
    idle_minutes: u8,
    /// The mark of who wrote it last or 0, with [`HAS_CHANGED_WRITER`].
    writer: u8,
}

#[derive(Debug, Default)]
struct UsageTable {
    /// Of all senders but the rules.
    remote_write: SeriesUsage,
    senders: HashMap<u32, SenderState>,
}

#[derive(Debug, Default)]
struct SenderState {
    usage: SeriesUsage,
    admitted: SeriesSample,
    refused: SeriesSample,
}

/// Sums of weights.
#[derive(Debug, Default)]
struct SeriesUsage {
    active: u64,
    new_in_hour: u64,
    /// The terms of `new_in_hour` as (minute, sum), oldest first.
    new_by_minute: VecDeque<(u64, u64)>,
}

impl SeriesLimiter {
    pub(crate) fn new(limits: SeriesLimits, now: Instant) -> Self {
        Self {
            limits,
            aliases: HashMap::default(),
            conflicts: 0,
            conflict_logged_minute: None,
            active: HashMap::default(),
            sender_ids: HashMap::default(),
            next_sender_id: FIRST_ACCOUNT_ID,
            usage: UsageTable::default(),
            started_at: now,
            minute: 0,
            refused_samples: Default::default(),
        }
    }

    /// Takes up to `count_max` series as active that were so before a restart. The store does not know who sent
    /// them, so each counts for a key from its next sample on.
    pub(crate) fn inherit(&mut self, store: &Store, count_max: u64, now_ms: i64) {
        let mut add = |labels: &Labels| {
            let weight = weight(labels);
            let series =
                ActiveSeries { sender_id: ANONYMOUS_ID, weight, idle_minutes: 0, writer: 0 };
            if self
                .active
                .insert(SeriesHash::of(labels), TableEntry { series, handle: None })
                .is_none()
            {
                self.usage.charge(series);
            }
            let is_full = count_max <= self.active.len() as u64;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };

        let window_ms = i64::from(IDLE_MINUTES_MAX) * 60_000;
        if store.visit_active_series(window_ms, now_ms, &mut add).is_break() {
            log::warn!("the store has over {count_max} active series; the others count as new");
        }
    }

    /// Removes the new series for which a limit has no room. Their labels must be sorted.
    pub(crate) fn admit(
        &mut self,
        sender: &SeriesSender,
        series: &mut Vec<RemoteSeries>,
        now: Instant,
    ) -> Option<SeriesRefusal> {
        self.expire(now);
        let sender_id = self.sender_id(sender);

        let mut is_kept = vec![true; series.len()];
        let mut admitted = Vec::new();
        let mut refused = Vec::new();
        let mut first_limit = None;
        let mut samples = 0;
        for (one, is_kept) in series.iter().zip(&mut is_kept) {
            let hash = SeriesHash::of(&one.labels);
            if let Some(known) = self.active.get_mut(&hash) {
                self.usage.continue_series(&mut known.series, sender_id);
                continue;
            }

            let new =
                ActiveSeries { sender_id, weight: weight(&one.labels), idle_minutes: 0, writer: 0 };
            if let Some(limit) = self.exceeded_limit(new) {
                self.refused_samples[limit as usize] += one.samples.len() as u64;
                samples += one.samples.len() as u64;
                first_limit.get_or_insert(limit);
                refused.push(&one.labels);
                *is_kept = false;
            } else {
                self.active.insert(hash, TableEntry { series: new, handle: None });
                self.usage.charge_new(new, self.minute);
                admitted.push(&one.labels);
            }
        }

        let state = self.usage.senders.entry(sender_id).or_default();
        state.admitted.add(&admitted);
        state.refused.add(&refused);
        let limit = first_limit?;
        let first = (*refused.first()?).clone();
        let explanation = state.explain(limit, self.limits.value(limit));

        let mut is_kept = is_kept.into_iter();
        series.retain(|_| is_kept.next() == Some(true));
        Some(SeriesRefusal { samples, first, explanation })
    }

    pub(crate) fn counts(&mut self, now: Instant) -> SeriesCounts {
        self.expire(now);
        let fullest = |limit| {
            let accounts = self.sender_ids.values();
            accounts.map(|id| self.usage.used(limit, *id)).max().unwrap_or(0)
        };
        let used = SeriesLimit::ALL.map(|limit| match limit {
            SeriesLimit::KeyActive | SeriesLimit::KeyPerHour => fullest(limit),
            _ => self.usage.used(limit, RULES_ID),
        });
        SeriesCounts {
            limits: self.limits,
            used,
            conflicts: self.conflicts,
            refused_samples: self.refused_samples,
        }
    }

    /// Call this under the same lock as [`Self::find`].
    pub(crate) fn writer<'a>(&mut self, origin: &'a WriteOrigin, now: Instant) -> SeriesWriter<'a> {
        self.expire(now);
        let hash =
            foldhash::quality::FixedState::default().hash_one((&origin.sender, origin.address));
        SeriesWriter { origin, id: self.sender_id(&origin.sender), mark: 1 + (hash % 127) as u8 }
    }

    /// Loads entries into the CPU's cache. These misses overlap, which those of [`Self::find`] cannot: it updates an
    /// atomic count for each.
    pub(crate) fn prefetch(&self, hashes: impl Iterator<Item = SeriesHash>) {
        let handles: Vec<_> = hashes
            .filter_map(|hash| self.active.get(&self.resolve(hash))?.handle.as_ref())
            .collect();
        handles.into_iter().for_each(SeriesHandle::prefetch);
    }

    /// Returns the handle of an active series that the writer may write, and notes a sample of it.
    pub(crate) fn find(
        &mut self,
        hash: SeriesHash,
        writer: &SeriesWriter<'_>,
    ) -> Option<SeriesHandle> {
        let TableEntry { series, handle } = self.active.get_mut(&self.resolve(hash))?;
        let handle = handle
            .as_ref()
            .filter(|it| writer.origin.scope.allows_writing(|name| it.label(name)))?
            .clone();
        self.usage.continue_series(series, writer.id);

        // A sender may move or get a new key, but not twice in a minute.
        if series.writer & !HAS_CHANGED_WRITER != writer.mark {
            let is_conflict = series.writer & HAS_CHANGED_WRITER != 0;
            series.writer =
                if series.writer == 0 { writer.mark } else { writer.mark | HAS_CHANGED_WRITER };
            if is_conflict {
                self.report_conflict(&handle, writer.origin);
            }
        }
        Some(handle)
    }

    pub(crate) fn is_active(&self, labels: &Labels) -> bool {
        self.active.contains_key(&SeriesHash::of(labels))
    }

    /// Returns whether a series was active before the start, and has had no sample since.
    pub(crate) fn is_only_inherited(&self, labels: &Labels) -> bool {
        self.active.get(&SeriesHash::of(labels)).is_some_and(|entry| entry.handle.is_none())
    }

    /// Returns the handle of a series that [`Self::admit`] has just kept.
    pub(crate) fn handle(&mut self, store: &Store, labels: &Labels) -> SeriesHandle {
        let entry = self
            .active
            .get_mut(&SeriesHash::of(labels))
            .expect("it was admitted under the same lock");
        let new = || store.series_handle(labels.0.iter().map(|(name, value)| (&**name, &**value)));
        entry.handle.get_or_insert_with(new).clone()
    }

    /// Takes the hashes of series as they were sent, each with that of its sorted labels.
    pub(crate) fn add_aliases(&mut self, aliases: &[[SeriesHash; 2]]) {
        for &[sent, sorted] in aliases {
            if self.aliases.len() < 2 * self.active.len() && self.active.contains_key(&sorted) {
                self.aliases.insert(sent, sorted);
            }
        }
    }

    fn resolve(&self, hash: SeriesHash) -> SeriesHash {
        self.aliases.get(&hash).copied().unwrap_or(hash)
    }

    fn report_conflict(&mut self, series: &SeriesHandle, origin: &WriteOrigin) {
        self.conflicts += 1;
        if self.conflict_logged_minute.is_some_and(|then| self.minute < then + 60) {
            return;
        }
        self.conflict_logged_minute = Some(self.minute);
        let [metric, job, instance] =
            ["__name__", "job", "instance"].map(|name| series.label(name).unwrap_or_default());
        log::warn!(
            "two senders appear to write the same series of {metric:?} (job {job:?}, instance {instance:?}); one is \
         {}{}. Give each its own external labels, or set broker.ha_replica_label for an HA pair",
            origin.sender.name(),
            origin.address.map(|address| format!(" from {address}")).unwrap_or_default()
        );
    }

    fn exceeded_limit(&self, new: ActiveSeries) -> Option<SeriesLimit> {
        use SeriesLimit::{Active, KeyActive, KeyPerHour, PerHour, RuleActive};
        let limits: &[SeriesLimit] = match new.sender_id {
            RULES_ID => &[RuleActive],
            ANONYMOUS_ID => &[Active, PerHour],
            _ => &[Active, PerHour, KeyActive, KeyPerHour],
        };
        limits.iter().copied().find(|limit| {
            self.limits.value(*limit)
                < self.usage.used(*limit, new.sender_id) + u64::from(new.weight)
        })
    }

    fn sender_id(&mut self, sender: &SeriesSender) -> u32 {
        match sender {
            SeriesSender::Anonymous | SeriesSender::Scrapes => ANONYMOUS_ID,
            SeriesSender::Rules => RULES_ID,
            SeriesSender::Account(_) => {
                *self.sender_ids.entry(sender.clone()).or_insert_with(|| {
                    let id = self.next_sender_id;
                    self.next_sender_id = id.checked_add(1).unwrap_or(FIRST_ACCOUNT_ID);
                    id
                })
            }
        }
    }

    /// Once a minute, forgets idle series and senders.
    fn expire(&mut self, now: Instant) {
        let minute = now.saturating_duration_since(self.started_at).as_secs() / 60;
        if minute <= self.minute {
            return;
        }
        let passed = u8::try_from(minute - self.minute).unwrap_or(u8::MAX);
        self.minute = minute;

        self.active.retain(|_, TableEntry { series, .. }| {
            series.writer &= !HAS_CHANGED_WRITER;
            series.idle_minutes = series.idle_minutes.saturating_add(passed);
            let is_active = series.idle_minutes <= IDLE_MINUTES_MAX;
            if !is_active {
                self.usage.release(*series);
            }
            is_active
        });
        self.active.shrink_to(2 * self.active.len());
        self.aliases.retain(|_, sorted| self.active.contains_key(sorted));
        self.aliases.shrink_to(2 * self.aliases.len());

        self.usage.remote_write.expire(minute);
        self.usage.senders.retain(|_, sender| {
            sender.usage.expire(minute);
            0 < sender.usage.active || 0 < sender.usage.new_in_hour
        });
        self.sender_ids.retain(|_, id| self.usage.senders.contains_key(id));
    }
}

impl UsageTable {
    /// Notes a sample of an active series.
    fn continue_series(&mut self, known: &mut ActiveSeries, sender_id: u32) {
        known.idle_minutes = 0;

        // Series move with their sender to a new key, even beyond that key's limit.
        if known.sender_id != sender_id {
            self.release(*known);
            known.sender_id = sender_id;
            self.charge(*known);
        }
    }

    fn used(&self, limit: SeriesLimit, sender_id: u32) -> u64 {
        let own = || self.senders.get(&sender_id).map(|sender| &sender.usage);
        match limit {
            SeriesLimit::Active => self.remote_write.active,
            SeriesLimit::PerHour => self.remote_write.new_in_hour,
            SeriesLimit::KeyActive | SeriesLimit::RuleActive => own().map_or(0, |it| it.active),
            SeriesLimit::KeyPerHour => own().map_or(0, |it| it.new_in_hour),
        }
    }

    fn charge_new(&mut self, series: ActiveSeries, minute: u64) {
        self.charge(series);
        self.update(series.sender_id, |usage| usage.add_new(series.weight.into(), minute));
    }

    fn charge(&mut self, series: ActiveSeries) {
        self.update(series.sender_id, |usage| usage.active += u64::from(series.weight));
    }

    fn release(&mut self, series: ActiveSeries) {
        self.update(series.sender_id, |usage| usage.active -= u64::from(series.weight));
    }

    /// Changes every sum that this sender is a part of.
    fn update(&mut self, sender_id: u32, change: impl Fn(&mut SeriesUsage)) {
        change(&mut self.senders.entry(sender_id).or_default().usage);
        if sender_id != RULES_ID {
            change(&mut self.remote_write);
        }
    }
}

impl SenderState {
    /// Uses only this sender's series, since it may have no right to see those of others.
    fn explain(&self, limit: SeriesLimit, value: u64) -> String {
        let mut text = format!(
            "of new series over the limit of {value} {} ({})",
            limit.unit(),
            limit.setting()
        );

        let refused = self.refused.suspect(&self.admitted);
        if let Some(suspect) = &refused {
            text += &format!(", mostly from {suspect}");
        }

        // What is refused now may be innocent, if something else has used up the limit.
        let admitted = self.admitted.suspect(&self.refused);
        if let Some(suspect) = admitted.filter(|suspect| Some(suspect) != refused.as_ref()) {
            text += &format!(", after this sender's last admitted ones came from {suspect}");
        }
        text
    }
}

impl SeriesUsage {
    fn add_new(&mut self, weight: u64, minute: u64) {
        self.new_in_hour += weight;
        match self.new_by_minute.back_mut() {
            Some((last, sum)) if *last == minute => *sum += weight,
            _ => self.new_by_minute.push_back((minute, weight)),
        }
    }

    fn expire(&mut self, minute: u64) {
        self.new_by_minute.retain(|(then, _)| minute < then + 60);
        self.new_in_hour = self.new_by_minute.iter().map(|(_, sum)| sum).sum();
    }
}

/// The store drops a staged series when it was silent from one seal to the next, which takes up to this long.
const IDLE_MINUTES_MAX: u8 = 20;
/// Set for the rest of the minute.
const HAS_CHANGED_WRITER: u8 = 0x80;
const ANONYMOUS_ID: u32 = 0;
const RULES_ID: u32 = 1;
const FIRST_ACCOUNT_ID: u32 = 2;
