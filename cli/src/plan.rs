//! `strobe plan`: computes what a fleet needs, from what smaller ones were measured to need.
//!
//! Costs are scaled in proportion to hosts and samples. A cluster gets enough brokers that the fullest still
//! fits on its cores when another has died.

use super::output::table;
use crate::error::CliError;
use strobe_wire::limits::SHARDS;
use strobe_wire::settings::{duration_ms, size_bytes};
use strobe_wire::shard::capacity;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct PlanArgs {
    /// Number of hosts with an agent.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    hosts: u32,
    /// Cores of each broker.
    #[arg(long, default_value_t = MEASURED_CORES, value_parser = clap::value_parser!(u32).range(1..=1024))]
    cores: u32,
    /// Series per host: those of `strobe-agent --once`, plus about 250 for processes, cgroups and anomaly scores.
    #[arg(long, default_value = "700", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    series: u32,
    /// Sampling interval.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_seconds)]
    interval: f64,
    /// Percentage of series sampled at that interval; the rest are sampled every 10 s on average.
    #[arg(long, value_name = "PERCENT", default_value = "22", value_parser = clap::value_parser!(u32).range(0..=100))]
    fast_share: u32,
    /// Retention of raw samples.
    #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = parse_seconds)]
    retention: f64,
    /// Retention of 1-minute rollups.
    #[arg(long, value_name = "DURATION", default_value = "90d", value_parser = parse_seconds)]
    minute_retention: f64,
    /// Retention of 1-hour rollups.
    #[arg(long, value_name = "DURATION", default_value = "730d", value_parser = parse_seconds)]
    hour_retention: f64,
    /// Retention of raw samples in Redis.
    #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = parse_seconds)]
    redis_retention: f64,
    /// Uncompressed logs per host and day, such as 200MiB.
    #[arg(long, value_name = "SIZE", value_parser = size_bytes)]
    logs_per_day: Option<u64>,
    /// Retention of logs.
    #[arg(long, value_name = "DURATION", default_value = "30d", value_parser = parse_seconds, requires = "logs_per_day")]
    logs_retention: f64,
    /// How often a snapshot is uploaded to the archive.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_seconds)]
    archive_interval: f64,
}

/// How a fleet is divided.
#[derive(Clone, Copy, PartialEq, Debug)]
struct FleetLayout {
    clusters: u32,
    brokers_per_cluster: u32,
    /// The hosts of the fullest broker: while all are up, and while one is down.
    hosts_usual: f64,
    hosts_peak: f64,
}

