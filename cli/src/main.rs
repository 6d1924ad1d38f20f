//! `strobe`: everything in one process, and the operator's commands.

mod access;
mod alerts;
mod archive;
mod ask;
mod backup;
mod checks;
mod client;
mod cluster;
mod config_edit;
mod dashboards;
mod encryption;
mod error;
mod export;
mod fleet;
mod help;
mod host_table;
mod hosts;
mod http;
mod import;
mod logs;
mod output;
mod plan;
mod progress;
mod query;
mod query_answer;
mod request_error;
mod rules;
mod score;
mod series;
mod settings;
mod sim;
mod space;
mod status;
mod targets;
mod text_stream;
mod tokens;
mod top;
mod typed_values;
mod up;
mod waiting;

#[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
#[path = "../../packaging/static_glibc.rs"]
mod static_glibc;

use crate::error::CliError;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use hugepage_config::heap::CountingAllocator;
use std::path::PathBuf;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

fn main() -> ExitCode {
    let cli = Cli::from_arg_matches(&help::with_groups(Cli::command()).get_matches())
        .unwrap_or_else(|why| why.exit());
    match cli.start_logging().and_then(|()| run(cli.command)) {
        Ok(code) => code,
        Err(why) => {
            output::complain(&why);
            ExitCode::FAILURE
        }
    }
}

/// Strobe monitors fleets of Linux servers: metrics every second, logs, alerts and dashboards.
#[derive(Debug, Parser)]
#[command(name = "strobe", version, propagate_version = true)]
struct Cli {
    /// What to log: error, warn, info or debug [default: warn].
    #[arg(
        long,
        global = true,
        value_name = "LEVEL",
        env = "STROBE_LOG_LEVEL",
        display_order = 900
    )]
    log_level: Option<String>,
    #[command(subcommand)]
    command: Command,
}

