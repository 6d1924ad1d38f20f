//! Bounds the work of the templates on one line. It is counted in bytes, so it bounds their memory too.

use gotmpl::Value;
use strobe_go_template::RenderError;

#[derive(Debug, Default)]
pub(super) struct WorkBudget {
    left: usize,
}

impl WorkBudget {
    /// The budget grows with the line, so the work of a query is proportional to what it scans.
    pub(super) fn for_line(line_bytes: usize) -> Self {
        Self { left: WORK_MIN + WORK_PER_BYTE * line_bytes }
    }

    /// Pays for one step that handles `bytes`.
    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), RenderError> {
        let left = self.left.checked_sub(bytes.saturating_add(STEP_WORK));
        self.left = left.unwrap_or(0);
        left.map(drop).ok_or(RenderError::TooExpensive(
            "the template is too expensive, or its result too long",
        ))
    }

    /// Pays for reading all of a value.
    pub(super) fn spend_on(&mut self, value: &Value) -> Result<(), RenderError> {
        self.spend(size(value))
    }
}

/// Only `fromJson` nests values, and `serde_json` bounds their depth.
pub(super) fn size(value: &Value) -> usize {
    match value {
        Value::List(items) => items.iter().map(|item| 8 + size(item)).sum(),
        Value::Map(items) => items.iter().map(|(key, item)| 8 + key.len() + size(item)).sum(),
        other => other.as_str().map_or(0, str::len),
    }
}

const STEP_WORK: usize = 32;
const WORK_MIN: usize = 256 << 10;
const WORK_PER_BYTE: usize = 64;
