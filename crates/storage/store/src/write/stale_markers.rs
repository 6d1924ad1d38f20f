//! Adds stale markers after the last samples of a host, a device or a process that has ended.
//!
//! ```text
//! section `disk`: columns sda sdb ─ ─ ─▏marker
//!                 column  sda           ─ ─ ─ ─ ─     a column that the next schema lacks
//! section `process`: pid 7 ─ ─ ─ marker               no value where the row before had one
//! section `cgroup` ─ ─ ─ ─ ─ ─ ─ ─ ─ ─ ▏marker        a row without any value
//! all sections of a host ─ ─ ─ ─ ─ ─ ─ ▏marker        `up` 0, or the next boot of its agent
//! ```
//!
//! A section's marker is a row of [`STALE`], one millisecond before the row that reveals the end. Series
//! that continue have their next sample in that row. Markers are not logged: they are made when that row is
//! applied, so a replay makes them again.
//!
//! After an outage the newest rows come first, and the spooled ones late. Those end only each other. A boot's
//! sections end when the next boot began, however much later that is heard of.
//!
//! What has ended while this store did not hear the host is found [afterwards](super::interruptions).

use super::head::SourceState;
use super::packed_rows::complete_bitmap;
use super::section::{HeadSection, IdleSection, SectionPhase};
use super::spill::SpillFile;
use super::young::encode_young_if_due;
use crate::block::RowTable;
use crate::segment::schema_catalog::SchemaCatalog;
use crate::wal;
use std::sync::Arc;
use strobe_wire::ids::BootId;
use strobe_wire::limits::TIME_BEHIND_MAX_MS;
use strobe_wire::schema::{STALE, Schema};

/// A locked source, with everything needed to add markers to it.
pub(crate) struct StaleMarking<'s> {
    pub(crate) source: u128,
    pub(crate) state: &'s mut SourceState,
    /// How many seals have begun.
    pub(crate) seals: u64,
    pub(crate) spill: &'s SpillFile,
    pub(crate) schemas: &'s SchemaCatalog,
}