/// Returns the plan as a table.
pub(crate) fn run(args: &PlanArgs) -> String {
    let layout = args.layout();
    let FleetLayout { clusters, brokers_per_cluster: brokers, hosts_usual, hosts_peak } = layout;
    let wire_bytes_per_s = hosts_peak * args.samples_per_s() * WIRE_BYTES_PER_SAMPLE;
    let written_bytes_per_s = hosts_peak * args.samples_per_s() * WRITTEN_BYTES_PER_SAMPLE;

    // The log may take a quarter of `size_max` before it causes early seals.
    let wal_bytes = written_bytes_per_s * WAL_SECONDS;
    let disk_bytes = (hosts_usual * args.stored_bytes() + wal_bytes).max(4.0 * wal_bytes);
    let head_bytes = (2.0 * hosts_peak * args.size_factor() * HEAD_BYTES_PER_HOST).max(64.0 * MIB);
    let memory_bytes = BASE_MEMORY_BYTES
        + hosts_peak * args.size_factor() * MEMORY_BYTES_PER_HOST
        + head_bytes
        + args.logs_per_day.map_or(0.0, |_| LOG_MEMORY_BYTES);

    // Lines enter the WAL uncompressed, and a batch of a few lines hardly shrinks on the network.
    let inbound_bytes_per_s = wire_bytes_per_s + hosts_peak * args.log_bytes_per_s();
    let network = format!("{:.1} Mbit/s", inbound_bytes_per_s * PACKET_FACTOR * 8.0 / 1e6);
    let written_per_day =
        format_bytes((written_bytes_per_s + hosts_peak * args.log_bytes_per_s()) * DAY_S);

    let division = match (clusters, brokers) {
        (1, 1) => "1 (3 for failover)".to_owned(),
        (1, _) => brokers.to_string(),
        _ => format!("{}, as {clusters} separate clusters of {brokers}", clusters * brokers),
    };
    let rows = [
        ("brokers", division),
        ("hosts per broker", format!("{hosts_usual:.0}, at most {hosts_peak:.0}")),
        ("CPU per broker", format!("{:.2} cores", hosts_peak * args.cores_per_host())),
        ("memory per broker", format_bytes(memory_bytes)),
        ("inbound network per broker", network.clone()),
        ("disk writes per broker", format!("{written_per_day} per day")),
        ("disk per broker (broker.size_max)", format_bytes(disk_bytes)),
        ("broker.head_max", format_bytes(head_bytes)),
        ("Redis memory, if used", format_bytes(args.redis_bytes())),
    ];

    let log_bytes =
        args.logs_per_day.map(|_| hosts_usual * args.stored_log_bytes() + LOG_WORKING_BYTES);
    let logs =
        log_bytes.map(|bytes| ("log disk per broker (broker.logs.size_max)", format_bytes(bytes)));
    let copy = [
        (
            "in a cluster: disk for a partner's copy",
            format_bytes(disk_bytes + log_bytes.unwrap_or(0.0)),
        ),
        ("in a cluster: memory to answer from it", format_bytes(memory_bytes - BASE_MEMORY_BYTES)),
        ("in a cluster: network for it, each way", network),
    ];

    let rows =
        rows.into_iter().chain(logs).chain(copy).map(|(what, need)| vec![what.to_owned(), need]);
    let rows: Vec<_> = rows.chain(args.archive_rows(hosts_usual)).collect();
    format!("{}\n\n{}", table(&["WHAT", "NEEDED"], &rows), args.caveat())
}

impl PlanArgs {
    fn layout(&self) -> FleetLayout {
        let (hosts, hosts_max) = (
            f64::from(self.hosts),
            (self.ingest_cores() / self.cores_per_host()).clamp(1.0, BROKER_HOSTS_MAX),
        );
        if hosts <= hosts_max {
            return FleetLayout {
                clusters: 1,
                brokers_per_cluster: 1,
                hosts_usual: hosts,
                hosts_peak: hosts,
            };
        }

        // Hosts move in whole shards, so the fullest broker has more than the mean.
        let share = |brokers: u32| capacity(brokers as usize) as f64 / f64::from(SHARDS);
        let layout = |clusters: u32, brokers: u32| {
            let hosts = hosts / f64::from(clusters);
            let (hosts_usual, hosts_peak) = (hosts * share(brokers), hosts * share(brokers - 1));
            FleetLayout { clusters, brokers_per_cluster: brokers, hosts_usual, hosts_peak }
        };
        let fitting = |clusters| {
            (3..=CLUSTER_BROKERS_MAX)
                .map(|brokers| layout(clusters, brokers))
                .find(|it| it.hosts_peak <= hosts_max)
        };
        let clusters_min = self.hosts.div_ceil(CLUSTER_HOSTS_MAX);
        (clusters_min..=self.hosts).find_map(fitting).expect("a broker takes at least one host")
    }

    /// Ingest may take half of the cores, as far as it can be divided. The others are for queries and rules.
    fn ingest_cores(&self) -> f64 {
        let threads = f64::from((self.cores / 2).clamp(1, INGEST_THREADS_MAX));
        (SERIAL_SHARE + (1.0 - SERIAL_SHARE) / threads).recip().min(f64::from(self.cores) / 2.0)
    }

    fn caveat(&self) -> String {
        match self.cores {
            MEASURED_CORES => CAVEAT.to_owned(),
            cores => format!(
                "{CAVEAT}\nComputed, not measured: each {cores}-core broker takes {:.1} times their load, and at most {BROKER_HOSTS_MAX} hosts.",
                self.ingest_cores()
            ),
        }
    }