impl Cli {
    fn start_logging(&self) -> Result<(), CliError> {
        let Some(level) = self.log_level.as_deref().filter(|it| !it.is_empty()) else {
            return Ok(());
        };
        strobe_wire::program::log_to_stderr("strobe", log::LevelFilter::Warn);
        strobe_wire::program::set_log_level(level).map_err(CliError::library)
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the agent, broker and dashboard in one process.
    Up(Box<up::UpArgs>),
    /// Show whether Strobe runs, what is arriving, and what is wrong; exit code 1 if it needs attention.
    Status {
        #[command(flatten)]
        to: ask::BrokerTarget,
    },
    /// List scrape targets, and show what relabeling did to them.
    Targets(targets::TargetsArgs),
    /// Create and revoke enrolment tokens for agents and dashboards on other machines.
    #[command(subcommand)]
    Token(tokens::TokenCommand),
    /// List and manage the machines known to a running broker.
    Hosts(hosts::HostsArgs),
    /// List and manage checks of sites and machines.
    Checks(checks::ChecksArgs),
    /// List firing alerts, and manage notification routes and channels.
    Alerts(alerts::AlertsArgs),
    /// Check, test and apply rule files.
    #[command(subcommand)]
    Rules(rules::RulesCommand),
    /// Acknowledge an alert, which stops repeat notifications and escalation.
    Ack(alerts::ack::AckArgs),
    /// List, add and expire silences.
    Silence(alerts::silence::SilenceArgs),
    /// List, import, export and check dashboards.
    #[command(subcommand)]
    Dashboards(dashboards::DashboardsCommand),
    /// Create and manage a cluster.
    Cluster(cluster::ClusterArgs),
    /// Back up a running broker, or verify a backup.
    Backup(backup::BackupArgs),
    /// Restore a backup or an archive into a state directory.
    Restore(backup::RestoreArgs),
    /// Inspect and manage the archive in a bucket.
    #[command(subcommand)]
    Archive(archive::ArchiveCommand),
    /// Import history from Prometheus.
    #[command(subcommand)]
    Import(import::ImportCommand),
    /// Delete samples by selector and time.
    #[command(subcommand)]
    Series(series::SeriesCommand),
    /// Create and rotate the keys for encryption at rest.
    #[command(subcommand)]
    Encryption(encryption::EncryptionCommand),
    /// Fetch a host's flight recorder data: the last minute at 100 Hz, plus the next 10 seconds.
    Burst {
        #[command(flatten)]
        to: ask::LocalBroker,
        /// The host's instance, or its ID as shown by `strobe hosts`.
        host: String,
    },
    /// Run a diagnostic command on a host, if its configuration allows it.
    Host(fleet::HostArgs),
    /// Search or verify the audit log.
    Audit(access::audit::AuditArgs),
    /// Add, change and remove users.
    #[command(subcommand)]
    User(access::user::UserCommand),
    /// Create and revoke API keys for programs such as Grafana and Prometheus.
    #[command(subcommand)]
    Key(access::key::KeyCommand),
    /// List and end user sessions.
    #[command(subcommand)]
    Session(access::session::SessionCommand),
    /// Watch the fleet, a host, alerts and logs in the terminal.
    Top(top::TopArgs),
    /// Run a PromQL query.
    Query(query::QueryArgs),
    /// Search and follow logs.
    Logs(logs::LogsArgs),
    /// Compute anomaly scores for the values in a CSV file, as agents do for their samples.
    Score(score::ScoreArgs),
    /// Estimate the brokers, memory, disk and network bandwidth that a fleet needs.
    Plan(plan::PlanArgs),
    /// Simulate a cluster on virtual clocks, with seeded fault injection.
    Sim(sim::SimArgs),
    /// Manage the versioned fleet configuration, check a configuration file, or explain a setting.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Maintain the sample store.
    #[command(subcommand)]
    Store(StoreCommand),
    /// Print a shell completion script.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Print the version.
    Version,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    #[command(flatten)]
    Fleet(fleet::FleetConfigCommand),
    /// Validate a configuration file and the environment, and report the first error.
    Check {
        /// A prometheus.yml, or a configuration file whose name ends in .toml.
        file: Option<PathBuf>,
        /// The configuration file.
        #[arg(long, value_name = "FILE", env = "STROBE_CONFIG")]
        config: Option<PathBuf>,
    },
    /// Show a setting's description, default, flag, environment variable and current source.
    Explain {
        /// Setting name, such as broker.retention. By default all settings are shown.
        key: Option<String>,
        /// The configuration file.
        #[arg(long, value_name = "FILE", env = "STROBE_CONFIG")]
        config: Option<PathBuf>,
    },
}

#[derive(Debug, Subcommand)]
enum StoreCommand {
    /// Verify all checksums of the store in a state directory; exit code 1 on a mismatch.
    Check {
        /// The state directory.
        dir: PathBuf,
        #[command(flatten)]
        keys: encryption::KeyFileArgs,
    },
    /// Show which metrics and which services' logs take the most disk space.
    Space(space::SpaceArgs),
    /// Confirm a running broker's clock and retention after a clock jump, a restore or a shortened retention, so that old data expires.
    ResumeExpiry {
        #[command(flatten)]
        to: ask::LocalBroker,
    },
    /// Give up a running broker's missing segments, and the time that a restore has lost, so that queries no longer warn of them.
    ForgetLosses {
        #[command(flatten)]
        to: ask::LocalBroker,
    },
}

fn run_store(command: &StoreCommand) -> Result<ExitCode, CliError> {
    output::print(&match command {
        StoreCommand::Check { dir, keys } => return store_check(dir, keys),
        StoreCommand::Space(args) => space::run(args)?,
        StoreCommand::ResumeExpiry { to } => ask::resume_expiry(to)?,
        StoreCommand::ForgetLosses { to } => {
            to.call("POST", "/api/strobe/v1/store/forget-losses", "")?
        }
    });
    Ok(ExitCode::SUCCESS)
}

fn run(command: Command) -> Result<ExitCode, CliError> {
    match command {
        Command::Up(args) => up::run(&args)?,
        Command::Token(command) => {
            output::print(&tokens::run(&command)?);
        }
        Command::Targets(args) => targets::run(&args)?,
        Command::Status { to } => return status::run(&to),
        Command::Hosts(args) => output::print(&hosts::run(&args)?),
        Command::Checks(args) => output::print(&checks::run(&args)?),
        Command::Alerts(args) => return alerts::run(&args),
        Command::Rules(command) => return rules::run(&command),
        Command::Ack(args) => output::print(&alerts::ack::run(&args)?),
        Command::Silence(args) => output::print(&alerts::silence::run(&args)?),
        Command::Dashboards(command) => return dashboards::run(&command),
        Command::Cluster(args) => return cluster::run(&args),
        Command::Burst { to, host } => output::print(&ask::ask_host(&to, "burst", &host)?),
        Command::Host(args) => output::print(&fleet::host(&args)?),
        Command::Audit(args) => return access::audit::run(&args),
        Command::User(command) => output::print(&access::user::run(&command)?),
        Command::Key(command) => output::print(&access::key::run(&command)?),
        Command::Session(command) => output::print(&access::session::run(&command)?),
        Command::Config(ConfigCommand::Fleet(command)) => return fleet::config(&command),
        Command::Top(args) => top::run(args)?,
        Command::Query(args) => query::run(&args)?,
        Command::Logs(args) => logs::run(&args)?,
        Command::Score(args) => score::run(&args)?,
        Command::Plan(args) => output::print(&plan::run(&args)),
        Command::Sim(args) => return sim::run(&args),
        Command::Config(ConfigCommand::Check { file, config }) => {
            settings::check_files(file, config)?;
        }
        Command::Config(ConfigCommand::Explain { key, config }) => {
            output::print(&settings::explain(key.as_deref(), config.as_deref())?);
        }
        Command::Backup(args) => output::print(&backup::run(&args)?),
        Command::Restore(args) => output::print(&backup::restore(&args)?),
        Command::Archive(command) => return archive::run(&command),
        Command::Import(command) => import::run(&command)?,
        Command::Series(command) => output::print(&series::run(&command)?),
        Command::Encryption(command) => return encryption::run(&command),
        Command::Store(command) => return run_store(&command),
        Command::Completions { shell } => {
            // clap_complete panics if a write fails, as it would on a closed pipe. So it writes to memory.
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "strobe", &mut script);
            output::print(String::from_utf8_lossy(&script).trim_end());
        }
        Command::Version => output::print(concat!(
            "strobe ",
            env!("CARGO_PKG_VERSION"),
            "\ncommit ",
            env!("BUILT_COMMIT")
        )),
    }
    Ok(ExitCode::SUCCESS)
}

