//! Parses a selector with its pipeline, `unwrap`, range and offset.

use super::ast::{
    AssignmentSource, LabelAssignment, LabelExtraction, LabelSelection, LineFilterExpr,
    LineFilterKind, LineOperand, LogExpr, LogfmtExpr, Stage, UnwrapConversion, UnwrapExpr,
};
use super::cursor::TokenCursor;
use super::error::ParseError;
use super::label_filter_parser::{ip_range, is_at_predicate};
use super::names::{LINE_OPERATORS, LineOperator, STAGES_WITHOUT_ARGUMENTS};
use crate::stages::step::PipelineStep;
use strobe_log_syntax::filter::filter;
use strobe_log_syntax::quantity::parse_duration_ns;

/// What may stand between the parentheses of a range aggregation.
#[derive(Default)]
pub(super) struct LogRangeParts {
    pub log: LogExpr,
    pub unwrap: Option<UnwrapExpr>,
    pub range_ns: Option<i64>,
    pub offset_ns: i64,
}

pub(super) fn log_range(cursor: &mut TokenCursor<'_>) -> Result<LogRangeParts, ParseError> {
    let mut parts = LogRangeParts::default();
    if cursor.accept("(") {
        parts = cursor.nested(log_range)?;
        cursor.expect(")")?;
    } else {
        parts.log.matchers = cursor.selector()?;
    }

    pipeline(cursor, &mut parts)?;
    if parts.range_ns.is_none() && cursor.accept("[") {
        let positive = |text: &str| parse_duration_ns(text).filter(|ns| *ns > 0);
        parts.range_ns = Some(cursor.literal("a positive duration such as 5m", positive)?);
        cursor.expect("]")?;
        if cursor.accept("offset") {
            parts.offset_ns = cursor.literal("a duration such as 5m", parse_duration_ns)?;
        }
        pipeline(cursor, &mut parts)?;
    }
    Ok(parts)
}

fn pipeline(cursor: &mut TokenCursor<'_>, parts: &mut LogRangeParts) -> Result<(), ParseError> {
    let has_ended = !parts.log.stages.is_empty();
    loop {
        let operator = LINE_OPERATORS.iter().find(|it| cursor.is_at(it.symbol));
        if operator.is_none() && !cursor.accept("|") {
            return Ok(());
        }
        let offset = cursor.offset();

        if let Some(unwrap) = &mut parts.unwrap {
            if !is_at_label_filter(cursor) {
                return Err(cursor.error("only label filters may follow unwrap"));
            }
            cursor.check_length(unwrap.filters.len())?;
            unwrap.filters.push(filter(cursor)?);
            continue;
        }
        if !is_at_label_filter(cursor) && cursor.accept("unwrap") {
            parts.unwrap = Some(unwrap_expr(cursor)?);
            continue;
        }
        if has_ended {
            return Err(cursor.error("a pipeline cannot continue after its range or parenthesis"));
        }

        cursor.check_length(parts.log.stages.len())?;
        let stage = match operator {
            Some(operator) => {
                cursor.advance();
                let any_of = line_operands(cursor, operator.kind)?;
                let LineOperator { kind, is_negated, .. } = *operator;
                Stage::LineFilter(LineFilterExpr { kind, is_negated, any_of })
            }
            None if is_at_label_filter(cursor) => Stage::LabelFilter(filter(cursor)?),
            None => named_stage(cursor)?,
        };
        // Compiling it here gives its errors a place.
        PipelineStep::compile(&stage).map_err(|why| cursor.error_at(offset, &why.to_string()))?;
        parts.log.stages.push(stage);
    }
}

fn is_at_label_filter(cursor: &TokenCursor<'_>) -> bool {
    // `| json != "x"` is a parser and a line filter.
    let is_stage = STAGES_WITHOUT_ARGUMENTS.iter().any(|name| cursor.is_at(name))
        && matches!(cursor.peek(1), "!=" | "!~");
    cursor.is_at("(") || is_at_predicate(cursor) && !is_stage
}

