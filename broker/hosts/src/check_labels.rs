//! The labels that route a check's alerts and say who may see it: those of its host's agent, and its own.

use super::checks::labels;
use super::probes::{SITE_EXPIRY, SITE_LIFETIME};
use super::standing_series::INFO;
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;
use strobe_broker_base::settings::check_spec::{AnyCheck, is_reserved_label};
use strobe_broker_base::settings::job_spec::{JobSpec, TITLE_LABEL};
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_promql::NAME;
use strobe_store::RemoteSeries;
use strobe_wire::message::Hello;
use strobe_wire::schema::{Labels, STALE};

pub(super) type CheckLabels = BTreeMap<String, String>;
/// The labels `instance` and `check`.
pub(super) type CheckKey = [String; 2];

/// The labels of the checks that run.
#[derive(Debug, Default)]
pub(super) struct CheckLabelTable {
    /// Every broker keeps these, for the case that it takes over from the only one that knew a host.
    of_hosts: BTreeMap<String, CheckLabels>,
    own: BTreeMap<CheckKey, CheckLabels>,
    /// The labels that each series of a certificate was last stored with, by those that its probe gives it.
    stored: BTreeMap<Labels, Labels>,
}

impl CheckLabelTable {
    pub(super) fn set_targets(&mut self, targets: &[TargetRecord], for_all: &[AnyCheck]) {
        let mut before = std::mem::take(&mut self.of_hosts);
        self.own.clear();
        for target in targets.iter().filter(|target| target.retired_ms == 0) {
            for (label, check) in
                checks_of(target, for_all).into_iter().filter(|(_, check)| !check.is_paused)
            {
                let mut labels = check.labels;
                if let Some(title) = labels.get_mut(TITLE_LABEL) {
                    *title = percent_decode_str(title).decode_utf8_lossy().into_owned();
                }

                // A job without a host is kept under its title.
                let job = label.strip_prefix("job:").filter(|job| *job != target.name);
                if job.is_some_and(|job| job == JobSpec::name_for(&target.name)) {
                    labels.insert(TITLE_LABEL.to_owned(), target.name.clone());
                }
                self.own.insert([target.name.clone(), label], labels);
                self.of_hosts
                    .entry(target.name.clone())
                    .or_insert_with(|| before.remove(&target.name).unwrap_or_default());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.own.is_empty()
    }

    pub(super) fn note_host(&mut self, host: &Hello) {
        if let Some(known) = self.of_hosts.get_mut(&host.instance) {
            *known = labels_of_host(host);
        }
    }

    pub(super) fn info_series(&self) -> BTreeMap<Labels, f64> {
        let bare = self
            .own
            .keys()
            .map(|[instance, check]| labels(INFO, &[("check", check), ("instance", instance)]));
        bare.map(|series| (self.extended(series), 1.0)).collect()
    }

    /// Adds the labels to the series of certificates. The others were released without them.
    pub(super) fn add_to(&mut self, all: &mut Vec<RemoteSeries>) {
        let mut ended = Vec::new();
        for RemoteSeries { labels, samples } in all.iter_mut() {
            let is_certificate = matches!(labels.value(NAME), Some(SITE_EXPIRY | SITE_LIFETIME));
            let Some(&(at_ms, value)) = samples.last().filter(|_| is_certificate) else { continue };

            let current = self.extended(labels.clone());
            if value.to_bits() == STALE {
                // A removed check has left the table by now.
                *labels = self.stored.remove(labels).unwrap_or(current);
                continue;
            }

            // A series with the old labels would keep its alert for the length of the look-back.
            let before = self.stored.insert(std::mem::replace(labels, current), labels.clone());
            if let Some(labels) = before.filter(|before| before != labels) {
                ended.push(RemoteSeries { labels, samples: vec![(at_ms, f64::from_bits(STALE))] });
            }
        }
        all.append(&mut ended);
    }

    /// Another broker runs the checks from now on.
    pub(super) fn hand_over(&mut self) {
        self.stored.clear();
    }

    fn extended(&self, series: Labels) -> Labels {
        let key =
            ["instance", "check"].map(|name| series.value(name).unwrap_or_default().to_owned());
        let mut all = self.of_hosts.get(&key[0]).cloned().unwrap_or_default();
        all.extend(self.own.get(&key).cloned().into_iter().flatten().chain(series.0));
        Labels::new(all.into_iter().collect())
    }
}

/// Returns the checks of a machine or site by their label `check`. Its own replace those of all machines.
pub(super) fn checks_of(target: &TargetRecord, for_all: &[AnyCheck]) -> BTreeMap<String, AnyCheck> {
    let own = target.checks.iter().filter_map(|text| text.parse().ok());
    let checks = for_all.iter().filter(|_| !target.is_only_checks()).cloned().chain(own);
    checks.map(|check| (check.label(), check)).collect()
}

pub(super) fn labels_of_host(host: &Hello) -> CheckLabels {
    host.labels
        .iter()
        .filter(|(name, value)| !is_reserved_label(name) && !value.is_empty())
        .cloned()
        .collect()
}
