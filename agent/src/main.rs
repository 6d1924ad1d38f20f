//! `strobe-agent`: watches one host.

#[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
#[path = "../../packaging/static_glibc.rs"]
mod static_glibc;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use strobe_agent::clock::{boottime_ns, monotonic_ns, wall_ns};
use strobe_agent::config::{AgentConfig, KEYS, help};
use strobe_agent::costs;
use strobe_agent::doctor::{FindingSeverity, examine};
use strobe_agent::exporter::Exporter;
use strobe_agent::exposition::sample;
use strobe_agent::remote_config::RemoteConfig;
use strobe_agent::run::{StopHandle, reach, run};
use strobe_agent::sampler::TickTime;
use strobe_agent::schemas::SchemaTableState;
use strobe_agent::state::kept_configuration;
use strobe_wire::settings::{Settings, SettingsError};
use strobe_wire::{foreign, program};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match run_command(&args) {
        Ok(CommandOutput { text, code }) => print(&text, code),
        Err(error) => complain(&error.to_string()),
    }
}

/// What to print, and the code to exit with.
struct CommandOutput {
    text: String,
    code: ExitCode,
}

/// Runs what the command line asks for.
fn run_command(args: &[String]) -> Result<CommandOutput, Box<dyn std::error::Error>> {
    let good = |text| Ok(CommandOutput { text, code: ExitCode::SUCCESS });

    // Help and version work even if the configuration is invalid.
    if args.iter().any(|arg| matches!(arg.as_str(), "--help" | "-h" | "help")) {
        return good(help());
    }
    if args.iter().any(|arg| matches!(arg.as_str(), "--version" | "-V")) {
        return good(format!("strobe-agent {}\n", env!("CARGO_PKG_VERSION")));
    }

    let env = |name: &str| std::env::var(name).ok();
    if let [word, rest @ ..] = args
        && word == "doctor"
    {
        return doctor(rest, &env);
    }

    #[cfg(feature = "logs")]
    if let [word, rest @ ..] = args
        && word == "sources"
    {
        use strobe_agent::logs::sources::{COLUMNS, ask};
        let dir = AgentConfig::new(&settings(rest)?, &env)?.dir;
        let rows = ask(&dir).map_err(|why| {
            format!("no agent that collects logs answers in {}: {why}; see --dir", dir.display())
        })?;
        return good(foreign::table(&COLUMNS, &rows) + "\n");
    }

    let config = AgentConfig::new(&settings(args)?, &env)?;

    // Neither of these two opens the state directory, so both work beside a running agent.
    if config.once {
        program::log_to_stderr("strobe-agent", log::LevelFilter::Warn);
        let config = config.with_installation_defaults();
        let mut sampler = config.sampler(monotonic_ns, Arc::new(SchemaTableState::new()));
        let now = TickTime { wall_ns: wall_ns(), boottime_ns: boottime_ns() };
        let mut text = sample(&mut sampler, now, ONCE_WAIT);

        // What a tick had no room for is logged and counted by the next.
        if sampler.refused().next().is_some() {
            sampler.emit_all_rows();
            text = sample(&mut sampler, now, ONCE_WAIT);
        }
        return good(text);
    }
    if config.costs {
        let config = config.with_installation_defaults();
        let mut sampler = config.sampler(monotonic_ns, Arc::new(SchemaTableState::new()));
        let now = TickTime { wall_ns: wall_ns(), boottime_ns: boottime_ns() };
        return good(costs::table(&mut sampler, &config.choice, now));
    }

    watch(&config)?;
    good(String::new())
}

#[cfg(feature = "logs")]
fn settings(args: &[String]) -> Result<Settings, SettingsError> {
    program::settings(KEYS, &strobe_agent::config::merge_log_flags(args))
}

/// A log setting is not a typo here, so the error says that the feature is missing.
#[cfg(not(feature = "logs"))]
fn settings(args: &[String]) -> Result<Settings, Box<dyn std::error::Error>> {
    const NO_LOGS: &str = "this build cannot collect logs; install the full strobe-agent";
    let is_about_logs = |key: &str| {
        ["logs", "log-socket", "journal", "kmsg", "syslog", "agent.logs"]
            .iter()
            .any(|prefix| key.starts_with(prefix))
    };
    let variables =
        ["STROBE_LOGS", "STROBE_LOGS_FILES", "STROBE_JOURNAL", "STROBE_KMSG", "STROBE_SYSLOG"];
    if let Some(name) = variables.iter().find(|name| std::env::var_os(name).is_some()) {
        return Err(format!("{name}: {NO_LOGS}").into());
    }
    program::settings(KEYS, args).map_err(|error| match error {
        SettingsError::Unknown { place, key, .. } if is_about_logs(&key) => {
            format!("{place}: `{key}`: {NO_LOGS}").into()
        }
        other => other.into(),
    })
}

