//! The pipelines of one configuration, checked and compiled.

use super::condition::LineCondition;
use super::expression::RegexCompiler;
use super::limits::{PIPELINES_MAX, SERIES_MAX, STEPS_MAX};
use super::step::{PipelineStep, StepAction};
use super::table::{PipelineSetError, TomlValue, line_at};
use std::sync::Arc;
use toml::de::{DeTable, DeValue};

/// Pipelines in the order in which they apply. It is cheap to clone.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PipelineSet {
    pub(super) pipelines: Vec<Arc<NamedPipeline>>,
}

#[derive(Clone, Debug)]
pub(super) struct NamedPipeline {
    pub(super) name: String,
    pub(super) selector: Arc<LineCondition>,
    pub(super) steps: Arc<[PipelineStep]>,
    /// Equal for pipelines that differ only in layout and comments.
    pub(super) definition: String,
}

/// What the pipelines of a set share while they are read.
#[derive(Debug, Default)]
struct SetReader {
    set: PipelineSet,
    regexes: RegexCompiler,
    series_max: usize,
}

impl PipelineSet {
    /// Reads the `[[pipeline]]` tables of a TOML text, and ignores its other tables.
    ///
    /// # Errors
    /// The text is not TOML, or a pipeline is invalid or over a limit.
    pub fn parse(text: &str) -> Result<Self, PipelineSetError> {
        Self::parse_checked(text, |_| Ok(()))
    }

    /// Like [`Self::parse`], for a file whose other tables nothing else may check. A misspelt name would turn a
    /// redaction off.
    ///
    /// # Errors
    /// Also if a table is neither a pipeline nor a section of the configuration.
    pub fn parse_file(text: &str) -> Result<Self, PipelineSetError> {
        Self::parse_checked(text, |table| match table.key {
            KEY => Ok(()),
            key if SECTIONS.contains(&key) && !has_steps(table.value.get_ref()) => Ok(()),
            key if SECTIONS.contains(&key) => {
                Err(table.error("it has `steps`; begin each pipeline with [[pipeline]]"))
            }
            _ => Err(table.error("unknown key; begin each pipeline with [[pipeline]]")),
        })
    }

    fn parse_checked(
        text: &str,
        check: fn(&TomlValue<'_>) -> Result<(), PipelineSetError>,
    ) -> Result<Self, PipelineSetError> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let text = &*strobe_wire::settings::as_typed(&text);
        let document = DeTable::parse(text).map_err(|error| PipelineSetError {
            line: line_at(text, error.span().map_or(0, |span| span.start)),
            key: "TOML".to_owned(),
            why: error.message().to_owned(),
        })?;
        for (key, value) in document.get_ref() {
            check(&TomlValue { text, path: key.get_ref().to_string(), key: key.get_ref(), value })?;
        }
        let Some(value) = document.get_ref().get(KEY) else { return Ok(Self::default()) };

        let all = TomlValue { text, path: KEY.to_owned(), key: KEY, value };
        if !value.get_ref().is_array() {
            return Err(all.error("begin each pipeline with [[pipeline]], in double brackets"));
        }
        let mut reader = SetReader::default();
        all.list(PIPELINES_MAX)?.iter().try_for_each(|item| reader.add_pipeline(item))?;
        Ok(reader.set)
    }

    /// Returns the number of pipelines.
    #[must_use]
    pub fn len(&self) -> usize {
        self.pipelines.len()
    }

