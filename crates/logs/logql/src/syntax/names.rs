//! How functions and operators are written.

use super::ast::{BinaryOperator, Comparison, LineFilterKind, RangeFunction, VectorFunction};

#[derive(Clone, Copy)]
pub(super) struct LineOperator {
    pub symbol: &'static str,
    pub kind: LineFilterKind,
    pub is_negated: bool,
}

impl RangeFunction {
    /// Returns its name in a query.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Rate => "rate",
            Self::RateCounter => "rate_counter",
            Self::Count => "count_over_time",
            Self::BytesRate => "bytes_rate",
            Self::Bytes => "bytes_over_time",
            Self::Absent => "absent_over_time",
            Self::Sum => "sum_over_time",
            Self::Avg => "avg_over_time",
            Self::Max => "max_over_time",
            Self::Min => "min_over_time",
            Self::First => "first_over_time",
            Self::Last => "last_over_time",
            Self::Stdvar => "stdvar_over_time",
            Self::Stddev => "stddev_over_time",
            Self::Quantile => "quantile_over_time",
        }
    }

    pub(super) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|function| function.name().eq_ignore_ascii_case(name))
    }

    pub(super) const ALL: [Self; 15] = [
        Self::Rate,
        Self::RateCounter,
        Self::Count,
        Self::BytesRate,
        Self::Bytes,
        Self::Absent,
        Self::Sum,
        Self::Avg,
        Self::Max,
        Self::Min,
        Self::First,
        Self::Last,
        Self::Stdvar,
        Self::Stddev,
        Self::Quantile,
    ];
}

impl VectorFunction {
    /// Returns its name in a query.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sum => "sum",
            Self::Avg => "avg",
            Self::Min => "min",
            Self::Max => "max",
            Self::Stddev => "stddev",
            Self::Stdvar => "stdvar",
            Self::Count => "count",
            Self::TopK => "topk",
            Self::BottomK => "bottomk",
            Self::ApproxTopK => "approx_topk",
            Self::Sort => "sort",
            Self::SortDesc => "sort_desc",
        }
    }

    pub(super) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|function| function.name().eq_ignore_ascii_case(name))
    }

    pub(super) const ALL: [Self; 12] = [
        Self::Sum,
        Self::Avg,
        Self::Min,
        Self::Max,
        Self::Stddev,
        Self::Stdvar,
        Self::Count,
        Self::TopK,
        Self::BottomK,
        Self::ApproxTopK,
        Self::Sort,
        Self::SortDesc,
    ];
}

impl Comparison {
    /// Compares two numbers.
    #[must_use]
    pub fn holds<T: PartialOrd + Copy>(self, left: T, right: T) -> bool {
        match self {
            Self::Equal => left == right,
            Self::NotEqual => left != right,
            Self::Greater => left > right,
            Self::GreaterOrEqual => left >= right,
            Self::Less => left < right,
            Self::LessOrEqual => left <= right,
        }
    }

    pub(super) fn from_symbol(symbol: &str) -> Option<Self> {
        BinaryOperator::ALL.into_iter().find_map(|operator| match operator {
            BinaryOperator::Compare(comparison) if operator.symbol() == symbol => Some(comparison),
            _ => None,
        })
    }
}

impl BinaryOperator {
    /// Returns how it is written.
    pub(crate) fn symbol(self) -> &'static str {
        match self {
            Self::Or => "or",
            Self::And => "and",
            Self::Unless => "unless",
            Self::Compare(Comparison::Equal) => "==",
            Self::Compare(Comparison::NotEqual) => "!=",
            Self::Compare(Comparison::Greater) => ">",
            Self::Compare(Comparison::GreaterOrEqual) => ">=",
            Self::Compare(Comparison::Less) => "<",
            Self::Compare(Comparison::LessOrEqual) => "<=",
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Modulo => "%",
            Self::Power => "^",
        }
    }

    /// A higher precedence binds tighter.
    pub(super) fn precedence(self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And | Self::Unless => 2,
            Self::Compare(_) => 3,
            Self::Add | Self::Subtract => 4,
            Self::Multiply | Self::Divide | Self::Modulo => 5,
            Self::Power => 6,
        }
    }

    pub(super) const ALL: [Self; 15] = [
        Self::Or,
        Self::And,
        Self::Unless,
        Self::Compare(Comparison::Equal),
        Self::Compare(Comparison::NotEqual),
        Self::Compare(Comparison::Greater),
        Self::Compare(Comparison::GreaterOrEqual),
        Self::Compare(Comparison::Less),
        Self::Compare(Comparison::LessOrEqual),
        Self::Add,
        Self::Subtract,
        Self::Multiply,
        Self::Divide,
        Self::Modulo,
        Self::Power,
    ];
}

pub(super) const LINE_OPERATORS: [LineOperator; 6] = [
    LineOperator { symbol: "|=", kind: LineFilterKind::Contains, is_negated: false },
    LineOperator { symbol: "!=", kind: LineFilterKind::Contains, is_negated: true },
    LineOperator { symbol: "|~", kind: LineFilterKind::Regex, is_negated: false },
    LineOperator { symbol: "!~", kind: LineFilterKind::Regex, is_negated: true },
    LineOperator { symbol: "|>", kind: LineFilterKind::Pattern, is_negated: false },
    LineOperator { symbol: "!>", kind: LineFilterKind::Pattern, is_negated: true },
];

/// The stages that a line filter may follow directly.
pub(super) const STAGES_WITHOUT_ARGUMENTS: [&str; 4] = ["json", "logfmt", "unpack", "decolorize"];
