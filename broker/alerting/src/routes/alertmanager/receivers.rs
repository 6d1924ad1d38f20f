//! Selects receivers by their labels.

use crate::AlertingServices;
use crate::routes::params::check_matcher_count;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::RouteParam;
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::MatcherSet;
use strobe_rules::routing::RoutingConfig;

/// The parameter `receiver_matchers`.
pub(super) struct ReceiverMatchers(MatcherSet);

impl ReceiverMatchers {
    pub(super) fn of(call: &ServiceCall<'_, AlertingServices>) -> Result<Self, ServiceError> {
        let mut matchers = Vec::new();
        for text in call.form.all("receiver_matchers") {
            let explain = |why| ServiceError::invalid(format!("in `receiver_matchers`, {why}"));
            matchers.extend(MatcherSet::parse(text).map_err(explain)?.0);
            check_matcher_count(matchers.len())?;
        }
        Ok(Self(MatcherSet(matchers)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.0.is_empty()
    }

    pub(super) fn matches(&self, config: &RoutingConfig, receiver: &str) -> bool {
        let no_labels = LabelSet::default();
        self.0.matches(config.receiver_labels(receiver).unwrap_or(&no_labels))
    }
}

pub(super) const RECEIVER_MATCHERS: RouteParam =
    RouteParam::list("receiver_matchers", "Matchers for the labels of a receiver.");
