//! What a requester with a label scope sees of alerting, and the scope of its queries.
//!
//! ```text
//! alert    if its labels are in the scope
//! silence  if it can match nothing else
//! rule     if it is built in, labels its results into the scope, or has an alert that is visible
//! ```
//!
//! What is hidden is answered like what does not exist. Rules run without a scope, so their errors may quote any
//! series, and are replaced.

use super::alert_scope::is_in;
use super::rules::rule_set::RuleFileOrigin;
use std::sync::LazyLock;
use strobe_broker_base::http::error::ServiceError;
use strobe_promql::LabelScope;
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence, AlertView};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::{LabelMatcher, MatchOperator, MatcherSet};
use strobe_rules::rule_file::RuleDefinition;
use strobe_rules::rule_state::{ActiveAlert, RuleState};
use strobe_store::{LabelMatcher as SeriesMatcher, MatchOp};

/// The alerts and silences that one requester may see.
#[derive(Clone, Copy)]
pub(crate) struct VisibleAlerts<'a> {
    dispatcher: &'a AlertDispatcher,
    pub(crate) scope: &'a LabelScope,
}

/// A rule, with those of its alerts that one requester may see.
#[derive(Clone, Copy)]
pub(super) struct VisibleRule<'a> {
    state: &'a RuleState,
    scope: &'a LabelScope,
}

/// Adds to the matchers of a silence what keeps it within the requester's scope.
pub(super) fn confine(
    scope: &LabelScope,
    mut matchers: MatcherSet,
) -> Result<MatcherSet, ServiceError> {
    // Forgotten matchers must stay an error, and not become a silence of the whole scope.
    let given = to_series_matchers(&matchers);
    let is_negation = |it: &SeriesMatcher| matches!(it.op, MatchOp::NotEqual | MatchOp::NotRegex);
    if scope.is_limited()
        && matchers.matches(&LabelSet::default())
        && !given.iter().any(is_negation)
    {
        return Err(ServiceError::invalid(
            "a silence needs at least one matcher that does not match an empty label",
        ));
    }

    for required in scope.missing_from(&given) {
        // Together the two would match nothing, while their author believes that all is quiet.
        if given.iter().any(|it| it.name == required.name && it.op == MatchOp::Equal) {
            let why = format!("you may only silence alerts with {}", scope);
            return Err(ServiceError::forbidden(why));
        }
        matchers.0.push(to_alert_matcher(required)?);
    }
    Ok(matchers)
}

impl<'a> VisibleAlerts<'a> {
    pub(super) fn of(dispatcher: &'a AlertDispatcher, scope: &'a LabelScope) -> Self {
        Self { dispatcher, scope }
    }

    /// Hides nothing.
    pub(crate) fn all(dispatcher: &'a AlertDispatcher) -> Self {
        Self { dispatcher, scope: &UNLIMITED }
    }

