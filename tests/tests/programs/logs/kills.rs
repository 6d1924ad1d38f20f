//! Agent and broker are killed at random while files grow and logrotate rotates them.
//!
//! `STROBE_ROUNDS` sets the number of kills, and `STROBE_SEED` their sequence. `scripts/soak logs` does 1,000.

use crate::logs::harness::{Server, entries_of, wall_ns};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};
use strobe_tests::{Folder, escape, pause, wait};
use strobe_wire::random::SeededRandom;

/// A log file with the application that writes it, and the way in which it is rotated.
struct RotatedLog {
    path: PathBuf,
    style: &'static LogStyle,
    writer: Mutex<LogFileWriter>,
}

struct LogStyle {
    name: &'static str,
    directives: &'static str,
    /// Whether the application goes on writing while logrotate runs. Otherwise logrotate itself would lose lines.
    writes_meanwhile: bool,
    has_timestamps: bool,
}

struct LogFileWriter {
    file: File,
    lines: Vec<String>,
    rotations: u64,
}

/// Ends the threads that write and rotate, also when an assertion fails.
struct StopOnDrop<'a>(&'a AtomicBool);

#[test]
fn every_line_is_stored_once_and_in_order_whatever_is_killed() {
    let rounds = number("STROBE_ROUNDS").unwrap_or(10);
    let seed = number("STROBE_SEED").unwrap_or(1);
    let folder = Folder::new("log-kills");
    let mut server = Server::start(&folder, &[]);
    // The log uplink follows the metric uplink, which notices a restarted broker with its next tick.
    let mut agent = server.agent(&folder, "web", &["--interval", "100ms"]);
    let logs = STYLES.each_ref().map(|style| RotatedLog::create(&agent.logs, style));

    // What is rotated before the agent's very first start is history, and is rightly not read.
    logs.iter().for_each(|log| wait_until_lines_flow(&server, log));

    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&is_done);
        scope.spawn(|| write_until(&logs, &is_done, SeededRandom::new(seed + 1)));
        scope.spawn(|| rotate_until(&logs, &is_done, SeededRandom::new(seed + 2)));

        let mut dice = SeededRandom::new(seed);
        for _ in 0..rounds {
            pause(dice.below(120));
            let victim = dice.below(5);
            if victim >= 2 {
                agent.program.kill();
            }
            if victim <= 2 {
                server.program.kill();
                server.restart();
            }
            if victim >= 2 {
                agent.program.start();
            }

            // Half of the kills hit a recovery, and the others hit steady delivery.
            if dice.below(2) == 0 {
                wait_until_lines_flow(&server, &logs[0]);
            }
        }
    });

    for log in &logs {
        log.append(SeededRandom::new(0), "the end");
        let last = format!("{} |= \"the end\"", log.selector());
        wait("the last line is stored", || !server.lines(&last).is_empty());
    }
    logs.iter().for_each(|log| log.check(&server));

    // What a running broker answers must also be on its disk.
    server.program.kill();
    server.restart();
    logs.iter().for_each(|log| log.check(&server));

    let lines: usize = logs.iter().map(|log| log.writer().lines.len()).sum();
    let rotations: u64 = logs.iter().map(|log| log.writer().rotations).sum();
    println!("{rounds} kills, {rotations} rotations: all {lines} lines are there once, in order");
}

impl RotatedLog {
    fn create(dir: &Path, style: &'static LogStyle) -> Self {
        let path = dir.join(style.name).with_extension("log");
        let config = format!("{} {{\nrotate 20\n{}\n}}\n", path.display(), style.directives);
        std::fs::write(path.with_extension("conf"), config).unwrap();
        let writer = LogFileWriter { file: open(&path), lines: Vec::new(), rotations: 0 };
        Self { path, style, writer: Mutex::new(writer) }
    }

