//! The `input_logs` of a test. LogQL reads only from a store, so they are written to one in a temporary directory.

use crate::log_rules::{query_logs, to_ns};
use crate::rule_state::QueryAnswer;
use crate::yaml::{FileProblem, YamlNode};
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use strobe_log_store::{LogStoreConfig, LogStoreError, OpenedLogStore};
use strobe_logql::{LogEngine, LogQueryLimits};
use strobe_promql::{Deadline, LabelScope};
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogLevel};

/// The lines of one stream.
#[derive(Debug)]
pub(crate) struct InputStream {
    labels: Vec<LogLabel>,
    lines: Vec<InputLine>,
}

/// A line that occurs `count` times.
#[derive(Debug)]
struct InputLine {
    text: String,
    level: LogLevel,
    after_ms: i64,
    every_ms: i64,
    count: i64,
}

/// A log store that is removed when it is dropped.
pub(crate) struct InputLogStore {
    opened: OpenedLogStore,
    scope: LabelScope,
    /// Stands last, since fields are dropped in order.
    _dir: ScratchDirectory,
}

struct ScratchDirectory(PathBuf);

impl InputStream {
    pub(super) fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys("an input stream", &["stream", "lines"])?;
        let stream = node.required("stream")?;
        let labels = strobe_logql::syntax::parse_labels(stream.text()?);
        let mut labels = labels.map_err(|why| stream.problem(why.to_string()))?;

        // Every stored stream has this label, and the rule kinds select by it.
        if labels.iter().all(|label| label.name != "service_name") {
            labels.push(LogLabel::new("service_name", "unknown_service"));
            labels.sort();
        }
        let lines = node.list("lines")?.iter().map(InputLine::read).collect::<Result<_, _>>()?;
        Ok(Self { labels, lines })
    }
}

impl InputLine {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys("an input line", &["line", "at", "level", "count", "every"])?;
        let read_level = |value: &YamlNode| {
            let name = value.text()?;
            let level = LogLevel::ALL.into_iter().find(|level| level.name() == name);
            let known = || LogLevel::ALL.map(LogLevel::name).join(", ");
            level.ok_or_else(|| value.problem(format!("expected one of {}", known())))
        };
        let line = Self {
            text: node.required("line")?.string()?,
            level: node.optional("level", read_level)?.unwrap_or_default(),
            after_ms: node.optional("at", YamlNode::duration_ms)?.unwrap_or(0),
            every_ms: node.optional("every", YamlNode::duration_ms)?.unwrap_or(0),
            count: node.optional("count", YamlNode::integer)?.unwrap_or(1),
        };
        if line.count < 1 || line.text.len() > LINE_BYTES_MAX {
            return Err(node.problem("`count` must be at least 1, and `line` at most 64 KiB long"));
        }
        Ok(line)
    }
}

/// Refuses a test whose few characters ask for too many lines.
pub(super) fn check_size(streams: &[InputStream], test: &YamlNode) -> Result<(), FileProblem> {
    let bytes = |line: &InputLine| {
        line.count.unsigned_abs().saturating_mul(line.text.len() as u64 + ENTRY_OVERHEAD_BYTES)
    };
    let total = streams.iter().flat_map(|it| &it.lines).map(bytes).fold(0, u64::saturating_add);
    if total > INPUT_BYTES_MAX {
        let mebibytes = INPUT_BYTES_MAX >> 20;
        return Err(test.problem(format!("the test has over {mebibytes} MiB of lines; split it")));
    }
    Ok(())
}

impl InputLogStore {
    /// Stores the lines of a test that begins at `start_ms`.
    pub(crate) fn new(streams: &[InputStream], start_ms: i64) -> Result<Self, String> {
        let name = format!("strobe-rule-test-{:016x}", RandomState::new().hash_one(start_ms));
        let path = std::env::temp_dir().join(name);
        let explain = |why: &dyn std::fmt::Display| {
            format!("cannot store the input lines in {}: {why}", path.display())
        };
        std::fs::DirBuilder::new().mode(0o700).create(&path).map_err(|why| explain(&why))?;
        let dir = ScratchDirectory(path.clone());

        let config = LogStoreConfig {
            retention_ms: 0,
            bytes_max: 0,
            free_bytes_min: 0,
            retention_rules: Vec::new(),
            streams_max: usize::MAX,
        };
        // No line may lie in the store's future.
        let opened = strobe_log_store::open(&path.join("logs"), config, STORE_NOW_NS);
        let opened = opened.map_err(|why| explain(&why))?;
        let mut store = Self { opened, scope: LabelScope::default(), _dir: dir };
        for stream in streams {
            let entries = stream.lines.iter().flat_map(|line| {
                (0..line.count).map(move |index| {
                    let after_ms =
                        line.after_ms.saturating_add(line.every_ms.saturating_mul(index));
                    let time_ns = to_ns(start_ms.saturating_add(after_ms));
                    LogEntry { level: line.level, ..LogEntry::new(time_ns, line.text.as_bytes()) }
                })
            });
            store.append(&stream.labels, entries).map_err(|why| explain(&why))?;
        }
        Ok(store)
    }

    #[expect(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
    pub(crate) fn append<'a>(
        &mut self,
        labels: &[LogLabel],
        entries: impl Iterator<Item = LogEntry<'a>>,
    ) -> Result<(), LogStoreError> {
        let mut buffer = EntryBuffer::default();
        entries.for_each(|entry| buffer.push(&entry));
        if !buffer.is_empty() {
            self.opened.writer.append_pushed(labels, &buffer, &[])?;
        }
        self.opened.writer.commit()
    }

    pub(crate) fn engine(&self, now_ms: i64) -> LogEngine<'_> {
        LogEngine {
            store: &self.opened.store,
            broker: 0,
            peers: None,
            archive: None,
            recovering_through_ns: None,
            scope: &self.scope,
            limits: LogQueryLimits::usual(),
            deadline: Deadline::never(),
            now_ns: to_ns(now_ms),
        }
    }

    pub(crate) fn query(&self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String> {
        query_logs(&self.engine(at_ms), expression, at_ms)
    }
}

impl Drop for ScratchDirectory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

const LINE_BYTES_MAX: usize = 64 << 10;
const ENTRY_OVERHEAD_BYTES: u64 = 16;
const INPUT_BYTES_MAX: u64 = 16 << 20;
/// In the year 2116.
const STORE_NOW_NS: i64 = i64::MAX / 2;
