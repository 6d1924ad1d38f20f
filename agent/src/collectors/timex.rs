//! The `timex` collector, which calls adjtimex(2). No file has these values, so they are this machine's
//! even when other trees are read.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE,
    StatefulSource, column,
};
use crate::adjust::{ClockDiscipline, clock_discipline};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector = Collector::discovered("timex", discover)
    .in_section("slow")
    .fails_if_absent()
    .help("clock synchronisation");

/// The last reading; `None` if the system call is denied.
struct TimexSource {
    values: Option<[Option<u64>; METRICS.len()]>,
}

fn discover(_roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_stateful(|| Box::new(TimexSource { values: None }), |_, _| columns());
}

impl StatefulSource for TimexSource {
    fn read(&mut self, _now_ns: u64) {
        self.values = read_values();
    }

    fn put(&mut self, out: &mut ColumnValues) {
        if let Some(values) = &self.values {
            out.put(0, b"", values, CounterRepair::None);
        }
    }
}

/// Asks the kernel, and returns the values in the order of [`METRICS`].
fn read_values() -> Option<[Option<u64>; METRICS.len()]> {
    let ClockDiscipline { state, parameters: time } = clock_discipline()?;

    // Offset and jitter are in µs unless this flag is set.
    let is_in_ns = time.status & libc::STA_NANO != 0;
    let to_ns = |value: i64| if is_in_ns { Some(value) } else { value.checked_mul(1000) };

    // Frequencies count in 2^-16 ppm, or 15.26 · 10^-12. That is finer than nine decimals, hence an f64.
    let ratio = |value: i64| as_f64(value) / (1_000_000.0 * 65_536.0);
    let signed_bits = |value: i64| Some(value.cast_unsigned());

    Some([
        signed_bits(i64::from(state != libc::TIME_ERROR)),
        to_ns(widen(time.offset)).map(i64::cast_unsigned),
        Some((1.0 + ratio(widen(time.freq))).to_bits()),
        signed_bits(widen(time.maxerror)),
        signed_bits(widen(time.esterror)),
        signed_bits(i64::from(time.status)),
        signed_bits(widen(time.constant)),
        signed_bits(widen(time.tick)),
        Some(ratio(widen(time.ppsfreq)).to_bits()),
        to_ns(widen(time.jitter)).map(i64::cast_unsigned),
        signed_bits(i64::from(time.shift)),
        Some(ratio(widen(time.stabil)).to_bits()),
        signed_bits(widen(time.jitcnt)),
        signed_bits(widen(time.calcnt)),
        signed_bits(widen(time.errcnt)),
        signed_bits(widen(time.stbcnt)),
        signed_bits(i64::from(time.tai)),
    ])
}

/// The kernel's fields are C's `long`, which has 32 bits on a 32-bit processor.
fn widen(long: impl Into<i64>) -> i64 {
    long.into()
}

fn columns() -> Vec<Column> {
    METRICS.map(|(name, kind)| column(name, &[], kind)).into()
}

#[expect(clippy::cast_precision_loss, reason = "the kernel bounds frequencies to 500 ppm")]
fn as_f64(value: i64) -> f64 {
    value as f64
}

const NANOSECONDS: ColumnKind = ColumnKind::Gauge { scale: 9 };
const MICROSECONDS: ColumnKind = ColumnKind::Gauge { scale: 6 };
const METRICS: [(&str, ColumnKind); 17] = [
    ("node_timex_sync_status", GAUGE),
    ("node_timex_offset_seconds", NANOSECONDS),
    ("node_timex_frequency_adjustment_ratio", ColumnKind::Float),
    ("node_timex_maxerror_seconds", MICROSECONDS),
    ("node_timex_estimated_error_seconds", MICROSECONDS),
    ("node_timex_status", GAUGE),
    ("node_timex_loop_time_constant", GAUGE),
    ("node_timex_tick_seconds", MICROSECONDS),
    ("node_timex_pps_frequency_hertz", ColumnKind::Float),
    ("node_timex_pps_jitter_seconds", NANOSECONDS),
    ("node_timex_pps_shift_seconds", GAUGE),
    ("node_timex_pps_stability_hertz", ColumnKind::Float),
    ("node_timex_pps_jitter_total", COUNTER),
    ("node_timex_pps_calibration_total", COUNTER),
    ("node_timex_pps_error_total", COUNTER),
    ("node_timex_pps_stability_exceeded_total", COUNTER),
    ("node_timex_tai_offset_seconds", GAUGE),
];
