//! The checks that this installation runs, and the series that says so.
//!
//! Another Strobe may forward its checks here, under any name. A broker that takes over must not end their series, and
//! has to end those of a check that was removed here. `strobe_check_origin` tells them apart: its label `origin` names
//! the installation. It is written before a check's first result, and ends some seconds after its other series, so it
//! is still there if a failure has lost their ends. This module does no I/O.

use super::check_labels::{CheckKey, checks_of};
use super::checks::labels;
use super::standing_series::StandingSeries;
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_base::settings::check_spec::AnyCheck;
use strobe_cluster::kinds::targets::TargetRecord;
use strobe_promql::NAME;
use strobe_store::RemoteSeries;
use strobe_wire::schema::{Labels, STALE};

#[derive(Debug, Default)]
pub(super) struct OwnChecks {
    origin: String,
    /// An empty `check` stands for a machine's `strobe_target_info`.
    running: BTreeSet<CheckKey>,
    series: StandingSeries,
    /// The series of checks that have stopped, each with the time of that.
    stopped_ms: BTreeMap<Labels, i64>,
}

impl OwnChecks {
    /// `authority` is the fingerprint of the certificate authority, which all brokers of an installation share.
    pub(super) fn set_targets(
        &mut self,
        targets: &[TargetRecord],
        for_all: &[AnyCheck],
        authority: [u8; 32],
    ) {
        let [first, second, third, fourth, ..] = authority;
        self.origin = format!("{:08x}", u32::from_be_bytes([first, second, third, fourth]));

        self.running.clear();
        for target in targets.iter().filter(|target| target.retired_ms == 0) {
            let checks = checks_of(target, for_all).into_iter();
            let running = checks.filter(|(_, check)| !check.is_paused).map(|(label, _)| label);
            let machine = (!target.is_only_checks()).then(String::new);
            self.running.extend(running.chain(machine).map(|check| [target.name.clone(), check]));
        }

        let values = self.running.iter().map(|key| (self.origin_series(key), 1.0)).collect();
        self.series.replace(values);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn is_running(&self, key: &CheckKey) -> bool {
        self.running.contains(key)
    }

    /// Returns the labels of this installation's `strobe_check_origin` for a check.
    pub(super) fn origin_series(&self, [instance, check]: &CheckKey) -> Labels {
        labels(ORIGIN, &[("check", check), ("instance", instance), (ORIGIN_LABEL, &self.origin)])
    }

    /// Returns the samples of `strobe_check_origin` that are due.
    pub(super) fn take_samples(&mut self, wall_ms: i64) -> Vec<RemoteSeries> {
        let mut batch: Vec<RemoteSeries> = self.series.take_samples(wall_ms).collect();
        self.defer_ends(&mut batch);
        for running in &batch {
            self.stopped_ms.remove(&running.labels);
        }

        let is_due = |_: &Labels, at_ms: &mut i64| at_ms.abs_diff(wall_ms) >= END_DELAY_MS;
        let end =
            |(labels, _)| RemoteSeries { labels, samples: vec![(wall_ms, f64::from_bits(STALE))] };
        batch.extend(self.stopped_ms.extract_if(.., is_due).map(end));
        batch
    }

    /// Takes the ends of `strobe_check_origin` out of `batch`, for [`Self::take_samples`] to return later.
    pub(super) fn defer_ends(&mut self, batch: &mut Vec<RemoteSeries>) {
        batch.retain(|RemoteSeries { labels, samples }| match samples.last() {
            Some((at_ms, value))
                if labels.value(NAME) == Some(ORIGIN) && value.to_bits() == STALE =>
            {
                self.stopped_ms.entry(labels.clone()).or_insert(*at_ms);
                false
            }
            _ => true,
        });
    }

    /// Notes that samples were lost. If they were ends, a search has to find their checks again.
    pub(super) fn on_lost_write(&mut self) {
        self.series.repeat_soon();
        self.stopped_ms.clear();
    }
}

pub(super) const ORIGIN: &str = "strobe_check_origin";
pub(super) const ORIGIN_LABEL: &str = "origin";
/// By then the ends of a check's other series have reached the copies of their brokers.
const END_DELAY_MS: u64 = 5_000;

#[cfg(test)]
mod tests {
    use super::*;

    fn own_with_machine() -> OwnChecks {
        let mut own = OwnChecks::default();
        set_machine(&mut own, true);
        assert_eq!(values(&mut own, 0), "1");
        own
    }

    fn set_machine(own: &mut OwnChecks, is_there: bool) {
        let machine = TargetRecord { name: "db".into(), ..TargetRecord::default() };
        own.set_targets(is_there.then_some(machine).as_slice(), &[], [1; 32]);
    }

    fn values(own: &mut OwnChecks, wall_ms: i64) -> String {
        let samples = own.take_samples(wall_ms);
        Vec::from_iter(samples.iter().map(|series| series.samples[0].1.to_string())).join(" ")
    }

    #[test]
    fn the_origin_ends_some_seconds_after_its_check() {
        let mut own = own_with_machine();
        set_machine(&mut own, false);
        for (wall_ms, wanted) in [(1000, ""), (5999, ""), (6000, "NaN"), (60_000, "")] {
            assert_eq!(values(&mut own, wall_ms), wanted, "at {wall_ms}");
        }
    }

    #[test]
    fn the_origin_stays_if_its_check_returns_or_other_ends_were_lost() {
        let mut own = own_with_machine();
        set_machine(&mut own, false);
        assert_eq!(values(&mut own, 1000), "");
        set_machine(&mut own, true);
        assert_eq!(values(&mut own, 6000), "1");

        set_machine(&mut own, false);
        assert_eq!(values(&mut own, 7000), "");
        own.on_lost_write();
        assert_eq!(values(&mut own, 20_000), "");
    }
}
