//! Line filters. All but `ip()` become the store's conditions, also those that run in the pipeline.

use super::error::PipelineError;
use super::ip::IpRange;
use super::pattern::LinePattern;
use super::regexes::{describe, line_regex};
use crate::syntax::ast::{LineFilterExpr, LineFilterKind, LineOperand, LogExpr, Stage};
use std::net::Ipv4Addr;
use strobe_log_store::{LineCondition, LineFilter, LineTest};

/// A line filter that the store does not apply.
#[derive(Debug)]
pub(crate) struct LineFilterStep {
    texts: Option<LineFilter>,
    addresses: Vec<IpRange>,
    is_negated: bool,
}

/// Returns the conditions on the lines that a deletion removes.
///
/// # Errors
/// The pipeline has a stage other than a line filter, or uses `ip()`.
pub(crate) fn deletion_conditions(log: &LogExpr) -> Result<Vec<LineCondition>, PipelineError> {
    let mut conditions = Vec::new();
    for stage in &log.stages {
        let of_stage = store_conditions(stage)?;
        conditions.extend(of_stage.ok_or_else(|| PipelineError::Deletion(stage.to_string()))?);
    }
    Ok(conditions)
}

/// Returns conditions that pass exactly the lines that the stage does, if there are such.
pub(super) fn store_conditions(stage: &Stage) -> Result<Option<Vec<LineCondition>>, PipelineError> {
    let Stage::LineFilter(filter) = stage else { return Ok(None) };
    if filter.any_of.iter().any(|operand| matches!(operand, LineOperand::Ip(_))) {
        return Ok(None);
    }
    // Grafana's query builder starts with `|= ""`.

    if !filter.is_negated
        && filter.kind != LineFilterKind::Pattern
        && texts(filter).any(<[u8]>::is_empty)
    {
        return Ok(Some(Vec::new()));
    }

    // The store finds a substring much faster than it runs a regular expression.
    let mut conditions = Vec::new();
    if filter.kind == LineFilterKind::Pattern && !filter.is_negated {
        let mut any_of = Vec::new();
        for text in texts(filter) {
            let pattern = LinePattern::for_filter(&String::from_utf8_lossy(text))?;
            any_of.push(LineTest::Contains(pattern.longest_literal().to_vec()));
        }
        if !any_of.contains(&LineTest::Contains(Vec::new())) {
            conditions.push(LineCondition { any_of, is_negated: false });
        }
    }
    conditions.push(LineCondition { any_of: line_tests(filter)?, is_negated: filter.is_negated });
    Ok(Some(conditions))
}

/// Returns a condition that lines must meet to pass `|= ip("10.0.0.1")`. An IPv4 address has only one spelling.
pub(super) fn address_condition(stage: &Stage) -> Option<LineCondition> {
    let Stage::LineFilter(filter @ LineFilterExpr { is_negated: false, .. }) = stage else {
        return None;
    };
    let tests = filter.any_of.iter().map(|operand| match operand {
        LineOperand::Ip(text) if text.parse::<Ipv4Addr>().is_ok() => {
            Some(LineTest::Contains(text.clone().into()))
        }
        _ => None,
    });
    Some(LineCondition { any_of: tests.collect::<Option<_>>()?, is_negated: false })
}

pub(super) fn compile_conditions(all_of: &[LineCondition]) -> Result<LineFilter, PipelineError> {
    LineFilter::new(all_of).map_err(|why| PipelineError::Regex(describe(&why.to_string())))
}

impl LineFilterStep {
    pub(super) fn compile(filter: &LineFilterExpr) -> Result<Self, PipelineError> {
        let mut addresses = Vec::new();
        for operand in &filter.any_of {
            if let LineOperand::Ip(range) = operand {
                addresses.push(IpRange::parse(range)?);
            }
        }
        let any_of = line_tests(filter)?;
        let texts = (!any_of.is_empty())
            .then(|| compile_conditions(&[LineCondition { any_of, is_negated: false }]));
        Ok(Self { texts: texts.transpose()?, addresses, is_negated: filter.is_negated })
    }

    pub(super) fn passes(&self, line: &[u8]) -> bool {
        let is_found = self.texts.as_ref().is_some_and(|texts| texts.matches(line))
            || self.addresses.iter().any(|range| range.is_found_in(line));
        is_found != self.is_negated
    }
}

fn line_tests(filter: &LineFilterExpr) -> Result<Vec<LineTest>, PipelineError> {
    let test = |bytes: &[u8]| {
        let text = String::from_utf8_lossy(bytes);
        Ok(match filter.kind {
            LineFilterKind::Contains => LineTest::Contains(bytes.to_vec()),
            LineFilterKind::Regex => LineTest::Regex(line_regex(&text)?),
            LineFilterKind::Pattern => LineTest::Regex(LinePattern::for_filter(&text)?.to_regex()),
        })
    };
    texts(filter).map(test).collect()
}

fn texts(filter: &LineFilterExpr) -> impl Iterator<Item = &[u8]> {
    filter.any_of.iter().filter_map(|operand| match operand {
        LineOperand::Text(text) => Some(text.as_slice()),
        LineOperand::Ip(_) => None,
    })
}
