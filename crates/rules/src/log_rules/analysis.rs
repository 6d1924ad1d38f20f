//! What the shape of an expression tells about logs: its window, what to draw, and which lines are behind a series.

use super::language::is_logql_chart;
use super::to_ms;
use crate::labels::LabelSet;
use crate::labels::STATISTIC_LABELS;
use crate::rule_file::{ChartSubject, ExpressionFacts};
use crate::yaml::{FileProblem, YamlNode};
use strobe_logql::syntax::ast::{
    BinaryExpr, BinaryOperator, Comparison, Grouping, LabelFilterExpr, LineFilterExpr,
    LineFilterKind, LineOperand, LogExpr, LogQlExpr, MetricExpr, RangeAggregation, RangeFunction,
    Stage, VectorFunction,
};
use strobe_promql::NAME;
use strobe_store::{LabelMatcher, MatchOp};

/// The lines behind the series of a rule.
#[derive(Clone, Debug)]
pub(crate) enum LineSubject {
    /// Those that its LogQL counts. There are several sources if the expression has `or`.
    Counted(Vec<LineSource>),
    /// Those that the broker's log statistics count. These are the matchers of the rule's selector.
    Statistics(Vec<LabelMatcher>),
}

/// One log query of an expression, and what becomes of its labels on the way to the result.
#[derive(Clone, Debug, Default)]
pub(crate) struct LineSource {
    log: LogExpr,
    /// The labels that the result is grouped by. A series that lacks one stands for the lines that lack it.
    grouped_by: Option<Vec<String>>,
    /// The labels of the result that say nothing about the lines.
    unrelated: Vec<String>,
}

/// Parses an expression that a rule can evaluate. An error points at `place`.
pub(crate) fn parse_logql(text: &str, place: &YamlNode) -> Result<MetricExpr, FileProblem> {
    match strobe_logql::syntax::parse(text) {
        Ok(LogQlExpr::Metric(expr)) => Ok(expr),
        Ok(LogQlExpr::Log(_)) => Err(place.problem(
            "the expression returns lines; count them, as in count_over_time(…[5m]) > 0, or use a `keyword` rule",
        )),
        Err(why) => Err(place.problem(format!("in the LogQL expression, {why}"))),
    }
}

pub(crate) fn facts_of(expr: &MetricExpr) -> ExpressionFacts {
    let mut facts = ExpressionFacts::default();
    for part in parts_of(expr) {
        match part {
            MetricExpr::Range(range) => {
                let reach_ms = to_ms(range.range_ns.saturating_add(range.offset_ns));
                facts.window_ms = facts.window_ms.max(reach_ms);
                facts.tests_absence |= range.function == RangeFunction::Absent;
            }
            MetricExpr::Aggregation(_) => facts.has_aggregation = true,
            MetricExpr::Binary(binary) => {
                facts.tests_absence |= binary.operator == BinaryOperator::Unless;
                facts.tests_for_less |= tests_for_less(binary);
            }
            MetricExpr::Number(_) | MetricExpr::Vector(_) | MetricExpr::LabelReplace(_) => {}
        }
    }
    facts.short_reach_ms = facts.window_ms.min(BACKLOG_MS);
    facts
}

/// Finds the comparison that gives an alert its value, and takes it apart.
pub(crate) fn chart_of(expr: &MetricExpr) -> ChartSubject {
    let MetricExpr::Binary(binary) = expr else {
        return ChartSubject { expression: with_pipeline(expr), threshold: None };
    };
    match binary.operator {
        BinaryOperator::Compare(_) if !binary.returns_bool => {
            let BinaryExpr { left, right, .. } = &**binary;
            let (subject, bound) = if left.is_scalar() { (right, left) } else { (left, right) };
            let threshold = if let MetricExpr::Number(it) = bound { Some(*it) } else { None };
            ChartSubject { expression: with_pipeline(subject), threshold }
        }
        BinaryOperator::And | BinaryOperator::Unless => chart_of(&binary.left),
        _ => ChartSubject { expression: with_pipeline(expr), threshold: None },
    }
}

/// Returns the range aggregations of an expression, from left to right.
pub(crate) fn ranges_of(expr: &MetricExpr) -> Vec<&RangeAggregation> {
    let parts = parts_of(expr).into_iter();
    parts.filter_map(|it| if let MetricExpr::Range(it) = it { Some(&**it) } else { None }).collect()
}

pub(crate) fn line_filter(kind: LineFilterKind, texts: &[String]) -> LineFilterExpr {
    let any_of = texts.iter().map(|text| LineOperand::Text(text.clone().into_bytes())).collect();
    LineFilterExpr { kind, is_negated: false, any_of }
}

pub(crate) fn matcher(name: &str, op: MatchOp, value: &str) -> LabelMatcher {
    LabelMatcher { name: name.to_owned(), op, value: value.to_owned() }
}

