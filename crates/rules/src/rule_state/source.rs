//! What rules are evaluated with: a source of data, and the settings of the installation.

use super::PartialReason;
use super::partial_recordings::PartialRecordings;
use crate::labels::LabelSet;
use crate::log_rules::NO_LOGS;
use crate::rule_file::{RecordingRules, RuleDefinition};
use std::sync::Arc;
use strobe_promql::{QueryOutput, SeriesLabels, SeriesOwners};
use strobe_store::DataOutage;

/// Answers the queries of rules, and keeps what they record.
pub trait RuleDataSource {
    /// Evaluates an expression at one moment. Apart from those of templates, a rule asks only a few fixed ones.
    ///
    /// # Errors
    /// Why there is no answer, as a sentence for the user.
    fn query(&mut self, expression: &str, at_ms: i64) -> Result<QueryAnswer, String>;

    /// Evaluates LogQL at one moment: the expression of `rule`, or a query in one of its templates.
    ///
    /// # Errors
    /// Why there is no answer, as a sentence for the user.
    fn query_logs(
        &mut self,
        _rule: &RuleDefinition,
        _expression: &str,
        _at_ms: i64,
    ) -> Result<QueryAnswer, String> {
        Err(NO_LOGS.to_owned())
    }

    /// Stores samples and stale markers, so that later queries see them.
    ///
    /// # Errors
    /// Why they were not stored.
    fn record(&mut self, samples: Vec<RecordedSample>, at_ms: i64) -> Result<(), String>;

    /// Returns whether an operator has said that this host will not send again.
    fn is_retired(&mut self, _instance: &str) -> bool {
        false
    }

    /// Returns whether an agent reports under this name, whose labels an operator may change.
    fn has_agent(&mut self, _instance: &str) -> bool {
        false
    }

    /// Returns whether some rule has an alert about the loss of this host.
    fn is_loss_reported(&mut self, _instance: &str) -> bool {
        true
    }

    /// Returns whether an alert with these labels is silenced, and the other alerts about its subject are not.
    fn is_silenced_alone(&mut self, _labels: &LabelSet) -> bool {
        false
    }

    /// Returns the recording rules in force, if they are known.
    fn recording_rules(&mut self) -> Option<&RecordingRules> {
        None
    }

    /// Returns where recording rules note their doubts, if answers can be partial.
    fn partial_recordings(&self) -> Option<Arc<PartialRecordings>> {
        None
    }

    /// Returns the recent times in which Strobe could not take in data.
    fn outages(&mut self) -> &[DataOutage] {
        &[]
    }

    /// Returns the recent times after which senders had a backlog.
    fn pauses(&mut self) -> Vec<DataOutage> {
        Vec::new()
    }

    /// Returns the latest failure of a broker whose copy answers for it, and may lack its last samples.
    fn lossy_failure(&mut self) -> Option<DataOutage> {
        None
    }

    /// Returns the recent times in which a failed broker has left scrape targets without a scraper.
    fn scrape_outages(&mut self) -> Vec<DataOutage> {
        Vec::new()
    }

    /// Returns whether a query of the present rule has lacked samples that some agent still has.
    fn has_late_samples(&mut self) -> bool {
        false
    }

    /// Returns the scopes of the limited writers, whose series hold back only their own alerts.
    fn series_owners(&mut self) -> SeriesOwners {
        SeriesOwners::default()
    }

    /// Is called after each rule of a group, in their order, for a source that times them.
    fn finish_rule(&mut self) {}
}

/// The result of an instant query.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct QueryAnswer {
    pub samples: Vec<RecordedSample>,
    /// What the answer lacks, if some of the data could not be read.
    pub partial_reason: Option<PartialReason>,
}

/// The value of one series at the time of an evaluation.
#[derive(Clone, PartialEq, Debug)]
pub struct RecordedSample {
    pub labels: SeriesLabels,
    pub value: f64,
}

/// What all rules of an installation share.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RuleSettings {
    /// The address of the dashboard, without a slash at its end.
    pub external_url: String,
    /// Added to every reported alert that lacks them.
    pub external_labels: LabelSet,
    pub missing_data: MissingDataPolicy,
}

/// What becomes of an alert whose data is missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum MissingDataPolicy {
    /// It keeps firing as unknown if the answer is incomplete, or if its rule holds alerts.
    #[default]
    Unknown,
    /// It ends, as in Prometheus, whatever its rule says.
    Resolve,
}

impl RuleSettings {
    /// Returns the labels by which routing knows an alert.
    pub(super) fn routed_labels(&self, own: &LabelSet) -> LabelSet {
        let mut labels = self.external_labels.clone();
        // The alert's own labels come last, so that they win over the external ones.
        labels.0.extend(own.0.clone());
        labels
    }
}

impl QueryAnswer {
    /// Marks the answer as partial, if its query has warnings.
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<strobe_store::Note>) -> Self {
        Self { partial_reason: PartialReason::of(warnings), ..self }
    }
    /// Takes the samples of a complete result. A number is one series without labels.
    ///
    /// # Errors
    /// The result is a string or a range vector.
    pub fn from_output(output: QueryOutput) -> Result<Self, String> {
        let series = match output {
            QueryOutput::Vector(series) => series,
            QueryOutput::Scalar(sample) => vec![(SeriesLabels::default(), sample)],
            QueryOutput::Text(..) | QueryOutput::Matrix(_) => {
                return Err("the result is neither an instant vector nor a scalar".to_owned());
            }
        };
        let samples = series
            .into_iter()
            .map(|(labels, sample)| RecordedSample { labels, value: sample.value });
        Ok(Self { samples: samples.collect(), partial_reason: None })
    }
}
