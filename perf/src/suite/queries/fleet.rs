//! Generates the data that is queried: hosts of 150 series with node_exporter's names, both as remote-write
//! requests and as the rows of Strobe's agents.
//!
//! Each series has its own random generator, so both forms have the same values, in whatever order they are
//! generated.

use crate::run::HostHistory;
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_wire::random::SeededRandom;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

/// Hosts whose series continue from one request to the next.
#[derive(Debug)]
pub(crate) struct QueriedFleet {
    hosts: Vec<Vec<GeneratedSeries>>,
}

#[derive(Debug)]
struct GeneratedSeries {
    labels: Labels,
    raw: i64,
    motion: SeriesMotion,
    random: SeededRandom,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SeriesMotion {
    /// A counter in hundredths of a second, which grows by up to half the time that passed.
    Seconds,
    /// Grows by whole numbers.
    Count,
    /// A gauge that rises and falls by whole pages.
    Bytes,
    /// A gauge in hundredths, drawn anew for each sample.
    Load,
}

/// The times of a batch of samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SampleSpan {
    /// The time of the first sample.
    pub start_ms: i64,
    /// The time between two samples.
    pub step_ms: i64,
    /// The number of samples.
    pub count: usize,
}

impl QueriedFleet {
    /// Creates the hosts from a fixed seed.
    pub(crate) fn new(hosts: usize) -> Self {
        let mut random = SeededRandom::new(0x5eed);
        let hosts = (0..hosts).map(|host| series(&instance(host), &mut random)).collect();
        Self { hosts }
    }

    /// Returns the number of series of all hosts.
    pub(crate) fn series(&self) -> usize {
        self.hosts.iter().map(Vec::len).sum()
    }

    /// Encodes the next samples of `hosts` hosts, from number `first` on, as a remote-write request.
    pub(crate) fn request(&mut self, first: usize, hosts: usize, span: SampleSpan) -> Vec<u8> {
        let mut all = Vec::with_capacity(hosts * 150);
        for host in self.hosts.iter_mut().skip(first).take(hosts) {
            for series in host {
                let mut samples = Vec::with_capacity(span.count);
                let mut at_ms = span.start_ms;
                for _ in 0..span.count {
                    series.advance(span.step_ms);
                    samples.push((at_ms, series.value()));
                    at_ms += span.step_ms;
                }
                all.push(RemoteSeries { labels: series.labels.clone(), samples });
            }
        }
        encode(&all)
    }

    /// Returns the schemas of a host, divided into sections as by Strobe's agent.
    pub(crate) fn schemas(&self) -> Vec<Schema> {
        let section =
            |series: &GeneratedSeries| match series.labels.value("__name__").unwrap_or_default() {
                name if name.starts_with("node_cpu_") => "cpu",
                name if name.starts_with("node_network_") => "net",
                name if name.starts_with("node_disk_") => "disk",
                _ => "host",
            };
        let column = |series: &GeneratedSeries| {
            let own = |name: &str| !["__name__", "instance", "job"].contains(&name);
            let labels = series.labels.0.iter().filter(|(name, _)| own(name)).cloned().collect();
            let name = series.labels.value("__name__").unwrap_or_default().to_owned();
            Column { name, labels: Labels(labels), kind: series.kind() }
        };

        let first = self.hosts.first().map_or(&[][..], Vec::as_slice);
        let parts = first.chunk_by(|a, b| section(a) == section(b));
        parts
            .map(|part| Schema {
                section: part.first().map_or("", section).to_owned(),
                columns: part.iter().map(column).collect(),
            })
            .collect()
    }

    /// Like [`Self::request`], but returns the samples as agents' rows.
    pub(crate) fn rows(
        &mut self,
        first: usize,
        hosts: usize,
        span: SampleSpan,
    ) -> Vec<HostHistory> {
        let selected = self.hosts.iter_mut().enumerate().skip(first).take(hosts);
        selected
            .map(|(number, host)| {
                let row = |at: usize| {
                    host.iter_mut().for_each(|series| series.advance(span.step_ms));
                    let at_ms = span.start_ms + i64::try_from(at).unwrap_or(0) * span.step_ms;
                    (at_ms, host.iter().map(|series| series.raw.cast_unsigned()).collect())
                };
                HostHistory { instance: instance(number), rows: (0..span.count).map(row).collect() }
            })
            .collect()
    }
}

/// A host's name.
#[must_use]
pub fn instance(host: usize) -> String {
    format!("host-{host:04}:9100")
}

