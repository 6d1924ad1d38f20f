//! A server, agents that follow a folder of log files, and queries through Loki's API.

use serde_json::Value;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use strobe_tests::{Folder, Process, binary, escape, http, http_get, query, reserve_address, wait};

/// A program that keeps its arguments over a restart. What it prints is shown if the test fails.
pub(crate) struct Program {
    command: Command,
    output: PathBuf,
    process: Option<Process>,
}

/// `strobe up` without an agent.
pub(crate) struct Server {
    pub(crate) program: Program,
    /// The address of its HTTP API.
    pub(crate) http: String,
    /// The address for agents.
    pub(crate) quic: String,
    pub(crate) dir: PathBuf,
}

/// An agent that follows `*.log` in a folder of its own.
pub(crate) struct LogAgent {
    pub(crate) program: Program,
    pub(crate) logs: PathBuf,
}

/// One entry of a query's result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FoundEntry {
    pub(crate) time_ns: i64,
    pub(crate) text: String,
}

impl Program {
    /// Returns a program that has not been started. `output` is a file for what it prints.
    pub(crate) fn new(name: &str, args: &[&str], output: PathBuf) -> Self {
        let mut command = Command::new(program_path(name));
        command.args(args).env_remove("STROBE_DIR");
        Self { command, output, process: None }
    }

    pub(crate) fn command(&mut self) -> &mut Command {
        &mut self.command
    }

    pub(crate) fn start(&mut self) {
        self.process = Some(Process::start_logged(&mut self.command, &self.output));
    }

    pub(crate) fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("it was started")
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(&mut self) {
        assert!(self.process().is_running(), "it ended by itself");
        self.process.take().unwrap().kill();
    }

    /// Sends SIGTERM, and waits for a clean exit.
    pub(crate) fn stop(&mut self) {
        assert!(self.process.take().expect("it was started").terminate(), "it exits cleanly");
    }

    /// Returns all that it has printed, in all its lives.
    pub(crate) fn output(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.output).unwrap_or_default()).into_owned()
    }
}

impl Drop for Program {
    #[expect(clippy::print_stdout, reason = "it becomes part of the failed test's output")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            let output = self.output();
            let lines: Vec<&str> = output.lines().collect();
            let last = lines[lines.len().saturating_sub(25)..].join("\n");
            println!("--- {}\n{last}", self.output.display());
        }
    }
}

impl Server {
    /// Starts a server whose state is in `server/` of `folder`, and waits until it is ready.
    pub(crate) fn start(folder: &Folder, more: &[&str]) -> Self {
        let mut server = Self::new(folder, more);
        server.restart();
        server
    }

    /// Like [`Self::start`], but leaves it to [`Self::restart`] to start it.
    pub(crate) fn new(folder: &Folder, more: &[&str]) -> Self {
        let http = reserve_address();
        let quic = reserve_address();
        let dir = folder.path().join("server");
        let own = ["up", "--no-agent", "--listen", &http, "--broker-listen", &quic];
        let args = [&own[..], &["--dir", dir.to_str().unwrap()], more].concat();
        let program = Program::new("strobe", &args, folder.path().join("server.out"));
        Self { program, http, quic, dir }
    }

    /// Starts it on the state that it has, and waits until it is ready.
    pub(crate) fn restart(&mut self) {
        self.program.start();
        wait("the server is ready", || {
            assert!(self.program.process().is_running(), "the server ended");
            matches!(http_get(&self.http, "/-/ready"), Ok((200, _)))
        });
    }

    /// Starts an agent for it. `name` is its `instance`, and its folder in `folder`.
    pub(crate) fn agent(&self, folder: &Folder, name: &str, more: &[&str]) -> LogAgent {
        LogAgent::start(&folder.path().join(name), &self.quic, &self.dir, more)
    }

