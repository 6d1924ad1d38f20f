//! From a series as a target writes it to the labels that are stored.

use crate::config::ScrapeJob;
use crate::exposition::ResponseError;
use crate::relabel::relabel;
use crate::target::ScrapeTarget;
use strobe_config::labels::LabelSet;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_formats::prometheus_text::{BoundLabel, parse_written_series};
use strobe_wire::schema::Labels;

impl ScrapeJob {
    /// Returns `None` if relabeling drops the series.
    pub fn series_labels(
        &self,
        target: &ScrapeTarget,
        text: &[u8],
        bound: BoundLabel,
    ) -> Result<Option<Labels>, ResponseError> {
        let invalid = |why: &'static str| ResponseError::at(text, why);
        let mut written = str::from_utf8(text)
            .ok()
            .and_then(parse_written_series)
            .ok_or_else(|| invalid("invalid name or labels"))?;
        bound.normalize(&mut written.labels.0);
        let mut labels = LabelSet::from(written.labels);

        // Rules and limits see a native histogram as one series.
        let part = labels.0.remove_entry(PART_LABEL);
        labels.set(NAME, &written.name);

        // An empty value counts too: that is how the Pushgateway keeps `instance` away.
        let mut displaced = Vec::new();
        for (name, value) in &target.labels.0 {
            if !(self.honors_labels && labels.0.contains_key(name)) {
                displaced.extend(
                    labels.0.insert(name.clone(), value.clone()).map(|own| (name.clone(), own)),
                );
            }
        }
        displaced.sort_by_key(|(name, _)| name.len());
        for (mut name, value) in displaced {
            while labels.0.contains_key(&name) {
                name.insert_str(0, "exported_");
            }
            labels.set(&name, &value);
        }
        labels.0.retain(|_, value| !value.is_empty());

        let Some(mut labels) = relabel(&self.metric_relabeling, labels) else { return Ok(None) };
        self.refusal(&labels).map_or(Ok(()), |why| Err(invalid(why)))?;
        labels.0.extend(part);
        Ok(Some(labels.into()))
    }

    fn refusal(&self, labels: &LabelSet) -> Option<&'static str> {
        let exceeds = |limit: Option<usize>, count: usize| limit.is_some_and(|limit| count > limit);
        let is_label_name = |name: &str| self.dialect.is_label_name(name);
        if !is_label_name(&labels.value(NAME).replace(':', "_"))
            || !labels.0.keys().all(|name| is_label_name(name))
        {
            Some("invalid metric or label name after relabeling")
        } else if exceeds(self.limits.labels, labels.0.len()) {
            Some("label_limit exceeded")
        } else if labels.0.keys().any(|name| exceeds(self.limits.name_bytes, name.len())) {
            Some("label_name_length_limit exceeded")
        } else if labels.0.values().any(|value| exceeds(self.limits.value_bytes, value.len())) {
            Some("label_value_length_limit exceeded")
        } else {
            None
        }
    }
}

const NAME: &str = "__name__";
