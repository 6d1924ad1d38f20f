//! `strobe up`: agent, broker and dashboard in one process, until Ctrl-C.

use crate::archive::BucketArgs;
use crate::error::CliError;
use crate::output;
use crate::settings::LoadedSettings;
use clap::builder::BoolishValueParser;
use nix::sys::signal::{SigSet, Signal};
use std::io::IsTerminal;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use strobe_agent::clock::monotonic_ns;
use strobe_agent::exporter::Exporter;
use strobe_agent::run::Agent;
use strobe_agent::schemas::SchemaTableState;
use strobe_agent::{announce, config as agent};
use strobe_broker::Broker;
use strobe_viz::VizServer;
use strobe_viz::backend::BrokerBackend;
use strobe_wire::program;

/// What to start, and where.
#[derive(Debug, clap::Args)]
pub(crate) struct UpArgs {
    /// Listen address for the dashboard and HTTP API [default: 127.0.0.1:7800].
    #[arg(long, value_name = "ADDR", env = "STROBE_LISTEN")]
    listen: Option<String>,
    /// UDP listen address for agents and dashboards [default: 127.0.0.1:7801] [env: STROBE_BROKER_LISTEN].
    #[arg(long, value_name = "ADDR")]
    broker_listen: Option<String>,
    /// State directory [default: /var/lib/strobe for root, else ~/.local/share/strobe]
    /// [env: STROBE_DIR].
    #[arg(long, value_name = "PATH")]
    dir: Option<PathBuf>,
    /// External URL of the dashboard, for links in notifications [default: from --listen] [env:
    /// STROBE_EXTERNAL_URL].
    #[arg(long, value_name = "URL")]
    external_url: Option<String>,
    /// Collect the systemd journal [env: STROBE_JOURNAL].
    #[arg(long)]
    journal: bool,
    /// Log files to collect, as quoted globs such as '/var/log/**/*.log' [env: STROBE_LOGS].
    #[arg(long, value_name = "GLOB", num_args = 1..)]
    logs: Vec<String>,
    /// Configuration file (TOML).
    #[arg(long, value_name = "FILE", env = "STROBE_CONFIG")]
    config: Option<PathBuf>,
    /// Set any setting, such as --set agent.interval=500ms; `strobe config explain` lists them.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Do not monitor this host.
    #[arg(long, env = "STROBE_NO_AGENT", value_parser = BoolishValueParser::new())]
    no_agent: bool,
    /// Do not serve the dashboard or the HTTP API.
    #[arg(long, env = "STROBE_NO_VIZ", value_parser = BoolishValueParser::new())]
    no_viz: bool,

    /// When to require sign-in: always, never, or auto (on non-loopback addresses) [default: auto] [env:
    /// STROBE_SIGN_IN].
    #[arg(long, value_name = "WHEN", help_heading = "Access and encryption")]
    sign_in: Option<String>,
    /// When to serve HTTPS with a certificate from the fleet's CA: always, or auto (on non-loopback addresses)
    /// [default: auto] [env: STROBE_VIZ_HTTPS].
    #[arg(long, value_name = "WHEN", help_heading = "Access and encryption")]
    https: Option<String>,
    /// Comma-separated host names that browsers use to reach the dashboard [env: STROBE_VIZ_NAMES].
    #[arg(long, value_name = "NAMES", help_heading = "Access and encryption")]
    names: Option<String>,
    /// Your own TLS certificate chain (PEM) [env: STROBE_VIZ_TLS_CERT].
    #[arg(long, value_name = "FILE", help_heading = "Access and encryption")]
    tls_cert: Option<String>,
    /// The certificate's private key (PEM) [env: STROBE_VIZ_TLS_KEY].
    #[arg(long, value_name = "FILE", help_heading = "Access and encryption")]
    tls_key: Option<String>,
    /// Key file for encryption at rest, from `strobe encryption create` [env: STROBE_ENCRYPTION_KEY_FILE].
    #[arg(long, value_name = "FILE", help_heading = "Access and encryption")]
    encryption_key_file: Option<String>,

