//! Lines that are written during the measurement: the agent's CPU time, and the delay until they are shown.

use super::corpus::LogCorpus;
use super::deployment::LogDeployment;
use super::meters::{check_count, cpu_ms};
use super::rsyslog::RsyslogForwarder;
use super::table::ComparisonTable;
use crate::run;
use crate::suite::BenchPaths;
use crate::wait::wait_until;
use jiff::Timestamp;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Error, Write};
use std::path::Path;
use std::process::{ChildStdout, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

/// Appends lines of the corpus to files, each after the current time.
struct LiveWriter<'a> {
    files: Vec<File>,
    texts: Vec<&'a str>,
    written: u64,
}

pub(super) fn measure_agent(
    bench: &BenchPaths,
    corpus: &LogCorpus,
    duration: Duration,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let strobe = LogDeployment::start(bench, "logs-agent")?;
    let bare = strobe.start_agent_without_logs()?;
    let forwarded = strobe.dir.join("forwarded.log");
    let mut writer = LiveWriter::new(corpus, &[&strobe.watched.join("live.log"), &forwarded])?;
    let rsyslog = RsyslogForwarder::start(&strobe.dir, &forwarded)?;
    let wait_for_both = |written| {
        strobe.wait_for_entries(written)?;
        wait_until("rsyslog has forwarded all lines", || rsyslog.received() >= written)
    };

    // Opening the file and connecting are not measured.
    writer.write_for(Duration::from_secs(1), BUSY_INTERVAL)?;
    wait_for_both(writer.written)?;
    let pids = [strobe.agent.pid(), bare.pid(), rsyslog.program.pid()];
    let read_all = || pids.iter().map(|&pid| cpu_ms(&[pid])).collect::<io::Result<Vec<_>>>();
    let before = read_all()?;
    writer.write_for(duration, BUSY_INTERVAL)?;
    let after = read_all()?;

    wait_for_both(writer.written)?;
    check_count("lines in Strobe", strobe.count(None)?, writer.written)?;
    check_count("lines from rsyslog", rsyslog.received(), writer.written)?;

    let [whole, metrics, other] =
        [0, 1, 2].map(|i| (after[i] - before[i]) * 60.0 / duration.as_secs_f64());
    let row = table.add("agent_cpu_ms", "agent CPU added by 100 lines a second, ms a minute");
    row.strobe(whole - metrics).beside("rsyslog", Some(other)).target("ratio ≤ 0.3 (0.07)");
    let row = table.add("agent_whole_cpu_ms", "the same, with the host's metrics");
    row.strobe(whole).beside("rsyslog", Some(other));
    Ok(())
}

pub(super) fn measure_latency(
    bench: &BenchPaths,
    corpus: &LogCorpus,
    duration: Duration,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let strobe = LogDeployment::start(bench, "logs-latency")?;
    let mut writer = LiveWriter::new(corpus, &[&strobe.watched.join("live.log")])?;
    let mut follower =
        strobe.follow_command()?.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
    let stdout = follower.stdout.take().expect("it is piped");
    let (sender, delays) = mpsc::channel();
    let reader = std::thread::spawn(move || read_delays(stdout, &sender));

    let outcome = measure_delays(&mut writer, &delays, duration, table);
    // It may have ended already.
    drop(follower.kill());
    follower.wait()?;
    drop(reader.join());
    outcome
}

fn measure_delays(
    writer: &mut LiveWriter<'_>,
    delays: &Receiver<f64>,
    duration: Duration,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let mut sorted_delays = |duration, interval| {
        let count = writer.write_for(duration, interval)?;
        let shown = (0..count).map(|_| delays.recv_timeout(SHOWN_TIMEOUT));
        let shown = shown.collect::<Result<Vec<f64>, _>>();
        let mut shown =
            shown.map_err(|_| Error::other("`strobe logs -f` did not show every line"))?;
        shown.sort_by(f64::total_cmp);
        io::Result::Ok(shown)
    };
    sorted_delays(Duration::from_secs(1), BUSY_INTERVAL)?;

    let phases =
        [("busy", "100 lines a second", BUSY_INTERVAL), ("quiet", "single lines", QUIET_INTERVAL)];
    for (key, what, interval) in phases {
        let shown = sorted_delays(duration / 2, interval)?;
        for (percent, target) in [(50, ""), (99, "≤ 1000 (300)")] {
            let what = format!("written → shown by `-f`, {what}, p{percent}, ms");
            let row = table.add(&format!("latency_{key}_p{percent}_ms"), &what);
            row.strobe(shown[(shown.len() * percent).div_ceil(100) - 1]).target(target);
        }
    }
    Ok(())
}

/// Sends for each line how many ms ago it was written.
fn read_delays(stdout: ChildStdout, delays: &Sender<f64>) {
    for line in BufReader::new(stdout).lines().map_while(Result::ok) {
        let now_us = run::wall_us().cast_signed();
        let written = line.split(' ').next().and_then(|time| time.parse::<Timestamp>().ok());
        let delay_ms = written.map(|written| (now_us - written.as_microsecond()) as f64 / 1e3);
        if delay_ms.is_none_or(|delay_ms| delays.send(delay_ms).is_err()) {
            return;
        }
    }
}

impl<'a> LiveWriter<'a> {
    fn new(corpus: &'a LogCorpus, paths: &[&Path]) -> io::Result<Self> {
        let first_line = |text: &'a str| {
            let line = text.split(char::is_control).next().unwrap_or_default();
            line.split_at(line.floor_char_boundary(LINE_BYTES_MAX)).0
        };
        let texts = corpus.sample(10_000).into_iter().map(first_line).collect();
        let files = paths.iter().map(File::create).collect::<io::Result<_>>()?;
        Ok(Self { files, texts, written: 0 })
    }

    /// Writes one line each `interval`, and returns how many.
    fn write_for(&mut self, duration: Duration, interval: Duration) -> io::Result<u64> {
        let start = run::now();
        let before = self.written;
        let mut due = start;
        while due < start + duration {
            let time =
                Timestamp::from_microsecond(run::wall_us().cast_signed()).map_err(Error::other)?;
            let index = usize::try_from(self.written).unwrap_or(0) % self.texts.len();
            let line = format!("{time:.6} {}\n", self.texts[index]);
            for file in &mut self.files {
                file.write_all(line.as_bytes())?;
            }
            self.written += 1;
            due += interval;
            run::sleep_until(due);
        }
        Ok(self.written - before)
    }
}

const BUSY_INTERVAL: Duration = Duration::from_millis(10);
/// Longer than the wait for the rest of a multi-line record, and in step with no polling interval.
const QUIET_INTERVAL: Duration = Duration::from_millis(437);
const SHOWN_TIMEOUT: Duration = Duration::from_secs(30);
/// rsyslog cuts messages at 8 KiB.
const LINE_BYTES_MAX: usize = 4000;