    /// What a broker with so many hosts needs of an archive.
    fn archive_rows(&self, hosts: f64) -> [Vec<String>; 3] {
        let rounds = DAY_S / self.archive_interval;
        let log_bytes = hosts * self.log_bytes_per_s() * DAY_S;
        // The WAL goes up once. Segments go up twice: sealed, and merged or compacted.
        let wal_bytes = hosts * self.samples_per_s() * WIRE_BYTES_PER_SAMPLE * DAY_S
            + log_bytes.min(rounds * LOG_HEAD_BYTES);
        let minute_bytes = MINUTE_BYTES_PER_DAY * f64::from(self.series) / MEASURED_SERIES;
        let segment_bytes = 2.0
            * (hosts * (self.raw_bytes_per_s() * DAY_S + minute_bytes)
                + log_bytes * STORED_BYTES_PER_LOG_BYTE);
        let uploaded_bytes = wal_bytes + segment_bytes + rounds * STATE_BYTES_PER_ROUND;
        let stored_bytes = hosts * (self.stored_bytes() + self.stored_log_bytes())
            + uploaded_bytes / rounds * SNAPSHOTS_KEPT;

        // Each piece is written and later deleted. A listing returns 1,000.
        let pieces = uploaded_bytes / PIECE_BYTES + 2.0 * SEGMENTS_PER_DAY;
        let requests =
            2.0 * pieces + rounds * (REQUESTS_PER_ROUND + stored_bytes / PIECE_BYTES / 1000.0);
        [
            ["in an archive: size per broker", &format_bytes(stored_bytes)],
            [
                "in an archive: uploads per broker",
                &format!("{} per day", format_bytes(uploaded_bytes)),
            ],
            [
                "in an archive: requests per broker",
                &format!("{} per day", (requests / 100.0).ceil() * 100.0),
            ],
        ]
        .map(|row| row.map(str::to_owned).into())
    }

    fn samples_per_s(&self) -> f64 {
        self.fast_samples_per_s() + self.slow_samples_per_s()
    }

    fn fast_samples_per_s(&self) -> f64 {
        f64::from(self.series) * f64::from(self.fast_share) / 100.0 / self.interval
    }

    fn slow_samples_per_s(&self) -> f64 {
        let series = f64::from(self.series) * f64::from(100 - self.fast_share) / 100.0;
        series / self.interval.max(SLOW_INTERVAL_S)
    }

    /// How many of the measured hosts one host is worth. A smaller one still has its connection and its frames.
    fn size_factor(&self) -> f64 {
        (self.samples_per_s() * self.interval / MEASURED_SERIES).max(1.0)
    }

    fn cores_per_host(&self) -> f64 {
        // A connection is kept alive every five seconds, however seldom its host samples.
        CORES_PER_HOST * self.size_factor() / self.interval.min(5.0)
            + self.log_bytes_per_s() * LOG_CPU_S_PER_BYTE
    }

    fn log_bytes_per_s(&self) -> f64 {
        self.logs_per_day.unwrap_or(0) as f64 / DAY_S
    }

    /// What one host's logs take on the disk once their retention is full.
    fn stored_log_bytes(&self) -> f64 {
        let kept_s = self.logs_retention * LOG_EXPIRY_FACTOR;
        self.log_bytes_per_s() * kept_s * STORED_BYTES_PER_LOG_BYTE
    }

    fn raw_bytes_per_s(&self) -> f64 {
        self.fast_samples_per_s() * STORED_BYTES_PER_SAMPLE
            + self.slow_samples_per_s() * STORED_BYTES_PER_SLOW_SAMPLE
    }

    /// A series has a row each minute and each hour, however often it is sampled.
    fn rollup_bytes(&self) -> f64 {
        let rollups =
            self.minute_retention * MINUTE_BYTES_PER_DAY + self.hour_retention * HOUR_BYTES_PER_DAY;
        rollups / DAY_S * f64::from(self.series) / MEASURED_SERIES
    }

    /// What one host has on the disk once every retention is full.
    fn stored_bytes(&self) -> f64 {
        self.raw_bytes_per_s() * self.retention + self.rollup_bytes()
    }

    /// What the whole fleet has in Redis once every retention is full.
    fn redis_bytes(&self) -> f64 {
        let streams = f64::from(self.hosts.min(u32::from(SHARDS))) * REDIS_BYTES_PER_STREAM;
        f64::from(self.hosts) * self.redis_bytes_per_host() * REDIS_EXPIRY_FACTOR + streams
    }