    /// Prometheus rule files: paths, directories, or quoted glob patterns, which are expanded again on reload [env:
    /// STROBE_RULES].
    #[arg(long, value_name = "FILES", num_args = 1.., help_heading = "Alerts")]
    rules: Vec<String>,
    /// Loki rule files: paths, quoted glob patterns, or directories with a folder for each tenant [env:
    /// STROBE_LOKI_RULES].
    #[arg(long, value_name = "FILES", num_args = 1.., help_heading = "Alerts")]
    loki_rules: Vec<String>,
    /// Path to an alertmanager.yml with notification routes and receivers [env: STROBE_ALERTMANAGER_CONFIG].
    #[arg(long, value_name = "FILE", help_heading = "Alerts")]
    alertmanager_config: Option<String>,
    /// Evaluate the default rules [default: true] [env: STROBE_DEFAULT_RULES].
    #[arg(long, value_name = "BOOL", help_heading = "Alerts")]
    default_rules: Option<String>,
    /// Comma-separated default rules to disable [env: STROBE_DISABLED_RULES].
    #[arg(long, value_name = "NAMES", help_heading = "Alerts")]
    disabled_rules: Option<String>,
    /// Labels added to the alerts of all rules, such as site=berlin,env=prod [env: STROBE_EXTERNAL_LABELS].
    #[arg(long, value_name = "LABELS", help_heading = "Alerts")]
    external_labels: Option<String>,
    /// Evaluation interval of rule groups that do not set one [default: 15s] [env: STROBE_EVALUATION_INTERVAL].
    #[arg(long, value_name = "TIME", help_heading = "Alerts")]
    evaluation_interval: Option<String>,
    /// Keep the Heartbeat alert firing, for a dead man's switch [env: STROBE_HEARTBEAT].
    #[arg(long, help_heading = "Alerts")]
    heartbeat: bool,

    /// Globs of log files to skip [env: STROBE_LOGS_EXCLUDE].
    #[arg(long, value_name = "GLOB", num_args = 1.., help_heading = "Logs")]
    logs_exclude: Vec<String>,
    /// Where to begin in existing log files: start or end [default: start] [env: STROBE_LOGS_FROM].
    #[arg(long, value_name = "WHERE", help_heading = "Logs")]
    logs_from: Option<String>,
    /// Retention of logs [default: 30d] [env: STROBE_LOGS_RETENTION].
    #[arg(long, value_name = "TIME", help_heading = "Logs")]
    logs_retention: Option<String>,
    /// Files with log pipelines, for this host's logs and for pushed ones [env: STROBE_LOGS_PIPELINES].
    #[arg(long, value_name = "FILE", help_heading = "Logs")]
    logs_pipelines: Vec<String>,
    /// Collect the kernel's log from /dev/kmsg, unless the journal is collected and has it [env: STROBE_KMSG].
    #[arg(long, help_heading = "Logs")]
    kmsg: bool,
    /// Address to receive syslog on: udp://ADDR, tcp://ADDR, tls://ADDR or unix:///PATH [env: STROBE_SYSLOG].
    #[arg(long, value_name = "URL", help_heading = "Logs")]
    syslog: Vec<String>,
    /// Unix socket for the client library, such as /run/strobe/log.sock [env: STROBE_LOG_SOCKET].
    #[arg(long, value_name = "PATH", help_heading = "Logs")]
    log_socket: Option<String>,

