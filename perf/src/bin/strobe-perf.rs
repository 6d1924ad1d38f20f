//! `strobe-perf`: measures Strobe at scale, and compares it with other systems.

use clap::{Args, Parser, Subcommand, ValueEnum};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use strobe_perf::agents::{self, AgentComparison};
use strobe_perf::churn;
use strobe_perf::families;
use strobe_perf::floor;
use strobe_perf::peers::PeerKind;
use strobe_perf::rows::SectionLayout;
use strobe_perf::suite::access::AccessScenario;
use strobe_perf::suite::alerts::AlertScenario;
use strobe_perf::suite::busy::{self, BusyOptions};
use strobe_perf::suite::churn_queries::{self, ChurnQueryOptions};
use strobe_perf::suite::dashboards::{self, DashboardOptions};
use strobe_perf::suite::dense::{self, DenseOptions, cgroups::CgroupOptions};
use strobe_perf::suite::encryption::{self, EncryptionOptions};
use strobe_perf::suite::load::{self, SealTiming};
use strobe_perf::suite::logs::{self, LogOptions};
use strobe_perf::suite::patterns::{self, PatternOptions};
use strobe_perf::suite::queries;
use strobe_perf::suite::remote_write::history::{self, HistoryOptions};
use strobe_perf::suite::remote_write::{self, RemoteWriteOptions};
use strobe_perf::suite::scrape::{self, ScrapeOptions};
use strobe_perf::suite::week::{self, WeekOptions};
use strobe_perf::suite::{BenchPaths, Measurement};
use strobe_perf::suite::{bytes, cluster, live, summary};

fn main() -> ExitCode {
    let cli = Cli::parse();
    let bench = BenchPaths {
        programs: cli.programs.clone(),
        results: cli.results.clone(),
        scratch: cli.scratch.clone().unwrap_or_else(std::env::temp_dir),
    };

    let done = run_command(&bench, &cli.command);
    bench.clean();
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            print_error(&why);
            ExitCode::FAILURE
        }
    }
}

/// Measures Strobe in the large.
#[derive(Parser, Debug)]
#[command(name = "strobe-perf", version)]
struct Cli {
    /// Where strobe-broker, strobe-agent and strobe-viz are.
    #[arg(long, global = true, default_value = "target/release")]
    programs: PathBuf,
    /// Where results go.
    #[arg(long, global = true, default_value = "perf/results")]
    results: PathBuf,
    /// Where state directories go while it measures: a real disk [the system's temporary directory].
    #[arg(long, global = true)]
    scratch: Option<PathBuf>,
    #[command(subcommand)]
    command: PerfCommand,
}

#[derive(Subcommand, Debug)]
enum PerfCommand {
    /// Many simulated agents against a broker; fails if a frame is lost.
    Load(LoadArguments),
    /// A fleet that is watched, whose hosts flap, and whose broker is killed; fails if a row is lost.
    Busy(BusyOptions),
    /// Seven days of a fleet on a fast clock, as root; fails if anything drifts or a row is lost.
    Week(WeekOptions),
    /// What encryption adds to the CPU time of ingest; fails above 5 %.
    Encryption(EncryptionOptions),
    /// How late a hundred dashboards are.
    Live(LiveArguments),
    /// What a sample of this host's /proc takes on the disk, and elsewhere.
    Bytes(BytesArguments),
    /// strobe-agent, node_exporter, collectd and sadc side by side on this host.
    Agents(AgentsArguments),
    /// strobe-agent on a host of many control groups and processes.
    Families(FamiliesArguments),
    /// What strobe-agent keeps of a host on which nothing stays; fails if it grows.
    Churn(ChurnArguments),
    /// The same data and questions to Strobe, victoria-metrics and prometheus (those installed).
    Queries(QueriesArguments),
    /// An application's dashboard, beside the victoria-metrics and the Prometheus 3 on PATH.
    Dashboards(DashboardOptions),
    /// Panels and variables over pods that come and go, beside the same two.
    ChurnQueries(ChurnQueryOptions),
    /// Many simulated agents against a cluster, whose brokers may be hurt; fails if a row is lost.
    Cluster(ClusterArguments),
    /// What three brokers agree on in a second.
    Proposals(ProposalsArguments),
    /// The cost of a key, and of a flood of wrong passwords.
    #[command(subcommand)]
    Access(AccessScenario),
    /// Rules and notifications, beside prometheus and alertmanager.
    Alerts {
        #[command(subcommand)]
        scenario: AlertScenario,
        /// Leave the other systems out.
        #[arg(long, global = true)]
        alone: bool,
    },
    /// Store, search and follow a folder of logs, beside victoria-logs (if on PATH), zstd, rg and rsyslog.
    Logs(LogOptions),
    /// The accuracy of log patterns, and how many planted errors are reported as new.
    Patterns(PatternOptions),
    /// Remote-write as Prometheus sends it, beside the victoria-metrics on PATH.
    RemoteWrite(RemoteWriteOptions),
    /// The size of application metrics beside VictoriaMetrics, and queries from a cold bucket.
    History(HistoryOptions),
    /// An agent on a host with 1,000 containers that come and go, and through an outage.
    Dense(DenseOptions),
    /// What an agent takes to read 1,000 real control groups; needs root.
    Containers(CgroupOptions),
    /// What strobe-kernel adds to a context switch, and what it takes with 1,000 control groups; needs root.
    Kernel(dense::kernel::KernelOptions),
    /// Scraping beside Prometheus, with the same prometheus.yml.
    Scrape(ScrapeOptions),
    /// The cost of a second copy in a cluster, and the time until it answers.
    Copies(cluster::copies::CopyOptions),
    /// Makes README.md of the results that are there.
    Summary,
    /// Reads files once a second and does nothing else; `agents` starts it.
    #[command(hide = true)]
    Floor {
        /// What to read.
        files: Vec<PathBuf>,
    },
    /// The same a hundred times a second.
    #[command(hide = true)]
    RecorderFloor {
        /// What to read, if anything.
        files: Vec<PathBuf>,
    },
}

