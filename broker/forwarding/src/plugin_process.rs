//! Runs a plug-in's program, and restarts it when it exits or stops reading.
//!
//! The protocol has no acknowledgements. Lines count as sent once they are in the pipe.

use super::keys::config_path;
use super::service::ForwardingService;
use super::status::OutputStatus;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_aggregator::config::PluginConfig;
use strobe_broker_base::system::clock::{monotonic, sleep_until, wall_ms};
use strobe_broker_base::system::line_buffer::LineBuffer;
use strobe_broker_base::system::threads::{StopFlag, lock, spawn};
use strobe_broker_metrics::write_origin::WriteOrigin;
use strobe_formats::line_metrics::influx::{self, InfluxPolicy};
use strobe_formats::line_metrics::influx_writer::VALUE_FIELD;
use strobe_formats::remote_write::WrittenLabel;
use strobe_promql::LabelScope;

pub(super) struct PluginProcess {
    pub(super) config: Arc<PluginConfig>,
    service: Arc<ForwardingService>,
    status: Arc<Mutex<OutputStatus>>,
    running: Option<PluginChild>,
    restart_at: Instant,
}

/// Dropping it ends the program and all that it has started.
struct PluginChild(Child);

impl PluginProcess {
    pub(super) fn new(
        config: Arc<PluginConfig>,
        service: Arc<ForwardingService>,
        status: Arc<Mutex<OutputStatus>>,
    ) -> Self {
        Self { config, service, status, running: None, restart_at: monotonic() }
    }

    /// Notices an exit, and starts the program when that is due.
    pub(super) fn supervise(&mut self) {
        if let Some(exit) = self.running.as_mut().and_then(|it| it.0.try_wait().ok()?) {
            self.fail(format!("its program has ended ({exit})"));
        }
        if self.running.is_none() && monotonic() >= self.restart_at {
            match self.start() {
                Ok(child) => {
                    self.running = Some(child);
                    lock(&self.status).failure = None;
                }
                Err(why) => self.fail(format!("cannot run {}: {why}", self.config.command[0])),
            }
        }
    }

    /// Returns when the lines are written, or the output is stopping.
    pub(super) fn deliver(&mut self, mut lines: &[u8], stopping: &StopFlag) {
        let mut written = 0;
        let mut stuck_at = monotonic() + STUCK_AFTER;
        while written < lines.len() && !stopping.is_set() {
            self.supervise();
            let Some(stdin) = self.running.as_ref().and_then(|it| it.0.stdin.as_ref()) else {
                // Starting over could feed it the same deadly line for ever.
                lines = &lines[lines[..written]
                    .iter()
                    .rposition(|byte| *byte == b'\n')
                    .map_or(0, |at| at + 1)..];
                written = 0;
                stopping.sleep(self.restart_at.saturating_duration_since(monotonic()));
                stuck_at = monotonic() + STUCK_AFTER;
                continue;
            };
            match nix::unistd::write(stdin, &lines[written..]) {
                Ok(count) => {
                    written += count;
                    stuck_at = monotonic() + STUCK_AFTER;
                }
                Err(_) if monotonic() > stuck_at => {
                    self.fail("its program has stopped reading".to_owned());
                }
                Err(Errno::EAGAIN) => {
                    _ = poll(&mut [PollFd::new(stdin.as_fd(), PollFlags::POLLOUT)], 100_u8);
                }
                // Its exit will say more than a broken pipe.
                Err(_) => stopping.sleep(EXIT_POLL),
            }
        }
    }

    fn fail(&mut self, why: String) {
        if self.running.take().is_some() {
            lock(&self.status).note_loss(&format!("may have lost the lines in its pipe: {why}"));
        }
        lock(&self.status).note_failure(why);
        self.restart_at =
            monotonic() + Duration::from_millis(self.config.restart_delay_ms.unsigned_abs());
    }