    /// Path to a prometheus.yml with targets to scrape, rule files and Alertmanagers [env:
    /// STROBE_PROMETHEUS_CONFIG].
    #[arg(long, value_name = "FILE", help_heading = "Metrics and dashboards")]
    prometheus_config: Option<String>,
    /// Major version of Prometheus that scraping and PromQL follow: 2 or 3 [default: 2] [env:
    /// STROBE_PROMETHEUS_VERSION].
    #[arg(long, value_name = "VERSION", help_heading = "Metrics and dashboards")]
    prometheus_version: Option<String>,
    /// Major version of Prometheus whose results queries and rules have: 2 or 3 [default: --prometheus-version] [env:
    /// STROBE_PROMQL].
    #[arg(long, value_name = "VERSION", help_heading = "Metrics and dashboards")]
    promql: Option<String>,
    /// Grafana dashboard files to provision: paths, directories, or quoted glob patterns, which are expanded again on
    /// reload [env: STROBE_DASHBOARDS].
    #[arg(long, value_name = "FILES", num_args = 1.., help_heading = "Metrics and dashboards")]
    dashboards: Vec<String>,
    /// Comma-separated OpenTelemetry resource attributes that become labels [env: STROBE_OTLP_PROMOTE].
    #[arg(long, value_name = "NAMES", help_heading = "Metrics and dashboards")]
    otlp_promote: Option<String>,
    /// Address on which to accept Graphite plaintext over TCP and UDP [env: STROBE_GRAPHITE].
    #[arg(long, value_name = "ADDRESS", help_heading = "Metrics and dashboards")]
    graphite: Option<String>,
    /// Path to a file with aggregations, InfluxDB outputs and plug-ins [env: STROBE_AGGREGATOR_CONFIG].
    #[arg(long, value_name = "FILE", help_heading = "Metrics and dashboards")]
    aggregator_config: Option<String>,
    /// Sample storage: local, redis://HOST:PORT, redis+sentinel://… or redis+cluster://… [default: local] [env:
    /// STROBE_STORE].
    #[arg(long, value_name = "STORE", help_heading = "Metrics and dashboards")]
    store: Option<String>,

    /// Address at which others reach this broker; one of --seeds [env: STROBE_BROKER_NAME].
    #[arg(long, value_name = "HOST:PORT", help_heading = "Cluster")]
    broker_name: Option<String>,
    /// Comma-separated names of all brokers, which then form a cluster by themselves [env: STROBE_BROKER_SEEDS].
    #[arg(long, value_name = "NAMES", help_heading = "Cluster")]
    seeds: Option<String>,
    /// The directory from `strobe cluster secret` [env: STROBE_CLUSTER_SECRET].
    #[arg(long, value_name = "PATH", help_heading = "Cluster")]
    cluster_secret: Option<String>,

    /// Upload all data to s3://BUCKET/PREFIX or an existing directory. It needs --encryption-key-file.
    #[arg(long, value_name = "URL", help_heading = "Archive")]
    archive: Option<String>,
    #[command(flatten, next_help_heading = "Archive")]
    bucket: BucketArgs,
    /// Allow an archive without encryption. Whoever reads it has the fleet's private key.
    #[arg(long, help_heading = "Archive")]
    archive_unencrypted: bool,
    /// How often a snapshot is uploaded [default: 5m].
    #[arg(long, value_name = "TIME", help_heading = "Archive")]
    archive_interval: Option<String>,
    /// Disk space for history; older data is read from the archive [default: keep all on the disk].
    #[arg(long, value_name = "SIZE", help_heading = "Archive")]
    archive_cache: Option<String>,
    /// If the state directory is empty, restore this broker from the archive, and take the original's place [env:
    /// STROBE_RESTORE].
    #[arg(long, help_heading = "Archive")]
    restore: bool,
    /// The folder to restore, from `strobe archive list` [default: this broker's own].
    #[arg(long, value_name = "ID", help_heading = "Archive")]
    restore_id: Option<String>,
}

/// Runs all parts until SIGINT or SIGTERM.
pub(crate) fn run(args: &UpArgs) -> Result<(), CliError> {
    program::log_to_stderr("strobe", log::LevelFilter::Warn);

    // Check the settings of all parts first, so that none starts if another could not.
    let loaded = LoadedSettings::load(args.config.as_deref(), &overrides(args))?;
    loaded.check()?;
    for (key, origin) in loaded.without_effect() {
        log::warn!(
            "{key} ({origin}) has no effect in `strobe up`, which connects its components internally"
        );
    }

    // Block the signals before any thread starts: threads inherit the mask, so only our `wait` gets them.
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGINT);
    signals.add(Signal::SIGTERM);
    signals.add(Signal::SIGHUP);
    signals.thread_block().map_err(CliError::action("block signals"))?;

    // Messages that were left over go out before the dashboard is up, and need its address for their links.
    let mut config = loaded.broker()?;
    let viz = loaded.viz(config.dir.clone())?;
    let url = viz.url(&loaded.access()?, viz.listen);
    config.settings = config.settings.with_default("broker.alerts.external_url", &url);

    // The other parts need the broker, so it starts first and stops last, also when one of them fails.
    let broker = Broker::start(config).map_err(CliError::library)?;
    let outcome = serve(args, &loaded, &broker);
    broker.stop();
    outcome
}