impl StaleMarking<'_> {
    /// Ends all sections if the agent has restarted, and returns at which time. Call it for each row, before
    /// [`Self::follow_schema`].
    pub(crate) fn follow_boot(&mut self, boot: BootId, time_ms: i64) -> Option<i64> {
        // Spooled rows of earlier boots arrive between the current ones, and must end nothing.
        if self.state.boot < boot {
            let former = std::mem::replace(&mut self.state.boot, boot);
            // The first row since the broker's start does not show that the agent has restarted.
            if former != BootId::default() {
                let began_ms = Some(began_ms(boot)).filter(|ms| (1..time_ms).contains(ms));
                let end_ms = began_ms.unwrap_or(time_ms) - 1;
                self.end(end_ms, |_, _| true);
                return Some(end_ms);
            }
        }
        None
    }

    /// Makes this schema the current one of its section name, and ends the others. Call it before adding
    /// the row.
    pub(crate) fn follow_schema(
        &mut self,
        id: u64,
        schema: &Arc<Schema>,
        boot: BootId,
        time_ms: i64,
    ) {
        let is_of_earlier_boot = boot < self.state.boot;
        let own = self.state.section(id, schema);
        let is_current = own.phase == SectionPhase::Current;
        if is_current && own.span.end_ms <= time_ms {
            return;
        }

        let is_former = |other: u64, section: &HeadSection| {
            other != id && section.schema.section() == schema.section
        };

        // A row that was spooled before the schema changed must not end its successor.
        let has_successor = || {
            self.state.sections.iter().any(|(other, section)| {
                let is_newer =
                    section.phase == SectionPhase::Current && time_ms <= section.span.end_ms;
                is_newer && is_former(*other, section)
            })
        };
        if is_current
            || is_of_earlier_boot && is_before(self.state.boot, time_ms)
            || has_successor()
        {
            return self.follow_late_row(id, schema, time_ms);
        }

        if !is_occasional(&schema.section) {
            self.end(time_ms - 1, is_former);
        }
        self.state.section(id, schema).phase = SectionPhase::Current;
    }

    /// Ends the section that the late rows of this name had before, and notes that they have this one now.
    fn follow_late_row(&mut self, id: u64, schema: &Arc<Schema>, time_ms: i64) {
        let Self { source, seals, spill, .. } = *self;
        if is_occasional(&schema.section)
            || self.state.section(id, schema).phase == SectionPhase::Late
        {
            return;
        }
        if let Some(other) = self.predecessor(id, schema, time_ms)
            && let Some(section) = self.state.sections.get_mut(&other)
        {
            if section.phase == SectionPhase::Late {
                section.phase = SectionPhase::Ended;
            }
            add_marker(section, time_ms - 1, seals);
            encode_young_if_due(source, other, section, spill, seals);
        }

        let current_boot = self.state.boot;
        // A section without rows, as this one is at first, has no start.
        let begun = self.state.sections.values().filter(|it| !it.span.is_empty());
        let namesakes = begun.filter(|it| it.schema.section() == schema.section);
        let successor_ms = namesakes.map(|it| it.span.start_ms).filter(|ms| time_ms < *ms).min();
        let section = self.state.section(id, schema);
        if section.phase != SectionPhase::Current {
            section.phase = SectionPhase::Late;
            let last_ms = section.span.end_ms.max(time_ms);

            // It may be the last of the spool. The rows that follow it have come already, and could not end it.
            if let Some(successor_ms) = successor_ms.filter(|ms| last_ms < ms - 1) {
                add_marker(section, successor_ms - 1, seals);
            }

            // A section that was not known when its boot ended has no marker for that yet.
            let boot_end_ms = began_ms(current_boot) - 1;
            if is_before(current_boot, time_ms) && last_ms < boot_end_ms {
                add_marker(section, boot_end_ms, seals);
            }
        }
    }

    /// Returns the section that a late row replaces: that of the late row before, or else the one that was current
    /// when the outage began, whose marker is at the outage's end.
    fn predecessor(&self, id: u64, schema: &Schema, time_ms: i64) -> Option<u64> {
        let own = self.state.sections.get(&id)?;
        let is_first_row = own.phase != SectionPhase::Current || time_ms < own.span.start_ms;
        let others = || {
            let all = self.state.sections.iter();
            all.filter(|(other, it)| **other != id && it.schema.section() == schema.section)
        };

        let late = others().find(|(_, it)| it.phase == SectionPhase::Late);
        let found = late.or_else(|| {
            let begun = others().filter(|(_, it)| is_first_row && it.span.start_ms < time_ms);
            begun.max_by_key(|(_, it)| it.span.start_ms).filter(|(_, it)| time_ms <= it.span.end_ms)
        });
        found.map(|(other, _)| *other)
    }

    /// Ends the sections of this name, and their anomaly scores, for a row without values of the schema `id`.
    pub(crate) fn end_section(&mut self, id: u64, schema: &Arc<Schema>, time_ms: i64) {
        let is_of =
            |section: &str| section.strip_prefix("score.").unwrap_or(section) == schema.section;
        let is_known = self.state.sections.contains_key(&id) || self.state.idle.contains_key(&id);
        self.end(time_ms - 1, |_, section| {
            section.span.end_ms <= time_ms && is_of(section.schema.section())
        });

        // A row that was spooled ends its section at its own time, although the section has later markers or rows.
        // One that comes before the spool may be the first that is heard of its section.
        let Self { source, seals, spill, .. } = *self;
        if !is_known {
            let section = self.state.section(id, schema);
            section.phase = SectionPhase::Ended;
            add_marker(section, time_ms - 1, seals);
        } else if let Some(section) = self.state.sections.get_mut(&id)
            && section.phase != SectionPhase::Ended
            && time_ms < section.span.end_ms
        {
            if section.phase != SectionPhase::Current {
                section.phase = SectionPhase::Ended;
            }
            add_marker(section, time_ms - 1, seals);
            encode_young_if_due(source, id, section, spill, seals);
        }
    }

    /// Adds one marker to each of the agent's sections that `is_meant` selects and that has not ended.
    pub(crate) fn end(&mut self, time_ms: i64, is_meant: impl Fn(u64, &HeadSection) -> bool) {
        self.wake_idle(time_ms);
        let Self { source, seals, spill, .. } = *self;
        for (&id, section) in &mut self.state.sections {
            // Remote-write series are not the agent's, and get their markers from whoever writes them.
            let is_ended = section.phase == SectionPhase::Ended || section.is_remote();
            if is_ended || !is_meant(id, section) {
                continue;
            }
            section.phase = SectionPhase::Ended;

            // No query looks back that far, so a marker would change no answer.
            if LOOKBACK_MS.unsigned_abs() < time_ms.abs_diff(section.span.end_ms) {
                continue;
            }

            // A host's clock may be ahead of the broker's.
            add_marker(section, time_ms.max(section.span.end_ms + 1), seals);
            encode_young_if_due(source, id, section, spill, seals);
        }
    }

    /// Wakes idle sections that end near `time_ms`. A row that was spooled for long may have to mark
    /// them.
    fn wake_idle(&mut self, time_ms: i64) {
        let is_near = |idle: &IdleSection| {
            let ended_ms = idle.span.end_ms;
            idle.phase != SectionPhase::Ended
                && time_ms.abs_diff(ended_ms) <= LOOKBACK_MS.unsigned_abs()
        };

        let idle = self.state.idle.iter();
        let near: Vec<u64> = idle.filter(|(_, at)| is_near(at)).map(|(id, _)| *id).collect();
        for id in near {
            if let Some(schema) = self.schemas.activate(id) {
                self.state.section(id, &schema);
            }
        }
    }
}

