//! Checks a request of the client library, at the agent's socket and at the broker's route alike.
//!
//! A request is a [`LogBatch`] of consecutive runs of one source. Its sender is not trusted to choose that source, since
//! claiming the positions of another would make the broker drop that one's lines as duplicates.

#![deny(clippy::indexing_slicing)]

use sha2::{Digest, Sha256};
use strobe_wire::logs::{
    EntryBuffer, LogBatch, LogEntry, LogFormatError, LogLabel, LogRun, LogSourceId, PositionUnit,
    varint,
};

/// Why a request of the client library is not stored.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ClientBatchError {
    /// A newer library sent it. It should keep the records.
    #[error("log batch format {0} is not supported by this version; upgrade Strobe")]
    Version(u8),
    /// It can never be stored.
    #[error("{0}")]
    Invalid(String),
}

/// Decodes a request into consecutive runs of about 128 KiB. There is at least one.
///
/// The labels in `imposed` are added, and the sender may not set them. The source is derived from all labels and the
/// sender's own id, in a way that must stay the same across versions, or records that are sent again would be doubled.
///
/// # Errors
/// The request is of another version, too large, malformed, or has a name that is invalid or reserved.
pub fn decode_client_batch(
    body: &[u8],
    imposed: &[LogLabel],
) -> Result<Vec<LogRun>, ClientBatchError> {
    if body.len() > CLIENT_BATCH_BYTES_MAX {
        return Err(invalid("the batch is larger than 1 MiB"));
    }
    let LogBatch { runs } = LogBatch::decode(body).map_err(|error| match error {
        LogFormatError::Version(version) => ClientBatchError::Version(version),
        LogFormatError::Malformed => ClientBatchError::Invalid(error.to_string()),
    })?;
    let first = runs.first().ok_or_else(|| invalid("the batch is empty"))?;
    let is_consecutive = runs.array_windows().all(|[before, run]| {
        run.source == before.source && run.labels == before.labels && run.start == before.end()
    });
    if !is_consecutive
        || runs.iter().any(|run| run.unit != PositionUnit::Records || run.end() > POSITION_MAX)
    {
        return Err(invalid("the batch is not consecutive records of one source"));
    }

    let labels = checked_labels(&first.labels, imposed)?;
    let source = derive_source(first.source, &labels);
    let entries = EntryBuffer::default();
    let mut next =
        LogRun { labels, source, unit: PositionUnit::Records, start: first.start, entries };
    let mut decoded = Vec::new();
    for entry in runs.iter().flat_map(|run| run.entries.iter()) {
        check_entry(&entry)?;
        if next.entries.as_bytes().len() >= RUN_BYTES {
            let start = next.end();
            let entries = std::mem::take(&mut next.entries);
            decoded.push(LogRun { entries, ..next.clone() });
            next.start = start;
        }
        next.entries.push(&entry);
    }
    decoded.push(next);
    Ok(decoded)
}

fn checked_labels(
    own: &[LogLabel],
    imposed: &[LogLabel],
) -> Result<Vec<LogLabel>, ClientBatchError> {
    if own.len() > OWN_LABELS_MAX {
        return Err(invalid(&format!("the stream has more than {OWN_LABELS_MAX} labels")));
    }
    for LogLabel { name, value } in own {
        check_name(name)?;
        if value.is_empty() || AGENT_LABELS.contains(&name.as_str()) {
            return Err(invalid(&format!(
                "the label {name} is empty, or may only be set by the agent"
            )));
        }
    }
    if own.iter().all(|label| label.name != "service_name") {
        return Err(invalid("the stream has no label service_name"));
    }

    let mut labels = [own, imposed].concat();
    labels.sort();
    match labels.array_windows().find(|[first, second]| first.name == second.name) {
        Some([label, _]) => Err(invalid(&format!("the stream has the label {} twice", label.name))),
        None => Ok(labels),
    }
}

fn check_entry(entry: &LogEntry<'_>) -> Result<(), ClientBatchError> {
    if entry.span != 1 {
        return Err(invalid("a record takes up more than one position"));
    }
    entry.metadata.fields().try_for_each(|field| check_name(field.name))
}

/// Names such as `strobe_outputs` steer what Strobe does with a line.
fn check_name(name: &str) -> Result<(), ClientBatchError> {
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.len() <= NAME_BYTES_MAX
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_valid && !name.starts_with("strobe_") && !name.starts_with("__") {
        return Ok(());
    }
    Err(invalid(&format!("the name {:?} is invalid or reserved", format!("{name:.60}"))))
}