fn serve(args: &UpArgs, loaded: &LoadedSettings, broker: &Broker) -> Result<(), CliError> {
    let viz = if args.no_viz { None } else { Some(start_viz(loaded, broker)?) };
    let agent = if args.no_agent { None } else { start_agent_if_possible(loaded, broker)? };
    if !args.no_agent {
        serve_metrics(&loaded.agent()?)?;
    }

    output::print(&match &viz {
        Some(viz) => format!("Strobe is ready: {}", viz.url()),
        None => format!("Strobe is ready: QUIC on {}", broker.quic_addr()),
    });
    if let Some(viz) = &viz {
        let access = loaded.access()?;
        viz.first_steps(&access).iter().for_each(|line| output::print(line));

        // Others may read a log, so the link goes only to a terminal.
        if viz.is_open_on_loopback(&access) && std::io::stdout().is_terminal() {
            let link = broker.local_link().map_err(CliError::action("make a link"))?;
            output::print(&format!(
                "To add hosts, checks and channels, open this link within 10 minutes: {}{link}",
                viz.url()
            ));
        }
    }

    if !args.no_agent {
        offer_access_logs(&loaded.agent()?);
    }

    // This thread blocks on the signals, so another one has to look after the agent.
    let stopping = AtomicBool::new(false);
    let outcome = std::thread::scope(|scope| {
        let supervise = || supervise_agent(agent, loaded, broker, &stopping);
        let agent = (!args.no_agent).then(|| scope.spawn(supervise));
        let waited = broker.wait_for_stop_signal().map_err(CliError::action("wait for signals"));

        stopping.store(true, Ordering::Release);
        let agent = agent.map_or(Ok(Ok(())), |agent| {
            agent.thread().unpark();
            agent.join()
        });
        let agent = agent.unwrap_or_else(|_| {
            Err(CliError::Unsuccessful("the agent's supervisor thread panicked".to_owned()))
        });
        waited.and(agent)
    });

    if let Some(viz) = viz {
        viz.stop();
    }
    outcome
}

/// Names the access logs that it counts, unless some files are collected already.
fn offer_access_logs(config: &agent::AgentConfig) {
    let logs = strobe_agent::doctor::access_logs(config);
    if !logs.is_empty()
        && ["agent.logs.paths", "agent.logs.files.*"]
            .iter()
            .all(|key| config.settings.text(key).is_empty())
    {
        let list = strobe_wire::foreign::line(&logs.join(",")).into_owned();
        output::print(&format!(
            "Requests are counted in the access logs. To search their lines too, add: --logs {list}"
        ));
    }
}

/// Keeps the agent enrolled with this broker until `stopping` is set, then stops it. The flag carries no
/// other data.
fn supervise_agent(
    mut agent: Option<Agent>,
    loaded: &LoadedSettings,
    broker: &Broker,
    stopping: &AtomicBool,
) -> Result<(), CliError> {
    let mut authority = broker.authority();
    while !stopping.load(Ordering::Acquire) {
        std::thread::park_timeout(AUTHORITY_CHECK_INTERVAL);

        // A broker that joins a cluster takes on its certificate authority. The agent's certificate is of
        // the old one, so it has to enrol again.
        let current = broker.authority();
        if current != authority {
            authority = current;
            agent.take().map_or(Ok(()), Agent::stop).map_err(CliError::library)?;
            log::warn!("the broker joined a cluster; enrolling this host with that cluster");
        }
        if agent.is_none() && has_free_space(broker) {
            agent = Some(start_agent(loaded, broker)?);
        }
    }
    agent.map_or(Ok(()), Agent::stop).map_err(CliError::library)
}