fn store_check(
    dir: &std::path::Path,
    keys: &encryption::KeyFileArgs,
) -> Result<ExitCode, CliError> {
    let store = dir.join("store");
    if !store.is_dir() {
        return Err(CliError::usage(format!(
            "{} contains no store; specify a state directory",
            dir.display()
        )));
    }

    keys.unlock(dir)?;
    let report = strobe_store::check(&store).map_err(CliError::library)?;
    output::print(&format!(
        "{} segments, {} blocks, {} log records read; {} damaged regions",
        report.segments,
        report.blocks,
        report.wal_records,
        report.damage.len()
    ));

    let logs = strobe_log_store::check(&dir.join("logs")).map_err(CliError::library)?;
    if logs.segments > 0 || logs.wal_records > 0 || !logs.damage.is_empty() {
        output::print(&format!(
            "logs: {} segments, {} blocks, {} entries read; {} damaged regions",
            logs.segments,
            logs.blocks,
            logs.entries,
            logs.damage.len()
        ));
    }

    let evicted = strobe_bucket::count_evicted(dir);
    if evicted > 0 {
        output::print(&format!(
            "{evicted} segments are only in the archive; their data was not checked"
        ));
    }

    let repeats = strobe_store::find_repeated_rollups(&store).map_err(CliError::library)?;
    for finding in report.damage.iter().chain(&logs.damage).chain(&repeats) {
        output::complain(finding);
    }
    if !repeats.is_empty() {
        output::complain(
            "sums and counts in that range may be too high; write the same samples again to repair them",
        );
    }

    let is_intact = report.damage.is_empty() && logs.damage.is_empty() && repeats.is_empty();
    Ok(if is_intact { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
