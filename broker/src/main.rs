//! `strobe-broker`: a broker by itself.

#[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
#[path = "../../packaging/static_glibc.rs"]
mod static_glibc;

use hugepage_config::heap::CountingAllocator;
use nix::sys::signal::{SigSet, Signal};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use strobe_broker::config::KEYS;
use strobe_broker::{Broker, BrokerConfig};
use strobe_wire::program;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match run(&args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            say_error(&why);
            ExitCode::FAILURE
        }
    }
}

fn run(args: &[String]) -> Result<(), String> {
    if args.iter().any(|arg| arg == "--help" || arg == "-h") {
        program::say(&help());
        return Ok(());
    }
    if args.iter().any(|arg| arg == "--version" || arg == "-V") {
        program::say(concat!("strobe-broker ", env!("CARGO_PKG_VERSION")));
        return Ok(());
    }

    program::log_to_stderr("strobe-broker", log::LevelFilter::Info);
    let config = load_config(args)?;

    // Signals are blocked before any thread starts, so every thread inherits that and only this one gets them.
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGINT);
    signals.add(Signal::SIGTERM);
    signals.add(Signal::SIGHUP);
    signals.thread_block().map_err(|why| format!("cannot block signals: {why}"))?;

    let broker = Broker::start(config).map_err(|why| why.to_string())?;
    let dir = broker.config().dir.display();
    program::say(&format!("strobe-broker: QUIC on {}, state in {dir}", broker.quic_addr()));

    // The broker is stopped even if the wait fails, so that what it took in reaches the disk.
    let waited = broker.wait_for_stop_signal();
    broker.stop();
    waited.map_err(|why| format!("cannot wait for signals: {why}"))
}

fn load_config(args: &[String]) -> Result<BrokerConfig, String> {
    let settings = program::settings(KEYS, args).map_err(|why| why.to_string())?;
    let home = std::env::var_os("HOME").map(PathBuf::from);
    let root = nix::unistd::geteuid().is_root();
    strobe_broker::config::parse(&settings, home.as_deref().map(Path::new), root)
        .map_err(|why| why.to_string())
}

fn help() -> String {
    "strobe-broker: stores metrics from agents and serves queries.\n\n\
     Usage: strobe-broker [--config FILE] [FLAGS]\n\n"
        .to_owned()
        + program::help(KEYS).trim_end()
}

fn say_error(line: &str) {
    program::complain(&format!("strobe-broker: {line}"));
}