/// Returns `None` if the agent has to wait for free space. Alerting needs none, and must not end with it.
fn start_agent_if_possible(
    loaded: &LoadedSettings,
    broker: &Broker,
) -> Result<Option<Agent>, CliError> {
    match start_agent(loaded, broker) {
        Err(why) if !has_free_space(broker) => {
            log::error!("this host is not monitored until its disk has free space: {why}");
            Ok(None)
        }
        started => started.map(Some),
    }
}

fn has_free_space(broker: &Broker) -> bool {
    // If the disk cannot even say, the attempt to start shows why.
    nix::sys::statvfs::statvfs(&broker.config().dir).map_or(true, |disk| {
        let has_inodes = disk.files() == 0 || disk.files_available() >= AGENT_FILES_MIN;
        has_inodes && disk.blocks_available() >= AGENT_BLOCKS_MIN
    })
}

/// Starts this host's agent.
fn start_agent(loaded: &LoadedSettings, broker: &Broker) -> Result<Agent, CliError> {
    let mut config = loaded.agent()?;

    // An agent that is enrolled already does not use the token, which then simply expires.
    let token = broker.enrolment_token(TOKEN_LIFETIME).map_err(CliError::library)?;
    config.dir = broker.config().dir.join("agent");
    config.broker = Some(reachable(broker.quic_addr()).to_string());
    config.token = Some(token.to_string());

    let hostname = std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
    config.instance = config.instance.or_else(|| hostname.map(|name| name.trim().to_owned()));
    if let Some(instance) = &config.instance {
        broker.own_instance(instance);
    }
    Agent::start(&config).map_err(CliError::library)
}

/// Starts what `strobe-agent` runs besides the agent: `/metrics` for scrapers, and the multicast DNS
/// responder.
fn serve_metrics(config: &agent::AgentConfig) -> Result<(), CliError> {
    if let Some(address) = config.listen {
        let mut sampler = config.sampler(monotonic_ns, Arc::new(SchemaTableState::new()));
        sampler.emit_all_rows();
        let exporter = Exporter::bind(address, sampler).map_err(CliError::library)?;
        let serve = move || {
            if let Err(why) = exporter.run() {
                log::error!("/metrics is no longer served: {why}");
            }
        };
        let thread = std::thread::Builder::new().name("strobe-exporter".to_owned()).spawn(serve);
        thread.map_err(CliError::action("start the thread that serves /metrics"))?;
    }

    if let Some(interface) = config.announce {
        let hostname = nix::unistd::gethostname().map_err(CliError::library)?;
        let hostname = hostname.to_string_lossy().into_owned();
        let port = config.listen.map_or(0, |address| address.port());
        let instance = config.instance.as_ref().unwrap_or(&hostname);
        announce::start(interface, instance, port).map_err(CliError::library)?;
    }
    Ok(())
}

fn start_viz(loaded: &LoadedSettings, broker: &Broker) -> Result<VizServer, CliError> {
    let config = loaded.viz(broker.config().dir.clone())?;
    let viz = VizServer::start(config, loaded.access()?, BrokerBackend::Local(broker.clone()))
        .map_err(CliError::library)?;

    // The bound address, not the configured one, whose port may be 0.
    broker.set_dashboard_url(viz.url());
    if viz.has_fleet_certificate() {
        broker.set_dashboard_authority(&broker.config().dir.join("authority.crt"));
    }
    Ok(viz)
}

/// An address of this machine that reaches a socket bound to `bound`.
fn reachable(bound: SocketAddr) -> SocketAddr {
    let ip = match bound.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, bound.port())
}

