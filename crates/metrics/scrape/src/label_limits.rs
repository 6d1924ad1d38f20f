//! What the store can hold of the labels of a series.

use strobe_wire::limits::{
    LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX, SERIES_LABELS_MAX,
};
use strobe_wire::schema::Labels;

/// Returns the limit that labels exceed, as words that follow "it has".
#[must_use]
pub fn excess(labels: &Labels) -> Option<String> {
    if labels.0.iter().any(|(name, _)| name.len() > LABEL_NAME_BYTES_MAX) {
        Some(format!("a label name of more than {LABEL_NAME_BYTES_MAX} bytes"))
    } else if labels.0.iter().any(|(_, value)| value.len() > LABEL_VALUE_BYTES_MAX) {
        Some(format!("a label value of more than {LABEL_VALUE_BYTES_MAX} bytes"))
    } else {
        (labels.0.len() > SERIES_LABELS_MAX)
            .then(|| format!("more than {SERIES_LABELS_MAX} labels"))
    }
}

/// Returns those of a target's labels that any broker can store beside a metric name.
///
/// `job` and `instance` come first, and then the shortest names: `team` routes an alert, and a cloud's tags do not.
#[must_use]
pub fn narrowed(labels: &Labels) -> Labels {
    let mut kept = labels.0.clone();
    kept.retain(|(name, _)| name.len() <= LABEL_NAME_BYTES_MAX);
    kept.sort_by_key(|(name, _)| (!matches!(name.as_str(), "job" | "instance"), name.len()));
    kept.truncate(LABELS_MAX - 1);
    for (_, value) in &mut kept {
        value.truncate(value.floor_char_boundary(LABEL_VALUE_BYTES_MAX));
    }
    Labels::new(kept)
}
