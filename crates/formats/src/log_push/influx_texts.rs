//! Influx points that have a string, as log lines. The measurement is the service, and the tags are labels.

use super::attributes::label_name;
use super::keys::EntryIdentity;
use super::{PushCollector, PushError, SERVICE_NAME};
use crate::line_metrics::TextPoint;
use strobe_wire::logs::{LogEntry, LogLabel};

/// Adds a line for each point.
///
/// # Errors
/// They are too large.
pub fn collect(points: &[TextPoint], collector: &mut PushCollector<'_>) -> Result<(), PushError> {
    for point in points {
        let own =
            [LogLabel::new("input", "influx"), LogLabel::new(SERVICE_NAME, &*point.measurement)];
        let mut labels = own.to_vec();
        for LogLabel { name, value } in &point.tags {
            let mut name = label_name(name).into_owned();
            while labels.iter().any(|known| known.name == name) {
                name.insert_str(0, "exported_");
            }
            labels.push(LogLabel::new(name, &**value));
        }

        let stream = collector.stream(labels);
        let entry = LogEntry::new(point.time_ns, point.fields.as_bytes());
        collector.push(&stream, entry, EntryIdentity::Content)?;
    }
    Ok(())
}
