//! Measures processes and commands, and checks counts.

use crate::installed::find_program;
use crate::report::median;
use crate::run;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use std::io::{self, Error};
use std::process::{Command, Stdio};
use std::time::Duration;

/// What a repeated request costs.
#[derive(Clone, Copy)]
pub(crate) struct RequestCost {
    /// The median.
    pub(crate) wall_ms: f64,
    /// The mean, in the servers.
    pub(crate) cpu_ms: f64,
}

/// A command that has run.
pub(crate) struct CommandOutcome {
    pub(crate) stdout: Vec<u8>,
    pub(crate) cpu_ms: f64,
}

/// Returns the CPU time of processes. Unlike /proc, this clock is exact and includes threads that have ended.
pub(crate) fn cpu_ms(pids: &[u32]) -> io::Result<f64> {
    let mut total = Duration::ZERO;
    for pid in pids {
        total += Duration::from(clock_getcpuclockid(Pid::from_raw(pid.cast_signed()))?.now()?);
    }
    Ok(total.as_secs_f64() * 1e3)
}

/// Returns a size from /proc/PID/status in MB, such as `VmRSS:`.
pub(crate) fn memory_mb(pid: u32, field: &str) -> io::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let value = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
    let kib = value.and_then(|kib| kib.parse::<f64>().ok());
    kib.map(|kib| kib * 1024.0 / 1e6)
        .ok_or_else(|| Error::other(format!("process {pid} has ended")))
}

/// Sends a request once to warm the caches, and then `turns` times.
pub(crate) fn time_request(
    pids: &[u32],
    turns: u32,
    mut request: impl FnMut() -> io::Result<()>,
) -> io::Result<RequestCost> {
    request()?;
    let before_ms = cpu_ms(pids)?;
    let mut times_ms = Vec::new();
    for _ in 0..turns {
        let start = run::now();
        request()?;
        times_ms.push((run::now() - start).as_secs_f64() * 1e3);
    }
    let cpu_ms = (cpu_ms(pids)? - before_ms) / f64::from(turns);
    Ok(RequestCost { wall_ms: median(&times_ms).unwrap_or(f64::NAN), cpu_ms })
}

/// Runs a command, which may exit with any code up to `code_max`.
pub(crate) fn run_command(command: &mut Command, code_max: i32) -> io::Result<CommandOutcome> {
    let children_ms = || {
        let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
        io::Result::Ok((usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e3)
    };
    let before_ms = children_ms()?;
    let output = command.stdin(Stdio::null()).output()?;
    if output.status.code().is_none_or(|code| code > code_max) {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(Error::other(format!("{command:?} failed: {}", why.trim())));
    }
    Ok(CommandOutcome { stdout: output.stdout, cpu_ms: children_ms()? - before_ms })
}

pub(crate) fn check_count(what: &str, found: u64, expected: u64) -> io::Result<()> {
    if found == expected {
        return Ok(());
    }
    Err(Error::other(format!("{what}: found {found}, expected {expected}")))
}

pub(crate) fn require_program(name: &str) -> io::Result<Command> {
    let missing = || Error::other(format!("{name} is not installed; run `scripts/setup perf`"));
    find_program(name).map(Command::new).ok_or_else(missing)
}

pub(crate) fn version_of(name: &str, flag: &str) -> Option<String> {
    let output = Command::new(find_program(name)?).arg(flag).output().ok()?;
    Some(String::from_utf8_lossy(&output.stdout).lines().next()?.trim().to_owned())
}

pub(crate) fn pause(duration: Duration) {
    run::sleep_until(run::now() + duration);
}
