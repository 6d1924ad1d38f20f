//! Series that are still encoded. A receiver that knows a series by its bytes, or passes it on, need not decode it.

#![deny(clippy::indexing_slicing)]

use super::{
    LabelBytes, TimeBounds, WriteBodyError, WriteTally, WrittenSample, WrittenSeries,
    read_one_series, read_sample,
};
use crate::protobuf::{MalformedProtobuf, MessageFields, ProtobufField, put_bytes};
use strobe_wire::logs::varint;

/// One `TimeSeries` message, not validated.
#[derive(Clone, Copy, Debug)]
pub struct RawSeries<'m>(pub(super) &'m [u8]);

/// Visits each series of a decompressed request.
///
/// # Errors
/// The message is malformed, or `visit` found a series to be so.
pub fn visit_raw_series<'m>(
    message: &'m [u8],
    mut visit: impl FnMut(RawSeries<'m>) -> Result<(), MalformedProtobuf>,
) -> Result<(), WriteBodyError> {
    let (mut has_series, mut has_second_version) = (false, false);
    for field in MessageFields::new(message) {
        let field = field?;
        match field.number {
            1 => {
                has_series = true;
                visit(RawSeries(field.bytes()?))?;
            }
            // These are the symbols and series of version 2.0, which deliberately uses numbers that 1.0
            // does not.
            4 | 5 => has_second_version = true,
            _ => {}
        }
    }

    // Accepting this as an empty request would lose all of its samples silently.
    if has_second_version && !has_series {
        return Err(WriteBodyError::SecondVersion);
    }
    Ok(())
}

impl<'m> RawSeries<'m> {
    /// Decodes and validates it. Returns `None` if it has no sample that can be stored.
    ///
    /// # Errors
    /// It is malformed.
    pub fn read(
        self,
        tally: &mut WriteTally,
    ) -> Result<Option<WrittenSeries<'m>>, MalformedProtobuf> {
        read_one_series(self.0, tally)
    }

    /// Returns the bytes of all its labels, and appends its samples. Returns `None`, having perhaps appended some,
    /// unless the labels are adjacent and [`Self::read`] would refuse nothing but them.
    pub fn split(self, times: TimeBounds, samples: &mut Vec<WrittenSample>) -> Option<&'m [u8]> {
        // Senders put the labels first, and the length of nearly every one takes a single byte.
        let mut rest = self.0;
        while let [LABEL_TAG, length @ ..0x80, tail @ ..] = rest {
            rest = tail.get(usize::from(*length)..)?;
        }

        let mut fields = MessageFields::new(rest);
        let mut start = self.0.len() - rest.len();
        let mut labels = 0..start;
        while let Some(field) = fields.next() {
            let field = field.ok()?;
            let end = self.0.len() - fields.rest().len();
            match field.number {
                1 if labels.is_empty() => labels = start..end,
                1 if labels.end == start => labels.end = end,
                2 => samples.push(
                    read_sample(field.bytes().ok()?)
                        .ok()
                        .filter(|it| times.fault(it.at_ms).is_none())?,
                ),
                1 | 4 => return None,
                _ => {}
            }
            start = end;
        }
        self.0.get(labels)
    }

    /// Returns the values of these labels. That of an absent one is empty.
    ///
    /// # Errors
    /// It is malformed.
    pub fn values<const N: usize>(
        self,
        names: [&str; N],
    ) -> Result<[&'m [u8]; N], MalformedProtobuf> {
        let mut values = [&[][..]; N];
        for field in MessageFields::new(self.0) {
            let field = field?;
            match field.number {
                1 => {
                    let label = LabelBytes::read(field.bytes()?)?;
                    for (name, value) in names.iter().zip(&mut values) {
                        if name.as_bytes() == label.name && value.is_empty() {
                            *value = label.value;
                        }
                    }
                }
                2 => _ = read_sample(field.bytes()?)?,
                _ => {}
            }
        }
        Ok(values)
    }

    /// Returns whether any of its samples is a native histogram.
    #[must_use]
    pub fn has_histograms(self) -> bool {
        MessageFields::new(self.0).flatten().any(|field| field.number == 4)
    }

    /// Appends it to a request's message.
    pub fn put(self, message: &mut Vec<u8>) {
        put_bytes(message, 1, self.0);
    }

    /// Copies it into `buffer` without one label, and with only the samples whose time is kept.
    ///
    /// # Errors
    /// It is malformed.
    pub fn without<'b>(
        self,
        label: &str,
        mut is_kept: impl FnMut(i64) -> bool,
        buffer: &'b mut Vec<u8>,
    ) -> Result<RawSeries<'b>, MalformedProtobuf> {
        buffer.clear();
        for field in MessageFields::new(self.0) {
            let field = field?;
            let number = match field.number {
                1 if LabelBytes::read(field.bytes()?)?.name != label.as_bytes() => 1,
                2 if is_kept(read_sample(field.bytes()?)?.at_ms) => 2,
                4 if is_kept(histogram_time_ms(field.bytes()?)?) => 4,
                _ => continue,
            };
            put_bytes(buffer, number, field.bytes()?);
        }
        Ok(RawSeries(buffer))
    }
}

