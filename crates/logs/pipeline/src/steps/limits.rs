//! The bounds of a pipeline's definition, and of what a runner keeps.

pub(super) const PIPELINES_MAX: usize = 128;
/// In one pipeline.
pub(super) const STEPS_MAX: usize = 64;
/// Of a list or a table in one step.
pub(super) const ITEMS_MAX: usize = 64;
/// Of a pattern, a condition or a template, as it was written.
pub(super) const SOURCE_BYTES_MAX: usize = 8 << 10;
pub(super) const CONDITION_DEPTH_MAX: usize = 16;
pub(super) const REPLACEMENT_BYTES_MAX: usize = 64;

/// In one set. Each may take [`REGEX_BYTES_MAX`], and its cache twice as much again.
pub(super) const REGEXES_MAX: usize = 256;
/// Of a compiled expression. Matching takes time in proportion to this size at worst.
pub(super) const REGEX_BYTES_MAX: usize = 256 << 10;
pub(super) const REGEX_GROUPS_MAX: usize = 128;
/// Of a grok pattern after its names were expanded.
pub(super) const GROK_BYTES_MAX: usize = 64 << 10;
pub(super) const GROK_DEPTH_MAX: usize = 16;

/// Of one line.
pub(super) const FIELDS_MAX: usize = 256;
pub(super) const FIELD_NAME_BYTES_MAX: usize = 128;
/// Objects below this depth are one field, whose value is their JSON.
pub(super) const JSON_DEPTH_MAX: usize = 8;

/// Of one counter or histogram, unless its step sets `series_max`.
pub(super) const LABEL_SETS_DEFAULT: usize = 500;
/// Of all counters and histograms of a set. Each bucket is a series.
pub(super) const SERIES_MAX: usize = 200_000;
pub(super) const SERIES_LABELS_MAX: usize = 8;
pub(super) const SERIES_VALUE_BYTES_MAX: usize = 256;

/// Of all rate limits of a runner. A window takes about 250 bytes.
pub(super) const WINDOWS_MAX: usize = 20_000;
/// The sources whose last dropped positions or unfinished line a runner remembers.
pub(super) const SOURCES_MAX: usize = 16_384;
/// How much of an unfinished line is kept, so that a secret that continues in its rest is recognised.
pub(super) const UNFINISHED_BYTES_MAX: usize = 1 << 10;
/// A run ends at this size, so with its last entry it stays below 1 MiB.
pub(super) const RUN_BYTES_TARGET: usize = 512 << 10;
