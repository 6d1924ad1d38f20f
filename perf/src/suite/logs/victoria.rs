//! VictoriaLogs on loopback.

use super::deployment::HISTORY_DAYS;
use super::loki_push::PushRequests;
use super::meters::cpu_ms;
use crate::http::url_encode;
use crate::installed::find_program;
use crate::peers::free_port;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::wait::wait_until;
use serde_json::Value;
use std::fs;
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) struct VictoriaLogs {
    pub(super) program: ChildProgram,
    pub(super) data: PathBuf,
    log: PathBuf,
}

/// How it stores a line that is JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonLines {
    /// As its fields, which is the default.
    Parsed,
    AsText,
}

impl VictoriaLogs {
    /// Returns `None` if it is not on PATH.
    pub(super) fn start(scratch: &Path, json: JsonLines) -> io::Result<Option<Self>> {
        let Some(path) = find_program("victoria-logs") else { return Ok(None) };
        let port = free_port()?;
        let data = scratch.join("victoria-logs");
        let log = scratch.join("victoria-logs.out");

        let mut command = Command::new(path);
        command.arg(format!("-storageDataPath={}", data.display()));
        command.arg(format!("-httpListenAddr=127.0.0.1:{port}"));
        command.arg(format!("-retentionPeriod={HISTORY_DAYS}d"));
        // By default it gives empty lines a text, which a search could match, and skips long lines.
        command.args(["-defaultMsgValue=", "-insert.maxLineSizeBytes=1900KiB"]);
        command.args((json == JsonLines::AsText).then_some("-loki.disableMessageParsing"));
        // On a slow machine, its regular expressions take longer than the default of 30 s.
        command.arg("-search.maxQueryDuration=2m");
        // It would close the connection of a load after 2 minutes.
        command.arg("-http.connTimeout=0");
        let mut program = ChildProgram::start(command, &log)?;
        program.port = port;

        wait_until("victoria-logs is ready", || get(port, "/health").is_ok())?;
        Ok(Some(Self { program, data, log }))
    }

    pub(super) fn push(&self, requests: &PushRequests) -> io::Result<()> {
        requests.send(self.program.port, "/insert/loki/api/v1/push?_msg_field=msg")?;
        get(self.program.port, "/internal/force_flush").map(drop)
    }

    /// Sends the requests, and merges all parts. Returns the CPU time in ms.
    pub(super) fn load(&self, requests: &PushRequests) -> io::Result<f64> {
        let before_ms = cpu_ms(&[self.program.pid()])?;
        self.push(requests)?;
        get(self.program.port, "/internal/force_merge")?;

        // Reading its log costs it no CPU time, unlike a request for its metrics.
        wait_until("victoria-logs has merged", || {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            log.lines().any(|line| line.contains("forced merge") && line.contains("finished"))
        })?;
        Ok(cpu_ms(&[self.program.pid()])? - before_ms)
    }

    /// Counts the entries that pass a filter.
    pub(super) fn count(&self, filter: &str) -> io::Result<u64> {
        let answer: Value =
            serde_json::from_slice(&self.query(&format!("{filter} | count() n"), "")?)?;
        let count = answer["n"].as_str().and_then(|count| count.parse().ok());
        count.ok_or_else(|| Error::other(format!("victoria-logs: unexpected answer {answer}")))
    }

    /// Fetches the newest 100 entries, and returns how many came.
    pub(super) fn newest(&self) -> io::Result<u64> {
        Ok(String::from_utf8_lossy(&self.query("*", "&limit=100")?).lines().count() as u64)
    }

    /// Fetches the entries of a stream, and returns how many came.
    pub(super) fn lines(&self, selector: &str) -> io::Result<u64> {
        Ok(String::from_utf8_lossy(&self.query(selector, "")?).lines().count() as u64)
    }

    fn query(&self, query: &str, parameters: &str) -> io::Result<Vec<u8>> {
        get(
            self.program.port,
            &format!("/select/logsql/query?query={}{parameters}", url_encode(query)),
        )
    }
}

pub(super) const VICTORIA_LOGS: &str = "VictoriaLogs";