fn derive_source(claimed: LogSourceId, labels: &[LogLabel]) -> LogSourceId {
    let mut identity = claimed.0.to_le_bytes().to_vec();
    for label in labels {
        varint::put_bytes(&mut identity, label.name.as_bytes());
        varint::put_bytes(&mut identity, label.value.as_bytes());
    }
    let unique =
        Sha256::digest(identity).first_chunk().map_or(0, |&bytes| u64::from_le_bytes(bytes));
    LogSourceId(claimed.0 >> 64 << 64 | u128::from(unique))
}

fn invalid(why: &str) -> ClientBatchError {
    ClientBatchError::Invalid(why.to_owned())
}

/// The size of a request of the client library.
pub const CLIENT_BATCH_BYTES_MAX: usize = 1 << 20;
const RUN_BYTES: usize = 128 << 10;
/// The rest of a stream's 64 labels are for the agent, the host and pipelines.
const OWN_LABELS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 128;
const POSITION_MAX: u64 = 1 << 62;
const AGENT_LABELS: [&str; 2] = ["input", "uid"];

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use strobe_wire::logs::LogMetadata;

    fn run(start: u64, count: usize, entry: &LogEntry<'_>) -> LogRun {
        let mut entries = EntryBuffer::default();
        (0..count).for_each(|_| entries.push(entry));
        let labels = vec![LogLabel::new("service_name", "shop")];
        LogRun {
            labels,
            source: LogSourceId::new(5, 7),
            unit: PositionUnit::Records,
            start,
            entries,
        }
    }

    fn plain(start: u64) -> LogRun {
        run(start, 2, &LogEntry::new(1, b"text"))
    }

    fn encode(runs: Vec<LogRun>) -> Vec<u8> {
        let mut body = Vec::new();
        LogBatch { runs }.encode(&mut body);
        body
    }

    #[test]
    fn small_runs_are_joined_and_large_ones_split() {
        let runs = vec![plain(3), plain(5), run(7, 5, &LogEntry::new(1, &[b'x'; 9000].repeat(8)))];
        let decoded = decode_client_batch(&encode(runs), &[]).unwrap();
        assert_eq!(
            Vec::from_iter(decoded.iter().map(|run| run.start..run.end())),
            [3..9, 9..11, 11..12]
        );
    }

    #[test]
    fn the_source_depends_on_the_user_and_never_changes() {
        let source = |uid| {
            let runs = decode_client_batch(&encode(vec![plain(0)]), &[LogLabel::new("uid", uid)]);
            runs.unwrap().first().unwrap().source
        };
        assert_ne!(source("0"), source("1000"));
        assert_eq!(source("0"), LogSourceId::new(5, 0x21c5_3354_cfaf_f872));
    }

    #[test]
    fn invalid_batches_say_why() {
        let with_label = |name| {
            let mut run = plain(0);
            run.labels.push(LogLabel::new(name, "1"));
            vec![run]
        };
        let routed = LogEntry {
            metadata: LogMetadata(b"\x0estrobe_outputs\x04none"),
            ..LogEntry::new(1, b"")
        };
        for (runs, why) in [
            (vec![], "is empty"),
            (vec![plain(0), plain(3)], "not consecutive"),
            (vec![LogRun { unit: PositionUnit::Bytes, ..plain(0) }], "not consecutive"),
            (vec![LogRun { labels: Vec::new(), ..plain(0) }], "no label service_name"),
            (with_label("uid"), "only be set by the agent"),
            (with_label("service_name"), "twice"),
            (with_label("a-b"), "\"a-b\" is invalid"),
            (vec![run(0, 1, &routed)], "\"strobe_outputs\" is invalid or reserved"),
        ] {
            let error = decode_client_batch(&encode(runs), &[]).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
        assert_eq!(decode_client_batch(&[2], &[]), Err(ClientBatchError::Version(2)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_changed_batch_is_refused_or_can_be_passed_on(at: prop::sample::Index, byte: u8) {
            let mut body = encode(vec![plain(0), plain(2)]);
            *at.get_mut(&mut body) = byte;
            if let Ok(runs) = decode_client_batch(&body, &[]) {
                prop_assert_eq!(LogBatch::decode(&encode(runs.clone())), Ok(LogBatch { runs }));
            }
        }
    }
}
