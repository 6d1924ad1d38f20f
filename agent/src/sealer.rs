//! Numbers a boot's frames and puts them into the ring, in order and without holes.
//!
//! A frame that finds the ring full keeps its number and joins the open [`LossPayload`]. That is sealed as
//! a frame of its own as soon as there is room, before anything else. So every gap in (boot, seq) is
//! directly followed by its reason, and later frames cannot crowd the reason out. The first frame of a boot
//! is the event `start`. A step of the wall clock is an event too.

use crate::ring::RingWriter;
use crate::sampler::{SectionRow, TickTime};
use strobe_wire::frame::{
    self, BurstPayload, EventPayload, FrameError, FrameHeader, FrameKind, LossPayload, RowPayload,
};
use strobe_wire::ids::{BootId, HostId, SchemaId, Seq};

/// Numbers and seals the frames of one boot. Call [`Self::begin`] at the start of every tick.
#[derive(Debug)]
pub struct FrameSealer {
    host: HostId,
    boot: BootId,
    writer: RingWriter,
    seq: Seq,
    /// The lost frames that are not reported yet.
    loss: Option<LossPayload>,
    lost: u64,
    /// Wall time minus boot time at the last tick.
    offset_ns: Option<i64>,
    /// The last number before this tick.
    tick_start: Seq,
}

impl FrameSealer {
    /// Creates a sealer whose first frame gets the number 1.
    #[must_use]
    pub fn new(host: HostId, boot: BootId, writer: RingWriter) -> Self {
        Self {
            host,
            boot,
            writer,
            seq: Seq(0),
            loss: None,
            lost: 0,
            offset_ns: None,
            tick_start: Seq(0),
        }
    }

    /// Begins a tick by reporting any open loss and any step of the wall clock.
    pub fn begin(&mut self, now: TickTime) {
        self.tick_start = self.seq;
        self.report_loss(now);

        // Boot time never steps, so a jump in the difference means that the wall clock was set.
        let boottime_ns = i64::try_from(now.boottime_ns).unwrap_or(i64::MAX);
        let offset_ns = now.wall_ns.saturating_sub(boottime_ns);
        let step_ns = self.offset_ns.replace(offset_ns).map_or(0, |b| offset_ns.saturating_sub(b));
        if STEP_NS < step_ns.saturating_abs() {
            let text = format!("the wall clock was set by {} ms", step_ns / 1_000_000);
            self.event(now, "clock_step", &text);
        }
    }

    /// Seals a section's row.
    pub fn row(&mut self, now: TickTime, row: &SectionRow<'_>) {
        self.report_loss(now);
        let header = self.next_header(now, FrameKind::Row, row.id);
        let content = RowPayload { values: row.values, valid: row.valid, scores: row.scores };
        let tick_slots = self.seq.0.saturating_sub(self.tick_start.0);
        self.writer.grow_to(tick_slots * RING_TICKS);
        self.writer.note_tick(tick_slots);

        // No frame may overtake a loss that is not reported yet.
        let sealed = match self.loss.is_none().then(|| self.writer.claim()).flatten() {
            None => Err("ring_full"),
            Some(mut claim) => match frame::seal_row(&mut claim, &header, &content) {
                Ok(length) => {
                    claim.publish(length);
                    Ok(())
                }
                // The claim is dropped, and with it the slot abandoned.
                Err(FrameError::Room { .. }) => Err("oversize"),
                Err(_) => Err("malformed"),
            },
        };

        if let Err(reason) = sealed {
            self.record_loss(now, reason, header.seq);
        }
    }

    /// Seals one block of a burst. `first` is the time of its first sample.
    pub fn burst(
        &mut self,
        now: TickTime,
        first: TickTime,
        schema: SchemaId,
        burst: &BurstPayload<'_>,
    ) {
        self.report_loss(now);
        let header = self.next_header(first, FrameKind::Burst, schema);
        let claim = self.loss.is_none().then(|| self.writer.claim()).flatten();
        let sealed = claim.map(|mut claim| {
            frame::seal_burst(&mut claim, &header, burst).map(|length| claim.publish(length))
        });

        match sealed {
            None => self.record_loss(now, "ring_full", header.seq),
            Some(Err(_)) => self.record_loss(now, "oversize", header.seq),
            Some(Ok(_)) => {}
        }
    }

    /// Seals an event.
    pub fn event(&mut self, now: TickTime, name: &str, text: &str) {
        self.report_loss(now);
        let header = self.next_header(now, FrameKind::Event, SchemaId(0));

        // The text is cut so that the event fits into one slot.
        let event = EventPayload { name: name.to_owned(), text: text.chars().take(512).collect() };
        let put = match frame::seal_event(&header, &event) {
            Ok(bytes) => self.put(&bytes),
            Err(_) => Err("oversize"),
        };
        if let Err(reason) = put {
            self.record_loss(now, reason, header.seq);
        }
    }