    fn redis_bytes_per_host(&self) -> f64 {
        // A section has a block for ten minutes of samples, an hour of minutes, and a day of hours.
        let blocks = self.redis_retention / 600.0
            + self.minute_retention / 3600.0
            + self.hour_retention / DAY_S;
        let sections = (f64::from(self.series) / SERIES_PER_SECTION).ceil();
        self.raw_bytes_per_s() * self.redis_retention
            + self.rollup_bytes()
            + blocks * sections * REDIS_INDEX_BYTES_PER_BLOCK
    }
}

fn parse_seconds(text: &str) -> Result<f64, CliError> {
    match duration_ms(text).map_err(CliError::library)? {
        0 => Err(CliError::usage("must be greater than 0")),
        ms => Ok(ms as f64 / 1000.0),
    }
}

/// Rounds up to a whole number of a unit that `broker.size_max` takes.
pub(crate) fn format_bytes(bytes: f64) -> String {
    let units = [("TiB", MIB * MIB), ("GiB", 1024.0 * MIB)];
    let (name, size) =
        units.into_iter().find(|(_, size)| 10.0 * size <= bytes).unwrap_or(("MiB", MIB));
    format!("{}{name}", (bytes / size).ceil())
}

/// From `perf/results/load-5000x175`: hosts of 175 series in five sections, sampled each second.
const MEASURED_SERIES: f64 = 175.0;
const CORES_PER_HOST: f64 = 0.000_061;
const MEMORY_BYTES_PER_HOST: f64 = 70_000.0;
const HEAD_BYTES_PER_HOST: f64 = 9_600.0;
/// From `perf/results/load-bytes`. Each commit writes whole pages, so the log itself is smaller than what is written.
const WIRE_BYTES_PER_SAMPLE: f64 = 1.8;
const WRITTEN_BYTES_PER_SAMPLE: f64 = 4.0;
/// From `perf/results/bytes`: a real host's samples. It is rounded up, since it varies with the host's work.
const STORED_BYTES_PER_SAMPLE: f64 = 0.47;
/// From a host with the default collectors: 151 of 690 series came each second, and the others every 5 s to a
/// minute, with 52 samples a second in all. Their blocks are short, and compress less.
const SLOW_INTERVAL_S: f64 = 10.0;
const STORED_BYTES_PER_SLOW_SAMPLE: f64 = 1.5;
const SERIES_PER_SECTION: f64 = 25.0;
/// From `MEMORY USAGE` of that host's keys in Redis 7.0. A block takes as much there as in a segment.
const REDIS_INDEX_BYTES_PER_BLOCK: f64 = 190.0;
const REDIS_BYTES_PER_STREAM: f64 = 880_000.0;
/// Keys expire between 0 and 5 % after their retention.
const REDIS_EXPIRY_FACTOR: f64 = 1.025;
/// The rollups of 175 series, as in `docs/metrics/storage.md`.
const MINUTE_BYTES_PER_DAY: f64 = 0.9e6;
const HOUR_BYTES_PER_DAY: f64 = 0.07e6;
const BASE_MEMORY_BYTES: f64 = 32.0 * MIB;
/// IPv6, UDP and QUIC add about 80 bytes to the 400 of a tick.
const PACKET_FACTOR: f64 = 1.2;
/// The log holds a window of ten minutes, and what comes until that is sealed.
const WAL_SECONDS: f64 = 720.0;

/// From `perf/results/logs`: real logs of applications and daemons.
const LOG_CPU_S_PER_BYTE: f64 = 3.9e-8;
const STORED_BYTES_PER_LOG_BYTE: f64 = 0.026;
const LOG_MEMORY_BYTES: f64 = 200e6;
/// Expired lines stay on the disk for up to a tenth of their retention.
const LOG_EXPIRY_FACTOR: f64 = 1.1;
/// The WAL of three heads of 16 MiB, and the segments that wait for compaction.
const LOG_WORKING_BYTES: f64 = 128.0 * MIB;

/// From the `archive_*` metrics of an idle, encrypted `strobe up`: its small files, the listings and the snapshot.
const STATE_BYTES_PER_ROUND: f64 = 0.1e6;
const REQUESTS_PER_ROUND: f64 = 9.0;
/// Each has a stub, too.
const SEGMENTS_PER_DAY: f64 = 171.0;
const SNAPSHOTS_KEPT: f64 = 13.0;
const PIECE_BYTES: f64 = 8.0 * MIB;
const LOG_HEAD_BYTES: f64 = 16.0 * MIB;

