//! Prints a tree on one line, in a form that parses to the same tree.

use super::ast::{
    AssignmentSource, BinaryExpr, BinaryOperator, Grouping, LabelAssignment, LabelExtraction,
    LabelFilterExpr, LabelReplace, LabelSelection, LineFilterExpr, LineOperand, LogExpr, LogQlExpr,
    MetricExpr, Quantity, RangeAggregation, Stage, UnwrapConversion, UnwrapExpr, VectorAggregation,
};
use super::names::{LINE_OPERATORS, STAGES_WITHOUT_ARGUMENTS};
use std::fmt::{Display, Formatter, Result, from_fn};
use strobe_log_syntax::quoting::quoted;
use strobe_store::{LabelMatcher, MatchOp};

impl Display for LogQlExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Log(log) => log.fmt(f),
            Self::Metric(metric) => metric.fmt(f),
        }
    }
}

impl Display for LogExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{{{}}}", joined(self.matchers.iter().map(matcher), ", "))?;
        self.stages.iter().try_for_each(|stage| write!(f, " {stage}"))
    }
}

impl Display for Stage {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::LineFilter(filter) => filter.fmt(f),
            Self::LabelFilter(filter) => write!(f, "| {filter}"),
            Self::Json(extractions) => write!(f, "| json{}", arguments(extractions)),
            Self::Logfmt(logfmt) => {
                let strict = if logfmt.is_strict { " --strict" } else { "" };
                let keep_empty = if logfmt.keeps_empty { " --keep-empty" } else { "" };
                write!(f, "| logfmt{strict}{keep_empty}{}", arguments(&logfmt.extractions))
            }
            Self::Pattern(pattern) => write!(f, "| pattern {}", quoted(pattern)),
            Self::Regexp(regex) => write!(f, "| regexp {}", quoted(regex)),
            Self::Unpack => f.write_str("| unpack"),
            Self::LineFormat(template) => write!(f, "| line_format {}", quoted(template)),
            Self::LabelFormat(items) => write!(f, "| label_format{}", arguments(items)),
            Self::Drop(items) => write!(f, "| drop{}", arguments(items)),
            Self::Keep(items) => write!(f, "| keep{}", arguments(items)),
            Self::Decolorize => f.write_str("| decolorize"),
        }
    }
}

impl Display for LineFilterExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let mut operators = LINE_OPERATORS.iter();
        let operator =
            operators.find(|it| it.kind == self.kind && it.is_negated == self.is_negated);
        write!(f, "{} {}", operator.map_or("", |it| it.symbol), joined(self.any_of.iter(), " or "))
    }
}

impl Display for LineOperand {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Text(bytes) => quoted(bytes).fmt(f),
            Self::Ip(range) => write!(f, "ip({})", quoted(range)),
        }
    }
}

impl Display for LabelFilterExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        // Without parentheses, `| json!="x"` would be a parser and a line filter.
        let is_stage = |name: &str| {
            STAGES_WITHOUT_ARGUMENTS.iter().any(|stage| stage.eq_ignore_ascii_case(name))
        };
        match self {
            Self::Text(test) => enclosed(matcher(test), is_stage(&test.name)).fmt(f),
            Self::Quantity { name, comparison, value } => {
                let symbol = BinaryOperator::Compare(*comparison).symbol();
                enclosed(format_args!("{name} {symbol} {value}"), is_stage(name)).fmt(f)
            }
            Self::Ip { name, is_negated, range } => {
                let symbol = if *is_negated { "!=" } else { "=" };
                enclosed(format_args!("{name}{symbol}ip({})", quoted(range)), is_stage(name)).fmt(f)
            }
            Self::And(left, right) => {
                let left = enclosed(left, matches!(**left, Self::Or(..)));
                let right = enclosed(right, matches!(**right, Self::Or(..) | Self::And(..)));
                write!(f, "{left} and {right}")
            }
            Self::Or(left, right) => {
                write!(f, "{left} or {}", enclosed(right, matches!(**right, Self::Or(..))))
            }
        }
    }
}

impl Display for Quantity {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::DurationNs(ns) => duration(*ns).fmt(f),
            Self::Bytes(bytes) => write!(f, "{bytes}B"),
        }
    }
}

impl Display for LabelExtraction {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}={}", self.label, quoted(&self.expression))
    }
}

impl Display for LabelAssignment {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match &self.source {
            AssignmentSource::Rename(source) => write!(f, "{}={source}", self.label),
            AssignmentSource::Template(text) => write!(f, "{}={}", self.label, quoted(text)),
        }
    }
}

impl Display for LabelSelection {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Matcher(test) => matcher(test).fmt(f),
        }
    }
}

