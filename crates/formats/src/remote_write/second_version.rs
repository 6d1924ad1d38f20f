//! Remote-write 2.0, whose labels refer to a table of symbols. Metadata, exemplars and start times are skipped.

use super::builder::{ExpansionError, MessageBuilder};
use crate::protobuf::{MalformedProtobuf, MessageFields, put_bytes};
use strobe_wire::limits::{LABEL_VALUE_BYTES_MAX, SERIES_LABELS_MAX};
use strobe_wire::logs::varint;

/// A request as messages of version 1.0.
#[derive(Debug)]
pub struct TranslatedRequest {
    /// Floats and histograms are kept apart, since the response has to count each.
    pub kinds: [TranslatedSamples; 2],
    /// Series that are left out, because their labels are not pairs of symbols.
    pub unresolved_series: u64,
}

/// The samples of one kind.
#[derive(Debug)]
pub struct TranslatedSamples {
    pub messages: MessageBuilder,
    pub count: u64,
}

/// Why a request is refused whole.
#[derive(Debug, thiserror::Error)]
pub enum TranslationError {
    #[error("the body is not an io.prometheus.write.v2.Request")]
    Malformed(#[from] MalformedProtobuf),
    #[error(transparent)]
    Large(#[from] ExpansionError),
}

/// Returns whether a `Content-Type` announces this version.
#[must_use]
pub fn is_named_by(content_type: &str) -> bool {
    let mut parts = content_type.split(';').map(str::trim_ascii);
    parts.next().is_some_and(|it| it.eq_ignore_ascii_case("application/x-protobuf"))
        && parts.filter_map(|it| it.split_once('=')).any(|(name, value)| {
            name.trim_ascii().eq_ignore_ascii_case("proto")
                && value.trim_ascii().trim_matches('"') == "io.prometheus.write.v2.Request"
        })
}

/// Translates a request into at most `bytes_max` for each kind.
///
/// # Errors
/// It is malformed or too large.
pub fn translate(message: &[u8], bytes_max: usize) -> Result<TranslatedRequest, TranslationError> {
    let request = MessageFields::new(message);
    // A message of version 1.0 would look empty.
    if request.field(1)?.is_some() {
        return Err(MalformedProtobuf.into());
    }
    let mut kinds =
        [0; 2].map(|count| TranslatedSamples { messages: MessageBuilder::new(bytes_max), count });
    kinds[0].messages.spend(request.clone().numbered(4).count() * size_of::<&[u8]>())?;
    let symbols = request.clone().numbered(4).collect::<Result<Vec<_>, _>>()?;

    let mut unresolved_series = 0;
    let mut encoded = Vec::new();
    for series in request.numbered(5) {
        let series = MessageFields::new(series?);
        encoded.clear();
        let resolved = put_symbols(&series.repeated(1, varint::take)?, &symbols, &mut encoded);
        let label_bytes = encoded.len();
        kinds[1].messages.spend(label_bytes)?;
        if resolved.is_none() {
            unresolved_series += 1;
            continue;
        }

        for (kind, (number, first_version_number)) in kinds.iter_mut().zip([(2, 2), (3, 4)]) {
            for sample in series.clone().numbered(number) {
                put_bytes(&mut encoded, first_version_number, sample?);
                kind.count += 1;
            }
            if encoded.len() > label_bytes {
                kind.messages.add_encoded(&encoded)?;
                encoded.truncate(label_bytes);
            }
        }
    }
    Ok(TranslatedRequest { kinds, unresolved_series })
}

/// Appends labels. Of too many or too long ones, it appends just enough for the series to be refused.
fn put_symbols(references: &[u64], symbols: &[&[u8]], out: &mut Vec<u8>) -> Option<()> {
    let (pairs, []) = references.as_chunks::<2>() else { return None };
    let symbol = |reference: u64| {
        symbols
            .get(usize::try_from(reference).ok()?)
            .map(|it| it.get(..=LABEL_VALUE_BYTES_MAX).unwrap_or(it))
    };
    let mut label = Vec::new();
    for [name, value] in pairs
        .iter()
        .map(|pair| pair.map(symbol))
        .filter(|[_, value]| !value.is_some_and(<[u8]>::is_empty))
        .take(SERIES_LABELS_MAX + 1)
    {
        label.clear();
        put_bytes(&mut label, 1, name?);
        put_bytes(&mut label, 2, value?);
        put_bytes(out, 1, &label);
    }
    Some(())
}
