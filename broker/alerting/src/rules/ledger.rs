//! What stands between rules and routing: which rules raise each alert, and what routing has yet to take.
//!
//! Several rules may raise the same labels, as those for the windows of an error budget do. To routing that is one
//! alert, which ends when the last of them lets go.

use std::collections::{BTreeMap, HashMap};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::labels::LabelFingerprint;

/// Merges the changes of all rules into reports.
#[derive(Debug, Default)]
pub(crate) struct AlertLedger {
    /// What each rule says of an alert. The first has held it longest, and speaks for all.
    holders: HashMap<LabelFingerprint, Vec<ReportedAlert>>,
    unreported: Vec<ReportedAlert>,
    /// Rules report only changes, so what routing had no room for has to be offered again from here.
    refused: BTreeMap<LabelFingerprint, String>,
}

impl AlertLedger {
    /// Notes that an alert has begun, changed or ended.
    pub(crate) fn apply(&mut self, mut alert: ReportedAlert) {
        let key = alert.labels.fingerprint();
        let holders = self.holders.entry(key).or_default();
        let position = holders
            .iter()
            .position(|held| rule_id(held) == rule_id(&alert))
            .unwrap_or(holders.len());
        // To routing this is one alert, so its start stays when another rule takes it over.
        alert.starts_ms = holders.first().map_or(alert.starts_ms, |first| first.starts_ms);

        if position < holders.len() {
            holders.remove(position);
        }
        if alert.ends_ms.is_none() {
            holders.insert(position, alert.clone());
        }
        // Routing hears only the first holder, and of an end only if no other is left.
        if position == 0 {
            self.unreported.push(holders.first().cloned().unwrap_or(alert));
        }
        if holders.is_empty() {
            self.holders.remove(&key);
        }
    }

    /// Hands the changes to `report`, and notes those that it refuses.
    pub(crate) fn report(&mut self, mut report: impl FnMut(ReportedAlert) -> Result<(), String>) {
        for alert in self.unreported.drain(..) {
            let key = alert.labels.fingerprint();
            // An alert that has ended cannot be offered again, so its refusal is not kept.
            match report(alert) {
                Err(why) if self.holders.contains_key(&key) => self.refused.insert(key, why),
                _ => self.refused.remove(&key),
            };
        }
    }

    pub(crate) fn has_unreported(&self) -> bool {
        !self.unreported.is_empty()
    }

    pub(crate) fn offer_refused_again(&mut self) {
        self.unreported
            .extend(self.refused.keys().filter_map(|key| self.holders.get(key)?.first().cloned()));
    }

    /// Returns a sentence about the alerts that fire and that routing has not taken.
    pub(crate) fn refusal(&self) -> Option<String> {
        let (key, why) = self.refused.first_key_value()?;
        let name = self.holders.get(key)?.first()?.labels.value("alertname");
        Some(format!(
            "Firing alerts are not being routed ({}, including {name}): {why}",
            self.refused.len()
        ))
    }
}

fn rule_id(alert: &ReportedAlert) -> Option<&str> {
    alert.origin.as_ref().map(|origin| origin.rule_id.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_rules::alert::RuleOrigin;

    fn alert(rule: &str, starts_ms: i64, ends_ms: Option<i64>) -> ReportedAlert {
        let origin = Some(RuleOrigin { rule_id: rule.to_owned(), ..RuleOrigin::default() });
        ReportedAlert { starts_ms, ends_ms, origin, ..ReportedAlert::default() }
    }

    #[test]
    fn an_alert_of_two_rules_ends_with_the_last() {
        let mut ledger = AlertLedger::default();
        for change in [
            alert("a", 1, None),
            alert("b", 2, None),
            alert("a", 1, Some(3)),
            alert("b", 2, Some(4)),
        ] {
            ledger.apply(change);
        }
        assert_eq!(
            ledger.unreported,
            [alert("a", 1, None), alert("b", 1, None), alert("b", 1, Some(4))]
        );
    }

    #[test]
    fn a_refused_alert_is_shown_and_offered_again() {
        let mut ledger = AlertLedger::default();
        ledger.apply(alert("a", 1, None));
        ledger.report(|_| Err("full".to_owned()));
        assert!(ledger.refusal().is_some_and(|text| text.ends_with("full")));

        ledger.offer_refused_again();
        ledger.report(|_| Ok(()));
        assert_eq!(ledger.refusal(), None);
    }
}