/// Returns a message in which every series has this label, in place of any of the same name.
///
/// # Errors
/// The message is malformed.
pub fn with_label(message: &[u8], name: &str, value: &str) -> Result<Vec<u8>, WriteBodyError> {
    let mut labelled = Vec::with_capacity(message.len());
    let mut others = Vec::new();
    let mut series_bytes = Vec::new();
    visit_raw_series(message, |series| {
        series_bytes.clear();
        put_labels(&mut series_bytes, std::iter::once((name, value)));
        series_bytes.extend(series.without(name, |_| true, &mut others)?.0);
        RawSeries(&series_bytes).put(&mut labelled);
        Ok(())
    })?;
    Ok(labelled)
}

fn histogram_time_ms(message: &[u8]) -> Result<i64, MalformedProtobuf> {
    MessageFields::new(message)
        .flatten()
        .find(|field| field.number == 15)
        .map_or(Ok(0), ProtobufField::int64)
}

/// Appends labels as Prometheus encodes them in a series.
pub fn put_labels<'l>(out: &mut Vec<u8>, labels: impl Iterator<Item = (&'l str, &'l str)>) {
    // A field is its tag, its length as a varint, and its text.
    let field_bytes = |text: &str| 2 + u64::from(text.len().max(1).ilog2() / 7) + text.len() as u64;
    for (name, value) in labels {
        out.push(LABEL_TAG);
        varint::put(out, field_bytes(name) + field_bytes(value));
        put_bytes(out, 1, name.as_bytes());
        put_bytes(out, 2, value.as_bytes());
    }
}

/// Turns a request's message into its body.
///
/// # Panics
/// It has more than 4 GiB.
#[must_use]
pub fn compress(message: &[u8]) -> Vec<u8> {
    snap::raw::Encoder::new()
        .compress_vec(message)
        .expect("only more than 4 GiB cannot be compressed")
}

/// Field 1 of a series, with a length.
const LABEL_TAG: u8 = 1 << 3 | 2;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protobuf::put_int64;
    use proptest::prelude::*;

    fn fields() -> impl Strategy<Value = Vec<u8>> {
        let label = ("__name__|__name__|[a-d]", "x?|y{120,130}").prop_map(|(name, value)| {
            let mut out = Vec::new();
            put_labels(&mut out, [(&*name, &*value)].into_iter());
            out
        });
        let other = (2..5_u8, -12..12_i64).prop_map(|(number, time)| {
            let (mut out, mut sample) = (Vec::new(), Vec::new());
            put_int64(&mut sample, 2, time);
            put_bytes(&mut out, number, &sample);
            out
        });
        prop_oneof![8 => label, 8 => other, 1 => prop::collection::vec(any::<u8>(), 1..4)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn a_split_series_is_its_label_bytes_with_its_samples(fields in prop::collection::vec(fields(), 1..5)) {
            let times = TimeBounds { now_ms: 0, behind_max_ms: 10, ahead_max_ms: 10 };
            let message = fields.concat();
            let mut samples = Vec::new();
            let Some(labels) = RawSeries(&message).split(times, &mut samples) else { return Ok(()) };

            // An earlier request with the same label bytes is what makes a series known.
            let earlier = [labels, &[0x12, 0]].concat();
            let Ok(Some(known)) = RawSeries(&earlier).read(&mut WriteTally::new(times)) else { return Ok(()) };
            let mut tally = WriteTally::new(times);
            let expected = (!samples.is_empty()).then_some(WrittenSeries { labels: known.labels, samples });
            prop_assert_eq!(RawSeries(&message).read(&mut tally), Ok(expected));
            prop_assert!(tally.is_whole());
        }
    }
}