    fn start(&self) -> io::Result<PluginChild> {
        let file =
            config_path(&self.service.parts.config.settings).ok_or(io::ErrorKind::NotFound)?;
        let mut command = Command::new(&self.config.command[0]);
        command
            .args(&self.config.command[1..])
            .current_dir(file.with_file_name(""))
            .process_group(0);

        // The broker's own environment may have secrets.
        command
            .env_clear()
            .envs(INHERITED.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        command.envs(self.config.environment.iter().map(|[name, value]| (name, value)));
        let mut child = PluginChild(
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?,
        );

        fcntl(child.0.stdin.as_ref().expect("it is piped"), FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        read_lines(child.0.stderr.take().expect("it is piped"), self.logger())?;
        let stdout = child.0.stdout.take().expect("it is piped");
        if self.config.is_processor {
            read_lines(stdout, self.storer())
        } else {
            read_lines(stdout, self.logger())
        }?;
        Ok(child)
    }

    fn storer(&self) -> impl FnMut(&[u8]) + use<> {
        let name = self.config.name.clone();
        let origin = WriteOrigin::local(format!("plugin/{name}"), LabelScope::default());
        let writes = Arc::clone(&self.service.writes);
        let stopping = self.service.parts.threads.stop_flag();
        let status = Arc::clone(&self.status);
        move |text| {
            let label = Some(WrittenLabel { name: PROCESSOR_LABEL, value: &name });
            let policy = InfluxPolicy {
                now_ns: wall_ms() * 1_000_000,
                memory: None,
                unit_ns: 1,
                label,
                plain_field: Some(VALUE_FIELD),
                expanded_bytes_max: 16 << 20,
            };
            let mistake = match influx::decode(text, policy) {
                Ok(lines) => writes.route_lines_with_retries(lines, &origin, &stopping),
                Err(why) => Some(why.to_string()),
            };
            mistake.inspect(|why| {
                lock(&status).note_loss(&format!("has printed what cannot be stored: {why}"));
            });
        }
    }

    fn logger(&self) -> impl FnMut(&[u8]) + use<> {
        let name = self.config.name.clone();
        let mut minute = 0;
        let mut count = 0_u64;
        move |text| {
            if std::mem::replace(&mut minute, wall_ms() / 60_000) != minute {
                count = 0;
            }
            for line in String::from_utf8_lossy(text).lines() {
                match count {
                    ..LOGGED_LINES_MAX => {
                        log::warn!("plug-in {name}: {:.500}", line.replace(char::is_control, " "));
                    }
                    LOGGED_LINES_MAX => {
                        log::warn!(
                            "plug-in {name}: further messages of this minute are not logged"
                        );
                    }
                    _ => {}
                }
                count += 1;
            }
        }
    }
}

impl Drop for PluginChild {
    fn drop(&mut self) {
        // The end of its input asks it to finish.
        self.0.stdin = None;
        let deadline = monotonic() + EXIT_WAIT;
        while matches!(self.0.try_wait(), Ok(None)) && monotonic() < deadline {
            sleep_until(monotonic() + EXIT_POLL);
        }
        _ = killpg(Pid::from_raw(self.0.id().cast_signed()), Signal::SIGKILL);
        drop(self.0.wait());
    }
}

/// Starts a thread that ends with the pipe.
fn read_lines(
    mut pipe: impl Read + Send + 'static,
    mut take: impl FnMut(&[u8]) + Send + 'static,
) -> io::Result<()> {
    let read = move || {
        let mut buffer = vec![0; 64 << 10];
        let mut lines = LineBuffer::default();
        let mut text = Vec::new();
        while let Ok(length @ 1..) = pipe.read(&mut buffer) {
            lines.push(&buffer[..length], &mut text);
            take(&text);
            text.clear();
        }
        lines.finish(&mut text);
        take(&text);
    };
    spawn("strobe-plugin", read).map(drop).map_err(io::Error::other)
}

/// Marks what a processor has printed, which no processor is given again.
pub(super) const PROCESSOR_LABEL: &str = "strobe_processor";
const INHERITED: [&str; 4] = ["PATH", "HOME", "LANG", "TZ"];
const STUCK_AFTER: Duration = Duration::from_secs(60);
const EXIT_WAIT: Duration = Duration::from_secs(2);
const EXIT_POLL: Duration = Duration::from_millis(20);
const LOGGED_LINES_MAX: u64 = 30;