    /// Sends a GET request to `/loki/api/v1/ROUTE`, and returns the JSON of a successful answer.
    pub(crate) fn loki(&self, route: &str, parameters: &str) -> Value {
        // With this header, entries of different levels stay in one stream, and so in their order.
        let flags = "X-Loki-Response-Encoding-Flags: categorize-labels";
        let head = format!("GET /loki/api/v1/{route}?{parameters} HTTP/1.0\r\nHost: {}", self.http);
        let (status, body) = http(&self.http, &format!("{head}\r\n{flags}\r\n\r\n")).unwrap();
        assert_eq!(status, 200, "{route}?{parameters}: {body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Returns all lines of the last hours that a log query finds, oldest first. Records are split into their lines.
    pub(crate) fn lines(&self, query: &str) -> Vec<String> {
        let mut all = Vec::new();
        let mut start_ns = wall_ns() - 6 * HOUR_NS;
        loop {
            let mut page = entries_of(&self.loki("query_range", &range_query(query, start_ns)));
            if page.len() < PAGE_ENTRIES {
                all.extend(page);
                return lines_of(&all);
            }

            // The page may end among entries with one timestamp, so the next one begins with all of those.
            start_ns = page.last().unwrap().time_ns;
            page.retain(|entry| entry.time_ns < start_ns);
            assert!(!page.is_empty(), "a whole page has one timestamp");
            all.extend(page);
        }
    }

    /// Returns the value of a PromQL expression that has one result.
    pub(crate) fn metric(&self, expression: &str) -> Option<u64> {
        query(&self.http, expression).first()?["value"][1].as_str()?.parse().ok()
    }
}

impl LogAgent {
    /// Starts an agent in `root`, with a token from the broker whose state is in `broker_dir`.
    pub(crate) fn start(root: &Path, broker: &str, broker_dir: &Path, more: &[&str]) -> Self {
        let mut agent = Self::without_logs(root, broker, broker_dir);
        agent.program.command().arg("--logs").arg(agent.logs.join("*.log")).args(more);
        agent.program.start();
        agent
    }

    /// Returns an agent that has not been started, and for which no log input is configured.
    pub(crate) fn without_logs(root: &Path, broker: &str, broker_dir: &Path) -> Self {
        let logs = root.join("logs");
        std::fs::create_dir_all(&logs).unwrap();
        strobe_tests::fake_procfs(&root.join("proc"));
        std::fs::create_dir_all(root.join("sys")).unwrap();

        let mut create = Command::new(program_path("strobe"));
        let token = create.args(["token", "create", "--dir"]).arg(broker_dir).output().unwrap();
        assert!(token.status.success(), "{token:?}");
        let token = String::from_utf8(token.stdout).unwrap();

        let name = root.file_name().unwrap().to_str().unwrap();
        let args = ["--broker", broker, "--token", token.trim(), "--instance", name];
        let mut program = Program::new("strobe-agent", &args, root.join("agent.out"));
        let paths =
            [("--dir", "state"), ("--procfs", "proc"), ("--sysfs", "sys"), ("--rootfs", "")];
        for (flag, path) in paths {
            program.command().arg(flag).arg(root.join(path));
        }
        Self { program, logs }
    }

    /// Appends lines to a file in its folder, with one write.
    pub(crate) fn append(&self, file: &str, lines: &[String]) {
        let mut file =
            File::options().create(true).append(true).open(self.logs.join(file)).unwrap();
        file.write_all(format!("{}\n", lines.join("\n")).as_bytes()).unwrap();
    }
}

/// Returns the parameters for one page of a log query, oldest first.
pub(crate) fn range_query(query: &str, start_ns: i64) -> String {
    let end_ns = wall_ns() + HOUR_NS;
    let range = format!("start={start_ns}&end={end_ns}");
    format!("query={}&{range}&direction=forward&limit={PAGE_ENTRIES}", escape(query))
}

/// Returns the entries of a log query's answer, oldest first.
pub(crate) fn entries_of(answer: &Value) -> Vec<FoundEntry> {
    let streams = answer["data"]["result"].as_array().unwrap_or_else(|| panic!("{answer}"));
    let values = streams.iter().flat_map(|stream| stream["values"].as_array().unwrap());
    let entry = |value: &Value| FoundEntry {
        time_ns: value[0].as_str().unwrap().parse().unwrap(),
        text: value[1].as_str().unwrap().to_owned(),
    };
    let mut entries: Vec<_> = values.map(entry).collect();
    entries.sort_by_key(|entry| entry.time_ns);
    entries
}

/// Splits entries into their lines.
pub(crate) fn lines_of(entries: &[FoundEntry]) -> Vec<String> {
    entries.iter().flat_map(|entry| entry.text.split('\n')).map(str::to_owned).collect()
}

/// Returns lines that differ in their numbers.
pub(crate) fn numbered(numbers: std::ops::Range<u64>) -> Vec<String> {
    numbers.map(|number| format!("request {number} was served")).collect()
}

pub(crate) fn wall_ns() -> i64 {
    strobe_agent::clock::wall_ns()
}

/// Returns where one of Strobe's programs is.
pub(crate) fn program_path(name: &str) -> PathBuf {
    std::env::var_os("STROBE_PROGRAMS")
        .map_or_else(|| binary(name), |dir| Path::new(&dir).join(name))
}

pub(crate) const HOUR_NS: i64 = 3_600_000_000_000;
const PAGE_ENTRIES: usize = 5_000;