    /// Appends one record: a plain line, the same line several times, or a line with a stack trace.
    fn append(&self, mut dice: SeededRandom, what: &str) {
        let mut writer = self.writer();
        // Whole seconds give many lines one timestamp, also across rotations.
        let time = jiff::Timestamp::from_second(wall_ns() / 1_000_000_000).unwrap();
        let time = if self.style.has_timestamps { format!("{time} ") } else { String::new() };
        let number = writer.lines.len();

        let lines = match dice.below(10) {
            0 if what == USUAL => vec![format!("{time}WARN the cache is cold"); 3],
            1 if what == USUAL => vec![
                format!("{time}ERROR line {number} failed"),
                format!("\tat com.example.Server.handle(Server.java:{number})"),
                "\tat java.base/java.lang.Thread.run(Thread.java:829)".to_owned(),
            ],
            _ => vec![format!("{time}INFO line {number} {what} id={:x}", dice.below(1 << 30))],
        };
        writer.file.write_all(format!("{}\n", lines.join("\n")).as_bytes()).unwrap();
        writer.lines.extend(lines);
    }

    fn rotate(&self) {
        let paused = (!self.style.writes_meanwhile).then(|| self.writer());
        let mut logrotate = Command::new("/usr/sbin/logrotate");
        logrotate.args(["--force", "--state"]).arg(self.path.with_extension("state"));
        let output = logrotate.arg(self.path.with_extension("conf")).output().unwrap();
        assert!(output.status.success(), "{output:?}");

        // This is what an application does on SIGHUP.
        let mut writer = paused.unwrap_or_else(|| self.writer());
        writer.file = open(&self.path);
        writer.rotations += 1;
    }

    /// Compares what is stored with what was written.
    fn check(&self, server: &Server) {
        let found = server.lines(&self.selector());
        let written = &self.writer().lines;
        let same =
            found.iter().zip(written).take_while(|(found, written)| found == written).count();
        let near =
            |lines: &[String]| lines[same.saturating_sub(3)..lines.len().min(same + 6)].join("\n");
        let sorted = |lines: &[String]| {
            let mut lines = lines.to_vec();
            lines.sort();
            lines
        };
        assert!(
            found == *written,
            "{}: {} lines were written and {} found; only the order differs: {}\n\
             written near line {same}:\n{}\nfound:\n{}",
            self.style.name,
            written.len(),
            found.len(),
            sorted(&found) == sorted(written),
            near(written),
            near(&found),
        );
    }

    fn selector(&self) -> String {
        format!("{{filename=\"{}\"}}", self.path.display())
    }

    fn writer(&self) -> MutexGuard<'_, LogFileWriter> {
        self.writer.lock().unwrap()
    }
}

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn write_until(logs: &[RotatedLog], is_done: &AtomicBool, mut dice: SeededRandom) {
    while !is_done.load(Ordering::Relaxed) {
        for log in logs {
            for _ in 0..dice.below(4) {
                log.append(SeededRandom::new(dice.below(1 << 30)), USUAL);
            }
        }
        pause(10);
    }
}

fn rotate_until(logs: &[RotatedLog], is_done: &AtomicBool, mut dice: SeededRandom) {
    for log in logs.iter().cycle().take_while(|_| !is_done.load(Ordering::Relaxed)) {
        pause(dice.below(500));
        log.rotate();
    }
}

/// Waits until a line that is written now is stored.
fn wait_until_lines_flow(server: &Server, log: &RotatedLog) {
    let now_ns = wall_ns();
    log.append(SeededRandom::new(0), &format!("probe {now_ns}"));
    let query = escape(&format!("{} |= \"probe {now_ns}\"", log.selector()));
    let start_ns = now_ns - 2_000_000_000;
    let parameters = format!("query={query}&start={start_ns}&end={}", now_ns + 60_000_000_000);
    wait("lines flow", || !entries_of(&server.loki("query_range", &parameters)).is_empty());
}

fn open(path: &Path) -> File {
    File::options().create(true).append(true).open(path).unwrap()
}

fn number(name: &str) -> Option<u64> {
    Some(std::env::var(name).ok()?.parse().expect("a number"))
}

const fn style(name: &'static str, directives: &'static str) -> LogStyle {
    LogStyle { name, directives, writes_meanwhile: false, has_timestamps: true }
}

static STYLES: [LogStyle; 5] = [
    LogStyle { writes_meanwhile: true, ..style("delayed", "create\ncompress\ndelaycompress") },
    style("compressed", "create\ncompress"),
    style("copied", "copytruncate"),
    style("copied-compressed", "copytruncate\ncompress"),
    LogStyle { writes_meanwhile: true, has_timestamps: false, ..style("untimed", "create") },
];
const USUAL: &str = "was served";
