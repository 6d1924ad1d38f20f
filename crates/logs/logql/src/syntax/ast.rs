//! The syntax tree of a query. A tree that the parser returns is valid: its regular expressions,
//! patterns and templates compile. Parentheses leave no node; `Display` puts them where needed.

use strobe_store::LabelMatcher;

/// A whole query.
#[derive(Clone, PartialEq, Debug)]
pub enum LogQlExpr {
    /// A query that returns lines.
    Log(LogExpr),
    /// A query that returns numbers.
    Metric(MetricExpr),
}

/// A stream selector and its pipeline.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct LogExpr {
    /// The selector. Regular expressions are in Go's syntax.
    pub matchers: Vec<LabelMatcher>,
    /// The stages, in the order in which they run.
    pub stages: Vec<Stage>,
}

/// One stage of a pipeline.
#[derive(Clone, PartialEq, Debug)]
pub enum Stage {
    /// `|= "a" or "b"` and the like.
    LineFilter(LineFilterExpr),
    /// `| status >= 500 and method = "GET"`.
    LabelFilter(LabelFilterExpr),
    /// `| json`. Without extractions it takes every field.
    Json(Vec<LabelExtraction>),
    /// `| logfmt`.
    Logfmt(LogfmtExpr),
    /// `| pattern "<ip> <_>"`.
    Pattern(String),
    /// `| regexp "(?P<name>.+)"`.
    Regexp(String),
    /// `| unpack`.
    Unpack,
    /// `| line_format "{{.message}}"`.
    LineFormat(String),
    /// `| label_format a=b, c="{{.d}}"`.
    LabelFormat(Vec<LabelAssignment>),
    /// `| drop a, b="c"`.
    Drop(Vec<LabelSelection>),
    /// `| keep a, b="c"`.
    Keep(Vec<LabelSelection>),
    /// `| decolorize`.
    Decolorize,
}

/// A line passes if any alternative matches, or, when negated, if none does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LineFilterExpr {
    /// How the texts of the alternatives are read.
    pub kind: LineFilterKind,
    /// `!=`, `!~` or `!>`.
    pub is_negated: bool,
    /// At least one.
    pub any_of: Vec<LineOperand>,
}

/// The operator of a line filter, without its negation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LineFilterKind {
    /// `|=`.
    Contains,
    /// `|~`.
    Regex,
    /// `|>`.
    Pattern,
}

/// What a line filter looks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LineOperand {
    /// A string. Escapes such as `\xff` can make it invalid UTF-8, but only after `|=` and `!=`.
    Text(Vec<u8>),
    /// `ip("10.0.0.0/8")`.
    Ip(String),
}

/// A condition on labels.
#[derive(Clone, PartialEq, Debug)]
pub enum LabelFilterExpr {
    /// A comparison with a string or a regular expression.
    Text(LabelMatcher),
    /// A comparison with a number, a duration or a size.
    Quantity {
        /// The label.
        name: String,
        /// How it is compared.
        comparison: Comparison,
        /// What it is compared with.
        value: Quantity,
    },
    /// `addr = ip("10.0.0.0/8")`.
    Ip {
        /// The label.
        name: String,
        /// `!=`.
        is_negated: bool,
        /// An address, a range or a network.
        range: String,
    },
    /// Both hold.
    And(Box<Self>, Box<Self>),
    /// Either holds.
    Or(Box<Self>, Box<Self>),
}

/// The right side of a numeric label filter. Its type says how the label is converted.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Quantity {
    /// `1.5`.
    Number(f64),
    /// `250ms`.
    DurationNs(i64),
    /// `20KiB`.
    Bytes(u64),
}

/// A comparison of numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Comparison {
    /// `==`.
    Equal,
    /// `!=`.
    NotEqual,
    /// `>`.
    Greater,
    /// `>=`.
    GreaterOrEqual,
    /// `<`.
    Less,
    /// `<=`.
    LessOrEqual,
}

/// `label="expression"` after `json` or `logfmt`. A bare `label` is its own expression.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LabelExtraction {
    /// The label to set.
    pub label: String,
    /// A JSON path or a logfmt key.
    pub expression: String,
}

/// The `logfmt` stage.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogfmtExpr {
    /// `--strict`.
    pub is_strict: bool,
    /// `--keep-empty`.
    pub keeps_empty: bool,
    /// Without any, it takes every key.
    pub extractions: Vec<LabelExtraction>,
}

/// One item of `label_format`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LabelAssignment {
    /// The label to set.
    pub label: String,
    /// Where its value comes from.
    pub source: AssignmentSource,
}

/// The right side of a [`LabelAssignment`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AssignmentSource {
    /// Another label, which is removed.
    Rename(String),
    /// A template.
    Template(String),
}

/// One item of `drop` or `keep`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LabelSelection {
    /// The label with any value.
    Name(String),
    /// The label, if its value matches.
    Matcher(LabelMatcher),
}

/// An expression that returns numbers.
#[derive(Clone, PartialEq, Debug)]
pub enum MetricExpr {
    /// A literal.
    Number(f64),
    /// `vector(1)`.
    Vector(f64),
    /// `rate({…}[5m])` and the like.
    Range(Box<RangeAggregation>),
    /// `sum by (a) (…)` and the like.
    Aggregation(Box<VectorAggregation>),
    /// `a / b` and the like. Operations on two literals are not folded.
    Binary(Box<BinaryExpr>),
    /// `label_replace(…)`.
    LabelReplace(Box<LabelReplace>),
}