    /// Returns the last sequence number assigned.
    #[must_use]
    pub fn seq(&self) -> Seq {
        self.seq
    }

    /// Returns how many frames may be sealed between two ticks. That leaves half of the ring to the next tick.
    #[cfg(feature = "inputs")]
    pub(crate) fn spare_frames(&self) -> u64 {
        (self.writer.slots() / 2).saturating_sub(self.writer.occupied())
    }

    /// Frames lost in this boot.
    #[must_use]
    pub fn lost(&self) -> u64 {
        self.lost
    }

    /// Seals the open loss, if there is room for it.
    fn report_loss(&mut self, now: TickTime) {
        let Some(loss) = self.loss.take() else { return };
        let header = self.next_header(now, FrameKind::Loss, SchemaId(0));
        let sealed = frame::seal_loss(&header, &loss).map_err(|_| "oversize");
        if sealed.and_then(|bytes| self.claim_and_copy(&bytes)).is_err() {
            // The report did not fit. Its number is reused, and the loss stays open.
            self.seq = Seq(self.seq.0 - 1);
            self.loss = Some(loss);
        }
    }

    /// Copies a sealed frame into the ring, unless an open loss has to go first.
    fn put(&mut self, bytes: &[u8]) -> Result<(), &'static str> {
        if self.loss.is_none() { self.claim_and_copy(bytes) } else { Err("ring_full") }
    }

    fn claim_and_copy(&mut self, bytes: &[u8]) -> Result<(), &'static str> {
        let mut claim = self.writer.claim().ok_or("ring_full")?;
        claim.get_mut(..bytes.len()).ok_or("oversize")?.copy_from_slice(bytes);
        claim.publish(bytes.len());
        Ok(())
    }

    /// Adds a frame to the open loss, which keeps the reason of its first frame.
    fn record_loss(&mut self, now: TickTime, reason: &str, seq: Seq) {
        self.lost += 1;
        let loss = self.loss.get_or_insert_with(|| {
            let (reason, from_ns) = (reason.to_owned(), now.wall_ns);
            LossPayload { reason, first: seq.0, last: seq.0, from_ns, to_ns: from_ns }
        });
        loss.last = seq.0;
        loss.to_ns = now.wall_ns;
    }

    fn next_header(&mut self, now: TickTime, kind: FrameKind, schema: SchemaId) -> FrameHeader {
        self.seq = self.seq.next();
        FrameHeader {
            kind,
            host: self.host,
            boot: self.boot,
            seq: self.seq,
            wall_ns: now.wall_ns,
            boottime_ns: now.boottime_ns,
            schema,
        }
    }
}