    /// Returns whether there is no pipeline.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pipelines.is_empty()
    }

    /// Returns the pipelines' names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.pipelines.iter().map(|pipeline| pipeline.name.as_str())
    }

    /// Returns whether any step redacts.
    pub(crate) fn redacts(&self) -> bool {
        let mut steps = self.pipelines.iter().flat_map(|pipeline| pipeline.steps.iter());
        steps.any(|step| matches!(step.action, StepAction::Redact(_)))
    }

    /// Returns these pipelines, then those of `later`. One whose name is taken gets `.2` appended to it.
    #[must_use]
    pub fn followed_by(&self, later: &Self) -> Self {
        let mut all = self.clone();
        for pipeline in &later.pipelines {
            let mut name = pipeline.name.clone();
            while all.names().any(|taken| taken == name) {
                name.push_str(".2");
            }
            all.pipelines.push(Arc::new(NamedPipeline { name, ..NamedPipeline::clone(pipeline) }));
        }
        all
    }

    /// Returns the pipelines whose names are wanted, changed to match every stream.
    #[must_use]
    pub fn for_every_stream(&self, is_wanted: impl Fn(&str) -> bool) -> Self {
        let wanted = self.pipelines.iter().filter(|pipeline| is_wanted(&pipeline.name));
        let widen = |pipeline: &Arc<NamedPipeline>| {
            Arc::new(NamedPipeline {
                name: pipeline.name.clone(),
                selector: Arc::new(LineCondition::All(Vec::new())),
                steps: Arc::clone(&pipeline.steps),
                definition: format!("{{}}{}", pipeline.definition),
            })
        };
        Self { pipelines: wanted.map(widen).collect() }
    }
}

impl PartialEq for NamedPipeline {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.definition == other.definition
    }
}

impl Eq for NamedPipeline {}

impl SetReader {
    fn add_pipeline(&mut self, item: &TomlValue<'_>) -> Result<(), PipelineSetError> {
        let unnamed = item.table(format!("{KEY} {}", self.set.len() + 1))?;
        unnamed.check_keys(&["name", "match", "steps"])?;
        let name = self.read_name(unnamed.required("name")?)?;

        let table = item.table(format!("{KEY} {name:?}"))?;
        let selector = table.find("match").ok_or_else(|| table.whole.error(NO_SELECTOR))?;
        let selector = LineCondition::parse_selector(selector.string()?, &mut self.regexes)
            .map_err(|why| selector.error(why))?;

        let mut steps = Vec::new();
        let mut series_names = Vec::new();
        for (index, item) in table.required("steps")?.list(STEPS_MAX)?.iter().enumerate() {
            let own = item.table(format!("{}, step {}", table.whole.path, index + 1))?;
            let step = PipelineStep::read(&own, &mut self.regexes)?;
            self.add_series(&step, &mut series_names).map_err(|why| own.whole.error(why))?;
            steps.push(step);
        }

        let definition = table.canonical();
        let pipeline =
            NamedPipeline { name, selector: selector.into(), steps: steps.into(), definition };
        self.set.pipelines.push(Arc::new(pipeline));
        Ok(())
    }

    fn read_name(&self, value: &TomlValue<'_>) -> Result<String, PipelineSetError> {
        let name = value.string()?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_allowed) {
            let why = format!("use 1 to {NAME_BYTES_MAX} letters, digits, `_`, `-` and `.`");
            return Err(value.error(why));
        }
        if self.set.names().any(|other| other == name) {
            return Err(value.error(format!("another pipeline is named {name:?}")));
        }
        Ok(name.to_owned())
    }

    fn add_series(&mut self, step: &PipelineStep, names: &mut Vec<String>) -> Result<(), String> {
        let StepAction::Metric(metric) = &step.action else { return Ok(()) };
        for name in metric.series_names() {
            if names.contains(&name) {
                return Err(format!(
                    "an earlier step has the metric {name}; use one step with `labels`"
                ));
            }
            names.push(name);
        }

        self.series_max += metric.series_max();
        if self.series_max > SERIES_MAX {
            return Err(format!(
                "the metrics of all pipelines could have over {SERIES_MAX} series; lower `series_max`"
            ));
        }
        Ok(())
    }
}

fn has_steps(value: &DeValue<'_>) -> bool {
    match value {
        DeValue::Array(items) => items.iter().any(|item| has_steps(item.get_ref())),
        DeValue::Table(table) => {
            table.get("steps").is_some_and(|steps| steps.get_ref().is_array())
                || table.values().any(|inner| has_steps(inner.get_ref()))
        }
        _ => false,
    }
}

const SECTIONS: [&str; 3] = ["agent", "broker", "viz"];
const KEY: &str = "pipeline";
const NAME_BYTES_MAX: usize = 64;
const NO_SELECTOR: &str = "`match` is missing; give a selector such as '{service_name=\"nginx\"}', or '{}' for all streams";