#[derive(Args, Debug)]
struct LoadArguments {
    /// Simulated hosts.
    #[arg(long, default_value_t = 1000)]
    agents: usize,
    /// Series a host.
    #[arg(long, default_value_t = 175)]
    series: usize,
    /// How a host's series lie in frames.
    #[arg(long, value_enum, default_value_t = ShapeArgument::Host)]
    shape: ShapeArgument,
    /// How long rows are made.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Time between two ticks of a host.
    #[arg(long, default_value_t = 1000)]
    interval_ms: u64,
    /// Wait until a minute before a window of ten is full, so that its sealing falls inside.
    #[arg(long)]
    seal_inside: bool,
    /// Seconds for which victoria-metrics and prometheus get the same samples after; 0 is not.
    #[arg(long, default_value_t = 0)]
    peers: u64,
}

#[derive(Args, Debug)]
struct ClusterArguments {
    /// Brokers.
    #[arg(long, default_value_t = 3)]
    brokers: usize,
    /// Simulated hosts.
    #[arg(long, default_value_t = 1000)]
    agents: usize,
    /// Series a host.
    #[arg(long, default_value_t = 200)]
    series: usize,
    /// How long rows are made.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// All brokers write to a redis-server of this run's own.
    #[arg(long)]
    redis: bool,
    /// Every so many seconds a broker, drawn by --seed, is killed or paused for up to 5.5 s; 0: none is.
    #[arg(long = "faults-every", alias = "blows-every", default_value_t = 0.0)]
    blows_every: f64,
    /// So many faults, of any process (the Redis, too), however many are down already; then the run ends.
    #[arg(long = "faults", alias = "blows", default_value_t = 0, conflicts_with = "kills")]
    blows: u64,
    /// So many times a broker is killed, the leader and another one in turn, and comes back; then the run ends.
    #[arg(long, default_value_t = 0)]
    kills: u64,
    /// Which broker, which blow, how long.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Clone, Copy, ValueEnum, Debug)]
enum ShapeArgument {
    /// Five frames a tick, as strobe-agent sends them.
    Host,
    /// As few frames as they need.
    Row,
}

#[derive(Args, Debug)]
struct FamiliesArguments {
    /// Processes that are started.
    #[arg(long, default_value_t = 5000)]
    processes: usize,
    /// Control groups that are made.
    #[arg(long, default_value_t = 1000)]
    groups: usize,
    /// How long it is measured.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Time between two readings of both families.
    #[arg(long, default_value = "1s")]
    interval: String,
}

#[derive(Args, Debug)]
struct ChurnArguments {
    /// How long.
    #[arg(long, default_value_t = 4200)]
    seconds: u64,
}

#[derive(Args, Debug)]
struct LiveArguments {
    /// Simulated hosts.
    #[arg(long, default_value_t = 1000)]
    agents: usize,
    /// Series a host.
    #[arg(long, default_value_t = 175)]
    series: usize,
    /// Browsers: half look at the fleet, half at a host.
    #[arg(long, default_value_t = 100)]
    dashboards: usize,
    /// How long it is measured.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
}

#[derive(Args, Debug)]
struct ProposalsArguments {
    /// Brokers.
    #[arg(long, default_value_t = 3)]
    brokers: usize,
    /// Operators at each broker, who ask anew when they are answered: 1 to 30.
    #[arg(long, default_value_t = 16)]
    operators: usize,
    /// How long they ask, all at once and then one alone.
    #[arg(long, default_value_t = 20)]
    seconds: u64,
}

#[derive(Args, Debug)]
struct BytesArguments {
    /// How long this host is watched: in 20 minutes there is a whole window.
    #[arg(long, default_value_t = 1260)]
    seconds: u64,
    /// A recording made with --keep: it is sealed again, and nothing is recorded.
    #[arg(long)]
    recorded: Option<PathBuf>,
    /// Where the recording goes to stay, on the disk of --scratch.
    #[arg(long)]
    keep: Option<PathBuf>,
    /// Leave the other stores out.
    #[arg(long)]
    alone: bool,
}

#[derive(Args, Debug)]
struct QueriesArguments {
    /// Hosts of 150 series.
    #[arg(long, default_value_t = 1000)]
    hosts: usize,
    /// How long the data is.
    #[arg(long, default_value_t = 65)]
    minutes: usize,
    /// Between two samples.
    #[arg(long, default_value_t = 15_000)]
    interval_ms: i64,
    /// Turns of each question.
    #[arg(long, default_value_t = 60)]
    turns: usize,
    /// Leave the other systems out.
    #[arg(long)]
    alone: bool,
    /// How Strobe is loaded; the others take remote-write.
    #[arg(long, value_enum, default_value_t = FeedArgument::Agents)]
    by: FeedArgument,
    /// Seconds between loading and asking.
    #[arg(long, default_value_t = 20)]
    settle: u64,
}

#[derive(Clone, Copy, ValueEnum, Debug)]
enum FeedArgument {
    Agents,
    RemoteWrite,
}

#[derive(Args, Debug)]
struct AgentsArguments {
    /// An argument more for strobe-agent (repeat it), such as `--strobe-argument=--broker=…`.
    #[arg(long, allow_hyphen_values = true)]
    strobe_argument: Vec<String>,
    /// node_exporter; left out if it is not there.
    #[arg(long, default_value = "/usr/bin/prometheus-node-exporter")]
    node_exporter: PathBuf,
    /// collectd; left out if it is not there.
    #[arg(long, default_value = "/usr/sbin/collectd")]
    collectd: PathBuf,
    /// sysstat's sadc; left out if it is not there.
    #[arg(long, default_value = "/usr/lib/sysstat/sadc")]
    sadc: PathBuf,
    /// Samples a run, one a second.
    #[arg(long, default_value_t = 30)]
    ticks: u32,
    /// Runs; medians are over these.
    #[arg(long, default_value_t = 3)]
    runs: u32,
}

fn run_command(bench: &BenchPaths, command: &PerfCommand) -> Result<(), String> {
    let measurement = match command {
        PerfCommand::Load(arguments) => load::measure(bench, &load_options(arguments)?)?,
        PerfCommand::Busy(options) => {
            busy::measure(bench, *options).map_err(|why| why.to_string())?
        }
        PerfCommand::Week(options) => {
            week::measure(bench, *options).map_err(|why| why.to_string())?
        }
        PerfCommand::Encryption(options) => encryption::measure(bench, options)?,
        PerfCommand::Live(arguments) => live::measure(bench, &live_options(arguments)?)?,
        PerfCommand::Bytes(arguments) => bytes::measure(bench, &bytes_options(arguments))?,
        PerfCommand::Cluster(arguments) => cluster::measure(bench, &cluster_options(arguments)?)?,
        PerfCommand::Proposals(arguments) => {
            cluster::proposals::measure(bench, proposal_options(arguments)?)?
        }
        PerfCommand::Agents(arguments) => measure_agents(bench, arguments)?,
        PerfCommand::Families(arguments) => measure_families(bench, arguments)?,
        PerfCommand::Churn(arguments) => measure_churn(bench, arguments)?,
        PerfCommand::Queries(arguments) => queries::measure(bench, &query_options(arguments)?)?,
        PerfCommand::ChurnQueries(options) => {
            churn_queries::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Dashboards(options) => {
            dashboards::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Access(scenario) => scenario.measure(bench)?,
        PerfCommand::Alerts { scenario, alone } => scenario.measure(bench, !alone)?,
        PerfCommand::Logs(options) => {
            logs::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Patterns(options) => {
            patterns::measure(options).map_err(|why| why.to_string())?
        }
        PerfCommand::Copies(options) => cluster::copies::measure(bench, options)?,
        PerfCommand::Scrape(options) => {
            scrape::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Dense(options) => {
            dense::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Kernel(options) => {
            dense::kernel::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Containers(options) => {
            dense::cgroups::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::History(options) => {
            history::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::RemoteWrite(options) => {
            remote_write::measure(bench, options).map_err(|why| why.to_string())?
        }
        PerfCommand::Summary => {
            return summary::write(&bench.results).map_err(|why| why.to_string());
        }
        PerfCommand::Floor { files } => {
            return floor::read_for_ever(files).map_err(|why| why.to_string());
        }
        PerfCommand::RecorderFloor { files } => {
            return floor::read_at_recorder_rate(files).map_err(|why| why.to_string());
        }
    };

    let line: Vec<String> = std::env::args().collect();
    report(bench, &measurement, &line.join(" "))
}

fn load_options(arguments: &LoadArguments) -> Result<load::LoadOptions, String> {
    if arguments.agents == 0 || arguments.series == 0 || arguments.interval_ms == 0 {
        return Err("--agents, --series and --interval-ms must be above 0".into());
    }

    Ok(load::LoadOptions {
        agents: arguments.agents,
        series: arguments.series,
        shape: match arguments.shape {
            ShapeArgument::Host => SectionLayout::Host,
            ShapeArgument::Row => SectionLayout::Row,
        },
        interval: Duration::from_millis(arguments.interval_ms),
        lasting: Duration::from_secs(arguments.seconds),
        seal: if arguments.seal_inside { SealTiming::Inside } else { SealTiming::AnyTime },
        peers: if arguments.peers == 0 { Vec::new() } else { PeerKind::ALL.to_vec() },
        peers_lasting: Duration::from_secs(arguments.peers),
    })
}

fn cluster_options(arguments: &ClusterArguments) -> Result<cluster::ClusterOptions, String> {
    let ClusterArguments { brokers, agents, series, seconds, redis, blows_every, .. } = *arguments;
    if agents == 0
        || series == 0
        || !(1..=15).contains(&brokers)
        || !(0.0..=3600.0).contains(&blows_every)
    {
        return Err("--agents and --series must be above 0, --brokers 1 to 15".into());
    }
    if 0 < arguments.kills && brokers < 3 {
        return Err("--kills wants --brokers of 3 at least: two of them have to agree".into());
    }

    let every = (0.0 < blows_every).then(|| Duration::from_secs_f64(blows_every));
    let harm = match (arguments.blows, arguments.kills, every) {
        (0, 0, None) => cluster::FaultPlan::None,
        (0, 0, Some(every)) => cluster::FaultPlan::Some { every },
        (0, count, _) => cluster::FaultPlan::Kills { count },
        (count, _, every) => {
            cluster::FaultPlan::Blows { count, every: every.unwrap_or(BLOWS_EVERY) }
        }
    };

    let (lasting, seed) = (Duration::from_secs(seconds), arguments.seed);
    Ok(cluster::ClusterOptions { brokers, agents, series, lasting, redis, harm, seed })
}

fn proposal_options(
    arguments: &ProposalsArguments,
) -> Result<cluster::proposals::ProposalOptions, String> {
    let ProposalsArguments { brokers, operators, seconds } = *arguments;
    // A broker's control socket accepts 32 connections at once.
    if !(1..=15).contains(&brokers) || !(1..=30).contains(&operators) {
        return Err("--brokers must be 1 to 15, --operators 1 to 30".into());
    }

    Ok(cluster::proposals::ProposalOptions {
        brokers,
        operators,
        lasting: Duration::from_secs(seconds),
    })
}

fn live_options(arguments: &LiveArguments) -> Result<live::LiveOptions, String> {
    if arguments.agents == 0 || arguments.series == 0 || arguments.dashboards == 0 {
        return Err("--agents, --series and --dashboards must be above 0".into());
    }
    Ok(live::LiveOptions {
        agents: arguments.agents,
        series: arguments.series,
        dashboards: arguments.dashboards,
        lasting: Duration::from_secs(arguments.seconds),
    })
}

fn query_options(arguments: &QueriesArguments) -> Result<queries::QueryOptions, String> {
    let QueriesArguments { hosts, minutes, interval_ms, turns, alone, by, settle } = *arguments;
    if hosts == 0 || minutes < 3 || !(1..=60_000).contains(&interval_ms) || turns == 0 {
        return Err("--hosts and --turns must be above 0, --minutes at least 3".into());
    }

    let by = match by {
        FeedArgument::Agents => queries::FeedMethod::Agents,
        FeedArgument::RemoteWrite => queries::FeedMethod::RemoteWrite,
    };
    let settle = Duration::from_secs(settle);
    Ok(queries::QueryOptions { hosts, minutes, interval_ms, turns, alone, by, settle })
}

fn bytes_options(arguments: &BytesArguments) -> bytes::BytesOptions {
    bytes::BytesOptions {
        lasting: Duration::from_secs(arguments.seconds),
        recorded: arguments.recorded.clone(),
        keep: arguments.keep.clone(),
        peers: if arguments.alone { Vec::new() } else { PeerKind::ALL.to_vec() },
    }
}

fn measure_agents(bench: &BenchPaths, arguments: &AgentsArguments) -> Result<Measurement, String> {
    let if_installed = |path: &Path| path.exists().then(|| path.to_owned());
    let comparison = AgentComparison {
        strobe: if_installed(&bench.programs.join("strobe-agent")),
        strobe_arguments: arguments.strobe_argument.clone(),
        broker: if_installed(&bench.programs.join("strobe-broker")),
        node_exporter: if_installed(&arguments.node_exporter),
        collectd: if_installed(&arguments.collectd),
        sadc: if_installed(&arguments.sadc),
        ticks: arguments.ticks.max(1),
        runs: arguments.runs.max(1),
        dir: bench.scratch("agents")?,
    };

    let all = [
        ("strobe-agent", &comparison.strobe),
        ("node_exporter", &comparison.node_exporter),
        ("collectd", &comparison.collectd),
        ("sadc", &comparison.sadc),
    ];
    for (name, _) in all.iter().filter(|(_, path)| path.is_none()) {
        print_error(&format!(
            "{name} is not there, and has no row (`scripts/setup perf` installs what can be)"
        ));
    }

    agents::measure(&comparison).map_err(|why| why.to_string())
}

fn measure_families(
    bench: &BenchPaths,
    arguments: &FamiliesArguments,
) -> Result<Measurement, String> {
    let options = families::LargeHostOptions {
        programs: bench.programs.clone(),
        processes: arguments.processes,
        groups: arguments.groups,
        lasting: Duration::from_secs(arguments.seconds.max(1)),
        interval: arguments.interval.clone(),
        dir: bench.scratch("families")?,
    };
    families::measure_cost(&options).map_err(|why| why.to_string())
}

fn measure_churn(bench: &BenchPaths, arguments: &ChurnArguments) -> Result<Measurement, String> {
    let options = churn::ChurnOptions {
        programs: bench.programs.clone(),
        lasting: Duration::from_secs(arguments.seconds.max(1)),
        dir: bench.scratch("churn")?,
    };
    churn::measure_growth(&options).map_err(|why| why.to_string())
}

fn report(bench: &BenchPaths, measurement: &Measurement, command: &str) -> Result<(), String> {
    print_output(&measurement.table.markdown());
    bench
        .keep(measurement, command)
        .map_err(|why| format!("writing {}: {why}", bench.results.display()))?;
    measurement.failed.clone().map_or(Ok(()), Err)
}

#[expect(clippy::print_stdout, reason = "the program's output")]
fn print_output(text: &str) {
    print!("{text}");
}

#[expect(clippy::print_stderr, reason = "the program's complaints")]
fn print_error(text: &str) {
    eprintln!("strobe-perf: {text}");
}

const BLOWS_EVERY: Duration = Duration::from_millis(1300);
