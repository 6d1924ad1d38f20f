//! Remembers which series each line of a target's last response was, and so which series have gone stale.
//!
//! Most responses have the same series in the same order as the last. Such a line costs a hash and a number: its
//! labels are neither parsed nor relabeled. Only a response that differs builds hash tables.

use crate::config::ScrapeJob;
use crate::exposition::{ExpositionReader, ResponseError};
use crate::label_limits::excess;
use crate::target::ScrapeTarget;
use foldhash::{HashMap, HashSet};
use std::hash::Hash;
use strobe_formats::native_histogram::{HistogramPart, PART_LABEL};
use strobe_formats::prometheus_text::BoundLabel;
use strobe_wire::schema::Labels;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// For one set of target labels. `K` identifies a stored series.
#[derive(Debug)]
pub struct SeriesCache<K> {
    key_of: fn(&Labels) -> K,
    lines: Vec<CachedLine<K>>,
    /// Whether the series of `lines` have had their stale markers.
    is_stale: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct CachedLine<K> {
    /// Of the series' text, seeded by the job's settings, so that a reload which changes those matches nothing.
    hash: u64,
    len: u32,
    fate: LineFate<K>,
    role: LineRole,
    can_go_stale: bool,
    /// Whether another line is the same series.
    is_shared: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LineFate<K> {
    Stored(K),
    Dropped,
    Oversized,
}

/// A native histogram has several lines, of which that of its count stands for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LineRole {
    Sample,
    HistogramSum,
    /// It has no sample while it is empty, and so no stale marker.
    HistogramBucket,
}

#[derive(Debug)]
pub struct ScrapedSample<'b, K> {
    pub key: K,
    /// For [`ScrapeJob::series_labels`].
    pub text: &'b [u8],
    pub bound: BoundLabel,
    /// The target's own timestamp.
    pub at_ms: Option<i64>,
    pub value: f64,
}

/// What is to be stored of a response.
#[derive(Debug)]
pub struct ScrapeContent<'b, K> {
    pub samples: Vec<ScrapedSample<'b, K>>,
    pub stale: Vec<K>,
    /// The lines that repeat an earlier one's series and time.
    pub duplicates: Vec<&'b [u8]>,
    /// The lines whose labels the store cannot hold.
    pub oversized: Vec<&'b [u8]>,
    pub metadata_digest: u64,
}

/// The values of the `scrape_*` series. After an error, they say how far the response was read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ScrapeCounts {
    pub scraped: usize,
    pub after_relabeling: usize,
    pub new_series: usize,
}

impl<K: Copy + Eq + Hash> SeriesCache<K> {
    pub fn new(key_of: fn(&Labels) -> K) -> Self {
        Self { key_of, lines: Vec::new(), is_stale: true }
    }