const MEASURED_CORES: u32 = 2;
/// As with `broker.ingest_threads = "auto"`.
const INGEST_THREADS_MAX: u32 = 4;
/// The part of the network loop that its helpers cannot take; see docs/internals/performance.md.
const SERIAL_SHARE: f64 = 0.6;
/// The most that one broker has been measured with.
const BROKER_HOSTS_MAX: f64 = 10_000.0;
/// The most that has been simulated.
const CLUSTER_BROKERS_MAX: u32 = 100;
/// The bound of the agreed list of hosts.
const CLUSTER_HOSTS_MAX: u32 = 100_000;

const MIB: f64 = 1_048_576.0;
const DAY_S: f64 = 86_400.0;
const CAVEAT: &str = "Extrapolated from measurements, for 2-core brokers. Queries and rules need additional CPU and memory.";

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use serde_json::Value;

    #[derive(Parser)]
    struct PlanCommand {
        #[command(flatten)]
        args: PlanArgs,
    }

    fn args(line: &str) -> Result<PlanArgs, CliError> {
        let words = ["plan"].into_iter().chain(line.split(' '));
        PlanCommand::try_parse_from(words)
            .map(|it| it.args)
            .map_err(|why| why.to_string())
            .map_err(CliError::library)
    }

    fn repository_file(path: &str) -> String {
        std::fs::read_to_string(format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
    }

    #[test]
    fn the_costs_are_those_that_were_measured() {
        let figure = |file: &str, key: &str| {
            let result = repository_file(&format!("perf/results/{file}.json"));
            serde_json::from_str::<Value>(&result).unwrap()[key].as_f64().unwrap()
        };
        let load = |key| figure("load-5000x175", key);
        let results: Value =
            serde_json::from_str(&repository_file("perf/results/logs.json")).unwrap();
        let logs = |key: &str| results[key]["strobe"].as_f64().unwrap();

        for (used, measured) in [
            (CORES_PER_HOST, load("broker_cpu_percent_of_core") / 100.0 / 5000.0),
            (
                MEMORY_BYTES_PER_HOST,
                (load("broker_pss_mib_peak") * MIB - BASE_MEMORY_BYTES) / 5000.0,
            ),
            (HEAD_BYTES_PER_HOST, load("head_bytes") / 5000.0),
            (WIRE_BYTES_PER_SAMPLE, figure("load-bytes", "wire_bytes_per_sample")),
            (WRITTEN_BYTES_PER_SAMPLE, figure("load-bytes", "written_bytes_per_sample")),
            (STORED_BYTES_PER_SAMPLE, figure("bytes", "strobe_bytes_per_sample")),
            (LOG_CPU_S_PER_BYTE, logs("ingest_cpu_ms") / 1000.0 / logs("input_bytes")),
            (STORED_BYTES_PER_LOG_BYTE, logs("disk_bytes") / logs("input_bytes")),
            (LOG_MEMORY_BYTES, logs("scale_memory_mb") * 1e6),
        ] {
            assert!(
                (0.8..1.25).contains(&(used / measured)),
                "{used} is used, {measured} was measured"
            );
        }
    }

    /// Not all series are sampled every second. The figures are those of a real host and a real Redis.
    #[test]
    fn a_host_with_the_default_collectors_is_estimated_as_measured() {
        let tiny = "--minute-retention 1ms --hour-retention 1ms";
        let host = args(&format!("--hosts 1 --series 690 --redis-retention 20m {tiny}")).unwrap();

        for (estimated, measured) in [
            (host.samples_per_s(), 203.0),
            (host.raw_bytes_per_s() * 1200.0, 112_426.0 + 86_527.0),
            (host.redis_bytes_per_host(), 108_552.0 + 83_352.0 + 68.0 * 174.0),
        ] {
            assert!((0.9..1.1).contains(&(estimated / measured)), "{estimated}, not {measured}");
        }
    }

    #[test]
    fn redis_holds_the_rollups_and_its_own_share_of_raw_samples() {
        let fleet = "--hosts 500 --series 175 --fast-share 100 --hour-retention 365d";
        let redis_gb = |more| args(&format!("{fleet} {more}")).unwrap().redis_bytes() / 1e9;

        assert!((81.0..88.0).contains(&redis_gb("--retention 7d")));
        assert!((81.0..88.0).contains(&redis_gb("--retention 90d")));
        assert!((55.0..62.0).contains(&redis_gb("--redis-retention 1d")));
    }

    #[test]
    fn logs_add_a_disk_and_count_towards_the_number_of_brokers() {
        let plan = |more| run(&args(&format!("--hosts 5000 {more}")).unwrap());
        let brokers =
            |more| args(&format!("--hosts 5000 {more}")).unwrap().layout().brokers_per_cluster;
        let log_disk_gib = |more| {
            let plan = plan(more);
            let row = plan.lines().find(|row| row.contains("broker.logs.size_max")).unwrap();
            row.rsplit(' ').next().unwrap().trim_end_matches("GiB").parse::<f64>().unwrap()
        };

        assert!(!plan("--retention 7d").contains("broker.logs.size_max"));
        let month = log_disk_gib("--logs-per-day 100MiB");
        let ratio = month / log_disk_gib("--logs-per-day 100MiB --logs-retention 15d");
        assert!((1.95..2.05).contains(&ratio), "{ratio}");
        assert_eq!(brokers("--logs-per-day 100MiB"), 1);
        assert!(brokers("--logs-per-day 10GiB") > 3);
    }

    #[test]
    fn more_cores_need_fewer_brokers_and_are_marked_as_computed() {
        let plans = [1, 2, 8, 64]
            .map(|cores| args(&format!("--hosts 30000 --series 5000 --cores {cores}")).unwrap());
        let [one, two, eight, many] = plans.each_ref().map(|it| it.layout().brokers_per_cluster);
        assert!(one > two && two > eight && eight == many);
        assert_eq!(plans.map(|it| run(&it).contains("not measured")), [true, false, true, true]);
    }

    #[test]
    fn the_manual_has_what_the_command_says() {
        let plans = ["1000", "10000", "100000", "1000000"]
            .map(|hosts| run(&args(&format!("--hosts {hosts}")).unwrap()));
        let page = repository_file("docs/operate/capacity.md");

        for line in 1..=9 {
            let cells = |plan: &'_ String| {
                let (what, need) = plan.lines().nth(line).unwrap().split_once("  ").unwrap();
                [what.to_owned(), need.trim().to_owned()]
            };
            let needs = plans.each_ref().map(|plan| cells(plan)[1].clone()).join(" | ");
            let row = format!("| {} | {needs} |", cells(&plans[0])[0]);
            assert!(page.contains(&row), "docs/operate/capacity.md lacks:\n{row}");
        }
    }

    #[test]
    fn the_brokers_that_are_left_carry_a_cluster_of_any_size() {
        for hosts in [1, 9_000, 10_001, 99_999, 100_001, 10_000_000] {
            for more in
                ["--series 1 --interval 1h", "--series 175", "--series 100000 --interval 100ms"]
            {
                let args = args(&format!("--hosts {hosts} {more}")).unwrap();
                let FleetLayout { clusters, brokers_per_cluster, hosts_peak, .. } = args.layout();

                let left = f64::from(clusters) * f64::from(brokers_per_cluster.max(2) - 1);
                assert!(f64::from(hosts) <= left * hosts_peak + 0.5, "{args:?}");
                assert!(hosts_peak <= 1.0 || hosts_peak * args.cores_per_host() <= 1.0, "{args:?}");
                assert!(
                    hosts <= clusters.saturating_mul(CLUSTER_HOSTS_MAX) && brokers_per_cluster != 2
                );
            }
        }
    }

    #[test]
    fn a_bad_value_is_refused_by_its_flag() {
        for (line, flag) in [
            ("--hosts 0", "--hosts"),
            ("--hosts 5 --fast-share 101", "--fast-share"),
            ("--hosts 5 --interval 0s", "--interval"),
            ("--hosts 5 --retention week", "--retention"),
            ("--hosts 5 --logs-per-day much", "--logs-per-day"),
            ("--hosts 5 --logs-retention 7d", "--logs-per-day"),
        ] {
            assert!(args(line).unwrap_err().to_string().contains(flag), "{line}");
        }
    }
}