impl LineSubject {
    pub(crate) fn of_logql(expr: &MetricExpr) -> Self {
        let mut sources = Vec::new();
        LineSource::default().collect(expr, &mut sources);
        Self::Counted(sources)
    }

    /// Returns `None` unless a PromQL rule is about the statistics of logs.
    pub(crate) fn of_promql(facts: &ExpressionFacts) -> Option<Self> {
        let selector = facts.first_selector.as_ref().filter(|it| it.starts_with("strobe_log_"))?;
        let matchers = strobe_promql::selector(selector).ok()?;
        let is_statistic = |it: &LabelMatcher| it.name == NAME && STATISTICS.contains(&&*it.value);
        matchers.iter().any(is_statistic).then_some(Self::Statistics(matchers))
    }

    /// Returns the log queries that may have the lines of one series, the most likely first.
    pub(crate) fn queries_for(&self, series: &LabelSet) -> Vec<LogExpr> {
        match self {
            Self::Counted(sources) => sources.iter().map(|it| it.narrowed(series)).collect(),
            Self::Statistics(matchers) => Vec::from_iter(statistics_query(matchers, series)),
        }
    }

    /// Returns the log queries of a LogQL rule.
    pub(super) fn queries(&self) -> Vec<&LogExpr> {
        let Self::Counted(sources) = self else { return Vec::new() };
        sources.iter().map(|source| &source.log).collect()
    }

    /// Returns the stream selectors of a LogQL rule.
    pub(crate) fn selectors(&self) -> Vec<String> {
        let Self::Counted(sources) = self else { return Vec::new() };
        let selector = |it: &LineSource| LogExpr { stages: Vec::new(), ..it.log.clone() };
        sources.iter().map(|source| selector(source).to_string()).collect()
    }
}

impl LineSource {
    /// Walks from the result down to the log queries that give it its series.
    fn collect(mut self, expr: &MetricExpr, found: &mut Vec<Self>) {
        match expr {
            MetricExpr::Number(_) | MetricExpr::Vector(_) => {}
            MetricExpr::Range(range) => {
                range.grouping.iter().for_each(|grouping| self.group(grouping));
                self.log = range.log.clone();
                let filters = range.unwrap.iter().flat_map(|unwrap| &unwrap.filters);
                self.log.stages.extend(filters.cloned().map(Stage::LabelFilter));
                found.extend((found.len() < SOURCES_MAX).then_some(self));
            }
            MetricExpr::Aggregation(aggregation) => {
                use VectorFunction::{ApproxTopK, BottomK, Sort, SortDesc, TopK};
                if !matches!(aggregation.function, TopK | BottomK | ApproxTopK | Sort | SortDesc) {
                    self.group(&aggregation.grouping.clone().unwrap_or_default());
                }
                self.collect(&aggregation.inner, found);
            }
            MetricExpr::LabelReplace(replace) => {
                self.unrelated.push(replace.destination.clone());
                self.collect(&replace.inner, found);
            }
            MetricExpr::Binary(binary) => self.collect_operands(binary, found),
        }
    }

    fn collect_operands(mut self, binary: &BinaryExpr, found: &mut Vec<Self>) {
        let BinaryExpr { operator, matching, left, right, .. } = binary;
        if *operator == BinaryOperator::Or {
            self.clone().collect(left, found);
            return self.collect(right, found);
        }

        // Only the set operators and `group_left` keep all labels of their series.
        let group = matching.as_ref().and_then(|matching| matching.group.as_ref());
        let is_set = matches!(operator, BinaryOperator::And | BinaryOperator::Unless);
        match (matching, group) {
            (_, Some(group)) => self.unrelated.extend(group.labels.iter().cloned()),
            (Some(it), None) if !is_set => {
                self.group(&Grouping { is_without: !it.is_on, labels: it.labels.clone() });
            }
            _ => {}
        }
        let is_right = left.is_scalar() || group.is_some_and(|group| !group.is_left);
        self.collect(if is_right { right } else { left }, found);
    }

    fn group(&mut self, grouping: &Grouping) {
        if grouping.is_without {
            self.unrelated.extend(grouping.labels.iter().cloned());
        } else {
            let names = self.grouped_by.get_or_insert_with(|| grouping.labels.clone());
            names.retain(|name| grouping.labels.contains(name));
        }
    }

    fn narrowed(&self, series: &LabelSet) -> LogExpr {
        let mut log = self.log.clone();
        let rewrites_labels = log.stages.iter().any(|it| matches!(it, Stage::LabelFormat(_)));
        let missing = self.grouped_by.iter().flatten().filter(|it| !series.0.contains_key(*it));

        for name in series.0.keys().chain(missing).filter(|name| !self.unrelated.contains(name)) {
            let wanted = matcher(name, MatchOp::Equal, series.value(name));
            if log.matchers.contains(&wanted) && !rewrites_labels {
                continue;
            }
            // Any other label may be metadata or parsed, which a selector does not see.
            if name == SERVICE && !rewrites_labels && !wanted.value.is_empty() {
                log.matchers.retain(|it| *it != any_service());
                log.matchers.push(wanted);
            } else {
                log.stages.push(Stage::LabelFilter(LabelFilterExpr::Text(wanted)));
            }
        }
        log
    }
}