/// Translates the flags of `strobe up` into `--key=value` arguments.
fn overrides(args: &UpArgs) -> Vec<String> {
    let mut out = args.bucket.overrides(args.archive.as_deref());
    let mut put = |key: &str, value: Option<String>| {
        out.extend(value.map(|value| format!("--{key}={value}")));
    };
    put("viz.listen", args.listen.clone());
    put("viz.sign_in", args.sign_in.clone());
    put("viz.https", args.https.clone());
    put("viz.names", args.names.clone());
    put("viz.tls_cert", args.tls_cert.clone());
    put("viz.tls_key", args.tls_key.clone());
    put("broker.dir", args.dir.as_ref().map(|dir| dir.display().to_string()));
    put("broker.listen", args.broker_listen.clone());
    put("broker.encryption_key_file", args.encryption_key_file.clone());
    put("broker.archive_unencrypted", args.archive_unencrypted.then(|| "true".to_owned()));
    put("broker.archive_interval", args.archive_interval.clone());
    put("broker.archive_cache", args.archive_cache.clone());
    put("broker.restore", args.restore.then(|| "true".to_owned()));
    put("broker.restore_id", args.restore_id.clone());
    put("broker.name", args.broker_name.clone());
    put("broker.seeds", args.seeds.clone());
    put("broker.graphite", args.graphite.clone());
    put("broker.aggregator_config", args.aggregator_config.clone());
    put("broker.prometheus_version", args.prometheus_version.clone());
    put("agent.inputs.prometheus_version", args.prometheus_version.clone());
    put("broker.promql", args.promql.clone());
    put("broker.otlp_promote", args.otlp_promote.clone());
    put("broker.cluster_secret", args.cluster_secret.clone());
    put("broker.store", args.store.clone());
    put("broker.dashboards", (!args.dashboards.is_empty()).then(|| args.dashboards.join(",")));
    put("broker.alerts.rules", (!args.rules.is_empty()).then(|| args.rules.join(",")));
    put(
        "broker.alerts.loki_rules",
        (!args.loki_rules.is_empty()).then(|| args.loki_rules.join(",")),
    );
    put("broker.prometheus_config", args.prometheus_config.clone());
    put("broker.alerts.alertmanager_config", args.alertmanager_config.clone());
    put("broker.alerts.external_url", args.external_url.clone());
    put("broker.alerts.external_labels", args.external_labels.clone());
    put("broker.alerts.default_rules", args.default_rules.clone());
    put("broker.alerts.disabled_rules", args.disabled_rules.clone());
    put("broker.alerts.evaluation_interval", args.evaluation_interval.clone());
    put("broker.alerts.heartbeat", args.heartbeat.then(|| "true".to_owned()));
    put("agent.logs.paths", (!args.logs.is_empty()).then(|| log_globs(&args.logs)));
    put("agent.logs.exclude", (!args.logs_exclude.is_empty()).then(|| args.logs_exclude.join(",")));
    put("agent.logs.from", args.logs_from.clone());
    put("broker.logs.retention", args.logs_retention.clone());
    for key in ["agent.logs.pipelines", "broker.logs.pipelines"] {
        put(key, (!args.logs_pipelines.is_empty()).then(|| args.logs_pipelines.join(",")));
    }
    put("agent.logs.journal", args.journal.then(|| "true".to_owned()));
    put("agent.logs.kmsg", args.kmsg.then(|| "true".to_owned()));
    put("agent.logs.syslog", (!args.syslog.is_empty()).then(|| args.syslog.join(",")));
    put("agent.logs.socket", args.log_socket.clone());

    out.extend(args.set.iter().map(|pair| format!("--{pair}")));
    out
}

fn log_globs(values: &[String]) -> String {
    // The parser does not say which values followed one flag, as they do when the shell has expanded a glob.
    let is_flag = |arg: &String| arg == "--logs" || arg.starts_with("--logs=");
    let args = std::env::args_os().filter_map(|arg| arg.into_string().ok());
    agent::join_log_globs(values, args.filter(is_flag).count())
}

/// Milliseconds since the epoch.
#[expect(clippy::disallowed_methods, reason = "a command is a moment; the clock is read once")]
pub(crate) fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// How often to check whether the broker has joined a cluster.
const AUTHORITY_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// What an agent needs to enrol: a token in the registry, and its few small files.
const AGENT_BLOCKS_MIN: nix::libc::fsblkcnt_t = 1024;
const AGENT_FILES_MIN: nix::libc::fsfilcnt_t = 16;
const TOKEN_LIFETIME: Duration = Duration::from_secs(60);
