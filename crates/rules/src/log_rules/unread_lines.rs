//! Finds out whether a rule over logs is blind: it has no lines, or its parser reads none of them.

use crate::rule_file::RuleDefinition;
use strobe_logql::syntax::ast::{LogExpr, Stage};
use strobe_logql::{Direction, LogEngine, LogQueryError, PageQuery, ResultLine};

/// Returns why none of the rule's log queries can ever count a line, or `None` if one can.
///
/// # Errors
/// A query has failed or was too slow.
pub fn unread_lines_reason(
    rule: &RuleDefinition,
    engine: &LogEngine<'_>,
) -> Result<Option<String>, LogQueryError> {
    let mut reason = None;
    for log in rule.lines.iter().flat_map(|lines| lines.queries()) {
        let Some(own) = reason_of(log, engine)? else { return Ok(None) };
        reason.get_or_insert(own);
    }
    Ok(reason)
}

fn reason_of(log: &LogExpr, engine: &LogEngine<'_>) -> Result<Option<String>, LogQueryError> {
    let selector = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
    if newest_lines(&selector, SELECTOR_DAYS * DAY_NS, 1, engine)?.is_empty() {
        return Ok(Some(format!("no line of the last {SELECTOR_DAYS} days matches {selector}")));
    }

    let mut stages = log.stages.iter().enumerate();
    let parser = stages.find_map(|(index, stage)| Some((index, parser_name(stage)?)));
    let Some((index, name)) = parser else { return Ok(None) };

    // A pattern that is meant for rare lines reads none of the usual ones, and is right not to.
    let is_selective = matches!(log.stages[index], Stage::Pattern(_) | Stage::Regexp(_));
    let has_label_filter = log.stages.iter().any(|stage| matches!(stage, Stage::LabelFilter(_)));
    if is_selective && !has_label_filter {
        return Ok(None);
    }

    let parsed = LogExpr { stages: log.stages[..=index].to_vec(), ..selector };
    let lines = newest_lines(&parsed, DAY_NS, SAMPLE_LINES, engine)?;
    let is_blind = !lines.is_empty() && !lines.iter().any(has_parsed_field);
    let count = lines.len();
    Ok(is_blind
        .then(|| format!("`{name}` reads none of its newest {count} lines; check their format")))
}

fn parser_name(stage: &Stage) -> Option<&'static str> {
    match stage {
        Stage::Json(_) => Some("json"),
        Stage::Logfmt(_) => Some("logfmt"),
        Stage::Pattern(_) => Some("pattern"),
        Stage::Regexp(_) => Some("regexp"),
        Stage::Unpack => Some("unpack"),
        _ => None,
    }
}

fn has_parsed_field(line: &ResultLine) -> bool {
    line.parsed.iter().any(|label| !label.name.starts_with("__error") && !label.value.is_empty())
}

fn newest_lines(
    log: &LogExpr,
    age_ns: i64,
    limit: usize,
    engine: &LogEngine<'_>,
) -> Result<Vec<ResultLine>, LogQueryError> {
    let page = engine.page(&PageQuery {
        query: &log.to_string(),
        start_ns: engine.now_ns.saturating_sub(age_ns),
        end_ns: i64::MAX,
        limit,
        direction: Direction::Backward,
        after: None,
    });
    Ok(page?.lines)
}

const DAY_NS: i64 = 86_400 * 1_000_000_000;
const SELECTOR_DAYS: i64 = 30;
const SAMPLE_LINES: usize = 500;
