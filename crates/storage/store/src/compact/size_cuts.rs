//! Remembers what the size cap has removed before its time, so that operators and queries are told.
//!
//! `segments/size-cuts` has one line: when the cap last removed something, its bytes then, and for raw samples,
//! minutes and hours the first and last ms that are gone.

use super::cap_plan::STEPS_MS;
use crate::directory::SEGMENTS_DIR;
use crate::state::StoreState;
use crate::{Store, TimeRange};
use std::path::{Path, PathBuf};
use strobe_journal::disk;
use strobe_wire::sync::lock;
use strobe_wire::utc::rfc3339;

/// What the size cap has done to a store.
#[derive(Clone, Debug, Default)]
pub(crate) struct SizeCuts {
    at_ms: i64,
    bytes_max: u64,
    /// In the order of [`STEPS_MS`].
    removed: [Option<TimeRange>; 3],
    is_unsaved: bool,
    /// The metrics that took the most space, each with its percentage, and when those were estimated.
    largest: Option<(i64, Vec<(String, u64)>)>,
}

/// How a size limit has cut into a retention, for the operator.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct RetentionCut {
    /// What is gone, and after [`CUT_CAUSE`] what takes the space.
    pub text: String,
    /// The name of what takes the most.
    pub largest: String,
    /// Whether the limit is likely to remove more.
    pub is_ongoing: bool,
}

impl SizeCuts {
    pub(crate) fn load(store_dir: &Path) -> Self {
        // Most stores have no such file, and it only explains what the horizon enforces.
        let text = std::fs::read_to_string(path_in(store_dir)).unwrap_or_default();
        let mut numbers = text.split_whitespace().map_while(|word| word.parse::<i64>().ok());
        let at_ms = numbers.next().unwrap_or(0);
        let bytes_max = numbers.next().unwrap_or(0).cast_unsigned();
        let removed = STEPS_MS.map(|_| {
            Some(TimeRange::new(numbers.next()?, numbers.next()?)).filter(|it| !it.is_empty())
        });
        Self { at_ms, bytes_max, removed, ..Self::default() }
    }

    /// Notes that a level has lost `span`.
    pub(super) fn add(&mut self, step_ms: u32, span: TimeRange, now_ms: i64, bytes_max: u64) {
        let level = STEPS_MS.iter().position(|it| *it == step_ms).unwrap_or(0);
        let known = self.removed[level].unwrap_or(span);
        self.removed[level] = Some(known.widened(span.start_ms, span.end_ms));
        (self.at_ms, self.bytes_max, self.is_unsaved) = (now_ms, bytes_max, true);
    }

    fn line(&self) -> String {
        let spans = self.removed.map(|span| {
            let TimeRange { start_ms, end_ms } = span.unwrap_or(TimeRange::new(1, 0));
            format!(" {start_ms} {end_ms}")
        });
        format!("{} {}{}\n", self.at_ms, self.bytes_max.cast_signed(), spans.concat())
    }
}

/// Saves the cuts if they have changed, and keeps the names of the largest metrics up to date.
pub(super) fn refresh(shared: &StoreState, now_ms: i64) {
    let cuts = lock(&shared.size_cuts).clone();
    if cuts.is_unsaved {
        let path = path_in(&shared.config().dir);
        match disk::replace(&path, &path.with_extension("part"), cuts.line().as_bytes()) {
            Ok(()) => lock(&shared.size_cuts).is_unsaved = false,
            Err(why) => log::debug!("cannot write {} yet: {why}", path.display()),
        }
    }

    let is_fresh =
        |(at_ms, _): &(i64, _)| now_ms.abs_diff(*at_ms) < ESTIMATE_EVERY_MS || *at_ms >= cuts.at_ms;
    if cuts.removed.iter().any(Option::is_some) && !cuts.largest.as_ref().is_some_and(is_fresh) {
        let metrics = crate::read::space::metric_bytes(shared);
        let total_bytes = metrics.iter().map(|(_, bytes)| bytes).sum::<u64>().max(1);
        let shares = metrics.into_iter().map(|(name, bytes)| (name, bytes * 100 / total_bytes));
        lock(&shared.size_cuts).largest = Some((now_ms, shares.take(NAMED_MAX).collect()));
    }
}

impl Store {
    /// Returns what the size cap has removed within `range`, of what the retention would still keep.
    #[doc(hidden)]
    #[must_use]
    pub fn retention_cut(&self, range: TimeRange) -> Option<RetentionCut> {
        let cuts = lock(&self.shared.size_cuts);
        cuts.removed.iter().flatten().find(|it| range.overlaps(it.start_ms, it.end_ms))?;
        let config = self.shared.config();
        let now_ms = self.shared.expiry.trusted_ms().unwrap_or(cuts.at_ms);

        let mut losses = Vec::new();
        for ((step_ms, name), span) in STEPS_MS.into_iter().zip(LEVEL_NAMES).zip(cuts.removed) {
            let Some(span) = span else { continue };
            let promised_ms = now_ms.saturating_sub(config.retention_ms(step_ms));
            let start_ms = span.start_ms.max(promised_ms);
            if start_ms <= span.end_ms && range.overlaps(start_ms, span.end_ms) {
                losses.push(format!("{name} up to {}", rfc3339(span.end_ms)));
            }
        }
        if losses.is_empty() {
            return None;
        }

        let largest = cuts.largest.as_ref().map_or(&[][..], |(_, largest)| largest);
        let named =
            Vec::from_iter(largest.iter().map(|(name, share)| format!("{name} ({share} %)")));
        let cause = if named.is_empty() { "" } else { CUT_CAUSE };

        // One cut may leave room for days, and the operator must not get an all-clear meanwhile.
        let is_nearly_full = self.shared.counts().segment_bytes > config.bytes_max / 4 * 3;
        let is_recent = now_ms.abs_diff(cuts.at_ms) < RECENT_MS;
        Some(RetentionCut {
            text: format!("{CUT_NOTICE} {}{cause}{}", losses.join(" and "), named.join(", ")),
            largest: largest.first().map(|(name, _)| name.clone()).unwrap_or_default(),
            is_ongoing: config.bytes_max <= cuts.bytes_max && (is_nearly_full || is_recent),
        })
    }
}

fn path_in(store_dir: &Path) -> PathBuf {
    store_dir.join(SEGMENTS_DIR).join("size-cuts")
}

/// Begins the text of a cut. Brokers recognise each other's by it.
pub(crate) const CUT_NOTICE: &str = "broker.size_max has cut into the retention, and removed";
/// Comes before the names in the text of a cut.
#[doc(hidden)]
pub const CUT_CAUSE: &str = "; the most space goes to ";
const LEVEL_NAMES: [&str; 3] = ["raw samples", "1-minute rollups", "1-hour rollups"];
const NAMED_MAX: usize = 3;
const ESTIMATE_EVERY_MS: u64 = 600_000;
const RECENT_MS: u64 = 86_400_000;
