//! An item of `aggregations`. Its keys, and the names of its results, are those of vmagent's stream aggregation.

use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_formats::native_histogram::PART_LABEL;
use strobe_formats::remote_write::METRIC_NAME;
use strobe_store::CompiledMatcher;
use strobe_wire::schema::Labels;
use xxhash_rust::xxh3::xxh3_64;

/// Which series are combined, and how.
#[derive(Debug)]
pub struct AggregationRule {
    /// What follows a metric's name in those of its aggregates, such as `:1m_without_pod_`.
    pub infix: String,
    /// The same on all brokers that have this rule.
    pub id: u64,
    pub interval_ms: i64,
    /// How long a window stays open after its end.
    pub delay_ms: i64,
    pub drops_input: bool,
    pub(crate) staleness_ms: i64,
    pub(crate) outputs: Vec<AggregateKind>,
    selectors: SeriesSelectors,
    listed_labels: Vec<String>,
    keeps_listed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AggregateKind {
    Total,
    CountSeries,
    CountSamples,
    SumSamples,
    Min,
    Max,
    Avg,
}

/// Selectors, of which one has to match.
#[derive(Debug)]
pub struct SeriesSelectors {
    texts: Vec<String>,
    matchers: Vec<Vec<(String, CompiledMatcher)>>,
}

impl AggregationRule {
    /// Returns whether it takes a series. The buckets of a native histogram are no counters, since they come and go.
    pub fn matches<'l>(&self, label: impl Fn(&str) -> Option<&'l str>) -> bool {
        self.selectors.matches(&label) && label(PART_LABEL).is_none()
    }

    /// Returns what messages call it.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}{}", self.selectors.texts.join(" or "), self.infix.trim_end_matches('_'))
    }

    pub(crate) fn group_of(&self, series: &Labels) -> Labels {
        let is_kept = |name: &String| {
            name == METRIC_NAME || self.listed_labels.contains(name) == self.keeps_listed
        };
        Labels(series.0.iter().filter(|it| is_kept(&it.0)).cloned().collect())
    }

    pub(crate) fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        node.check_keys(
            "an aggregation",
            &[
                "match",
                "interval",
                "without",
                "by",
                "outputs",
                "drop_input",
                "delay",
                "staleness_interval",
            ],
        )?;
        let interval = node.required("interval")?;
        let interval_ms = duration_ms(interval)?;
        let keeps_listed = !node.list("by")?.is_empty();
        if keeps_listed && !node.list("without")?.is_empty() {
            return Err(node.problem("use either `by` or `without`"));
        }
        if !keeps_listed && node.field("by").is_some() && node.list("without")?.is_empty() {
            return Err(node.problem("`by` is empty; to remove all labels, write `by: [__name__]`"));
        }
        let grouping = if keeps_listed { "by" } else { "without" };
        let mut listed_labels = node.optional(grouping, YamlNode::texts)?.unwrap_or_default();
        listed_labels.retain(|name| name != METRIC_NAME);
        listed_labels.sort();
        listed_labels.dedup();
        let infix = match listed_labels.join("_") {
            names if names.is_empty() => format!(":{}_", interval.text()?),
            names => format!(":{}_{grouping}_{names}_", interval.text()?),
        };

        let outputs =
            node.list("outputs")?.iter().map(AggregateKind::read).collect::<Result<Vec<_>, _>>()?;
        if outputs.is_empty() {
            return Err(node.problem("`outputs` is missing"));
        }
        let selectors = SeriesSelectors::read(node.required("match")?)?;
        Ok(Self {
            id: xxh3_64(format!("{infix}{grouping}{}", selectors.texts.join("\n")).as_bytes()),
            infix,
            interval_ms,
            delay_ms: node.optional("delay", duration_ms)?.unwrap_or(20_000),
            drops_input: node.optional("drop_input", YamlNode::boolean)? == Some(true),
            staleness_ms: node
                .optional("staleness_interval", duration_ms)?
                .unwrap_or(300_000)
                .max(2 * interval_ms),
            outputs,
            selectors,
            listed_labels,
            keeps_listed,
        })
    }
}

impl AggregateKind {
    const ALL: [Self; 7] = [
        Self::Total,
        Self::CountSeries,
        Self::CountSamples,
        Self::SumSamples,
        Self::Min,
        Self::Max,
        Self::Avg,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Total => "total",
            Self::CountSeries => "count_series",
            Self::CountSamples => "count_samples",
            Self::SumSamples => "sum_samples",
            Self::Min => "min",
            Self::Max => "max",
            Self::Avg => "avg",
        }
    }

    fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        let found = Self::ALL.into_iter().find(|it| node.text() == Ok(it.name()));
        found.ok_or_else(|| {
            node.problem(format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
        })
    }
}

impl SeriesSelectors {
    /// Returns whether a series matches. `label` looks up its labels.
    pub fn matches<'l>(&self, label: impl Fn(&str) -> Option<&'l str>) -> bool {
        self.matchers
            .iter()
            .any(|all| all.iter().all(|(name, it)| it.matches(label(name).unwrap_or_default())))
    }

    pub(crate) fn read(node: &YamlNode) -> Result<Self, FileProblem> {
        let texts = node
            .string()
            .map(|one| vec![one])
            .or_else(|_| node.texts())
            .ok()
            .filter(|it| !it.is_empty())
            .ok_or_else(|| {
                node.problem("expected a selector or a list of them; quote one that begins with {")
            })?;
        let compile = |text: &String| {
            let parsed = strobe_promql::selector(text).map_err(|why| why.to_string())?;
            parsed
                .iter()
                .map(|it| {
                    Ok((it.name.clone(), CompiledMatcher::new(it).map_err(|why| why.to_string())?))
                })
                .collect()
        };
        let matchers = texts
            .iter()
            .map(compile)
            .collect::<Result<_, String>>()
            .map_err(|why| node.problem(why))?;
        Ok(Self { texts, matchers })
    }
}

fn duration_ms(node: &YamlNode) -> Result<i64, FileProblem> {
    Some(node.duration_ms()?)
        .filter(|ms| (1000..=86_400_000).contains(ms))
        .ok_or_else(|| node.problem("expected 1s to 1d"))
}
