//! Feeds the same fleet's samples to a peer by remote-write: 2,000 samples a request (prometheus's own
//! default), spread evenly over the second, on one connection.
//!
//! In the peers' favour: they get large batches of whole hosts, nothing is encrypted, and a
//! prometheus of this age does no compaction within the run.

use crate::http::HttpClient;
use crate::peers::{PeerKind, PeerProcess};
use crate::process::ProcessMeter;
use crate::rows::{HostModel, HostValues};
use crate::run;
use hdrhistogram::Histogram;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
pub(super) use strobe_wire::logs::varint::put as varint;
use strobe_wire::schema;

/// What a peer cost.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PeerCost {
    /// The peer that was measured.
    pub kind: PeerKind,
    /// Its CPU, µs a sample.
    pub cpu_us_per_sample: f64,
    /// The readings of its CPU time and memory.
    pub watch: ProcessMeter,
    /// Request → answer, p99.
    pub write_ms_p99: f64,
    /// The most that a request was late. Above the interval, the peer did not keep up.
    pub late_ms_max: f64,
    /// Its disk space per sample, after flushing and merging.
    pub stored_bytes_per_sample: f64,
}

/// The fleet as remote-write sees it.
struct RemoteWriteFleet {
    hosts: Vec<HostValues>,
    kinds: Vec<schema::ColumnKind>,
    /// For each host and series, the labels encoded as protobuf.
    labels: Vec<Vec<Vec<u8>>>,
}

/// The compressed body of one remote-write request.
struct WriteBatch {
    body: Vec<u8>,
    sample_count: u64,
}

/// Feeds a peer for `lasting`, after a warm-up in which it indexes the series.
///
/// # Errors
/// It cannot be started, or refuses a request.
pub(crate) fn feed(
    kind: PeerKind,
    model: &Arc<HostModel>,
    agents: usize,
    lasting: Duration,
    scratch: &Path,
) -> Result<PeerCost, String> {
    let mut peer = PeerProcess::start(kind, scratch).map_err(|why| why.to_string())?;
    let mut http = HttpClient::connect(peer.port).map_err(|why| why.to_string())?;
    let mut fleet = RemoteWriteFleet::new(model, agents);

    let mut samples = 0;
    let mut write_us = Histogram::<u64>::new_with_bounds(1, MICROS_MAX, 3).expect("valid bounds");
    let mut late = Duration::ZERO;
    let warm_up_s = u32::try_from(WARM_UP.as_secs()).unwrap_or(0);
    let seconds = u32::try_from(lasting.as_secs()).unwrap_or(u32::MAX);
    let began = run::now();
    let mut meter = None;
    for second in 0..warm_up_s + seconds {
        if second == warm_up_s {
            meter = ProcessMeter::begin(peer.pid());
        }
        let hosts_a_request = (REQUEST_SAMPLES / fleet.kinds.len()).max(1);
        let requests = agents.div_ceil(hosts_a_request);
        for (number, first) in (0..agents).step_by(hosts_a_request).enumerate() {
            let share = number as f64 / requests as f64;
            let due = began + Duration::from_secs(1) * second + Duration::from_secs_f64(share);
            run::sleep_until(due);

            let WriteBatch { body, sample_count } =
                fleet.request(first..agents.min(first + hosts_a_request));
            let sent_at = run::now();
            http.must(&PeerProcess::write(&body))
                .map_err(|why| format!("{}: {why}", kind.name()))?;
            samples += sample_count;
            if warm_up_s <= second {
                write_us.saturating_record(micros(sent_at));
                late = late.max(sent_at.saturating_duration_since(due));
                meter
                    .iter_mut()
                    .filter(|_| number == 0 && second % 5 == 0)
                    .for_each(ProcessMeter::look);
            }
        }
    }

    meter.iter_mut().for_each(ProcessMeter::look);
    let meter = meter.ok_or_else(|| format!("{} has ended", kind.name()))?;
    drop(http);
    let measured = f64::from(seconds) * (agents * fleet.kinds.len()) as f64;
    let stored = peer.stored_bytes().map_err(|why| why.to_string())?;
    Ok(PeerCost {
        kind,
        cpu_us_per_sample: meter.cpu_ns as f64 / 1000.0 / measured,
        watch: meter,
        write_ms_p99: write_us.value_at_quantile(0.99) as f64 / 1000.0,
        late_ms_max: late.as_secs_f64() * 1000.0,
        stored_bytes_per_sample: stored as f64 / samples as f64,
    })
}