/// Selects all streams, since each has this label.
pub(crate) fn any_service() -> LabelMatcher {
    matcher(SERVICE, MatchOp::Regex, ".+")
}

/// Turns the labels of a log statistic back into a query for its lines.
fn statistics_query(selected: &[LabelMatcher], series: &LabelSet) -> Option<LogExpr> {
    // Without the pattern's text, any other line would be shown as one of the pattern.
    let is_one_stream = selected.iter().any(|it| it.name == NAME && it.value == STREAM_LINES);
    let pattern = series.value("pattern");
    if !is_one_stream && pattern.is_empty() {
        return None;
    }

    let mut log = LogExpr::default();
    if !is_one_stream {
        let filter = line_filter(LineFilterKind::Pattern, &[pattern.to_owned()]);
        log.stages.push(Stage::LineFilter(filter));
    }
    let of_series = series.0.iter().map(|(name, value)| matcher(name, MatchOp::Equal, value));
    let of_rule = selected.iter().filter(|it| !series.0.contains_key(&it.name)).cloned();
    for mut wanted in of_series.chain(of_rule) {
        let own_name =
            wanted.name.strip_prefix("exported_").filter(|it| STATISTIC_LABELS.contains(it));
        if let Some(name) = own_name.map(str::to_owned) {
            log.matchers.push(LabelMatcher { name, ..wanted });
        } else if wanted.name == "level" {
            LEVEL.clone_into(&mut wanted.name);
            log.stages.push(Stage::LabelFilter(LabelFilterExpr::Text(wanted)));
        } else if wanted.name != NAME && !STATISTIC_LABELS.contains(&&*wanted.name) {
            log.matchers.push(wanted);
        }
    }
    log.matchers.extend(series.value(SERVICE).is_empty().then(any_service));
    Some(log)
}

fn tests_for_less(binary: &BinaryExpr) -> bool {
    use Comparison::{Greater, GreaterOrEqual, Less, LessOrEqual};
    match binary.operator {
        BinaryOperator::Compare(Greater | GreaterOrEqual) => !binary.right.is_scalar(),
        BinaryOperator::Compare(Less | LessOrEqual) => !binary.left.is_scalar(),
        BinaryOperator::Compare(_) => true,
        _ => false,
    }
}

/// Prints an expression so that [`is_logql_chart`] holds, unless it reads no logs.
fn with_pipeline(expr: &MetricExpr) -> String {
    let text = expr.to_string();
    if is_logql_chart(&text) {
        return text;
    }
    let mut marked = expr.clone();
    if let Some(range) = first_range(&mut marked) {
        let any_line = line_filter(LineFilterKind::Contains, &[String::new()]);
        range.log.stages.insert(0, Stage::LineFilter(any_line));
    }
    marked.to_string()
}

fn first_range(expr: &mut MetricExpr) -> Option<&mut RangeAggregation> {
    match expr {
        MetricExpr::Number(_) | MetricExpr::Vector(_) => None,
        MetricExpr::Range(range) => Some(range),
        MetricExpr::Aggregation(aggregation) => first_range(&mut aggregation.inner),
        MetricExpr::LabelReplace(replace) => first_range(&mut replace.inner),
        MetricExpr::Binary(binary) => {
            let BinaryExpr { left, right, .. } = &mut **binary;
            first_range(left).or_else(|| first_range(right))
        }
    }
}

pub(super) fn parts_of(expr: &MetricExpr) -> Vec<&MetricExpr> {
    let mut found = Vec::new();
    let mut pending = vec![expr];
    while let Some(expr) = pending.pop() {
        found.push(expr);
        match expr {
            MetricExpr::Number(_) | MetricExpr::Vector(_) | MetricExpr::Range(_) => {}
            MetricExpr::Aggregation(aggregation) => pending.push(&aggregation.inner),
            MetricExpr::LabelReplace(replace) => pending.push(&replace.inner),
            MetricExpr::Binary(binary) => pending.extend([&binary.right, &binary.left]),
        }
    }
    found
}

pub(crate) const LEVEL: &str = "detected_level";
pub(crate) const NEW_PATTERN: &str = "strobe_log_new_pattern";
pub(crate) const PATTERN_LINES: &str = "strobe_log_pattern_lines_total";
const STREAM_LINES: &str = "strobe_log_stream_lines_total";
const STATISTICS: [&str; 3] = [NEW_PATTERN, PATTERN_LINES, STREAM_LINES];
const SERVICE: &str = "service_name";
const SOURCES_MAX: usize = 4;

/// A gap in lines closes: agents reconnect within 8 s, and then send what they have kept.
const BACKLOG_MS: i64 = 30_000;
