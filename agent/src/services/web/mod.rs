//! Counts the access logs of a web server by status and duration. No line is stored.
//!
//! A log is followed from its end, and a line with an old time is skipped, so a backlog is never the present.

mod counts;
pub(super) mod line;
mod tail;

use super::finding::FoundServer;
use super::kind::WebKind;
use super::listeners::open_files;
use super::naming::{ServiceOwner, is_name_character};
use super::readings::{AccessProblem, Readings, ServiceReadings, ServiceSummary};
use crate::collectors::common::FileRoots;
use crate::sampler::TickTime;
use counts::RequestCounts;
use line::parse_request;
use nix::unistd::{Gid, Group, User, geteuid};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tail::LogTail;

pub(super) struct WebWatch {
    pub(super) name: String,
    /// `None` until a process of its name is found.
    kind: Option<WebKind>,
    owner: Arc<ServiceOwner>,
    /// The configured glob, which replaces the search for logs.
    pattern: Option<String>,
    logs: Vec<AccessLog>,
    problem: Option<AccessProblem>,
    /// When it last had a process.
    seen_ns: Option<u64>,
}

struct AccessLog {
    /// Its path, as the server sees it.
    name: String,
    tail: LogTail,
    counts: RequestCounts,
    /// The lines that were no requests. `None` once one was.
    foreign_lines: Option<u64>,
}

/// A log's path as the server sees it, and as the agent opens it.
struct LogLocation {
    name: String,
    path: PathBuf,
}

impl WebWatch {
    pub(super) fn configured(name: &str, pattern: &str) -> Self {
        Self { pattern: Some(pattern.to_owned()), ..Self::new(name) }
    }

    pub(super) fn found(server: &FoundServer, kind: WebKind, roots: &FileRoots) -> Self {
        let mut watch = Self::new(&server.name);
        watch.follow(server, kind, roots);
        watch
    }

    /// Looks for the logs of its running process.
    pub(super) fn follow(&mut self, server: &FoundServer, kind: WebKind, roots: &FileRoots) {
        self.kind = Some(kind);
        self.owner = Arc::clone(&server.owner);
        if self.pattern.is_none() {
            self.adopt(find_logs(server, kind, roots));
        }
    }

    /// Returns whether it is configured, runs, or may only be restarting.
    pub(super) fn is_kept(&mut self, servers: &[FoundServer], now: TickTime) -> bool {
        if servers.iter().any(|server| server.name == self.name) {
            self.seen_ns = None;
        }
        let seen_ns = *self.seen_ns.get_or_insert(now.boottime_ns);
        self.pattern.is_some() || now.boottime_ns.saturating_sub(seen_ns) < FORGET_NS
    }

    pub(super) fn read(&mut self, now: TickTime, readings: &mut Readings) {
        if let Some(pattern) = &self.pattern {
            self.adopt(matching_logs(Path::new("/"), pattern.trim_start_matches('/')));
        }

        let mut out = readings.of(&self.name);
        let is_named = self.pattern.is_some();
        let mut problem =
            self.pattern.as_ref().filter(|_| self.logs.is_empty()).map(|pattern| AccessProblem {
                reason: format!("has no file that matches {pattern}"),
                command: format!("ls -ld {pattern}"),
            });
        for log in &mut self.logs {
            problem = log.read(now, is_named, &mut out).or(problem);
        }

        if let Some(AccessProblem { reason, command }) =
            problem.as_ref().filter(|_| problem != self.problem)
        {
            log::warn!("the service {} {reason}: {command}", self.name);
        }
        self.problem = problem;
        let kind = self.kind.map_or("web", WebKind::label);
        out.put_info(kind, &self.owner);
        self.problem.iter().for_each(|problem| out.put_problem(kind, problem));
    }

    pub(super) fn log_names(&self) -> impl Iterator<Item = &str> {
        self.logs.iter().filter(|log| log.tail.exists()).map(|log| log.name.as_str())
    }

    pub(super) fn summary(&self) -> ServiceSummary {
        let names = Vec::from_iter(self.log_names()).join(",");
        let state = match self.logs.is_empty() {
            true => "has no access log that could be found".to_owned(),
            false => format!("counts {names}; to keep the lines too, add that to --logs"),
        };
        ServiceSummary {
            name: self.name.clone(),
            state,
            is_well: !names.is_empty(),
            problem: self.problem.clone(),
        }
    }

    fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            kind: None,
            owner: Arc::default(),
            pattern: None,
            logs: Vec::new(),
            problem: None,
            seen_ns: None,
        }
    }

    fn adopt(&mut self, found: Vec<LogLocation>) {
        self.logs.retain(|log| found.iter().any(|it| it.name == log.name) || log.tail.exists());
        for LogLocation { name, path } in found {
            let is_full = self.logs.len() >= LOGS_MAX;
            match self.logs.iter_mut().find(|log| log.name == name) {
                Some(known) => known.tail.move_to(path),
                None if is_full => {}
                None => {
                    let tail = LogTail::new(path);
                    self.logs.push(AccessLog {
                        name,
                        tail,
                        counts: RequestCounts::new(),
                        foreign_lines: Some(0),
                    });
                }
            }
        }
    }
}

