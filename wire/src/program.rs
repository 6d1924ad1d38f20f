//! What all of Strobe's programs do alike: loading settings, logging, printing and starting children.

use log::{LevelFilter, Log, Metadata, Record};
use nix::sys::signal::{SigSet, Signal};
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};
use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::settings::{SettingKey, Settings, SettingsError, SettingsFile};
use crate::{foreign, text_file, utc};

/// Loads a program's settings from the file that `--config` or `STROBE_CONFIG` names, the environment, and
/// `args` (without the program's name).
///
/// # Errors
/// The file cannot be read, or the first key that is unknown or has no value.
pub fn settings(keys: &[SettingKey], args: &[String]) -> Result<Settings, SettingsError> {
    let env = |name: &str| std::env::var(name).ok();

    // These flags are in no table of keys, so they are taken out before the others are parsed.
    let mut args = args.to_vec();
    let path = take_flag(&mut args, "config")?.or_else(|| env("STROBE_CONFIG"));
    if let Some(value) = take_flag(&mut args, "log-level")?
        .or_else(|| env("STROBE_LOG_LEVEL"))
        .filter(|it| !it.is_empty())
    {
        set_log_level(&value)?;
    }
    let text = match &path {
        None => None,
        Some(path) => Some(
            text_file::read(path.as_ref())
                .map_err(|why| SettingsError::File { path: path.clone(), why: why.to_string() })?,
        ),
    };

    let file = path.as_deref().zip(text.as_deref()).map(|(path, text)| SettingsFile { path, text });
    Settings::from_sources(keys, file, &env, &args)
}

/// Applies `--log-level`, before or after [`log_to_stderr`].
///
/// # Errors
/// It is not the name of a level.
pub fn set_log_level(name: &str) -> Result<(), SettingsError> {
    let level = name
        .parse()
        .ok()
        .or_else(|| name.eq_ignore_ascii_case("warning").then_some(LevelFilter::Warn));
    let level = level.ok_or_else(|| SettingsError::Value {
        place: "--log-level or STROBE_LOG_LEVEL".to_owned(),
        key: "log-level",
        value: name.to_owned(),
        why: "expected error, warn, info or debug".to_owned(),
    })?;
    log::set_max_level(*CHOSEN_LEVEL.get_or_init(|| level));
    Ok(())
}

/// Sends log records down to `level`, or to that of `--log-level`, to standard error. Each is prefixed with `name`.
pub fn log_to_stderr(name: &'static str, level: LevelFilter) {
    // Only lines in a file get a timestamp. A terminal is read live, and journald adds its own.
    let stderr = std::io::stderr().as_fd().try_clone_to_owned().map(File::from);
    let is_file = stderr.and_then(|file| file.metadata()).is_ok_and(|of| of.is_file());

    // Only the first call takes effect: a process has one logger.
    if log::set_logger(STDERR.get_or_init(|| StderrLogger { name, is_file })).is_ok() {
        log::set_max_level(CHOSEN_LEVEL.get().copied().unwrap_or(level));
    }
}

/// Starts an external program with SIGTERM and SIGINT unblocked.
///
/// Strobe's threads block both signals and read them from a descriptor. A child would inherit that mask,
/// and `kill` in a script would have no effect. The mask is changed only in the child: if the parent
/// unblocked them even briefly, a signal could kill it in the middle of its work.
///
/// # Errors
/// The program cannot be started.
#[expect(
    unsafe_code,
    reason = "only between fork and exec a child's mask can be another than ours"
)]
pub fn spawn(command: &mut Command) -> std::io::Result<Child> {
    let signals: SigSet = [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP].into_iter().collect();
    let unblock = move || signals.thread_unblock().map_err(std::io::Error::from);
    // SAFETY: `unblock` calls pthread_sigmask(3) alone, which is async-signal-safe, and allocates nothing.
    unsafe { command.pre_exec(unblock) };
    command.spawn()
}

/// Prints a line to standard output, escaping control characters that untrusted names may hold. Never
/// fails.
pub fn say(line: &str) {
    let mut out = std::io::stdout().lock();
    match writeln!(out, "{}", foreign::lines(line)).and_then(|()| out.flush()) {
        // A closed pipe is normal (`--help | head -1`). Anything else, like a full disk, is reported.
        Err(why) if why.kind() != ErrorKind::BrokenPipe => {
            complain(&format!("standard output: {why}"));
        }
        _ => {}
    }
}

/// Prints a line to standard error, escaped as by [`say`].
pub fn complain(line: &str) {
    let _ = writeln!(std::io::stderr(), "{}", foreign::lines(line));
}

