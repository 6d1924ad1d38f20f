//! The names and values of stream labels.

use crate::cluster::encoding::encode_fields;
use crate::cluster::gather::{QueryRun, TaskCost};
use crate::cluster::task::{BrokerTask, LocalScan, TaskKind};
use crate::engine::{LogEngine, Selection, parse_log_query};
use crate::error::LogQueryError;
use crate::lines::json::to_json;
use crate::lines::line::labels_bytes;
use serde::Serialize;
use std::collections::BTreeSet;
use std::ops::Range;
use strobe_log_store::{DEMOTED_LABEL, demoted_names};
use strobe_wire::logs::LogLabel;

/// Label names, or the values of one label.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NameList {
    /// They are sorted and distinct.
    pub names: Vec<String>,
    /// Why some may be missing.
    pub warnings: Vec<String>,
}

/// The labels of some streams, with the number of their values.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct DetectedLabels {
    /// The labels, sorted by name.
    #[serde(rename = "detectedLabels")]
    pub labels: Vec<DetectedLabel>,
    /// Why some may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// One of [`DetectedLabels`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct DetectedLabel {
    /// Its name.
    pub label: String,
    /// The number of its values.
    pub cardinality: usize,
}

/// The body of a successful response of Loki's.
#[derive(Serialize)]
pub(super) struct ListObject<'a, T> {
    status: &'static str,
    data: T,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    warnings: &'a [String],
}

/// Asks for the distinct labels of some streams.
pub(crate) struct LabelTask {
    query: String,
    time_ns: Range<i64>,
    /// The only label that is wanted.
    name: Option<String>,
    /// Without values, each name is returned once with an empty one.
    has_values: bool,
}

encode_fields!(LabelTask: query, time_ns, name, has_values);

impl LogEngine<'_> {
    /// Returns the names of the selected streams' labels.
    ///
    /// # Errors
    /// The selection is invalid or too large, or the store fails.
    pub fn label_names(&self, selection: &Selection<'_>) -> Result<NameList, LogQueryError> {
        let mut run = QueryRun::new(self);
        let labels =
            LabelTask { has_values: false, ..LabelTask::all(selection)? }.gather(&mut run)?;
        let names = labels.into_iter().map(|label| label.name).collect();
        Ok(NameList { names, warnings: run.warnings() })
    }

    /// Returns the values of one label in the selected streams.
    ///
    /// # Errors
    /// The selection is invalid or too large, or the store fails.
    pub fn label_values(
        &self,
        name: &str,
        selection: &Selection<'_>,
    ) -> Result<NameList, LogQueryError> {
        let mut run = QueryRun::new(self);
        let task = LabelTask { name: Some(name.to_owned()), ..LabelTask::all(selection)? };
        let names = task.gather(&mut run)?.into_iter().map(|label| label.value).collect();
        Ok(NameList { names, warnings: run.warnings() })
    }

    /// Counts the values of each label of the selected streams.
    ///
    /// # Errors
    /// The selection is invalid or too large, or the store fails.
    pub fn detected_labels(
        &self,
        selection: &Selection<'_>,
    ) -> Result<DetectedLabels, LogQueryError> {
        let mut run = QueryRun::new(self);
        let all = LabelTask::all(selection)?.gather(&mut run)?;
        let labels = all.chunk_by(|a, b| a.name == b.name).map(|values| DetectedLabel {
            label: values[0].name.clone(),
            cardinality: values.len(),
        });
        Ok(DetectedLabels { labels: labels.collect(), warnings: run.warnings() })
    }
}

impl NameList {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(&ListObject::new(&self.names, &self.warnings))
    }
}

impl DetectedLabels {
    /// Returns the body of Loki's response.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

impl<'a, T> ListObject<'a, T> {
    pub(super) fn new(data: T, warnings: &'a [String]) -> Self {
        Self { status: "success", data, warnings }
    }
}

impl LabelTask {
    fn all(selection: &Selection<'_>) -> Result<Self, LogQueryError> {
        let query = selection.text().to_owned();
        Ok(Self { query, time_ns: selection.time_ns()?, name: None, has_values: true })
    }

    /// Returns the labels of all brokers, sorted and distinct.
    fn gather(&self, run: &mut QueryRun<'_>) -> Result<Vec<LogLabel>, LogQueryError> {
        let answers = run.ask_all_and_archive(self, TaskCost::Lookup, &self.time_ns)?;
        let mut labels: Vec<_> = answers.into_values().flatten().collect();
        labels.sort();
        labels.dedup();
        run.engine.limits.check_output(labels_bytes(&labels))?;
        Ok(labels)
    }
}

impl BrokerTask for LabelTask {
    const KIND: TaskKind = TaskKind::Labels;
    type Answer = Vec<LogLabel>;

    fn run(&self, local: &mut LocalScan<'_>) -> Result<Self::Answer, LogQueryError> {
        let matchers = parse_log_query(&self.query)?.matchers;
        let is_asked = |name: &str| self.name.as_ref().is_none_or(|asked| asked == name);
        let needs_values = |name: &str| self.has_values && is_asked(name);
        let streams = local.streams(&matchers, self.time_ns.clone(), &needs_values)?;

        let mut distinct = BTreeSet::new();
        for labels in streams.iter().map(|volume| &volume.stream.labels) {
            let own = labels.iter().filter(|label| label.name != DEMOTED_LABEL);
            let own =
                own.map(|it| (it.name.as_str(), if self.has_values { &*it.value } else { "" }));
            let demoted = demoted_names(labels).map(|name| (name, ""));
            distinct.extend(own.chain(demoted).filter(|(name, _)| is_asked(name)));
        }
        Ok(distinct.into_iter().map(|(name, value)| LogLabel::new(name, value)).collect())
    }
}
