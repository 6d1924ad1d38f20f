//! Reads a test file. All times become ms since the start of their test.

use super::logs::{InputStream, check_size};
use super::notation::{ValueRun, parse_series, parse_values};
use crate::labels::{ALERT_NAME, LabelSet};
use crate::rule_state::{MissingDataPolicy, RecordedSample, RuleSettings};
use crate::yaml::{self, FileProblem, YamlNode};
use strobe_promql::{PromQlVersion, SeriesLabels};

/// A file of unit tests for rules.
#[derive(Debug)]
pub struct RuleTestFile {
    rule_files: Vec<String>,
    pub(super) evaluation_interval_ms: i64,
    pub(super) group_order: Vec<String>,
    /// Whether values may differ in their last bit.
    pub(super) is_fuzzy: bool,
    pub(super) version: PromQlVersion,
    pub(super) tests: Vec<RuleTest>,
}

/// Input series, and what is expected of the rules over them.
#[derive(Debug)]
pub(super) struct RuleTest {
    pub(super) place: YamlNode,
    pub(super) name: String,
    /// In ms since 1970.
    pub(super) start_ms: i64,
    pub(super) interval_ms: i64,
    pub(super) settings: RuleSettings,
    pub(super) inputs: Vec<InputSeries>,
    pub(super) streams: Vec<InputStream>,
    /// Sorted by time.
    pub(super) alert_checks: Vec<AlertCheck>,
    pub(super) query_checks: Vec<QueryCheck>,
}

#[derive(Debug)]
pub(super) struct InputSeries {
    pub(super) labels: SeriesLabels,
    pub(super) runs: Vec<ValueRun>,
}

/// All alerts of one name that should fire at one time.
#[derive(Debug)]
pub(super) struct AlertCheck {
    pub(super) place: YamlNode,
    pub(super) after_ms: i64,
    pub(super) name: String,
    pub(super) expected: Vec<ComparedAlert>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct ComparedAlert {
    pub(super) labels: LabelSet,
    pub(super) annotations: LabelSet,
}

/// All samples that an expression should give at one time.
#[derive(Debug)]
pub(super) struct QueryCheck {
    pub(super) place: YamlNode,
    pub(super) after_ms: i64,
    pub(super) expression: String,
    pub(super) expected: Vec<RecordedSample>,
}

impl RuleTestFile {
    /// Reads the file that messages call `name`.
    ///
    /// # Errors
    /// The first thing that is wrong with it, and where.
    pub fn parse(name: &str, bytes: &[u8]) -> Result<Self, FileProblem> {
        let root = yaml::parse(name, bytes)?;
        if let Some(groups) = root.field("groups") {
            return Err(groups.problem(
                "this is a rule file; pass a test file that lists it under `rule_files`",
            ));
        }
        root.check_keys("a test file", &FILE_KEYS)?;

        let evaluation_interval_ms = interval_ms(&root, "evaluation_interval")?.unwrap_or(60_000);
        let tests =
            root.list("tests")?.iter().map(|test| RuleTest::read(test, evaluation_interval_ms));
        Ok(Self {
            rule_files: root.optional("rule_files", YamlNode::texts)?.unwrap_or_default(),
            evaluation_interval_ms,
            group_order: read_group_order(&root)?,
            version: PromQlVersion::default(),
            is_fuzzy: root.optional("fuzzy_compare", YamlNode::boolean)?.unwrap_or(false),
            tests: tests.collect::<Result<_, _>>()?,
        })
    }

    /// Chooses the dialect in which its expressions and rules are evaluated.
    #[must_use]
    pub fn with_version(self, version: PromQlVersion) -> Self {
        Self { version, ..self }
    }

    /// Returns the paths or globs of the rule files under test, relative to this file.
    #[must_use]
    pub fn rule_files(&self) -> &[String] {
        &self.rule_files
    }
}

impl RuleTest {
    fn read(node: &YamlNode, evaluation_interval_ms: i64) -> Result<Self, FileProblem> {
        node.check_keys("a test", &TEST_KEYS)?;

        // By default each rule treats missing data as it does in a broker.
        let keeps_unknown = node.optional("keep_unknown", YamlNode::boolean)?.unwrap_or(true);
        let settings = RuleSettings {
            external_url: node.optional("external_url", YamlNode::string)?.unwrap_or_default(),
            external_labels: labels_at(node, "external_labels")?,
            missing_data: if keeps_unknown {
                MissingDataPolicy::Unknown
            } else {
                MissingDataPolicy::Resolve
            },
        };
        let mut test = Self {
            place: node.clone(),
            name: node.optional("name", YamlNode::string)?.unwrap_or_default(),
            start_ms: node.optional("start_timestamp", read_start_ms)?.unwrap_or(0),
            interval_ms: interval_ms(node, "interval")?.unwrap_or(evaluation_interval_ms),
            settings,
            inputs: read_all(node, "input_series", InputSeries::read)?,
            streams: read_all(node, "input_logs", InputStream::read)?,
            alert_checks: read_all(node, "alert_rule_test", AlertCheck::read)?,
            query_checks: read_all(node, "promql_expr_test", QueryCheck::read)?,
        };
        // The run passes through time once, and takes the checks as they come due.
        test.alert_checks.sort_by_key(|check| check.after_ms);

        // A few characters can ask for any number of samples or evaluations.
        let lengths = test.inputs.iter().flat_map(|input| &input.runs).map(|run| run.length);
        if INPUT_SAMPLES_MAX < lengths.fold(0, usize::saturating_add) {
            let advice = "use a longer `interval`, or split the test";
            return Err(node.problem(format!(
                "the test has more than {INPUT_SAMPLES_MAX} input values; {advice}"
            )));
        }
        check_size(&test.streams, node)?;
        if ROUNDS_MAX < test.length_ms() / evaluation_interval_ms {
            let advice = "use a longer `evaluation_interval`";
            return Err(node
                .problem(format!("the test needs more than {ROUNDS_MAX} evaluations; {advice}")));
        }
        Ok(test)
    }