/// Returns the time in a boot's id, by its host's clock.
pub(crate) fn began_ms(boot: BootId) -> i64 {
    i64::try_from(boot.0 >> BOOT_RANDOM_BITS).unwrap_or(0)
}

/// Returns whether a row can be from before this boot. If not, the host's clock was set back between two boots, and
/// the one with the lower id is the later.
fn is_before(boot: BootId, time_ms: i64) -> bool {
    (0..TIME_BEHIND_MAX_MS).contains(&(began_ms(boot) - time_ms))
}

fn add_marker(section: &mut HeadSection, time_ms: i64, seals: u64) {
    if section.span.end_ms <= time_ms {
        section.last_valid.clear();
    }
    let columns = section.schema.width();
    section.boundary.note(seals, section.rows.len());
    section.rows.push(time_ms, &vec![STALE; columns], &complete_bitmap(columns));
    section.widen(time_ms, time_ms);
}

/// Returns whether the record has a host's `up`.
pub(crate) fn is_up_series(record: &wal::SamplesRecord) -> bool {
    record.name == "up" && record.labels.0.is_empty()
}

/// Returns whether the record ends with an `up` that is 0 (the host is silent) or stale (it is gone).
pub(crate) fn is_host_down(record: &wal::SamplesRecord) -> bool {
    let last = record.samples.last().map(|sample| sample.1);
    let is_end = last.is_some_and(|raw| raw == STALE || f64::from_bits(raw) == 0.0);
    is_end && is_up_series(record)
}

/// Marks the columns of an arriving `row` as stale that have no value, but had one in the section's last row.
/// `resumed_ms` is the end of the host's last interruption.
pub(crate) fn end_columns(section: &mut HeadSection, row: &mut RowTable, resumed_ms: i64) {
    // Processes and cgroups are chosen periodically, and a dead one's columns stay until then. In other
    // sections a missing value may only mean that it was read too late, and the agent sends the marker itself.
    // That row may have been missed in an interruption.
    let name = section.schema.section();
    let absence_is_end = ["process", "cgroup"].contains(&first_word(name))
        || section.span.end_ms < resumed_ms && !is_occasional(name);
    if !absence_is_end {
        section.last_valid.clear();
    }

    let valid = &row.valid;

    // This runs for every row, and usually nothing has ended, so nothing is allocated then.
    let absent = |(before, now): (&u8, &u8)| before & !now;
    let ended: Vec<u8> = match section.last_valid.iter().zip(valid).any(|pair| absent(pair) != 0) {
        true => section.last_valid.iter().zip(valid).map(absent).collect(),
        false => Vec::new(),
    };

    // Saved before the markers are set, or they would count as values at the next row.
    section.last_valid.clear();
    section.last_valid.extend_from_slice(valid);
    for (at, bits) in ended.into_iter().enumerate() {
        for bit in (0..8).filter(|bit| bits >> bit & 1 == 1) {
            row.set(0, at * 8 + bit, STALE);
        }
    }
}