    pub(crate) fn alerts(self) -> impl Iterator<Item = AlertView<'a>> {
        self.dispatcher.alerts().filter(move |view| is_in(self.scope, &view.alert.labels))
    }

    pub(crate) fn silences(self) -> impl Iterator<Item = &'a AlertSilence> {
        self.dispatcher.silences().filter(move |silence| self.shows(silence))
    }

    pub(crate) fn silence(self, id: &str) -> Result<&'a AlertSilence, ServiceError> {
        let silence = self.dispatcher.silence(id).filter(|silence| self.shows(silence));
        silence.ok_or_else(|| ServiceError::not_found(format!("no silence has the ID {id:?}")))
    }

    /// Returns the silence that `new` is an edit of, if it is one.
    pub(super) fn edited_by(
        self,
        new: &AlertSilence,
    ) -> Result<Option<&'a AlertSilence>, ServiceError> {
        (!new.id.is_empty()).then(|| self.silence(&new.id)).transpose()
    }

    /// Returns the ids of the visible silences that mute an alert.
    pub(super) fn silenced_by(self, view: &AlertView<'a>) -> Vec<&'a str> {
        let mut ids = view.silenced_by();
        ids.retain(|id| !self.scope.is_limited() || self.silence(id).is_ok());
        ids
    }

    /// Returns the fingerprint of the alert that inhibits this one, if it is visible.
    pub(super) fn inhibited_by(self, view: &AlertView<'_>) -> Vec<String> {
        // A fingerprint is a plain hash of labels, with which a guess at them could be confirmed.
        let source = view.inhibited_by().and_then(|source| self.dispatcher.alert(source));
        let source = source.filter(|source| is_in(self.scope, &source.alert.labels));
        source.iter().map(|source| source.fingerprint.to_string()).collect()
    }

    pub(super) fn unknown_reason(self, view: &AlertView<'a>) -> Option<&'a str> {
        let reason = view.alert.origin.as_ref()?.unknown_reason.as_deref()?;
        Some(shown_reason(self.scope, &view.alert.labels, reason))
    }

    fn shows(self, silence: &AlertSilence) -> bool {
        !self.scope.is_limited() || self.scope.covers(&to_series_matchers(&silence.matchers))
    }
}

impl<'a> VisibleRule<'a> {
    /// Returns `None` if the rule is hidden.
    pub(crate) fn of(
        state: &'a RuleState,
        origin: RuleFileOrigin,
        scope: &'a LabelScope,
    ) -> Option<Self> {
        // A template may expand to any value, so only the other labels say whose rule it is.
        let is_labelled = || {
            let mut fixed = state.definition().labels.clone();
            fixed.0.retain(|_, value| !value.contains("{{"));
            scope.covers(&to_series_matchers(&MatcherSet::equal_to(&fixed)))
        };

        let rule = Self { state, scope };
        let is_public = !scope.is_limited() || origin == RuleFileOrigin::BuiltIn;
        (is_public || is_labelled() || rule.alerts().next().is_some()).then_some(rule)
    }

    pub(super) fn definition(self) -> &'a RuleDefinition {
        self.state.definition()
    }

    pub(crate) fn alerts(self) -> impl Iterator<Item = &'a ActiveAlert> {
        self.state.alerts().filter(move |alert| is_in(self.scope, &alert.labels))
    }

    pub(super) fn last_error(self) -> Option<&'a str> {
        self.state.last_error().map(|why| if self.scope.is_limited() { HIDDEN_ERROR } else { why })
    }

    pub(super) fn partial_reason(self) -> Option<&'a str> {
        Some(shown_reason(self.scope, &LabelSet::default(), self.state.partial_reason()?))
    }

    pub(super) fn unknown_reason(self, alert: &'a ActiveAlert) -> Option<&'a str> {
        Some(shown_reason(self.scope, &alert.labels, alert.unknown_reason()?))
    }
}

/// Compiles a matcher of PromQL for use on alerts.
pub(super) fn to_alert_matcher(matcher: &SeriesMatcher) -> Result<LabelMatcher, ServiceError> {
    let operator = match matcher.op {
        MatchOp::Equal => MatchOperator::Equal,
        MatchOp::NotEqual => MatchOperator::NotEqual,
        MatchOp::Regex => MatchOperator::Regex,
        MatchOp::NotRegex => MatchOperator::NotRegex,
    };
    LabelMatcher::new(&matcher.name, operator, &matcher.value).map_err(ServiceError::invalid)
}

fn to_series_matchers(matchers: &MatcherSet) -> Vec<SeriesMatcher> {
    let convert = |matcher: &LabelMatcher| SeriesMatcher {
        name: matcher.name().to_owned(),
        op: match matcher.operator() {
            MatchOperator::Equal => MatchOp::Equal,
            MatchOperator::NotEqual => MatchOp::NotEqual,
            MatchOperator::Regex => MatchOp::Regex,
            MatchOperator::NotRegex => MatchOp::NotRegex,
        },
        value: matcher.value().to_owned(),
    };
    matchers.0.iter().map(convert).collect()
}

/// Returns as much as may be said of why the state of an alert with these labels is unknown.
fn shown_reason<'a>(scope: &LabelScope, labels: &LabelSet, reason: &'a str) -> &'a str {
    // The most common reason names only the alert's own host. Others may name any that the rule reads.
    let is_own_host = reason.strip_suffix(" is down") == Some(labels.value("instance"));
    if is_own_host || !scope.is_limited() { reason } else { HIDDEN_REASON }
}

static UNLIMITED: LazyLock<LabelScope> = LazyLock::new(LabelScope::default);
const HIDDEN_ERROR: &str = "the rule is failing; only users with access to all labels can see why";
const HIDDEN_REASON: &str = "its data is missing, or its rule is failing";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_hidden_from_a_scope_that_may_exclude_its_stream() {
        let sees = |scope: &str, more: &[(&str, &str)]| {
            let own = [("pattern", "a <_>"), ("pattern_id", "1"), ("team", "shop")];
            is_in(&LabelScope::parse(scope).unwrap(), &own.iter().chain(more).copied().collect())
        };
        assert!(sees(r#"team="shop""#, &[]));
        assert!(!sees(r#"instance!="vault""#, &[]));
        assert!(sees(r#"instance!="vault""#, &[("kind", "problem")]));
        assert!(!sees(r#"kind!="secret""#, &[("kind", "problem"), ("exported_kind", "secret")]));
        assert!(!sees(r#"level="error""#, &[("level", "error")]));
    }
}
