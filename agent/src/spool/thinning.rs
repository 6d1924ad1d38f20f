//! Rewrites a file of the spool with fewer rows, and puts loss frames in place of those removed.

use super::lost::{LossQueue, LostFrames};
use super::record::{FRAME, RecordReader, RecordWriter, SpoolRecord, decrypted, encrypted};
use std::collections::HashMap;
use std::path::Path;
use strobe_journal::Journal;
use strobe_wire::frame::FrameKind;
use strobe_wire::ids::SchemaId;

/// Thins file `number` of the journal in `dir` to `level`, an index into [`EVERY_NS`]. Returns how many rows
/// it has removed.
pub(super) fn thin(
    journal: &mut Journal,
    dir: &Path,
    number: u64,
    level: usize,
) -> Result<u64, String> {
    let every_ns = EVERY_NS.get(level).copied().unwrap_or(0);
    let (mut reader, mut writer) = (RecordReader::new(), RecordWriter::new());
    let mut kept: HashMap<SchemaId, u64> = HashMap::new();
    let (mut hole, mut removed, mut host) = (LossQueue::default(), 0, None);

    let rewritten = journal.rewrite(number, &mut |stored, out| {
        let plain = decrypted(dir, stored.unwrap_or_default());
        let record = match reader.parse(&plain) {
            SpoolRecord::Frame(header, frame) => {
                host = Some(header.host);

                // Each section is thinned separately. The distance is absolute, as the wall clock may
                // have stepped back.
                let before = kept.get(&header.schema).map_or(i64::MAX, |before| {
                    header.wall_ns.saturating_sub(before.cast_signed()).saturating_abs()
                });
                if header.kind == FrameKind::Row && before < every_ns {
                    removed += 1;
                    return hole.add(LostFrames::of(&header, THINNED));
                }

                // Losses from an earlier thinning merge with their new neighbours.
                if let Some(lost) = LostFrames::from_loss_frame(&header, frame, THINNED) {
                    return hole.add(lost);
                }
                if header.kind == FrameKind::Row {
                    kept.insert(header.schema, header.wall_ns.cast_unsigned());
                }

                // A delta must now refer to the row that was kept before it.
                encrypted(dir, &[&writer.record(frame)]).ok()
            }
            SpoolRecord::Schema(..) | SpoolRecord::Mark(_) => stored.map(<[u8]>::to_vec),
            SpoolRecord::Delta(_) | SpoolRecord::Other => None,
        };

        // Losses are written before the next surviving record, which keeps the sequence in order.
        while let Some(lost) = hole.at(0) {
            // A loss holds only ids and numbers, so it may stay plain rather than leave a gap.
            let parts: [&[u8]; 2] = [&[FRAME], &lost.seal(host.unwrap_or_default())];
            out.put(&[&encrypted(dir, &parts).unwrap_or_else(|_| parts.concat())]);
            hole.pop();
        }
        if let Some(record) = record {
            out.put(&[&record]);
        }
    });
    rewritten.map(|()| removed).map_err(|why| why.to_string())
}

/// The least time between two rows of a section at each level, allowing for early ticks.
const EVERY_NS: [i64; 3] = [0, 9_500_000_000, 57_000_000_000];
/// The reason of the loss frames.
pub(super) const THINNED: &str = "thinned";
