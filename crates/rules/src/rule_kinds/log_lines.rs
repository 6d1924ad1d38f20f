//! `keyword`, `rate` and `absence`: conditions on the number of log lines. Each becomes LogQL.

use super::condition::{CompiledCondition, finite_number, label_list, one_key_of, text_list};
use crate::duration::format_ms;
use crate::log_rules::KeywordQuery;
use crate::log_rules::analysis::{LEVEL, any_service, line_filter, matcher};
use crate::log_rules::language::QueryLanguage;
use crate::yaml::{FileProblem, YamlNode};
use strobe_logql::syntax::ast::{
    LabelFilterExpr, LineFilterExpr, LineFilterKind, LogExpr, LogQlExpr, Stage,
};
use strobe_store::MatchOp;
use strobe_wire::logs::LogLevel;

/// Which lines are counted, over what time, and for each value of which labels.
struct LineCount {
    lines: String,
    /// Comma-separated.
    by: String,
    window_ms: i64,
}

pub(super) fn compile_keyword(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a keyword rule", &LINE_KEYS)?;
    if ["contains", "matches", "levels", "logs"].iter().all(|key| node.field(key).is_none()) {
        return Err(node.problem(
            "say which lines to look for with `contains`, `matches`, `levels` or `logs`",
        ));
    }
    let count = LineCount::read(node, "service_name, instance")?;
    let by = count.by.split(", ").map(str::to_owned).collect();
    let keyword = KeywordQuery { lines: count.lines.clone(), by, window_ms: count.window_ms };
    let expression = format!("{} > 0", count.over(count.window_ms));
    Ok(CompiledCondition { keyword: Some(keyword), ..logql(expression) })
}

pub(super) fn compile_rate(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a rate rule", &[&LINE_KEYS[..], &["above", "below", SEEN_KEY]].concat())?;
    let count = LineCount::read(node, "")?;
    let side = one_key_of(node, &["above", "below"])?;
    let threshold = finite_number(node.required(side)?)?;
    if threshold < 0.0 || side == "below" && threshold == 0.0 {
        return Err(node.problem("`above` must be at least 0, and `below` greater than 0"));
    }

    Ok(logql(match side {
        "above" => format!("{} > {threshold}", count.over(count.window_ms)),
        _ => format!("({}) < {threshold}", count.or_zero(node)?),
    }))
}

pub(super) fn compile_absence(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("an absence rule", &[&LINE_KEYS[..], &[SEEN_KEY]].concat())?;
    node.required("within")?;
    Ok(logql(format!("({}) == 0", LineCount::read(node, "")?.or_zero(node)?)))
}

/// Reads `levels` as a regular expression.
pub(super) fn read_levels(condition: &YamlNode) -> Result<Option<String>, FileProblem> {
    condition.optional("levels", |node| {
        let known = LogLevel::ALL.map(LogLevel::name);
        let levels = text_list(node)?;
        match levels.iter().find(|level| !known.contains(&level.as_str())) {
            Some(level) => Err(node.problem(format!(
                "`{level:.100}` is not a level; expected one of {}",
                known.join(", ")
            ))),
            None => Ok(levels.join("|")),
        }
    })
}

impl LineCount {
    fn read(node: &YamlNode, usual_by: &str) -> Result<Self, FileProblem> {
        let window_ms = node.optional("within", YamlNode::duration_ms)?.unwrap_or(WINDOW_MS);
        if window_ms < WINDOW_MS_MIN {
            return Err(node.problem("`within` must be at least 1s"));
        }
        let by = node.optional("by", label_list)?.unwrap_or_else(|| usual_by.to_owned());
        Ok(Self { lines: read_lines(node)?.to_string(), by, window_ms })
    }

    fn over(&self, window_ms: i64) -> String {
        let by = if self.by.is_empty() { String::new() } else { format!(" by ({}) ", self.by) };
        format!("sum{by}(count_over_time({} [{}]))", self.lines, format_ms(window_ms))
    }

