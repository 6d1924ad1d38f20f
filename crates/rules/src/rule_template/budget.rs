//! Bounds the work of templates. It is counted in bytes read or written, so it bounds their memory too.

use gotmpl::Value;
use strobe_go_template::RenderError;

/// The work that one template, and all templates of one evaluation of a rule, may still do.
#[derive(Debug)]
pub(super) struct TemplateBudget {
    template_left: usize,
    rule_left: usize,
}

impl TemplateBudget {
    pub(super) fn new() -> Self {
        Self { template_left: TEMPLATE_WORK_MAX, rule_left: RULE_WORK_MAX }
    }

    pub(super) fn begin_template(&mut self) {
        self.template_left = TEMPLATE_WORK_MAX;
    }

    /// Pays for one step that handles `bytes`.
    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), RenderError> {
        let work = bytes.saturating_add(STEP_WORK);
        self.template_left = self
            .template_left
            .checked_sub(work)
            .ok_or(RenderError::TooExpensive("the template is too expensive to evaluate"))?;
        self.rule_left = self.rule_left.checked_sub(work).ok_or(RenderError::TooExpensive(
            "the templates of this rule's alerts are too expensive to evaluate",
        ))?;
        Ok(())
    }

    /// Pays for reading all of a value. Parts can be shared, so a value may be far larger than its memory.
    pub(super) fn spend_on(&mut self, value: &Value, depth: usize) -> Result<(), RenderError> {
        if VALUE_DEPTH_MAX < depth {
            return Err(RenderError::Limit {
                before: "a value nests deeper than",
                max: VALUE_DEPTH_MAX,
                after: "levels",
            });
        }

        self.spend(value.as_str().map_or(0, str::len))?;
        match value {
            Value::List(items) => items.iter().try_for_each(|item| self.spend_on(item, depth + 1)),
            Value::Map(items) => items.values().try_for_each(|item| self.spend_on(item, depth + 1)),
            _ => Ok(()),
        }
    }
}

const STEP_WORK: usize = 8;
/// Enough to sort and list ten thousand series.
const TEMPLATE_WORK_MAX: usize = 8 << 20;
/// Enough for some kilobytes of annotations on each of the most alerts that a rule may have.
const RULE_WORK_MAX: usize = 256 << 20;
const VALUE_DEPTH_MAX: usize = 16;