    /// After an error nothing has changed, and the caller goes on with [`Self::mark_stale`].
    pub fn read<'b>(
        &mut self,
        job: &ScrapeJob,
        target: &ScrapeTarget,
        mut reader: ExpositionReader<'b>,
        counts: &mut ScrapeCounts,
    ) -> Result<ScrapeContent<'b, K>, ResponseError> {
        let samples_max = job.limits.samples.unwrap_or(usize::MAX);
        let mut content = ScrapeContent::with_capacity(self.lines.len());
        let mut lines = Vec::with_capacity(self.lines.len());
        let mut positions: Option<HashMap<u64, usize>> = None;
        let mut next = 0;

        while reader.find_sample()? {
            let bound = reader.bound.unwrap_or_default();
            let hash_of = |text: &[u8]| xxh3_64_with_seed(text, job.series_digest ^ bound as u64);
            let expected = self.lines.get(next);
            let (sample, hash) = match expected.and_then(|line| {
                Some((
                    reader.read_expected(line.len as usize, |text| hash_of(text) == line.hash)?,
                    line.hash,
                ))
            }) {
                Some(found) => found,
                None => reader
                    .read()
                    .map(|sample| (hash_of(sample.series), sample))
                    .map(|(hash, sample)| (sample, hash))?,
            };
            if lines.len() >= SAMPLES_MAX {
                return Err(ResponseError::TooLarge(SAMPLES_MAX));
            }

            let position = expected.filter(|line| line.hash == hash).map(|_| next).or_else(|| {
                positions
                    .get_or_insert_with(|| {
                        self.lines.iter().map(|line| line.hash).zip(0..).collect()
                    })
                    .get(&hash)
                    .copied()
            });
            next = position.map_or(next, |at| at + 1);
            let new_line = || {
                self.new_line(job, target, sample.series, bound)
                    .map(|line| CachedLine { hash, ..line })
                    .inspect_err(|_| counts.scraped += 1)
            };

            // The limit on labels may have risen since a line was refused.
            let known = position.map(|at| self.lines[at]);
            let known = known.filter(|line| line.fate != LineFate::Oversized);
            let mut line = known.map_or_else(new_line, Ok)?;
            let weight = usize::from(line.role == LineRole::Sample);
            counts.scraped += weight;
            let at_ms = sample.at_ms.filter(|_| job.honors_timestamps);
            line.can_go_stale = (at_ms.is_none() || job.tracks_timestamps)
                && line.role != LineRole::HistogramBucket;
            lines.push(line);

            match line.fate {
                LineFate::Stored(key) => content.samples.push(ScrapedSample {
                    key,
                    text: sample.series,
                    bound,
                    at_ms,
                    value: sample.value,
                }),
                LineFate::Oversized => content.oversized.push(sample.series),
                LineFate::Dropped => continue,
            }
            counts.after_relabeling += weight;
            counts.new_series +=
                weight * usize::from(position.is_none() && counts.after_relabeling <= samples_max);
        }
        if counts.after_relabeling > samples_max {
            return Err(ResponseError::SampleLimit);
        }

        self.replace_lines(lines, &mut content);
        content.metadata_digest = reader.comment_digest;
        Ok(content)
    }

    /// Returns the series that need a stale marker after a failed scrape, or once the target is gone.
    pub fn mark_stale(&mut self) -> Vec<K> {
        let stale = self.stale_except(HashSet::default());
        self.is_stale = true;
        stale
    }

    /// The caller fills in the hash.
    fn new_line(
        &self,
        job: &ScrapeJob,
        target: &ScrapeTarget,
        text: &[u8],
        bound: BoundLabel,
    ) -> Result<CachedLine<K>, ResponseError> {
        // The label is last, where the translation of protobuf has put it.
        let part =
            str::from_utf8(text).ok().and_then(|it| it.strip_suffix("\"}")?.rsplit_once("=\""));
        let role = match part
            .filter(|(before, _)| before.ends_with(PART_LABEL))
            .and_then(|(_, it)| HistogramPart::parse(it))
        {
            None | Some(HistogramPart::Count(_)) => LineRole::Sample,
            Some(HistogramPart::Sum(_)) => LineRole::HistogramSum,
            Some(HistogramPart::Bucket(_)) => LineRole::HistogramBucket,
        };
        let fate = match job.series_labels(target, text, bound)? {
            Some(labels) if excess(&labels).is_none() => LineFate::Stored((self.key_of)(&labels)),
            Some(_) => LineFate::Oversized,
            None => LineFate::Dropped,
        };
        let len = u32::try_from(text.len()).expect("the reader limits a line");
        Ok(CachedLine { hash: 0, len, fate, role, can_go_stale: true, is_shared: false })
    }

    /// Adds the series that have disappeared to `content`, and removes its duplicates.
    fn replace_lines(&mut self, lines: Vec<CachedLine<K>>, content: &mut ScrapeContent<'_, K>) {
        if lines != self.lines {
            content.stale = self.take_other_lines(lines);
        }
        if self.lines.iter().any(|line| line.is_shared) {
            content.remove_duplicates();
        }
        self.is_stale = false;
    }

    /// Returns the series that have disappeared.
    fn take_other_lines(&mut self, mut lines: Vec<CachedLine<K>>) -> Vec<K> {
        let mut present = HashSet::default();
        for line in &mut lines {
            line.is_shared = matches!(line.fate, LineFate::Stored(key) if !present.insert(key));
        }
        let stale = self.stale_except(present);
        lines.shrink_to_fit();
        self.lines = lines;
        stale
    }

    fn stale_except(&self, mut seen: HashSet<K>) -> Vec<K> {
        let key = |line: &CachedLine<K>| match line.fate {
            LineFate::Stored(key) if line.can_go_stale && seen.insert(key) => Some(key),
            _ => None,
        };
        if self.is_stale { Vec::new() } else { self.lines.iter().filter_map(key).collect() }
    }
}

impl<K: Copy + Eq + Hash> ScrapeContent<'_, K> {
    #[must_use]
    pub fn with_capacity(samples: usize) -> Self {
        Self {
            samples: Vec::with_capacity(samples),
            stale: Vec::new(),
            duplicates: Vec::new(),
            oversized: Vec::new(),
            metadata_digest: 0,
        }
    }

    /// As in Prometheus, the first sample wins.
    fn remove_duplicates(&mut self) {
        let mut seen = HashSet::default();
        self.duplicates.extend(
            self.samples.extract_if(.., |it| !seen.insert((it.key, it.at_ms))).map(|it| it.text),
        );
    }
}

const SAMPLES_MAX: usize = 2_000_000;