/// Runs `doctor [--json] [FLAGS]`. The exit code is 0 if the agent can do its job, and 2 if not.
fn doctor(
    args: &[String],
    env: &dyn Fn(&str) -> Option<String>,
) -> Result<CommandOutput, Box<dyn std::error::Error>> {
    let (json, rest): (Vec<_>, Vec<_>) = args.iter().cloned().partition(|arg| arg == "--json");
    let own = AgentConfig::new(&settings(&rest)?, env)?;
    // Check the configuration that the agent would really run, which includes the fleet's last version.
    let kept = kept_configuration(&own.dir);
    let config = RemoteConfig::restore(own, kept).config;

    let reached = reach(&config);
    let now = TickTime { wall_ns: wall_ns(), boottime_ns: boottime_ns() };
    let report = examine(&config, now, monotonic_ns, reached.as_ref());

    let text = if json.is_empty() { report.text() } else { report.json() };
    let code = if report.worst() == FindingSeverity::Bad { 2 } else { 0 };
    Ok(CommandOutput { text, code: ExitCode::from(code) })
}

/// Serves and sends until it is stopped.
fn watch(config: &AgentConfig) -> Result<(), Box<dyn std::error::Error>> {
    if config.broker.is_none() && config.listen.is_none() {
        return Err(
            "nothing to do: use --broker HOST:PORT to send to a broker, --listen ADDRESS to serve \
             /metrics, or --once to print one sample (see --help)"
                .into(),
        );
    }

    program::log_to_stderr("strobe-agent", log::LevelFilter::Info);

    // The exporter has a sampler of its own, so scrapes do not disturb the ticks for the broker.
    let exporter = match config.listen {
        None => None,
        Some(address) => {
            let mut sampler = config.sampler(monotonic_ns, Arc::new(SchemaTableState::new()));
            sampler.emit_all_rows();
            let exporter = Exporter::bind(address, sampler)?;
            log::info!("serving http://{}/metrics", exporter.address()?);
            Some(exporter)
        }
    };

    match (exporter, &config.broker) {
        (Some(exporter), None) => {
            for (key, origin) in config.without_effect() {
                log::warn!("{key} ({origin}) has no effect without a broker");
            }
            export(config, exporter)?;
        }
        (exporter, _) => {
            let stop = StopHandle::on_signals()?;
            // Signals are blocked before any thread starts. An older thread would not inherit the mask, and
            // a signal delivered to it would end the process.
            announce(config)?;
            if let Some(exporter) = exporter {
                spawn_exporter(exporter)?;
            }
            run(config, &stop)?;
        }
    }
    Ok(())
}

/// Serves without a broker. There are no frames to deliver, so a signal may simply end the process, unless
/// inputs have started other programs.
#[cfg(feature = "inputs")]
fn export(config: &AgentConfig, exporter: Exporter) -> Result<(), Box<dyn std::error::Error>> {
    // Block signals before any thread starts, so that all threads inherit the mask.
    let stop = (!config.inputs.is_empty()).then(StopHandle::on_signals).transpose()?;
    announce(config)?;
    match stop {
        Some(stop) => exporter.run_with_inputs(&config.inputs, &stop)?,
        None => exporter.run()?,
    }
    Ok(())
}

#[cfg(not(feature = "inputs"))]
fn export(config: &AgentConfig, exporter: Exporter) -> Result<(), Box<dyn std::error::Error>> {
    announce(config)?;
    Ok(exporter.run()?)
}

/// Starts the multicast DNS announcement, if it is configured.
#[cfg(feature = "inputs")]
fn announce(config: &AgentConfig) -> std::io::Result<()> {
    let Some(interface) = config.announce else { return Ok(()) };
    let own = nix::unistd::gethostname()?.to_string_lossy().into_owned();
    let instance = config.instance.as_ref().unwrap_or(&own);
    let port = config.listen.map_or(0, |address| address.port());
    strobe_agent::announce::start(interface, instance, port)
}

#[cfg(not(feature = "inputs"))]
fn announce(config: &AgentConfig) -> std::io::Result<()> {
    match config.announce {
        None => Ok(()),
        Some(_) => Err(std::io::Error::other("--announce is not available in the small build")),
    }
}

fn spawn_exporter(exporter: Exporter) -> std::io::Result<()> {
    std::thread::Builder::new().name("strobe-exporter".to_owned()).spawn(move || {
        if let Err(error) = exporter.run() {
            log::error!("/metrics is no longer served: {error}");
        }
    })?;
    Ok(())
}

fn print(text: &str, code: ExitCode) -> ExitCode {
    use std::io::{IsTerminal, Write};
    let mut out = std::io::stdout().lock();
    // Control characters are escaped only for a terminal. Programs need the labels unchanged.
    let text = if out.is_terminal() { foreign::lines(text) } else { text.into() };
    // A reader that went away (`| head`) is not a failure.
    match out.write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => ExitCode::FAILURE,
        _ => code,
    }
}

fn complain(error: &str) -> ExitCode {
    program::complain(&format!("strobe-agent: {error}"));
    ExitCode::FAILURE
}

/// How long `--once` waits for file systems: node_exporter's mount time-out.
const ONCE_WAIT: Duration = Duration::from_secs(5);
