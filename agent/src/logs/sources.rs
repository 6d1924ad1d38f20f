//! Answers `strobe logs sources`, on a socket in the state directory. Nothing is gathered until somebody connects.
//!
//! The answer has a line for each source, with the [`COLUMNS`] separated by tabs, and then an empty line.

use super::config::LogsConfig;
use super::context::spawn;
use super::metrics::{LogInputKind, LogReport};
use super::queue::LogQueue;
use super::source_status::{ANSWER_TIMEOUT, SourceStatus, lock};
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};

use std::fs::{File, Permissions};
use std::io::{self, BufWriter, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The socket. Dropping it removes its file.
#[derive(Debug)]
pub(super) struct SourceListener {
    listener: UnixListener,
    path: PathBuf,
    /// Each client has a thread, and they take turns.
    reporter: Arc<Mutex<SourceReporter>>,
}

#[derive(Debug)]
struct SourceReporter {
    /// The configured inputs, with their names.
    inputs: Vec<(LogInputKind, String)>,
    report: Arc<LogReport>,
    queue: Arc<LogQueue>,
}

/// Asks the agent that runs in a state directory. Returns the cells of each source.
///
/// # Errors
/// No agent collects logs there, or it does not answer.
pub fn ask(dir: &Path) -> io::Result<Vec<Vec<String>>> {
    let stream = with_short_path(dir, UnixStream::connect)?;
    stream.set_read_timeout(Some(4 * ANSWER_TIMEOUT))?;
    let text = io::read_to_string(stream)?;
    let lines = text.strip_suffix("\n\n").ok_or(io::ErrorKind::UnexpectedEof)?.lines();
    Ok(lines.map(|line| line.split('\t').map(str::to_owned).collect()).collect())
}

impl SourceListener {
    /// The caller holds the lock of `dir`, so a socket that is there has been left by a crash.
    pub(super) fn bind(
        dir: &Path,
        config: &LogsConfig,
        report: &Arc<LogReport>,
        queue: &Arc<LogQueue>,
        registry: &Registry,
    ) -> io::Result<Self> {
        let path = dir.join(SOCKET_NAME);
        // If an old socket stays, the bind fails and says so.
        let _ = std::fs::remove_file(&path);
        let listener = with_short_path(dir, UnixListener::bind)?;
        std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        listener.set_nonblocking(true)?;
        registry.register(&mut SourceFd(&listener.as_raw_fd()), TOKEN, Interest::READABLE)?;

        let names = [
            (!config.files.is_empty()).then(|| "all files".to_owned()),
            config.journal.as_ref().map(|_| "journal".to_owned()),
            config
                .syslog
                .as_ref()
                .map(|it| Vec::from_iter(it.addresses.iter().map(ToString::to_string)).join(",")),
            config.socket.as_ref().map(|socket| socket.path.display().to_string()),
            config
                .kmsg
                .as_ref()
                .filter(|kmsg| !kmsg.is_in_journal())
                .map(|kmsg| kmsg.path().display().to_string()),
        ];
        let inputs = LogInputKind::ALL
            .into_iter()
            .zip(names)
            .filter_map(|(kind, name)| Some((kind, name?)))
            .collect();
        let reporter =
            SourceReporter { inputs, report: Arc::clone(report), queue: Arc::clone(queue) };
        Ok(Self { listener, path, reporter: Arc::new(Mutex::new(reporter)) })
    }

    /// Answers the clients that are waiting. One that gets no answer says so itself.
    pub(super) fn accept(&self) {
        while let Ok((stream, _)) = self.listener.accept() {
            if Arc::strong_count(&self.reporter) <= CLIENTS_MAX {
                let reporter = Arc::clone(&self.reporter);
                let _ = spawn("strobe-sources", move || _ = lock(&reporter).write(stream));
            }
        }
    }
}

impl Drop for SourceListener {
    fn drop(&mut self) {
        // The next start removes a socket that stays.
        let _ = std::fs::remove_file(&self.path);
    }
}

impl SourceReporter {
    fn write(&self, stream: UnixStream) -> io::Result<()> {
        stream.set_write_timeout(Some(ANSWER_TIMEOUT))?;
        let mut out = BufWriter::new(stream);
        for (kind, name) in &self.inputs {
            let counters = self.report.counters(*kind);
            let whole = |state| SourceStatus::new(name, state, &counters.board.last_error());
            let sources = match kind {
                LogInputKind::Files | LogInputKind::Journal => counters
                    .board
                    .ask(|| self.queue.wake_inputs())
                    .unwrap_or_else(|| vec![whole("not responding")]),
                LogInputKind::Syslog | LogInputKind::Socket | LogInputKind::Kmsg => {
                    let entries = counters.entries.value();
                    vec![SourceStatus {
                        position: Some(entries),
                        ..whole(if entries > 0 { "receiving" } else { "no entries" })
                    }]
                }
            };
            sources.iter().try_for_each(|source| writeln!(out, "{}", source.line(kind.name())))?;
        }

        let uplink = self.report.uplink().clone();
        let state = if uplink.is_streaming { "connected" } else { "not connected" };
        let status = SourceStatus {
            lag: Some(uplink.unacknowledged_bytes),
            ..SourceStatus::new("broker", state, &uplink.last_error)
        };
        writeln!(out, "{}\n", status.line("uplink"))?;
        out.flush()
    }
}

/// A socket's address has at most 107 bytes, so it goes through the open directory.
fn with_short_path<T>(dir: &Path, act: fn(String) -> io::Result<T>) -> io::Result<T> {
    let open = File::open(dir)?;
    act(format!("/proc/self/fd/{}/{SOCKET_NAME}", open.as_raw_fd()))
}

/// The names of the cells.
pub const COLUMNS: [&str; 6] = ["INPUT", "SOURCE", "STATE", "POSITION", "LAG", "LAST ERROR"];
pub(super) const TOKEN: Token = Token(usize::MAX - 2);
const SOCKET_NAME: &str = "log-sources.sock";
const CLIENTS_MAX: usize = 8;
