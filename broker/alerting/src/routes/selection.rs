//! Which alerts a request is about: by labels, words, host, fingerprint, receiver and state.

use super::listed_alert::{AttentionState, host_of};
use super::params::parse_matchers;
use crate::AlertingServices;
use crate::alert_scope::is_in;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_promql::LabelScope;
use strobe_rules::dispatch::AlertView;
use strobe_rules::labels::{LabelFingerprint, LabelSet};
use strobe_rules::matcher::MatcherSet;

/// The parameters that select alerts.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct AlertSearch {
    /// The id of an alert.
    #[serde(default)]
    fingerprint: Vec<String>,
    /// Label matchers, such as `severity=critical`. All must match.
    #[serde(default)]
    filter: Vec<String>,
    /// Words that must all occur in the labels or the summary.
    q: Option<String>,
    /// The name of a machine.
    host: Option<String>,
}

/// The same, with the parameters that apply only to alerts that fire now.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct FiringAlertSearch {
    #[serde(flatten)]
    search: AlertSearch,
    /// The name of a receiver that the alerts are routed to.
    receiver: Option<String>,
    /// `firing`, `acknowledged`, `silenced` or `inhibited`.
    state: Option<String>,
}

/// Conditions that must all hold. The requester's scope is always among them.
pub(super) struct AlertSelection<'a> {
    scope: &'a LabelScope,
    pub(super) matchers: MatcherSet,
    /// Empty for any.
    pub(super) fingerprints: BTreeSet<LabelFingerprint>,
    /// In lower case.
    words: Vec<String>,
    host: Option<&'a str>,
    receiver: Option<&'a str>,
    state: Option<AttentionState>,
}

impl<'a> AlertSelection<'a> {
    pub(super) fn of(
        call: &'a ServiceCall<'_, AlertingServices>,
        query: &'a AlertSearch,
    ) -> Result<Self, ServiceError> {
        let search = query.q.as_deref().unwrap_or_default();
        if SEARCH_WORDS_MAX < search.split_whitespace().count() {
            return Err(bad_value("q", search, &format!("at most {SEARCH_WORDS_MAX} words")));
        }

        // A form sends its empty fields too.
        let fingerprints =
            query.fingerprint.iter().map(String::as_str).filter(|text| !text.is_empty());
        Ok(Self {
            scope: call.scope(),
            matchers: parse_matchers(&query.filter)?,
            fingerprints: fingerprints.map(parse_fingerprint).collect::<Result<_, _>>()?,
            words: search.split_whitespace().map(str::to_lowercase).collect(),
            host: query.host.as_deref(),
            receiver: None,
            state: None,
        })
    }

    pub(super) fn of_firing(
        call: &'a ServiceCall<'_, AlertingServices>,
        query: &'a FiringAlertSearch,
    ) -> Result<Self, ServiceError> {
        let selection = Self::of(call, &query.search)?;
        let state = query.state.as_deref().map(parse_state).transpose()?;
        Ok(Self { receiver: query.receiver.as_deref(), state, ..selection })
    }

    pub(super) fn contains(&self, view: &AlertView<'_>) -> bool {
        self.state.is_none_or(|state| state == AttentionState::of(view))
            && self.matches(
                view.fingerprint,
                &view.alert.labels,
                view.alert.annotations.value("summary"),
            )
            && self.receiver.is_none_or(|receiver| view.receivers().contains(&receiver))
    }

    /// Tests the conditions that also apply to an alert that has ended.
    pub(super) fn matches(
        &self,
        fingerprint: LabelFingerprint,
        labels: &LabelSet,
        summary: &str,
    ) -> bool {
        is_in(self.scope, labels)
            && (self.fingerprints.is_empty() || self.fingerprints.contains(&fingerprint))
            && self.host.is_none_or(|host| host == host_of(labels))
            && self.matchers.matches(labels)
            && (self.words.is_empty() || self.finds_words(labels, summary))
    }

    fn finds_words(&self, labels: &LabelSet, summary: &str) -> bool {
        // Labels are searched as people see them, so that `team=db` is found too.
        let pairs = labels.0.iter().flat_map(|(name, value)| [name, "=", value, " "]);
        let text = pairs.chain([summary]).collect::<String>().to_lowercase();
        self.words.iter().all(|word| text.contains(word))
    }
}

pub(super) fn parse_fingerprint(text: &str) -> Result<LabelFingerprint, ServiceError> {
    u64::from_str_radix(text, 16)
        .map(LabelFingerprint)
        .map_err(|_| bad_value("fingerprint", text, "16 hexadecimal digits"))
}

fn parse_state(text: &str) -> Result<AttentionState, ServiceError> {
    match text {
        "firing" => Ok(AttentionState::Firing),
        "acknowledged" => Ok(AttentionState::Acknowledged),
        "silenced" => Ok(AttentionState::Silenced),
        "inhibited" => Ok(AttentionState::Inhibited),
        _ => Err(bad_value("state", text, "firing, acknowledged, silenced or inhibited")),
    }
}

const SEARCH_WORDS_MAX: usize = 64;