fn line_operands(
    cursor: &mut TokenCursor<'_>,
    kind: LineFilterKind,
) -> Result<Vec<LineOperand>, ParseError> {
    let mut operands = Vec::new();
    loop {
        cursor.check_length(operands.len())?;
        operands.push(match kind {
            LineFilterKind::Contains if cursor.is_at("ip") => LineOperand::Ip(ip_range(cursor)?),
            LineFilterKind::Contains => LineOperand::Text(cursor.bytes()?),
            _ if cursor.is_at("ip") => return Err(cursor.error("ip() requires |= or !=")),
            LineFilterKind::Regex | LineFilterKind::Pattern => {
                cursor.count_regex()?;
                LineOperand::Text(cursor.string()?.into_bytes())
            }
        });
        if !cursor.accept("or") {
            return Ok(operands);
        }
    }
}

fn named_stage(cursor: &mut TokenCursor<'_>) -> Result<Stage, ParseError> {
    Ok(if cursor.accept("json") {
        Stage::Json(extractions(cursor)?)
    } else if cursor.accept("logfmt") {
        Stage::Logfmt(logfmt(cursor)?)
    } else if cursor.accept("pattern") {
        Stage::Pattern(cursor.string()?)
    } else if cursor.accept("regexp") {
        cursor.count_regex()?;
        Stage::Regexp(cursor.string()?)
    } else if cursor.accept("unpack") {
        Stage::Unpack
    } else if cursor.accept("line_format") {
        Stage::LineFormat(cursor.string()?)
    } else if cursor.accept("label_format") {
        Stage::LabelFormat(cursor.list(assignment)?)
    } else if cursor.accept("drop") {
        Stage::Drop(cursor.list(selection)?)
    } else if cursor.accept("keep") {
        Stage::Keep(cursor.list(selection)?)
    } else if cursor.accept("decolorize") {
        Stage::Decolorize
    } else {
        return Err(cursor.unexpected("a stage such as json, or a label filter such as a=\"b\""));
    })
}

fn logfmt(cursor: &mut TokenCursor<'_>) -> Result<LogfmtExpr, ParseError> {
    let mut stage = LogfmtExpr::default();
    loop {
        if cursor.accept("--strict") {
            stage.is_strict = true;
        } else if cursor.accept("--keep-empty") {
            stage.keeps_empty = true;
        } else if cursor.is_at("-") {
            return Err(cursor.unexpected("--strict or --keep-empty"));
        } else {
            return Ok(LogfmtExpr { extractions: extractions(cursor)?, ..stage });
        }
    }
}

fn extractions(cursor: &mut TokenCursor<'_>) -> Result<Vec<LabelExtraction>, ParseError> {
    if !cursor.is_word(0) {
        return Ok(Vec::new());
    }
    cursor.list(|cursor| {
        let label = cursor.label_name()?;
        let expression = if cursor.accept("=") { cursor.string()? } else { label.clone() };
        Ok(LabelExtraction { label, expression })
    })
}

fn assignment(cursor: &mut TokenCursor<'_>) -> Result<LabelAssignment, ParseError> {
    let label = cursor.label_name()?;
    cursor.expect("=")?;
    let source = match cursor.is_word(0) {
        true => AssignmentSource::Rename(cursor.label_name()?),
        false => AssignmentSource::Template(cursor.string()?),
    };
    Ok(LabelAssignment { label, source })
}

fn selection(cursor: &mut TokenCursor<'_>) -> Result<LabelSelection, ParseError> {
    match cursor.match_operator(1) {
        Some(_) => cursor.matcher().map(LabelSelection::Matcher),
        None => cursor.label_name().map(LabelSelection::Name),
    }
}

fn unwrap_expr(cursor: &mut TokenCursor<'_>) -> Result<UnwrapExpr, ParseError> {
    let filters = Vec::new();
    if cursor.peek(1) != "(" {
        let label = cursor.label_name()?;
        return Ok(UnwrapExpr { label, conversion: UnwrapConversion::Number, filters });
    }

    let conversion = if cursor.accept("duration") || cursor.accept("duration_seconds") {
        UnwrapConversion::DurationSeconds
    } else if cursor.accept("bytes") {
        UnwrapConversion::Bytes
    } else {
        return Err(cursor.unexpected("duration, duration_seconds or bytes"));
    };
    cursor.expect("(")?;
    let label = cursor.label_name()?;
    cursor.expect(")")?;
    Ok(UnwrapExpr { label, conversion, filters })
}