impl Display for MetricExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Vector(number) => write!(f, "vector({number})"),
            Self::Range(range) => range.fmt(f),
            Self::Aggregation(aggregation) => aggregation.fmt(f),
            Self::Binary(binary) => binary.fmt(f),
            Self::LabelReplace(call) => {
                let LabelReplace { inner, destination, replacement, source, regex } = &**call;
                let texts = [destination, replacement, source, regex].into_iter().map(quoted);
                write!(f, "label_replace({inner}, {})", joined(texts, ", "))
            }
        }
    }
}

impl Display for RangeAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}(", self.function.name())?;
        self.parameter.iter().try_for_each(|parameter| write!(f, "{parameter}, "))?;
        self.log.fmt(f)?;
        self.unwrap.iter().try_for_each(|unwrap| write!(f, " {unwrap}"))?;
        let has_pipeline = self.unwrap.is_some() || !self.log.stages.is_empty();
        write!(f, "{}[{}]", if has_pipeline { " " } else { "" }, duration(self.range_ns))?;
        if self.offset_ns != 0 {
            write!(f, " offset {}", duration(self.offset_ns))?;
        }
        f.write_str(")")?;
        self.grouping.iter().try_for_each(|grouping| write!(f, " {grouping}"))
    }
}

impl Display for UnwrapExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self.conversion {
            UnwrapConversion::Number => write!(f, "| unwrap {}", self.label),
            UnwrapConversion::DurationSeconds => write!(f, "| unwrap duration({})", self.label),
            UnwrapConversion::Bytes => write!(f, "| unwrap bytes({})", self.label),
        }?;
        self.filters.iter().try_for_each(|filter| write!(f, " | {filter}"))
    }
}

impl Display for Grouping {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let keyword = if self.is_without { "without" } else { "by" };
        write!(f, "{keyword} ({})", self.labels.join(", "))
    }
}

impl Display for VectorAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        f.write_str(self.function.name())?;
        self.grouping.iter().try_for_each(|grouping| write!(f, " {grouping} "))?;
        f.write_str("(")?;
        self.parameter.iter().try_for_each(|parameter| write!(f, "{parameter}, "))?;
        write!(f, "{})", self.inner)
    }
}

impl Display for BinaryExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let binds_below = |operand: &MetricExpr, precedence| matches!(operand, MetricExpr::Binary(it) if it.operator.precedence() < precedence);
        let precedence = self.operator.precedence();
        let is_power = self.operator == BinaryOperator::Power;

        let left = enclosed(&self.left, binds_below(&self.left, precedence + u8::from(is_power)));
        write!(f, "{left} {} ", self.operator.symbol())?;
        if self.returns_bool {
            f.write_str("bool ")?;
        }
        if let Some(matching) = &self.matching {
            let keyword = if matching.is_on { "on" } else { "ignoring" };
            write!(f, "{keyword} ({}) ", matching.labels.join(", "))?;
            if let Some(group) = &matching.group {
                let keyword = if group.is_left { "group_left" } else { "group_right" };
                write!(f, "{keyword} ({}) ", group.labels.join(", "))?;
            }
        }
        enclosed(&self.right, binds_below(&self.right, precedence + u8::from(!is_power))).fmt(f)
    }
}

fn matcher(matcher: &LabelMatcher) -> impl Display {
    let symbol = match matcher.op {
        MatchOp::Equal => "=",
        MatchOp::NotEqual => "!=",
        MatchOp::Regex => "=~",
        MatchOp::NotRegex => "!~",
    };
    from_fn(move |f| write!(f, "{}{symbol}{}", matcher.name, quoted(&matcher.value)))
}

fn duration(ns: i64) -> impl Display {
    from_fn(move |f| {
        f.write_str(match ns {
            ..0 => "-",
            0 => "0s",
            1.. => "",
        })?;
        let mut rest = ns.unsigned_abs();
        let mut unit_ns = 86_400_000_000_000;
        let units = [("d", 24), ("h", 60), ("m", 60), ("s", 1000), ("ms", 1000), ("us", 1000)];
        for (unit, parts) in units.into_iter().chain([("ns", 1)]) {
            if rest >= unit_ns {
                write!(f, "{}{unit}", rest / unit_ns)?;
            }
            rest %= unit_ns;
            unit_ns /= parts;
        }
        Ok(())
    })
}

fn arguments<T: Display>(items: &[T]) -> impl Display {
    let space = if items.is_empty() { "" } else { " " };
    from_fn(move |f| write!(f, "{space}{}", joined(items.iter(), ", ")))
}

fn joined(items: impl Iterator<Item: Display> + Clone, separator: &str) -> impl Display {
    from_fn(move |f| {
        items.clone().enumerate().try_for_each(|(index, item)| {
            write!(f, "{}{item}", if index == 0 { "" } else { separator })
        })
    })
}

fn enclosed(inner: impl Display, has_parentheses: bool) -> impl Display {
    from_fn(move |f| if has_parentheses { write!(f, "({inner})") } else { inner.fmt(f) })
}