/// Returns whether the section's rows are pushed or describe events. Absence from such a row means nothing.
pub(crate) fn is_occasional(section: &str) -> bool {
    ["write", "socket", "burst", "bursts", "burst_top"].contains(&first_word(section))
}

/// Returns a section's name without the number of its part.
fn first_word(section: &str) -> &str {
    section.split('.').next().unwrap_or(section)
}

/// See [`BootId::begun`].
const BOOT_RANDOM_BITS: u32 = 80;
/// How far back a query looks for a series' last sample.
pub const LOOKBACK_MS: i64 = 300_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::stray_markers::STRAY_MARKER_MS;
    use crate::tests::{HOST, Place, T0, expected, row_of, schema, write};
    use crate::{HostSample, ScanBuffers, ScanLimits, Store, StoreWriter, TimeRange};
    use strobe_wire::schema::Labels;

    /// Seconds and bits of the samples of a series, the first three left out.
    fn samples(store: &Store, name: &str) -> Vec<(i64, u64)> {
        let limits = ScanLimits { series_max: 100, samples_max: 1000 };
        let all = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };
        let mut found = Vec::new();
        for part in store.select(&[], all, &limits).unwrap() {
            let mut visit = |labels: &Labels, times: &[i64], values: &[f64]| {
                if labels.value("__name__") == Some(name) {
                    let bits = values.iter().map(|value| value.to_bits());
                    found.extend(times.iter().map(|time| time - T0).zip(bits));
                }
                Ok(())
            };
            store.scan(&part, all, &mut ScanBuffers::new(&limits), &mut visit).unwrap();
        }
        found.split_off(3)
    }

    fn tell_up(writer: &mut StoreWriter, time_ms: i64, value: f64) {
        let (labels, name) = (Labels::default(), "up".to_owned());
        let sample = HostSample { host: HOST, labels, name, time_ms: T0 + time_ms, value };
        writer.host_samples(&[sample]).unwrap();
        writer.commit(T0).unwrap();
    }

    /// A row of a life of the agent, of the second of the two columns or of none.
    fn write_other(writer: &mut StoreWriter, boot: u128, second: i64, value: Option<u64>) {
        let mut other = schema(2);
        other.columns.remove(0);
        writer.schema(&other).unwrap();
        let life = (HOST, BootId(boot), 100 + second.unsigned_abs());
        let columns = (&[value.unwrap_or(0)][..], &[u8::from(value.is_some())][..]);
        writer.frame(&row_of(&other, life, T0 + second * 1000, columns)).unwrap();
        writer.commit(T0).unwrap();
    }

    /// Otherwise queries would return a dead host's last values for five more minutes.
    #[test]
    fn a_silent_host_has_ended_once_and_after_a_restart() {
        let place = Place::new("silence");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        tell_up(&mut writer, 2_000, 1.0);
        assert_eq!(samples(&store, "node_0"), []);
        tell_up(&mut writer, 7_000, 0.0);
        tell_up(&mut writer, 22_000, 0.0);
        assert_eq!(samples(&store, "node_0"), [(7_000, STALE)]);
        drop((store, writer));

        let (store, mut writer, _) = place.open();
        assert_eq!(samples(&store, "node_1"), [(7_000, STALE)], "from the log");
        writer.settle(T0 + 700_000).unwrap();
        for name in ["node_0", "node_1"] {
            assert_eq!(samples(&store, name), [(7_000, STALE)], "from a segment");
        }
    }

    /// A host is declared down three of its intervals after its last row, which is when another one was due.
    #[test]
    fn a_late_row_replaces_the_marker_at_its_time() {
        let place = Place::new("late-on-marker");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        tell_up(&mut writer, 5_000, 0.0);
        write(&mut writer, HOST, 5..6);

        let row = expected(5..6).into_iter().map(|(time_ms, bits)| (time_ms - T0, bits));
        let row: Vec<_> = row.collect();
        assert_eq!(samples(&store, "node_0"), row, "from the head");
        writer.settle(T0 + 700_000).unwrap();
        assert_eq!(samples(&store, "node_0"), row, "from a segment");
    }

    /// A disk that is pulled out must not stay in answers for five more minutes.
    #[test]
    fn what_other_columns_do_not_have_has_ended() {
        let place = Place::new("columns");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        write_other(&mut writer, 1, 5, Some(7));
        assert_eq!(samples(&store, "node_0"), [(4_999, STALE)]);
        assert_eq!(samples(&store, "node_1"), [(4_999, STALE), (5_000, 7)]);

        // What was spooled before that comes late, and changes nothing.
        write(&mut writer, HOST, 3..4);
        assert_eq!(samples(&store, "node_0").len(), 2);
        write_other(&mut writer, 1, 6, Some(8));
        assert_eq!(samples(&store, "node_1").last(), Some(&(6_000, 8)));

        write_other(&mut writer, 1, 7, None);
        write_other(&mut writer, 1, 8, None);
        assert_eq!(samples(&store, "node_1").split_off(4), [(6_999, STALE)], "none is left");
    }

    /// After an outage the newest rows come first. A device that has gone meanwhile must end when it
    /// went, not where those rows begin.
    #[test]
    fn a_spooled_row_without_values_ends_its_section_in_the_past() {
        let place = Place::new("spooled-end");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        write_other(&mut writer, 1, 60, Some(7));

        write(&mut writer, HOST, 3..4);
        for second in [5_u64, 6] {
            let life = (HOST, BootId(1), second);
            let time_ms = T0 + 1000 * second.cast_signed();
            writer.frame(&row_of(&schema(2), life, time_ms, (&[0, 0], &[0]))).unwrap();
            writer.commit(T0).unwrap();
        }
        assert_eq!(samples(&store, "node_0").split_off(1), [(4_999, STALE), (59_999, STALE)]);
        assert_eq!(samples(&store, "node_1").last(), Some(&(60_000, 7)));
    }

    /// What comes and goes during an outage must end at its own time, not five minutes later or with the outage.
    #[test]
    fn spooled_rows_end_each_other_and_end_with_their_boot() {
        let place = Place::new("spooled-boots");
        let (store, mut writer, _) = place.open();
        let mut seq = 0;
        let mut put = |metric: &str, boot_s: i64, seconds: std::ops::Range<i64>| {
            let mut one = schema(1);
            one.columns[0].name = metric.to_owned();
            writer.schema(&one).unwrap();
            let boot = BootId::begun((T0 + boot_s * 1000).cast_unsigned(), 0);
            for second in seconds {
                seq += 1;
                writer
                    .frame(&row_of(&one, (HOST, boot, seq), T0 + second * 1000, (&[7], &[1])))
                    .unwrap();
            }
            writer.commit(T0).unwrap();
        };

        // The outage is from 3 s to 60 s, and the agent starts again at 30 s.
        put("before", 0, 0..3);
        put("live", 30, 60..63);
        put("first", 0, 10..13);
        put("second", 0, 20..23);
        put("third", 30, 31..34);
        put("fourth", 30, 40..43);
        for (metric, end_ms) in [
            ("before", 9_999),
            ("first", 19_999),
            ("second", 29_999),
            ("third", 39_999),
            ("fourth", 59_999),
        ] {
            assert_eq!(samples(&store, metric).first(), Some(&(end_ms, STALE)), "{metric}");
        }
        assert_eq!(samples(&store, "live"), [], "it has no marker");
    }

    /// A device came and went during an outage, so the live rows have the schema from before it.
    #[test]
    fn a_spooled_schema_within_the_current_one_gets_no_marker_in_the_future() {
        let place = Place::new("spooled-within");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        write(&mut writer, HOST, 60..63);
        write_other(&mut writer, 1, 10, Some(7));

        let source = writer.shared.source(HOST.0);
        let ends_ms = Vec::from_iter(source.read().sections.values().map(|it| it.span.end_ms - T0));
        assert_eq!(ends_ms.iter().max(), Some(&62_000), "{ends_ms:?}");
        writer.complete(T0 + 70_000).unwrap();
        let times = samples(&store, "node_0").into_iter().map(|(time_ms, _)| time_ms);
        assert_eq!(Vec::from_iter(times), [9_999, 60_000, 61_000, 62_000]);
    }

    #[test]
    fn the_stray_markers_of_a_release_hold_up_neither_a_handover_nor_expiry() {
        for is_alone_in_block in [false, true] {
            let place = Place::new("stray-marker");
            let (store, mut writer, _) = place.open();
            write(&mut writer, HOST, 0..5);
            if is_alone_in_block {
                writer.complete(T0 + 10_000).unwrap();
            }
            for section in writer.shared.source(HOST.0).write().sections.values_mut() {
                add_marker(section, STRAY_MARKER_MS, 0);
            }
            writer.complete(T0 + 10_000).unwrap();
            drop((store, writer));

            let (store, mut writer, _) = place.open();
            writer.complete(T0 + 10_000).unwrap();
            let segments = writer.shared.segments();
            let raw = segments.iter().filter(|segment| segment.step_ms == 0);
            assert_eq!(raw.map(|segment| segment.last_ms).max(), Some(T0 + 4_000));
            let times = samples(&store, "node_0").into_iter().map(|(time_ms, _)| time_ms);
            assert_eq!(Vec::from_iter(times.take(2)), [3_000, 4_000]);
        }
    }

    #[test]
    fn a_section_can_end_before_its_spooled_rows_come() {
        let place = Place::new("end-first");
        let (store, mut writer, _) = place.open();
        writer.schema(&schema(2)).unwrap();
        writer
            .frame(&row_of(&schema(2), (HOST, BootId(1), 9), T0 + 9_000, (&[0, 0], &[0])))
            .unwrap();
        write(&mut writer, HOST, 0..3);
        assert_eq!(samples(&store, "node_0"), [(8_999, STALE)]);
    }

    /// A process that has died must not keep its last values until others are chosen.
    #[test]
    fn a_process_without_a_value_has_ended() {
        let place = Place::new("process");
        let (store, mut writer, _) = place.open();
        let processes = Schema { section: "process".to_owned(), ..schema(2) };
        writer.schema(&processes).unwrap();
        for (second, valid) in (0..6).zip([0b11, 0b11, 0b11, 0b10, 0b10, 0b11]) {
            let life = (HOST, BootId(1), 1);
            let row = row_of(&processes, life, T0 + second * 1000, (&[100, 7], &[valid]));
            writer.frame(&row).unwrap();
            writer.commit(T0).unwrap();
        }
        let one = 1.0_f64.to_bits();
        assert_eq!(samples(&store, "node_0"), [(3_000, STALE), (5_000, one)]);
        assert_eq!(samples(&store, "node_1"), [(3_000, 7), (4_000, 7), (5_000, 7)]);
    }

    /// An agent that was started again without a target says nothing of it.
    #[test]
    fn the_next_life_of_an_agent_ends_what_it_does_not_have() {
        let place = Place::new("lives");
        let (store, mut writer, _) = place.open();
        write(&mut writer, HOST, 0..3);
        let mut other = schema(1);
        other.section = "else".to_owned();
        other.columns[0].name = "other".to_owned();
        writer.schema(&other).unwrap();
        for (boot, second) in [(1, 3), (2, 5)] {
            let life = (HOST, BootId(boot), 100);
            writer.frame(&row_of(&other, life, T0 + second * 1000, (&[7], &[1]))).unwrap();
            writer.commit(T0).unwrap();
            assert_eq!(samples(&store, "node_0").len(), usize::from(boot == 2));
        }
    }
}
