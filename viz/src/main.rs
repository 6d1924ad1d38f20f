//! `strobe-viz`: the dashboard of a broker on another machine or in another process.

#[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
#[path = "../../packaging/static_glibc.rs"]
mod static_glibc;

use nix::sys::signal::{SigSet, Signal};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use strobe_viz::backend::BrokerBackend;
use strobe_viz::config::{KEYS, VizConfig};
use strobe_viz::link_run::{BrokerLink, EnrolmentState, LinkSettings};
use strobe_viz::{AccessConfig, VizServer};
use strobe_wire::program;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let has_flag = |names: [&str; 2]| args.iter().any(|arg| names.contains(&arg.as_str()));
    if has_flag(["--help", "-h"]) {
        program::say(&help());
        return ExitCode::SUCCESS;
    }
    if has_flag(["--version", "-V"]) {
        program::say(concat!("strobe-viz ", env!("CARGO_PKG_VERSION")));
        return ExitCode::SUCCESS;
    }

    program::log_to_stderr("strobe-viz", log::LevelFilter::Info);
    match run(&args) {
        Ok(code) => code,
        Err(error) => {
            program::complain(&format!("strobe-viz: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// Serves until SIGINT or SIGTERM.
fn run(args: &[String]) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let settings = program::settings(KEYS, args)?;
    let dir = match settings.text("viz.dir") {
        "" | "auto" => default_dir(),
        dir => PathBuf::from(dir),
    };
    let config = VizConfig::from_settings(&settings, dir.clone())?;
    let token = settings.parse("viz.token", |text| {
        if text.is_empty() { Ok(None) } else { text.parse().map(Some).map_err(|e| format!("{e}")) }
    })?;
    let broker = settings.text("viz.broker").to_owned();
    let access = AccessConfig::from_settings(&settings)?;
    create_state_dir(&dir)?;

    hugepage_config::resident::allow_heap_per_thread();

    // Block the signals before any thread starts: threads inherit the mask, so only `wait` below gets them.
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGINT);
    signals.add(Signal::SIGTERM);
    signals.thread_block()?;

    let (link, remote) = BrokerLink::start(LinkSettings { broker: broker.clone(), token, dir })?;
    match link.enrolment(ENROL_WAIT) {
        EnrolmentState::Done => {}
        EnrolmentState::Pending => {
            log::warn!("not enrolled with the broker at {broker} yet; still trying");
        }
        EnrolmentState::Refused => return Ok(ExitCode::FAILURE),
    }

    // The certificate and the first administrator's link come from the broker, so give it a moment.
    for _ in 0..CONNECT_WAITS {
        if remote.is_connected() || !access.asks_sign_in() {
            break;
        }
        std::thread::park_timeout(CONNECT_WAIT);
    }

    let mut viz = VizServer::start(config, access.clone(), BrokerBackend::Remote(remote))?;
    program::say(&format!("Strobe's dashboard: {}", viz.url()));
    viz.first_steps(&access).iter().for_each(|line| program::say(line));
    signals.wait()?;

    viz.close();

    // Stopping the link answers the calls that the workers are blocked in.
    drop(link);
    viz.stop();
    Ok(ExitCode::SUCCESS)
}

fn create_state_dir(dir: &Path) -> Result<(), String> {
    // The directory will hold the private key.
    let made = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    made.map_err(|why| {
        format!(
            "cannot create the state directory {}: {why}; choose another with --dir",
            dir.display()
        )
    })
}

fn default_dir() -> PathBuf {
    let home = std::env::var_os("HOME").map(PathBuf::from);
    match home {
        Some(home) if !nix::unistd::geteuid().is_root() => home.join(".local/share/strobe/viz"),
        _ => PathBuf::from("/var/lib/strobe/viz"),
    }
}

fn help() -> String {
    "strobe-viz: serves the dashboard for a Strobe broker.\n\n\
     Usage: strobe-viz [--config FILE] [FLAGS]\n\n"
        .to_owned()
        + program::help(KEYS).trim_end()
}

/// The start waits for the broker this many times [`CONNECT_WAIT`]: ten seconds.
const CONNECT_WAITS: u32 = 500;
const CONNECT_WAIT: Duration = Duration::from_millis(20);
/// How long the first start waits for the outcome of the enrolment.
const ENROL_WAIT: Duration = Duration::from_secs(5);
