//! A compiled stage, and what it needs from the entry.

use super::error::PipelineError;
use super::json::JsonExtraction;
use super::label_edits::{LabelFormatter, LabelSelector};
use super::label_filter::LabelCondition;
use super::labels::LabelDemand;
use super::line_filter::LineFilterStep;
use super::pattern::LinePattern;
use super::regexes;
use super::template::LineTemplate;
use crate::syntax::ast::{LogfmtExpr, Stage};
use regex::Regex;

#[derive(Debug)]
pub(crate) enum PipelineStep {
    LineFilter(LineFilterStep),
    LabelFilter(LabelCondition),
    Json,
    JsonPaths(Vec<JsonExtraction>),
    Logfmt(LogfmtExpr),
    Pattern(LinePattern),
    Regexp(Regex),
    Unpack,
    LineFormat(LineTemplate),
    LabelFormat(LabelFormatter),
    Drop(LabelSelector),
    Keep(LabelSelector),
    Decolorize,
}

impl PipelineStep {
    pub(crate) fn compile(stage: &Stage) -> Result<Self, PipelineError> {
        Ok(match stage {
            Stage::LineFilter(filter) => Self::LineFilter(LineFilterStep::compile(filter)?),
            Stage::LabelFilter(filter) => Self::LabelFilter(LabelCondition::compile(filter)?),
            Stage::Json(paths) if paths.is_empty() => Self::Json,
            Stage::Json(paths) => Self::JsonPaths(
                paths.iter().map(JsonExtraction::compile).collect::<Result<_, _>>()?,
            ),
            Stage::Logfmt(logfmt) => Self::Logfmt(logfmt.clone()),
            Stage::Pattern(text) => Self::Pattern(LinePattern::for_parser(text)?),
            Stage::Regexp(text) => Self::Regexp(compile_with_names(text)?),
            Stage::Unpack => Self::Unpack,
            Stage::LineFormat(text) => Self::LineFormat(LineTemplate::compile(text)?),
            Stage::LabelFormat(items) => Self::LabelFormat(LabelFormatter::compile(items)?),
            Stage::Drop(items) => Self::Drop(LabelSelector::compile(items)?),
            Stage::Keep(items) => Self::Keep(LabelSelector::compile(items)?),
            Stage::Decolorize => Self::Decolorize,
        })
    }

    pub(super) fn changes_line(&self) -> bool {
        matches!(self, Self::Unpack | Self::LineFormat(_) | Self::Decolorize)
    }

    pub(super) fn only_extracts(&self) -> bool {
        matches!(
            self,
            Self::Json | Self::JsonPaths(_) | Self::Logfmt(_) | Self::Pattern(_) | Self::Regexp(_)
        )
    }

    pub(super) fn reads_line(&self) -> bool {
        match self {
            Self::LabelFilter(_) | Self::Drop(_) | Self::Keep(_) => false,
            Self::LabelFormat(formatter) => formatter.reads_line(),
            _ => true,
        }
    }

    /// Adds the labels whose values decide anything but themselves.
    pub(super) fn add_demand(&self, demand: &mut LabelDemand) {
        match self {
            Self::LabelFilter(condition) => condition.add_demand(demand),
            Self::LineFormat(template) => template.add_demand(demand),
            Self::LabelFormat(formatter) => formatter.add_demand(demand),
            _ => {}
        }
    }
}

fn compile_with_names(pattern: &str) -> Result<Regex, PipelineError> {
    let regex = regexes::compile(pattern)?;
    let mut names = regex.capture_names().flatten().peekable();
    let problem = if names.peek().is_none() {
        "regexp needs a named group such as (?P<status>\\d+)"
    } else if !names.all(super::labels::is_label_name) {
        "the name of a group must be a valid label name"
    } else if regex.captures_len() > GROUPS_MAX {
        "regexp may have at most 100 groups"
    } else {
        return Ok(regex.clone());
    };
    Err(PipelineError::Regex(problem.to_owned()))
}

/// Matching takes memory for every group in every state of the expression.
const GROUPS_MAX: usize = 1 + 100;