impl RemoteWriteFleet {
    fn new(model: &Arc<HostModel>, agents: usize) -> Self {
        let columns: Vec<_> = model.schemas.iter().flat_map(|schema| &schema.columns).collect();
        let host = |host: usize| {
            let instance = format!("load-{host:08x}");
            let own = [("instance", instance.as_str()), ("job", "node")];
            let series = columns.iter().map(|column| {
                let mut labels = vec![("__name__", column.name.as_str())];
                labels.extend(column.labels.0.iter().map(|(n, v)| (n.as_str(), v.as_str())));
                labels.extend(own);
                labels.sort_unstable();
                labels.iter().flat_map(|(name, value)| label_bytes(name, value)).collect()
            });
            series.collect()
        };

        let seed = |host: usize| (host as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self {
            hosts: (0..agents).map(|host| HostValues::new(Arc::clone(model), seed(host))).collect(),
            kinds: columns.iter().map(|column| column.kind).collect(),
            labels: (0..agents).map(host).collect(),
        }
    }

    /// Advances these hosts by a second, and encodes their samples.
    fn request(&mut self, hosts: std::ops::Range<usize>) -> WriteBatch {
        let wall_us = run::wall_us();
        let wall_ns = i64::try_from(wall_us * 1000).unwrap_or(i64::MAX);
        let (mut plain, mut count) = (Vec::new(), 0);
        for host in hosts {
            self.hosts[host].tick(wall_ns);
            let values = self.hosts[host].sections().flatten();
            for ((raw, kind), labels) in values.zip(&self.kinds).zip(&self.labels[host]) {
                // In protobuf, a sample is its value as field 1 and its time as field 2.
                let mut sample = vec![0x09];
                sample.extend(kind.value(*raw).to_le_bytes());
                sample.push(0x10);
                varint(&mut sample, wall_us / 1000);

                // A series is field 1 of the request, and has the sample as field 2, after its labels.
                plain.push(0x0a);
                varint(&mut plain, (labels.len() + 2 + sample.len()) as u64);
                plain.extend_from_slice(labels);
                plain.extend([0x12, u8::try_from(sample.len()).unwrap_or(0)]);
                plain.extend(sample);
                count += 1;
            }
        }

        let body = snap::raw::Encoder::new().compress_vec(&plain);
        WriteBatch {
            body: body.expect("only more than 4 GiB cannot be compressed"),
            sample_count: count,
        }
    }
}

/// Encodes a label as field 1 of a series, with its name and value as fields 1 and 2.
pub(super) fn label_bytes(name: &str, value: &str) -> Vec<u8> {
    let mut inner = Vec::new();
    for (tag, text) in [(0x0a, name), (0x12, value)] {
        inner.push(tag);
        varint(&mut inner, text.len() as u64);
        inner.extend_from_slice(text.as_bytes());
    }
    let mut out = vec![0x0a];
    varint(&mut out, inner.len() as u64);
    out.extend(inner);
    out
}

fn micros(since: Instant) -> u64 {
    u64::try_from((run::now() - since).as_micros()).unwrap_or(u64::MAX)
}

/// Samples of one request.
const REQUEST_SAMPLES: usize = 2000;
/// Every series is new in the first seconds: the peers' indexes are made then.
const WARM_UP: Duration = Duration::from_secs(10);
const MICROS_MAX: u64 = 600_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::SectionLayout;
    use strobe_broker::remote_write::decode;

    #[test]
    fn a_request_is_remote_write() {
        let model = Arc::new(HostModel::new(SectionLayout::Host, 175));
        let WriteBatch { body, sample_count: count } =
            RemoteWriteFleet::new(&model, 3).request(1..3);
        let series = decode(&body).unwrap();
        assert_eq!((series.len(), count), (350, 350));
        let last = &series[349];
        assert_eq!(last.labels.value("__name__"), Some("node_cpu_seconds_total"));
        assert_eq!(last.labels.value("instance"), Some("load-00000002"));
        assert_eq!(last.samples.len(), 1);
    }
}
