//! Describes for OpenAPI the JSON that the engine's results are written as.

#![expect(dead_code, reason = "the schema types are never constructed")]

use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use strobe_logql::{LineContext, LinePage, TailPage};

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct PageBody(#[schemars(with = "LogPage")] pub(super) LinePage);

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct TailBody(#[schemars(with = "LogTailPage")] pub(super) TailPage);

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LogContextList")]
pub(super) struct ContextListBody {
    /// For the first lines of the request, in order. Ask again for the others.
    #[schemars(with = "Vec<LogContext>")]
    pub(super) contexts: Vec<LineContext>,
}

/// A line, or a record of several lines.
#[derive(JsonSchema)]
struct LogLine {
    /// Identifies it, for paging and context.
    key: String,
    /// Unix nanoseconds.
    time_ns: String,
    /// The labels of its stream, as they are stored.
    stream: BTreeMap<String, String>,
    /// The labels of its stream after the pipeline, if they differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    labels: Option<BTreeMap<String, String>>,
    /// Structured metadata.
    metadata: BTreeMap<String, String>,
    /// The labels that the pipeline has extracted.
    parsed: BTreeMap<String, String>,
    level: String,
    /// Its text. Invalid UTF-8 is replaced.
    line: String,
    /// The exact bytes, if they are not UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    line_base64: Option<String>,
    /// It is a gap marker, whose text says what was lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    gap: Option<bool>,
    /// It was too long, and the text is its beginning.
    #[serde(skip_serializing_if = "Option::is_none")]
    truncated: Option<bool>,
    /// Its own timestamp was implausible, so it has the time of its arrival.
    #[serde(skip_serializing_if = "Option::is_none")]
    restamped: Option<bool>,
}

#[derive(JsonSchema)]
struct LogPage {
    /// In the requested direction.
    lines: Vec<LogLine>,
    /// Whether to ask again, with the last key as `after`.
    has_more: bool,
    /// The size of the lines that were searched for this page.
    bytes_read: u64,
    /// Why lines may be missing.
    warnings: Vec<String>,
}

#[derive(JsonSchema)]
struct LogContext {
    /// Oldest first.
    before: Vec<LogLine>,
    /// Oldest first.
    after: Vec<LogLine>,
    /// Why lines may be missing.
    warnings: Vec<String>,
}

#[derive(JsonSchema)]
struct LogTailPage {
    /// Oldest first.
    lines: Vec<LogLine>,
    /// For the next poll.
    cursor: String,
    /// How many lines, matching or not, arrived too fast to be followed.
    dropped: u64,
    /// Whether to poll again at once.
    has_more: bool,
    /// Why lines may be missing. Each is sent once.
    warnings: Vec<String>,
}
