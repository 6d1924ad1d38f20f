//! Prometheus 3's remarks on a doubtful query. Clients match their texts. They never mean that data is missing.

use crate::context::Evaluation;
use crate::reduce::StepReducer;
use crate::value::{Vector, number};
use crate::version::PromQlVersion;

impl Evaluation<'_> {
    pub(crate) fn annotate_quantile(&self, phi_by_step: &[f64]) {
        if let Some(phi) = phi_by_step.iter().find(|phi| !(0.0..=1.0).contains(*phi)) {
            self.warn(&format!("quantile value should be between 0 and 1, got {}", number(*phi)));
        }
    }

    pub(crate) fn annotate_ratio(&self, ratios: &[f64]) {
        if let Some(ratio) = ratios.iter().find(|ratio| ratio.abs() > 1.0) {
            let [ratio, cap] = [*ratio, ratio.signum()].map(number);
            self.warn(&format!(
                "ratio value should be between -1 and 1, got {ratio}, capping to {cap}"
            ));
        }
    }

    pub(crate) fn annotate_buckets(&self, vector: &Vector) {
        if let Some(bound) =
            vector.iter().map(|it| it.labels.value("le")).find(|it| it.parse::<f64>().is_err())
        {
            self.warn(&format!(
                "bucket label \"le\" is missing or has a malformed value of {bound:?}"
            ));
        }
    }

    /// Remarks on a range function that has a result for `metric`.
    pub(crate) fn annotate_window(&self, reducer: &StepReducer, metric: &str) {
        let StepReducer::Window { function, parameters, .. } = reducer else { return };
        let may_count = metric.is_empty() || COUNTER_SUFFIXES.iter().any(|it| metric.ends_with(it));
        match (function.name, &parameters[..]) {
            ("quantile_over_time", [phi]) => self.annotate_quantile(phi),
            ("rate" | "increase", _) if !may_count => {
                let suffixes = COUNTER_SUFFIXES.join("/");
                self.inform(&format!(
                    "metric might not be a counter, name does not end in {suffixes}: {metric:?}"
                ));
            }
            _ => {}
        }
    }

    fn warn(&self, text: &str) {
        if self.version == PromQlVersion::V3 {
            self.notes.warn(text);
        }
    }

    fn inform(&self, text: &str) {
        if self.version == PromQlVersion::V3 {
            self.notes.inform(text);
        }
    }
}

const COUNTER_SUFFIXES: [&str; 4] = ["_total", "_sum", "_count", "_bucket"];
