//! What each collector costs on this host, measured: `strobe-agent --costs`.

use crate::sampler::{CATALOG, Collector, CollectorChoice, Sampler, SectionRow, TickTime};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

/// What a collector costs.
#[derive(Clone, PartialEq, Debug)]
pub struct CollectorCost {
    /// Its name.
    pub name: &'static str,
    /// Time between two readings; 0 is every tick.
    pub interval_ms: u64,
    /// The mean cost of a reading; `None` if the collector is off.
    pub reading_us: Option<f64>,
    /// Whether its last reading succeeded; true if there was none.
    pub success: bool,
}

impl CollectorCost {
    /// Returns its cost in µs a second.
    pub(crate) fn second_us(&self) -> Option<f64> {
        Some(self.reading_us? / seconds(self.interval_ms))
    }

    /// Formats the interval: `tick`, `15s`, `1m`.
    pub(crate) fn interval(&self) -> String {
        match self.interval_ms {
            0 => "tick".to_owned(),
            ms if ms % 60_000 == 0 => format!("{}m", ms / 60_000),
            ms => format!("{}s", ms / 1000),
        }
    }
}

/// Measures all collectors and formats a table with a line for each.
#[must_use]
pub fn table(sampler: &mut Sampler, choice: &CollectorChoice, now: TickTime) -> String {
    let heading = ["collector", "interval", "us/reading", "us/second"];
    let [name, interval, reading, second] = heading;
    let mut text = format!("{name:<20} {interval:>8} {reading:>12} {second:>12}\n");

    let mut sum = 0.0;
    for cost in measure(sampler, choice, now) {
        let name = cost.name;
        let (Some(reading_us), Some(second_us)) = (cost.reading_us, cost.second_us()) else {
            let _ = writeln!(text, "{name:<20} {:>8}", "off");
            continue;
        };
        sum += second_us;
        let every = cost.interval();
        let _ = writeln!(text, "{name:<20} {every:>8} {reading_us:>12.1} {second_us:>12.2}");
    }

    let _ = writeln!(text, "{:<20} {:>8} {:>12} {sum:>12.2}", "total at 1s interval", "", "");
    text
}

/// Runs the sampler through a simulated hour. Returns each collector's mean cost of a reading, including
/// discovery and the searches for what is absent.
pub(crate) fn measure(
    sampler: &mut Sampler,
    choice: &CollectorChoice,
    now: TickTime,
) -> Vec<CollectorCost> {
    let mut now = now;

    // This also makes the sampler measure its costs at every tick.
    sampler.emit_all_rows();
    let mut success: BTreeMap<String, bool> = BTreeMap::new();
    let mut spent_at_start: BTreeMap<&str, u64> = BTreeMap::new();

    for reading in 0..=READINGS {
        sampler.settle(now, WAIT);
        sampler.tick(now, |row| note_successes(&row, &mut success));
        if reading == 0 {
            // The first reading opens files and names columns, so it is not counted.
            spent_at_start.extend(sampler.costs_ns());
        }

        // Only the sampler's idea of the time advances; nothing sleeps.
        now.boottime_ns = now.boottime_ns.saturating_add(STEP_NS);
        now.wall_ns = now.wall_ns.saturating_add_unsigned(STEP_NS);
    }

    // Collecting into a map would link the code of one more sort.
    let mut spent = BTreeMap::new();
    spent.extend(sampler.costs_ns());
    let cost = |collector: &Collector| {
        let (name, interval_ms) = (collector.name, choice.interval_ms(collector));
        let reading_us = spent.get(name).map(|spent| {
            let spent = us(spent - spent_at_start.get(name).unwrap_or(&0));

            // A collector whose interval is shorter than a step is still read only once a step.
            let step = Duration::from_nanos(STEP_NS).as_secs_f64();
            spent / f64::from(READINGS) / step * seconds(interval_ms).max(step)
        });
        let success = success.get(name).copied().unwrap_or(true);
        CollectorCost { name, interval_ms, reading_us, success }
    };
    CATALOG.iter().map(cost).collect()
}

/// Notes each `node_scrape_collector_success` in the row.
fn note_successes(row: &SectionRow<'_>, success: &mut BTreeMap<String, bool>) {
    for (column, value) in row.schema.columns.iter().zip(row.values) {
        if column.name == "node_scrape_collector_success" {
            let collector = column.labels.value("collector").unwrap_or("");
            success.insert(collector.to_owned(), *value == 1);
        }
    }
}

fn us(ns: u64) -> f64 {
    Duration::from_nanos(ns).as_secs_f64() * 1e6
}

fn seconds(interval_ms: u64) -> f64 {
    if interval_ms == 0 { 1.0 } else { Duration::from_millis(interval_ms).as_secs_f64() }
}

const READINGS: u32 = 240;
/// The usual interval of slow collectors; [`READINGS`] of it make an hour.
const STEP_NS: u64 = 15_000_000_000;
const WAIT: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::SamplerConfig;
    use crate::schemas::SchemaTableState;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    /// Each look at this clock takes a microsecond.
    fn clock() -> u64 {
        static LOOKS: AtomicU64 = AtomicU64::new(0);
        1_000 * LOOKS.fetch_add(1, Ordering::Relaxed)
    }

    #[test]
    fn a_reading_costs_the_same_whatever_its_interval() {
        let choice = CollectorChoice::default();
        let config = SamplerConfig {
            procfs: "/proc".into(),
            sysfs: "/sys".into(),
            rootfs: "/".into(),
            filesystem_interval_ms: 5_000,
            choice: choice.clone(),
        };
        let mut sampler = Sampler::new(&config, clock, Arc::new(SchemaTableState::new()));
        let costs = measure(&mut sampler, &choice, TickTime { wall_ns: 0, boottime_ns: STEP_NS });
        // One file at each tick, one every 5 s, one every 15 s.
        for (name, every, second_us) in
            [("loadavg", "tick", 1.0), ("softnet", "5s", 0.2), ("arp", "15s", 1.0 / 15.0)]
        {
            let cost = costs.iter().find(|cost| cost.name == name).unwrap();
            let told = (cost.interval(), cost.reading_us, cost.second_us());
            assert_eq!(told, (every.to_owned(), Some(1.0), Some(second_us)), "{name}");
        }
    }
}
