//! Delta frames decode to the frames that were encoded, or to nothing.

#![expect(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;
use crate::frame::{FrameHeader, RowPayload, open, seal_row};
use crate::ids::{BootId, Seq};
use crate::message::{FrameWriter, IncomingMessage, MessageReader};
use proptest::prelude::*;

fn row(boot: u8, schema: u64, second: u32, values: &[u64]) -> Vec<u8> {
    let boottime_ns = u64::from(second) * 1_000_000_000;
    let header = FrameHeader {
        kind: FrameKind::Row,
        host: HostId(1),
        boot: BootId(boot.into()),
        seq: Seq(second.into()),
        wall_ns: boottime_ns.cast_signed(),
        boottime_ns,
        schema: SchemaId(schema),
    };
    let valid = &vec![0xff; values.len().div_ceil(8)];
    let mut frame = vec![0; FRAME_BYTES_MAX];
    let length = seal_row(&mut frame, &header, &RowPayload { values, valid, scores: &[] }).unwrap();
    frame.truncate(length);
    frame
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(51), ..ProptestConfig::default() })]

    #[test]
    fn every_frame_comes_back_exactly_within_the_limits(
        rows in prop::collection::vec((0..9_u8, 0..6_u64, 0..150_u32, any::<[u64; 11]>(), any::<u8>()), 60),
    ) {
        let limits = DeltaLimits { slots: 4, bytes: 600, deltas: 3 };
        let mut encoder = DeltaEncoder::new(limits);
        let mut decoder = DeltaDecoder::new(limits);
        for (boot, schema, second, values, last_byte) in rows {
            let mut frame = row(boot / 8, schema, second, &values[..=2 * usize::try_from(schema).unwrap()]);
            *frame.last_mut().unwrap() = last_byte;
            let mut item = Vec::new();
            match encoder.encode(&frame, &mut item) {
                Some(()) => assert_eq!(decoder.decode(&item), Some(&frame[..])),
                None => assert!(item.is_empty()),
            }
        }
    }

    #[test]
    fn arbitrary_changes_give_no_valid_frame(changes: Vec<u8>) {
        let mut decoder = DeltaDecoder::new(DeltaLimits::STREAM);
        decoder.decode(&[&[1], &row(0, 0, 0, &[1])[..]].concat()).unwrap();
        assert!(decoder.decode(&[&[0], &changes[..]].concat()).is_none_or(|frame| open(frame).is_err()));
    }
}

#[test]
fn changing_schemas_reuse_slots() {
    let mut encoder = DeltaEncoder::new(DeltaLimits::STREAM);
    for second in 0..2000 {
        encoder.encode(&row(0, second.into(), second, &[1]), &mut Vec::new()).unwrap();
    }
    assert!(encoder.slots.len() < 120, "{}", encoder.slots.len());
}

#[test]
fn a_stream_carries_the_same_frames_in_a_fifth_of_the_bytes() {
    let mut writer = FrameWriter::default();
    let mut reader = MessageReader::default();
    let (mut whole_bytes, mut delta_bytes) = (0, 0);
    for second in 0..100 {
        let frame = row(0, 0, second, &[second.into(), 7, 0].repeat(13));
        let mut message = Vec::new();
        writer.put(&frame, &mut message);
        whole_bytes += frame.len();
        delta_bytes += message.len();
        reader.push(&message);
        assert_eq!(reader.pull(), Ok(Some(IncomingMessage::Frame(frame.into()))));
    }
    assert!(5 * delta_bytes < whole_bytes);
}