/// A function over the lines in a time range.
#[derive(Clone, PartialEq, Debug)]
pub struct RangeAggregation {
    /// The function.
    pub function: RangeFunction,
    /// The quantile of `quantile_over_time`.
    pub parameter: Option<f64>,
    /// The lines.
    pub log: LogExpr,
    /// The label that gives the samples their values.
    pub unwrap: Option<UnwrapExpr>,
    /// The length of the range. It is positive.
    pub range_ns: i64,
    /// How far the range is moved into the past. It may be negative.
    pub offset_ns: i64,
    /// The function's own `by` or `without`.
    pub grouping: Option<Grouping>,
}

/// `| unwrap duration(latency) | __error__=""`.
#[derive(Clone, PartialEq, Debug)]
pub struct UnwrapExpr {
    /// The label.
    pub label: String,
    /// How its value becomes a number.
    pub conversion: UnwrapConversion,
    /// The label filters that follow it.
    pub filters: Vec<LabelFilterExpr>,
}

/// How a label's value becomes a number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UnwrapConversion {
    /// It is a number.
    Number,
    /// `duration` or `duration_seconds`.
    DurationSeconds,
    /// `bytes`.
    Bytes,
}

/// The function of a [`RangeAggregation`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RangeFunction {
    /// `rate`, with or without `unwrap`.
    Rate,
    /// `rate_counter`.
    RateCounter,
    /// `count_over_time`.
    Count,
    /// `bytes_rate`.
    BytesRate,
    /// `bytes_over_time`.
    Bytes,
    /// `absent_over_time`, with or without `unwrap`.
    Absent,
    /// `sum_over_time`.
    Sum,
    /// `avg_over_time`.
    Avg,
    /// `max_over_time`.
    Max,
    /// `min_over_time`.
    Min,
    /// `first_over_time`.
    First,
    /// `last_over_time`.
    Last,
    /// `stdvar_over_time`.
    Stdvar,
    /// `stddev_over_time`.
    Stddev,
    /// `quantile_over_time`.
    Quantile,
}

/// `by (…)` or `without (…)`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Grouping {
    /// `without`.
    pub is_without: bool,
    /// The labels as written. There may be none.
    pub labels: Vec<String>,
}

/// An aggregation over series.
#[derive(Clone, PartialEq, Debug)]
pub struct VectorAggregation {
    /// The function.
    pub function: VectorFunction,
    /// The `k` of `topk`, `bottomk` and `approx_topk`. It is at least 1.
    pub parameter: Option<u32>,
    /// `sort`, `sort_desc` and `approx_topk` have none.
    pub grouping: Option<Grouping>,
    /// The series. It is not a scalar.
    pub inner: MetricExpr,
}

/// The function of a [`VectorAggregation`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VectorFunction {
    /// `sum`.
    Sum,
    /// `avg`.
    Avg,
    /// `min`.
    Min,
    /// `max`.
    Max,
    /// `stddev`.
    Stddev,
    /// `stdvar`.
    Stdvar,
    /// `count`.
    Count,
    /// `topk`.
    TopK,
    /// `bottomk`.
    BottomK,
    /// `approx_topk`.
    ApproxTopK,
    /// `sort`.
    Sort,
    /// `sort_desc`.
    SortDesc,
}

/// A binary operation.
#[derive(Clone, PartialEq, Debug)]
pub struct BinaryExpr {
    /// The operator.
    pub operator: BinaryOperator,
    /// `bool`; only on comparisons.
    pub returns_bool: bool,
    /// `on` or `ignoring`.
    pub matching: Option<VectorMatching>,
    /// The left operand.
    pub left: MetricExpr,
    /// The right operand.
    pub right: MetricExpr,
}

/// The operator of a [`BinaryExpr`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BinaryOperator {
    /// `or`.
    Or,
    /// `and`.
    And,
    /// `unless`.
    Unless,
    /// `==`, `!=`, `>`, `>=`, `<` or `<=`.
    Compare(Comparison),
    /// `+`.
    Add,
    /// `-`.
    Subtract,
    /// `*`.
    Multiply,
    /// `/`.
    Divide,
    /// `%`.
    Modulo,
    /// `^`.
    Power,
}

/// How the series of two operands are paired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VectorMatching {
    /// `on` rather than `ignoring`.
    pub is_on: bool,
    /// The labels after `on` or `ignoring`.
    pub labels: Vec<String>,
    /// `group_left` or `group_right`.
    pub group: Option<GroupModifier>,
}

/// `group_left (…)` or `group_right (…)`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupModifier {
    /// `group_left`: the left operand has the many series.
    pub is_left: bool,
    /// The labels that are copied from the other operand.
    pub labels: Vec<String>,
}

/// `label_replace(inner, destination, replacement, source, regex)`.
#[derive(Clone, PartialEq, Debug)]
pub struct LabelReplace {
    /// The series. It is not a scalar.
    pub inner: MetricExpr,
    /// The label to set.
    pub destination: String,
    /// Its value, with `$1` for groups.
    pub replacement: String,
    /// The label to match.
    pub source: String,
    /// In Go's syntax; anchored at both ends.
    pub regex: String,
}

impl MetricExpr {
    /// Returns whether it is made of literals alone.
    #[must_use]
    pub fn is_scalar(&self) -> bool {
        match self {
            Self::Number(_) => true,
            Self::Binary(binary) => binary.left.is_scalar() && binary.right.is_scalar(),
            _ => false,
        }
    }
}
