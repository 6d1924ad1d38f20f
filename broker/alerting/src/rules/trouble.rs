//! Alerts about the rules themselves. They need no rule, since it is rules that are not working then.

use strobe_rules::alert::ReportedAlert;
use strobe_rules::labels::ALERT_NAME;
use strobe_rules::rule_state::RuleSettings;

/// What can be wrong with rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RuleTrouble {
    Failing,
    /// Its queries are answered, but with a warning that data is missing.
    Incomplete,
    Slow,
    Cycle,
}

/// Watches a group for one kind of trouble, and says nothing of a single round that differs.
#[derive(Debug)]
pub(crate) struct TroubleWatch {
    pub(crate) trouble: RuleTrouble,
    /// The description of the last round that had the trouble.
    pub(crate) description: String,
    /// `None` until the group has been watched for long enough. An alert from before stays as it is meanwhile.
    pub(crate) is_troubled: Option<bool>,
    was_bad: Option<bool>,
    same_since_ms: u64,
}

impl RuleTrouble {
    /// Returns whether an alert is one of these.
    pub(crate) fn has_raised(alert: &ReportedAlert) -> bool {
        let names =
            [Self::Failing, Self::Incomplete, Self::Slow, Self::Cycle].map(Self::alert_name);
        alert.origin.is_none()
            && alert.ends_ms.is_none()
            && names.contains(&alert.labels.value(ALERT_NAME))
    }

    /// Returns the alert, without the time and the labels that say where the trouble is.
    pub(crate) fn alert(self, description: &str, settings: &RuleSettings) -> ReportedAlert {
        let (name, url) = (self.alert_name(), &settings.external_url);
        let mut labels = settings.external_labels.clone();
        labels.set(ALERT_NAME, name);
        labels.set("severity", "warning");

        let summary = match self {
            Self::Failing => "A rule is failing, so its condition is not being monitored",
            Self::Incomplete => {
                "Rules are evaluated on incomplete data, so alerts may not fire or resolve"
            }
            Self::Slow => "A rule group cannot keep up with its interval",
            Self::Cycle => "Recording rules form a dependency cycle",
        };
        let annotations = [
            ("summary", summary.to_owned()),
            ("description", format!("{description:.DESCRIPTION_CHARS_MAX$}")),
            ("runbook_url", format!("{url}/#/alerts/runbook?name={name}")),
        ];
        let (annotations, generator_url) =
            (annotations.into_iter().collect(), format!("{url}/#/alerts/rules"));
        ReportedAlert { labels, annotations, generator_url, ..ReportedAlert::default() }
    }

    fn alert_name(self) -> &'static str {
        match self {
            Self::Failing => "StrobeRuleFailing",
            Self::Incomplete => "StrobeRuleDataIncomplete",
            Self::Slow => "StrobeRuleGroupSlow",
            Self::Cycle => "StrobeRuleCycle",
        }
    }
}

impl TroubleWatch {
    pub(crate) fn new(trouble: RuleTrouble) -> Self {
        Self {
            trouble,
            description: String::new(),
            is_troubled: None,
            was_bad: None,
            same_since_ms: 0,
        }
    }

    /// Notes a round, with the description of its trouble if it had any. `now_ms` is monotonic.
    pub(crate) fn observe(&mut self, description: Option<String>, now_ms: u64) {
        let is_bad = Some(description.is_some());
        if self.was_bad != is_bad {
            (self.was_bad, self.same_since_ms) = (is_bad, now_ms);
        }
        // The alert outlasts the first good rounds, and needs its description until it ends.
        if let Some(description) = description {
            self.description = description;
        }

        let lasting_ms = match self.trouble {
            RuleTrouble::Slow => SLOW_FOR_MS,
            RuleTrouble::Incomplete if is_bad == Some(true) => INCOMPLETE_FOR_MS,
            RuleTrouble::Failing | RuleTrouble::Incomplete | RuleTrouble::Cycle => FAILING_FOR_MS,
        };
        if lasting_ms <= now_ms - self.same_since_ms {
            self.is_troubled = is_bad;
        }
    }
}

const FAILING_FOR_MS: u64 = 10_000;
/// A broker that restarts leaves the data incomplete for a while.
const INCOMPLETE_FOR_MS: u64 = 300_000;
const SLOW_FOR_MS: u64 = 60_000;
const DESCRIPTION_CHARS_MAX: usize = 2000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_lasts_is_trouble_or_its_end() {
        let mut watch = TroubleWatch::new(RuleTrouble::Slow);
        let rounds = [(0, true), (30, false), (60, true), (120, true), (121, false), (181, false)];
        let verdicts = rounds.map(|(second, is_bad)| {
            watch.observe(is_bad.then(String::new), second * 1000);
            watch.is_troubled
        });
        assert_eq!(verdicts, [None, None, None, Some(true), Some(true), Some(false)]);
    }

    #[test]
    fn incomplete_data_is_trouble_after_five_minutes_and_ends_soon() {
        let mut watch = TroubleWatch::new(RuleTrouble::Incomplete);
        let rounds = [(0, true), (299, true), (300, true), (315, false), (330, false)];
        let verdicts = rounds.map(|(second, is_bad)| {
            watch.observe(is_bad.then(String::new), second * 1000);
            watch.is_troubled
        });
        assert_eq!(verdicts, [None, None, Some(true), Some(true), Some(false)]);
    }
}