impl AccessLog {
    /// Counts its new lines, and returns why it cannot. One that may be another kind of log counts only from its first request.
    fn read(
        &mut self,
        now: TickTime,
        is_named: bool,
        out: &mut ServiceReadings<'_>,
    ) -> Option<AccessProblem> {
        let read = self.tail.read(&mut |line| {
            let request = parse_request(line);
            self.foreign_lines =
                self.foreign_lines.filter(|_| request.is_none()).map(|lines| lines + 1);
            let is_recent = |at_ns: i64| now.wall_ns.saturating_sub(at_ns) < LATE_NS_MAX;
            request.filter(|it| it.at_ns.is_none_or(is_recent)).inspect(|it| self.counts.add(it));
        });

        // Other errors pass: a log is missing for a moment during its rotation, and its counts go on.
        if read.is_err_and(|why| why.kind() == ErrorKind::PermissionDenied) {
            return Some(denial(&self.name, self.tail.path()));
        }
        let is_expected = is_named || self.name.contains("access");
        match self.foreign_lines {
            Some(FOREIGN_LINES_MAX..) if is_expected => {
                let reason = format!(
                    "writes {} in an unknown format. Use the combined format or JSON",
                    self.name
                );
                return Some(AccessProblem {
                    reason,
                    command: "see docs/metrics/services.md".to_owned(),
                });
            }
            Some(_) if !is_expected => {}
            _ => self.counts.report(&self.name, out),
        }
        None
    }
}

/// Returns the logs that the server has open. Where those may not be seen, or syslog writes them, it returns the usual ones.
fn find_logs(server: &FoundServer, kind: WebKind, roots: &FileRoots) -> Vec<LogLocation> {
    let Some(root) = server.root(roots) else { return Vec::new() };
    let open = open_files(&server.directory(&roots.procfs)).unwrap_or_default();

    let names = open.iter().filter_map(|path| path.to_str()).filter(|name| is_access_log(name));
    let locate = |name: &str| LogLocation {
        name: name.to_owned(),
        path: root.join(name.trim_start_matches('/')),
    };
    let logs: Vec<_> = names.map(locate).filter(|log| log.path.is_file()).collect();
    if !logs.is_empty() {
        return logs;
    }
    let usual = kind.usual_logs().iter().flat_map(|pattern| matching_logs(&root, pattern));
    usual.filter(|log| is_access_log(&log.name) || log.path.is_dir()).collect()
}

/// A rotated file may still be open, but its name ends otherwise.
fn is_access_log(path: &str) -> bool {
    let file = path.rsplit('/').next().unwrap_or_default();
    let is_log = file.ends_with("log") || file.ends_with(".json") && file.contains("access");
    path.starts_with('/') && is_log && !file.contains("error")
}

fn is_rotated(path: &Path) -> bool {
    let name = path.to_string_lossy();
    name.ends_with(|last: char| last.is_ascii_digit()) || name.ends_with(".gz")
}

fn matching_logs(root: &Path, pattern: &str) -> Vec<LogLocation> {
    let absolute = Path::new(&glob::Pattern::escape(&root.to_string_lossy())).join(pattern);
    let mut logs = Vec::new();
    for entry in glob::glob(&absolute.to_string_lossy()).into_iter().flatten().take(LOGS_MAX) {
        // A directory that may not be listed is kept, so that opening it tells of the lacking permission.
        let path = match entry {
            Ok(path) if !path.is_file() || is_rotated(&path) => continue,
            Ok(path) => path,
            Err(denied) => denied.path().to_owned(),
        };
        let name = Path::new("/").join(path.strip_prefix(root).unwrap_or(&path));
        logs.push(LogLocation { name: name.to_string_lossy().into_owned(), path });
    }
    logs
}

/// Debian lets the group `adm` read logs. Elsewhere, a default ACL outlasts their rotation.
fn denial(name: &str, path: &Path) -> AccessProblem {
    let user =
        User::from_uid(geteuid()).ok().flatten().map_or_else(|| "USER".to_owned(), |it| it.name);
    let group =
        path.metadata().ok().and_then(|file| Group::from_gid(Gid::from_raw(file.gid())).ok()?);
    let directory = if path.is_dir() { name } else { name.rsplit_once('/').unwrap_or_default().0 };

    let command = match group.map(|group| group.name).as_deref() {
        Some("adm") => {
            format!("sudo usermod -aG adm {user} && sudo systemctl try-restart 'strobe*'")
        }
        _ if directory.chars().all(is_name_character) => {
            format!("sudo setfacl -R -m u:{user}:rX,d:u:{user}:rX {directory}")
        }
        _ => format!("sudo setfacl -R -m u:{user}:rX,d:u:{user}:rX DIRECTORY"),
    };
    AccessProblem { reason: format!("needs permission to read {name}"), command }
}

const FOREIGN_LINES_MAX: u64 = 20;
const LOGS_MAX: usize = 32;
/// Most servers log the time at which a request began, and some buffer their lines.
const LATE_NS_MAX: i64 = 600_000_000_000;
const FORGET_NS: u64 = 120_000_000_000;