    /// Returns the time of its last check.
    pub(super) fn length_ms(&self) -> i64 {
        let alerts = self.alert_checks.iter().map(|check| check.after_ms);
        alerts.chain(self.query_checks.iter().map(|check| check.after_ms)).max().unwrap_or(0)
    }
}

impl InputSeries {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys("an input series", &["series", "values"])?;
        let read_runs =
            |values: &YamlNode| parse_values(values.text()?).map_err(|why| values.problem(why));
        let runs = node.optional("values", read_runs)?.unwrap_or_default();
        Ok(Self { labels: read_series(node.required("series")?)?, runs })
    }
}

impl AlertCheck {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys("an alert test", &["eval_time", "alertname", "exp_alerts"])?;
        let name = node.required("alertname")?.string()?;

        let mut expected = read_all(node, "exp_alerts", |alert| {
            alert.check_keys("an expected alert", &["exp_labels", "exp_annotations"])?;
            let mut labels = labels_at(alert, "exp_labels")?;
            labels.set(ALERT_NAME, &name);
            Ok(ComparedAlert { labels, annotations: labels_at(alert, "exp_annotations")? })
        })?;
        // The alerts that are found are sorted too, so the order in the file does not matter.
        expected.sort();

        let after_ms = node.optional("eval_time", YamlNode::duration_ms)?.unwrap_or(0);
        Ok(Self { place: node.clone(), after_ms, name, expected })
    }
}

impl QueryCheck {
    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys("an expression test", &["expr", "eval_time", "exp_samples"])?;
        let expression = node.required("expr")?.string()?;

        let mut expected = read_all(node, "exp_samples", |sample| {
            sample.check_keys("an expected sample", &["labels", "value", "histogram"])?;
            if let Some(histogram) = sample.field("histogram") {
                return Err(histogram.problem("native histograms are not supported"));
            }
            let labels = sample.optional("labels", read_series)?.unwrap_or_default();
            Ok(RecordedSample {
                labels,
                value: sample.optional("value", YamlNode::number)?.unwrap_or(0.0),
            })
        })?;
        // The samples are compared in pairs, so both sides need the same order.
        expected.sort_by(|a, b| a.labels.cmp(&b.labels));

        let after_ms = node.optional("eval_time", YamlNode::duration_ms)?.unwrap_or(0);
        Ok(Self { place: node.clone(), after_ms, expression, expected })
    }
}

fn read_all<T>(
    node: &YamlNode,
    key: &str,
    read: impl Fn(&YamlNode) -> Result<T, FileProblem>,
) -> Result<Vec<T>, FileProblem> {
    node.list(key)?.iter().map(read).collect()
}

fn read_group_order(root: &YamlNode) -> Result<Vec<String>, FileProblem> {
    let mut seen = std::collections::BTreeSet::new();
    for name in root.list("group_eval_order")? {
        if !seen.insert(name.text()?) {
            return Err(name.problem("this group is listed twice; remove one"));
        }
    }
    read_all(root, "group_eval_order", YamlNode::string)
}

fn read_series(node: &YamlNode) -> Result<SeriesLabels, FileProblem> {
    parse_series(node.text()?).map_err(|why| node.problem(why))
}

fn read_start_ms(node: &YamlNode) -> Result<i64, FileProblem> {
    let text = node.text()?;
    let time = text.parse().map_or_else(|_| text.parse(), jiff::Timestamp::from_second);
    let wanted = "expected Unix seconds, or a time such as 2024-01-01T00:00:00Z";
    time.map(jiff::Timestamp::as_millisecond).map_err(|_| node.problem(wanted))
}

fn labels_at(node: &YamlNode, key: &str) -> Result<LabelSet, FileProblem> {
    Ok(node.optional(key, YamlNode::labels)?.unwrap_or_default())
}

/// Reads an interval. As in promtool, 0 stands for the default.
fn interval_ms(node: &YamlNode, key: &str) -> Result<Option<i64>, FileProblem> {
    Ok(node.optional(key, YamlNode::duration_ms)?.filter(|ms| 0 < *ms))
}

const FILE_KEYS: [&str; 5] =
    ["rule_files", "evaluation_interval", "group_eval_order", "fuzzy_compare", "tests"];
const TEST_KEYS: [&str; 10] = [
    "name",
    "interval",
    "start_timestamp",
    "input_series",
    "input_logs",
    "alert_rule_test",
    "promql_expr_test",
    "external_labels",
    "external_url",
    "keep_unknown",
];
/// 800 MB of memory.
const INPUT_SAMPLES_MAX: usize = 50_000_000;
/// More than a year at 15 s.
const ROUNDS_MAX: i64 = 3_000_000;
