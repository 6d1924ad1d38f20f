//! Reads a response line by line, in the text format or in OpenMetrics.
#![deny(clippy::indexing_slicing)]

use crate::config::ScrapeJob;
use std::collections::BTreeMap;
use strobe_formats::prometheus_proto::{self, ProtoScrapeError};
use strobe_formats::prometheus_text::{BoundLabel, TextSample, exposition_lines};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The unread part of a response.
#[derive(Clone, Debug)]
pub struct ExpositionReader<'b> {
    rest: &'b [u8],
    is_open_metrics: bool,
    /// Of the comments so far. While it stays the same, so does the metadata.
    pub(crate) comment_digest: u64,
    /// Of the present metric. `None` if the job stores labels as they are written.
    pub(crate) bound: Option<BoundLabel>,
}

pub(crate) struct ExposedSample<'b> {
    pub(crate) series: &'b [u8],
    pub(crate) value: f64,
    pub(crate) at_ms: Option<i64>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetricMetadata {
    pub metric: String,
    pub kind: String,
    pub help: String,
    pub unit: String,
}

/// Why nothing of a response is stored.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum ResponseError {
    #[error("{why}: {excerpt:?}")]
    Line { why: &'static str, excerpt: String },
    #[error("the response does not end with # EOF")]
    End,
    #[error("sample limit exceeded")]
    SampleLimit,
    #[error("the response has more than {0} samples")]
    TooLarge(usize),
}

impl<'b> ExpositionReader<'b> {
    #[must_use]
    pub fn new(job: &ScrapeJob, content_type: &str, body: &'b [u8]) -> Self {
        let is_open_metrics = match content_type
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
            .as_str()
        {
            "application/openmetrics-text" => true,
            "text/plain" | PROTOBUF => false,
            _ => job.falls_back_to_open_metrics,
        };
        Self {
            rest: body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body),
            is_open_metrics,
            comment_digest: is_open_metrics.into(),
            bound: job.dialect.is_third().then_some(BoundLabel::None),
        }
    }

    /// Returns what `# TYPE`, `# HELP` and `# UNIT` say, for as many metrics as fit into 1 MiB.
    #[must_use]
    pub fn metadata(&self) -> Vec<MetricMetadata> {
        let comments = self
            .rest
            .split(|byte| *byte == b'\n')
            .filter_map(|line| line.trim_ascii().strip_prefix(b"#"));
        let mut all = BTreeMap::new();
        let mut bytes = 0;
        for comment in comments.flat_map(str::from_utf8) {
            let Some((keyword @ ("TYPE" | "HELP" | "UNIT"), rest)) =
                comment.trim_start().split_once([' ', '\t'])
            else {
                continue;
            };
            bytes += comment.len() + size_of::<MetricMetadata>() / 2;
            if bytes > METADATA_BYTES_MAX {
                break;
            }

            let rest = rest.trim_start();
            let quoted = rest.strip_prefix('"').and_then(|inside| inside.split_once("\" "));
            let (metric, text) =
                quoted.or_else(|| rest.split_once([' ', '\t'])).unwrap_or((rest, ""));
            let entry = all.entry(metric).or_insert_with(|| MetricMetadata {
                metric: metric.to_owned(),
                kind: "unknown".to_owned(),
                help: String::new(),
                unit: String::new(),
            });
            match keyword {
                "TYPE" => entry.kind = text.trim().replace("untyped", "unknown"),
                "HELP" => entry.help = self.unescape(text),
                _ => entry.unit = text.to_owned(),
            }
        }
        all.into_values().collect()
    }

    /// Skips comments and blank lines. Returns whether a sample follows.
    pub(crate) fn find_sample(&mut self) -> Result<bool, ResponseError> {
        loop {
            self.rest = self.rest.trim_ascii_start();
            match self.rest.first() {
                None if self.is_open_metrics => return Err(ResponseError::End),
                None => return Ok(false),
                Some(b'#') => {}
                Some(_) => return Ok(true),
            }
            let (line, rest) = split_line(self.rest);
            if self.is_open_metrics && line.trim_ascii_end() == b"# EOF" {
                return rest.trim_ascii().is_empty().then_some(false).ok_or(ResponseError::End);
            }
            self.comment_digest = xxh3_64_with_seed(line, self.comment_digest);
            self.bound = self.bound.map(|bound| bound.after(line));
            self.rest = rest;
        }
    }

    /// Reads the next sample if it is only a known series of `len` bytes and a value. Its labels are not scanned.
    pub(crate) fn read_expected(
        &mut self,
        len: usize,
        is_known: impl FnOnce(&[u8]) -> bool,
    ) -> Option<ExposedSample<'b>> {
        // The line bounds what a wrong guess costs.
        let (line, rest) = split_line(self.rest);
        let (series, value) = line.split_at_checked(len)?;
        let value = str::from_utf8(value.strip_prefix(b" ")?).ok()?.parse().ok()?;
        is_known(series).then(|| {
            self.rest = rest;
            ExposedSample { series, value, at_ms: None }
        })
    }

    pub(crate) fn read(&mut self) -> Result<ExposedSample<'b>, ResponseError> {
        let line = exposition_lines(self.rest).next().unwrap_or_default();
        self.rest = self.rest.get(line.len()..).unwrap_or_default();
        let invalid = |why: &'static str| ResponseError::at(line, why);
        if line.len() > LINE_BYTES_MAX {
            return Err(invalid("a line is longer than 1 MiB"));
        }

        let sample = TextSample::parse(line).map_err(invalid)?;
        let at_ms = match sample.timestamp() {
            "" => None,
            text => Some(self.parse_time(text).ok_or_else(|| invalid("invalid timestamp"))?),
        };
        Ok(ExposedSample { series: sample.series.as_bytes(), value: sample.value, at_ms })
    }

    #[expect(
        clippy::cast_possible_truncation,
        reason = "Prometheus truncates too; the cast saturates"
    )]
    fn parse_time(&self, text: &str) -> Option<i64> {
        match self.is_open_metrics {
            true => text
                .parse::<f64>()
                .ok()
                .filter(|seconds| seconds.is_finite())
                .map(|seconds| (seconds * 1000.0) as i64),
            false => text.parse().ok(),
        }
    }

    fn unescape(&self, help: &str) -> String {
        let quote = if self.is_open_metrics { "\"" } else { "\\\"" };
        help.split("\\\\")
            .map(|part| part.replace("\\n", "\n").replace("\\\"", quote))
            .collect::<Vec<_>>()
            .join("\\")
    }
}