impl GeneratedSeries {
    fn advance(&mut self, step_ms: i64) {
        let mut whole = |most: u32| i64::from(self.random.below(most));
        match self.motion {
            SeriesMotion::Seconds => {
                self.raw += whole(u32::try_from(step_ms / 20).unwrap_or(1).max(1));
            }
            SeriesMotion::Count => self.raw += whole(20_000),
            SeriesMotion::Bytes => self.raw = (self.raw + (whole(2_001) - 1_000) * 4096).max(0),
            SeriesMotion::Load => self.raw = whole(400),
        }
    }

    fn kind(&self) -> ColumnKind {
        match self.motion {
            SeriesMotion::Seconds => ColumnKind::Counter { scale: 2 },
            SeriesMotion::Count => ColumnKind::Counter { scale: 0 },
            SeriesMotion::Bytes => ColumnKind::Gauge { scale: 0 },
            SeriesMotion::Load => ColumnKind::Gauge { scale: 2 },
        }
    }

    fn value(&self) -> f64 {
        self.kind().value(self.raw.cast_unsigned())
    }
}

fn series(instance: &str, random: &mut SeededRandom) -> Vec<GeneratedSeries> {
    let mut all = Vec::with_capacity(150);
    let mut push = |name: &str, extra: &[(&str, &str)], moves| {
        let mut pairs = vec![("__name__", name), ("instance", instance), ("job", "node")];
        pairs.extend_from_slice(extra);
        pairs.sort_unstable();
        let pairs = pairs.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect();
        let raw = random.below(1_000_000_i64) * 4096;
        let random = SeededRandom::new(random.bits());
        all.push(GeneratedSeries { labels: Labels(pairs), raw, motion: moves, random });
    };

    for cpu in ["0", "1", "2", "3"] {
        for mode in ["idle", "iowait", "irq", "nice", "softirq", "steal", "system", "user"] {
            push("node_cpu_seconds_total", &[("cpu", cpu), ("mode", mode)], SeriesMotion::Seconds);
        }
    }
    for device in ["eth0", "eth1", "lo", "docker0"] {
        for way in ["receive", "transmit"] {
            for what in ["bytes", "packets", "errs", "drop"] {
                let name = format!("node_network_{way}_{what}_total");
                push(&name, &[("device", device)], SeriesMotion::Count);
            }
        }
    }
    for device in ["sda", "sdb", "nvme0n1"] {
        for what in ["reads_completed", "writes_completed", "read_bytes", "written_bytes"] {
            push(&format!("node_disk_{what}_total"), &[("device", device)], SeriesMotion::Count);
        }
        push("node_disk_io_time_seconds_total", &[("device", device)], SeriesMotion::Seconds);
    }

    for load in ["node_load1", "node_load5", "node_load15"] {
        push(load, &[], SeriesMotion::Load);
    }
    for index in 0..48 {
        push(&format!("node_memory_Part{index}_bytes"), &[], SeriesMotion::Bytes);
    }
    for index in 0..20 {
        push(&format!("node_vmstat_part{index}"), &[], SeriesMotion::Count);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_broker::remote_write::decode;

    #[test]
    fn hosts_have_150_series_that_go_on() {
        let mut fleet = QueriedFleet::new(3);
        assert_eq!(fleet.series(), 450);
        let span = SampleSpan { start_ms: 1_000, step_ms: 15_000, count: 4 };
        let first = decode(&fleet.request(1, 2, span)).unwrap();
        assert_eq!(first.len(), 300);
        assert!(first.iter().all(|one| one.labels.value("instance") != Some("host-0000:9100")));
        let next = SampleSpan { start_ms: 61_000, ..span };
        let second = decode(&fleet.request(1, 2, next)).unwrap();
        assert_eq!(second[0].samples[0].0, 61_000);
        assert!(first[0].samples[3].1 <= second[0].samples[0].1, "a counter does not fall");
    }

    #[test]
    fn rows_are_what_remote_write_has() {
        let span = SampleSpan { start_ms: 1_000, step_ms: 15_000, count: 3 };
        let written = decode(&QueriedFleet::new(2).request(1, 1, span)).unwrap();
        let mut fleet = QueriedFleet::new(2);
        let schemas = fleet.schemas();
        assert_eq!(schemas.iter().map(|s| s.section.as_str()).collect::<Vec<_>>().len(), 4);
        let columns: Vec<&Column> = schemas.iter().flat_map(|schema| &schema.columns).collect();
        let past = fleet.rows(1, 1, span);
        assert_eq!(past[0].instance, "host-0001:9100");
        for (place, (one, column)) in written.iter().zip(&columns).enumerate() {
            assert_eq!(one.labels.value("__name__"), Some(column.name.as_str()));
            let rows = past[0].rows.iter();
            let same: Vec<_> =
                rows.map(|(at, raws)| (*at, column.kind.value(raws[place]))).collect();
            assert_eq!(one.samples, same, "{column:?}");
        }
    }
}