/// Returns the `--help` text for `keys` and for the flags that every program has.
#[must_use]
pub fn help(keys: &[SettingKey]) -> String {
    let mut out =
        "Flags override environment variables, which override the configuration file.\n\n\
         \u{20} --config FILE\n      Configuration file in TOML (STROBE_CONFIG).\n\
         \u{20} --log-level LEVEL\n      error, warn, info or debug (STROBE_LOG_LEVEL); default: info\n"
            .to_owned();
    for SettingKey { name, flag, env, default, help } in keys {
        // A key that defaults to `false` is a switch, whose flag takes no value.
        let form = if *default == "false" { "" } else { " VALUE" };
        let default = if default.is_empty() { "unset" } else { default };
        out += &format!("  --{flag}{form}\n      {help}\n");
        out += &format!("      {name} in the file, {env}; default: {default}\n");
    }
    out + "  --version, --help\n"
}

/// Takes `--NAME VALUE` out of the arguments.
fn take_flag(args: &mut Vec<String>, name: &str) -> Result<Option<String>, SettingsError> {
    let is_it =
        |arg: &String| arg.strip_prefix("--").and_then(|arg| arg.split('=').next()) == Some(name);
    let Some(at) = args.iter().position(is_it) else { return Ok(None) };

    if let Some((_, value)) = args.remove(at).split_once('=') {
        return Ok(Some(value.to_owned()));
    }
    if at < args.len() {
        Ok(Some(args.remove(at)))
    } else {
        Err(SettingsError::NoValue(name.to_owned()))
    }
}

struct StderrLogger {
    name: &'static str,
    is_file: bool,
}

impl StderrLogger {
    #[expect(
        clippy::disallowed_methods,
        reason = "a record is of the moment at which it is written"
    )]
    fn time(&self) -> String {
        if !self.is_file {
            return String::new();
        }
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        format!("{}Z ", utc::moment(i64::try_from(since.as_millis()).unwrap_or(i64::MAX)))
    }
}

impl Log for StderrLogger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // The debug records of libraries have URLs and headers, and so secrets.
        metadata.level() <= log::max_level()
            && (metadata.level() <= log::Level::Info || metadata.target().starts_with("strobe"))
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            let level = record.level().as_str().to_lowercase();
            // Indent continuation lines, so that they cannot pass for records of their own.
            let message = record.args().to_string().replace('\n', "\n  ");
            complain(&format!("{}{}: {level}: {message}", self.time(), self.name));
        }
    }

    fn flush(&self) {}
}

static CHOSEN_LEVEL: OnceLock<LevelFilter> = OnceLock::new();
static STDERR: OnceLock<StderrLogger> = OnceLock::new();

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker that gets SIGTERM while it starts a program must stop cleanly, and not be killed.
    #[test]
    fn a_signal_waits_until_a_program_has_started() {
        let ends: SigSet = [Signal::SIGTERM, Signal::SIGINT].into_iter().collect();
        ends.thread_block().unwrap();
        nix::sys::signal::raise(Signal::SIGTERM).unwrap();

        let mut command = Command::new("grep");
        command.args(["^SigBlk", "/proc/self/status"]).stdout(std::process::Stdio::piped());
        let said = spawn(&mut command).unwrap().wait_with_output().unwrap().stdout;
        let blocked = String::from_utf8(said).unwrap();
        let blocked = u64::from_str_radix(blocked.rsplit('\t').next().unwrap().trim(), 16).unwrap();
        assert_eq!(blocked & (1 << 14 | 1 << 1), 0, "the program can be ended");
        assert_eq!(ends.wait(), Ok(Signal::SIGTERM), "and so can we, in our own time");
    }

    #[test]
    fn the_file_is_taken_out_of_the_arguments() {
        let take = |args: &[&str]| {
            let mut args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
            take_flag(&mut args, "config").map(|path| (path, args.join(" ")))
        };
        assert_eq!(take(&["--a", "1"]), Ok((None, "--a 1".to_owned())));
        assert_eq!(take(&["--a", "--config", "f", "1"]), Ok((Some("f".into()), "--a 1".into())));
        assert_eq!(take(&["--config=f", "--a"]), Ok((Some("f".into()), "--a".into())));
        assert_eq!(take(&["--config"]), Err(SettingsError::NoValue("config".to_owned())));
    }

    #[test]
    fn a_file_that_is_not_there_is_named() {
        let error = settings(&[], &["--config=/nowhere/s.toml".to_owned()]).unwrap_err();
        let said = error.to_string();
        assert!(said.contains("/nowhere/s.toml") && said.contains("No such file"), "{said}");
    }
}