/// A ring that may grow holds this many of the largest tick, because acknowledgements take up to two ticks.
const RING_TICKS: u64 = 3;
/// NTP slews at most 0.5 ms a second; half a second at once is somebody setting the clock.
const STEP_NS: i64 = 500_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::{FrameRing, RingReader};
    use hugepage_config::{MemoryRegion, WantedPages};
    use std::sync::Arc;
    use strobe_wire::frame::FramePayload;
    use strobe_wire::limits::FRAME_BYTES_MAX;
    use strobe_wire::schema::Schema;

    const NOW: TickTime = TickTime { wall_ns: 1_000_000_000_000, boottime_ns: 5_000_000_000 };

    fn sealer(slots: usize) -> (FrameSealer, RingReader) {
        let ring = FrameRing::new(
            slots,
            MemoryRegion::map(slots * FRAME_BYTES_MAX, WantedPages::Plain).unwrap(),
        )
        .unwrap();
        (FrameSealer::new(HostId(1), BootId(2), ring.writer), ring.reader)
    }

    fn read(ring: &mut RingReader) -> Vec<(u64, String)> {
        read_some(ring, usize::MAX)
    }

    fn read_some(ring: &mut RingReader, most: usize) -> Vec<(u64, String)> {
        let mut seen = Vec::new();
        while seen.len() < most
            && let Some(slot) = ring.next()
        {
            let frame = frame::open(&slot).unwrap();
            let what = match frame.payload {
                FramePayload::Event(event) => event.name.to_string(),
                FramePayload::Loss(loss) => {
                    format!("{}..={} {}", loss.first, loss.last, loss.reason)
                }
                FramePayload::Row(_) => "row".to_owned(),
                FramePayload::Burst(_) => "burst".to_owned(),
            };
            seen.push((frame.header.seq.0, what));
            let ticket = slot.ticket();
            ring.release(ticket);
        }
        seen
    }

    #[test]
    fn every_number_is_a_frame_or_part_of_a_loss() {
        let (mut sealer, mut ring) = sealer(4);
        for _ in 0..9 {
            sealer.event(NOW, "e", "");
        }
        assert_eq!((sealer.seq(), sealer.lost()), (Seq(9), 5));
        // Still full: the loss waits, and takes no number.
        sealer.begin(NOW);
        sealer.event(NOW, "e", "");
        let named = |list: &[(u64, &str)]| -> Vec<(u64, String)> {
            list.iter().map(|(seq, what)| (*seq, (*what).to_owned())).collect()
        };
        assert_eq!(read(&mut ring), named(&[(1, "e"), (2, "e"), (3, "e"), (4, "e")]));
        sealer.begin(NOW);
        sealer.event(NOW, "e", "");
        assert_eq!(read(&mut ring), named(&[(11, "5..=10 ring_full"), (12, "e")]));
        sealer.begin(NOW);
        assert_eq!(read(&mut ring), []);
    }

    /// Every minute all collectors have their turn, and that tick needs more than half of a small ring.
    #[test]
    fn a_reader_that_empties_the_ring_in_time_loses_no_tick_that_fits() {
        let schema = &Arc::new(Schema { section: "host".to_owned(), columns: Vec::new() });
        let row = SectionRow { schema, id: SchemaId(1), values: &[0], valid: &[1], scores: &[] };
        for usual in 1..=16 {
            for large in usual..=16 {
                let (mut sealer, mut ring) = sealer(16);
                for tick in 0..100 {
                    sealer.begin(NOW);
                    for _ in 0..if tick % 9 == 0 { large } else { usual } {
                        sealer.row(NOW, &row);
                    }
                    if ring.needs_emptying() {
                        read(&mut ring);
                    }
                }
                assert_eq!(sealer.lost(), 0, "ticks of {usual} and {large} frames");
            }
        }
    }

    /// The reader lets go only of what it can account for: with a reason that stood behind later
    /// rows in a full ring, it would wait for the reason and the reason for room.
    #[test]
    fn a_ring_that_flutters_tells_each_hole_directly_behind_it() {
        let (mut sealer, mut ring) = sealer(2);
        let mut through = 0;
        let mut account = |seen: Vec<(u64, String)>| {
            for (seq, what) in seen {
                if through + 1 < seq {
                    let (first, rest) = what.split_once("..=").expect("the hole's reason");
                    assert_eq!(first.parse(), Ok(through + 1));
                    assert_eq!(rest.split(' ').next().unwrap().parse(), Ok(seq - 1));
                }
                through = seq;
            }
            through
        };
        // One slot is freed after every fourth frame, in the middle of a tick.
        for turn in 0..1000 {
            sealer.event(NOW, "e", "");
            if turn % 4 == 3 {
                account(read_some(&mut ring, 1));
            }
        }
        account(read(&mut ring));
        sealer.begin(NOW);
        assert_eq!(account(read(&mut ring)), sealer.seq().0);
    }

    /// An hour and a day, forth and back: each step is one event that says by how much, and every tick
    /// before, at and behind it has its number.
    #[test]
    fn each_step_of_the_clock_is_one_event_and_no_hole() {
        let (mut sealer, mut ring) = sealer(64);
        let (mut wall_ns, mut told) = (NOW.wall_ns, Vec::new());
        for second in 0..20_u64 {
            let step_s = match second {
                4 => 3_600,
                8 => -3_600,
                12 => 86_400,
                16 => -86_400,
                _ => 0,
            };
            wall_ns += (step_s + 1) * 1_000_000_000;
            let now = TickTime { wall_ns, boottime_ns: NOW.boottime_ns + second * 1_000_000_000 };
            sealer.begin(now);
            sealer.event(now, "tick", "");
            while let Some(slot) = ring.next() {
                let frame = frame::open(&slot).unwrap();
                let FramePayload::Event(event) = frame.payload else { panic!("{frame:?}") };
                told.push((frame.header.seq.0, event.name.to_string(), event.text.to_string()));
                let ticket = slot.ticket();
                ring.release(ticket);
            }
        }
        assert!((1..).zip(&told).all(|(wanted, (seq, ..))| wanted == *seq), "{told:?}");
        assert_eq!(told.iter().filter(|(_, name, _)| name == "tick").count(), 20);
        let steps: Vec<_> = told.iter().filter(|(_, name, _)| name == "clock_step").collect();
        let texts: Vec<_> =
            steps.iter().map(|(.., text)| text.rsplit(' ').nth(1).unwrap()).collect();
        assert_eq!(texts, ["3600000", "-3600000", "86400000", "-86400000"]);
    }

    #[test]
    fn a_set_clock_is_an_event_and_a_suspend_is_none() {
        let (mut sealer, mut ring) = sealer(4);
        sealer.begin(NOW);
        let later = |wall_s: i64, boot_s: u64| TickTime {
            wall_ns: NOW.wall_ns + wall_s * 1_000_000_000,
            boottime_ns: NOW.boottime_ns + boot_s * 1_000_000_000,
        };
        sealer.begin(later(3600, 3600));
        assert_eq!(read(&mut ring), []);
        sealer.begin(later(1, 3601));
        assert_eq!(read(&mut ring), [(1, "clock_step".to_owned())]);
    }
}