impl ScrapeJob {
    /// Returns the text that an [`ExpositionReader`] takes in place of a response in protobuf, or `None` for any other.
    pub fn protobuf_as_text(
        &self,
        content_type: &str,
        body: &[u8],
    ) -> Option<Result<String, ProtoScrapeError>> {
        let bytes_max =
            body.len().saturating_mul(PROTOBUF_EXPANSION_MAX).clamp(LINE_BYTES_MAX, TEXT_BYTES_MAX);
        let is_protobuf = self.dialect.is_third()
            && content_type
                .get(..PROTOBUF.len())
                .is_some_and(|it| it.eq_ignore_ascii_case(PROTOBUF));
        is_protobuf.then(|| prometheus_proto::to_text(body, self.histogram_forms, bytes_max))
    }
}

impl ResponseError {
    pub(crate) fn at(text: &[u8], why: &'static str) -> Self {
        Self::Line { why, excerpt: excerpt(text) }
    }
}

/// Returns the start of a line, for a message.
#[must_use]
pub fn excerpt(text: &[u8]) -> String {
    String::from_utf8_lossy(text.get(..100).unwrap_or(text)).into_owned()
}

fn split_line(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(memchr::memchr(b'\n', text).unwrap_or(text.len()))
}

const PROTOBUF: &str = "application/vnd.google.protobuf";
/// A native bucket takes one byte, and its line has all labels.
const PROTOBUF_EXPANSION_MAX: usize = 512;
const TEXT_BYTES_MAX: usize = 256 << 20;
const LINE_BYTES_MAX: usize = 1 << 20;
const METADATA_BYTES_MAX: usize = 1 << 20;