    /// Returns the count with 0 in place of no series. Only a group that had lines before can be known to have none.
    fn or_zero(&self, node: &YamlNode) -> Result<String, FileProblem> {
        let usual_ms = self.window_ms.saturating_mul(SEEN_WINDOWS).max(SEEN_MS_MIN);
        let seen_ms = node.optional(SEEN_KEY, YamlNode::duration_ms)?.unwrap_or(usual_ms);
        if seen_ms <= self.window_ms {
            return Err(node.problem("`seen_within` must be longer than `within`"));
        }
        let recent = self.over(self.window_ms);
        Ok(match self.by.as_str() {
            "" => format!("{recent} or vector(0)"),
            _ => format!("{recent} or {} * 0", self.over(seen_ms)),
        })
    }
}

fn read_lines(node: &YamlNode) -> Result<LogExpr, FileProblem> {
    let mut log = node.optional("logs", parse_log_query)?.unwrap_or_default();
    let labels = node.optional("where", YamlNode::labels)?.unwrap_or_default();
    log.matchers.extend(labels.0.iter().map(|(name, it)| matcher(name, MatchOp::Equal, it)));
    if node.field("logs").is_none() && labels.0.values().all(String::is_empty) {
        log.matchers.push(any_service());
    }

    // One line that a parser cannot read would fail the whole query.
    if log.stages.iter().any(|stage| !matches!(stage, Stage::LineFilter(_))) {
        let is_parsed = matcher("__error__", MatchOp::Equal, "");
        log.stages.push(Stage::LabelFilter(LabelFilterExpr::Text(is_parsed)));
    }

    let ignores_case = node.optional("ignore_case", YamlNode::boolean)?.unwrap_or(false);
    for key in ["contains", "matches", "except"] {
        let Some(value) = node.field(key) else { continue };
        let mut texts = text_list(value)?;
        if ignores_case {
            let pattern =
                |it: &String| if key == "matches" { it.clone() } else { regex::escape(it) };
            texts = texts.iter().map(|text| format!("(?i){}", pattern(text))).collect();
        }
        let is_regex = ignores_case || key == "matches";
        let kind = if is_regex { LineFilterKind::Regex } else { LineFilterKind::Contains };
        let filter = LineFilterExpr { is_negated: key == "except", ..line_filter(kind, &texts) };
        log.stages.push(Stage::LineFilter(filter));

        // The place in a query that the user has not written would be of no use.
        strobe_logql::stages::Pipeline::compile(&log, 0)
            .map_err(|why| value.problem(format!("in `{key}`, {why}")))?;
    }

    let levels = read_levels(node)?.map(|levels| matcher(LEVEL, MatchOp::Regex, &levels));
    log.stages.extend(levels.map(LabelFilterExpr::Text).map(Stage::LabelFilter));
    Ok(log)
}

fn parse_log_query(node: &YamlNode) -> Result<LogExpr, FileProblem> {
    match strobe_logql::syntax::parse(node.text()?) {
        Ok(LogQlExpr::Log(log)) => Ok(log),
        Ok(LogQlExpr::Metric(_)) => Err(node.problem(
            "expected a query for lines, such as {service_name=\"nginx\"} |= \"error\"; a metric query goes in `expr`",
        )),
        Err(why) => Err(node.problem(format!("in the log query, {why}"))),
    }
}

fn logql(expression: String) -> CompiledCondition {
    CompiledCondition { language: QueryLanguage::LogQl, ..CompiledCondition::new(expression) }
}

const LINE_KEYS: [&str; 9] =
    ["logs", "where", "contains", "matches", "except", "ignore_case", "levels", "by", "within"];
const SEEN_KEY: &str = "seen_within";
const WINDOW_MS: i64 = 300_000;
const WINDOW_MS_MIN: i64 = 1_000;
/// By default a silent group is remembered for this many windows, and for at least an hour.
const SEEN_WINDOWS: i64 = 6;
const SEEN_MS_MIN: i64 = 3_600_000;
