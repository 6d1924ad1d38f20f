//! What is true, what the receiver has heard, and what must hold between the two.
//!
//! Each group has one fault at a time, which is numbered. Its beginning and its end are the changes. A change
//! may arrive under one id only, and at most one arrival of an id may lack the mark of a possible repeat.

use std::collections::{BTreeMap, BTreeSet};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::AlertDispatcher;
use strobe_rules::notification::Notification;

#[derive(Default)]
pub(super) struct MessageOracle {
    /// How often each group has changed. It fires while that is odd.
    truth: [u64; GROUPS],
    /// For each group, the id under which each change has arrived.
    told: [BTreeMap<u64, String>; GROUPS],
    unmarked: BTreeSet<String>,
    /// The ids of the silences that a broker has confirmed.
    pub(super) silences: Vec<String>,
    pub(super) repeats: u64,
}

impl MessageOracle {
    /// Changes a group, once its last change has arrived: one that is undone at once need not be told.
    pub(super) fn change(&mut self, group: usize) {
        self.truth[group] += u64::from(self.is_told(group));
    }

    pub(super) fn changes(&self) -> u64 {
        self.truth.iter().sum()
    }

    /// Does what the rules do: reports what fires, and ends what the dispatcher has besides.
    pub(super) fn evaluate(&self, dispatcher: &mut AlertDispatcher, now_ms: i64) {
        let known: Vec<_> = dispatcher.alerts().map(|view| view.alert.clone()).collect();
        for (group, change) in self.truth.into_iter().enumerate() {
            let mut is_known = false;
            for alert in
                known.iter().filter(|alert| alert.labels.value("group") == group.to_string())
            {
                if alert.labels.value("fault") == change.to_string() {
                    is_known = true;
                } else {
                    dispatcher
                        .report(ReportedAlert { ends_ms: Some(now_ms), ..alert.clone() }, now_ms)
                        .unwrap();
                }
            }

            // One fault is so large that its records take several commands.
            let (hosts, bytes) = if (group, change) == (0, 7) { (40, 4000) } else { (1, 1) };
            for host in (0..hosts).filter(|_| change % 2 == 1 && !is_known) {
                let labels = [("group", group as u64), ("fault", change), ("host", host)];
                let alert = ReportedAlert {
                    labels: labels.into_iter().map(|(name, n)| (name, n.to_string())).collect(),
                    annotations: [("description", "x".repeat(bytes))].into_iter().collect(),
                    starts_ms: now_ms,
                    ..ReportedAlert::default()
                };
                dispatcher.report(alert, now_ms).unwrap();
            }
        }
    }

    pub(super) fn on_arrival(&mut self, message: &Notification) -> Result<(), String> {
        self.repeats += u64::from(message.may_be_repeat);
        if !message.may_be_repeat && !self.unmarked.insert(message.id.clone()) {
            return Err(format!("{} has come twice without a mark", message.id));
        }

        // The dispatcher's own alert about the failing receiver has no group.
        let Ok(group) = message.group_labels.value("group").parse::<usize>() else { return Ok(()) };
        for alert in &message.alerts {
            let fault: u64 = alert.labels.value("fault").parse().unwrap();
            let change = fault + u64::from(alert.is_resolved(message.decided_ms));
            if self.truth[group] < change {
                return Err(format!("group {group} is told as resolved while it fires"));
            }

            let first = self.told[group].entry(change).or_insert_with(|| message.id.clone());
            if *first != message.id {
                return Err(format!(
                    "change {change} of group {group} is told as {first} and as {}",
                    message.id
                ));
            }
        }
        Ok(())
    }

    pub(super) fn check_at_end(&self, dispatcher: &AlertDispatcher) -> Result<(), String> {
        if let Some(group) = (0..GROUPS).find(|group| !self.is_told(*group)) {
            return Err(format!("change {} of group {group} is never told", self.truth[group]));
        }
        match self.silences.iter().find(|id| dispatcher.silence(id).is_none()) {
            Some(id) => Err(format!("the confirmed silence {id} is lost")),
            None => Ok(()),
        }
    }

    fn is_told(&self, group: usize) -> bool {
        self.truth[group] == 0 || self.told[group].contains_key(&self.truth[group])
    }
}

pub(super) const GROUPS: usize = 5;
