//! From a fault to the webhook.
//!
//! A real `strobe-agent` and a real node_exporter read the same file in place of `/proc/diskstats`, once a
//! second. A fault is a request that gets stuck at one of its disks, and both systems see the same faults.

use super::figures::{PROMETHEUS, STROBE, SystemFigures, side_by_side};
use super::programs::{AlertingFiles, ChildProgram, now_ms, sleep_ms};
use super::receiver::WebhookReceiver;
use crate::broker::BrokerProcess;
use crate::peers::free_port;
use crate::suite::logs::meters::require_program;
use crate::suite::{BenchPaths, Measurement};
use crate::wait::wait_until;
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, Error};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;

pub(super) fn measure(
    bench: &BenchPaths,
    faults: usize,
    with_peers: bool,
) -> io::Result<Measurement> {
    let scratch = bench.scratch("latency").map_err(Error::other)?;
    let procfs = scratch.join("proc");
    fs::create_dir_all(&procfs)?;

    // The agent keeps the file open, so it is changed in place. All lines have the same length.
    let diskstats = File::create(procfs.join("diskstats"))?;
    let set_stuck = |disk: usize, requests: u8| {
        let line = format!("8 {disk:4} {} 1 1 1 1 1 1 1 1 {requests} 1 1\n", device(disk));
        diskstats.write_all_at(line.as_bytes(), (disk * line.len()) as u64)
    };
    (0..=faults).try_for_each(|disk| set_stuck(disk, 0))?;

    let mut receivers = vec![WebhookReceiver::start(0)?];
    let site = files(&scratch.join(STROBE), &receivers[0])?.strobe(bench, 1)?;
    let mut programs = vec![start_agent(bench, &site.brokers[0], &procfs)?];
    if with_peers {
        receivers.push(WebhookReceiver::start(0)?);
        programs.extend(start_peers(&files(&scratch.join(PROMETHEUS), &receivers[1])?, &procfs)?);
    }

    // One fault that does not count shows that everything is connected.
    let have_told =
        |faults| receivers.iter().all(|it| faults * INTERVALS.len() <= it.messages().len());
    set_stuck(faults, 1)?;
    wait_until("the first fault is told", || have_told(1))?;

    let mut planted_ms = Vec::new();
    for disk in 0..faults {
        sleep_ms(FAULT_EVERY_MS);
        planted_ms.push(now_ms());
        set_stuck(disk, 1)?;
    }

    // What is still missing after this is counted as missed.
    drop(wait_until("all are told", || have_told(faults + 1)));
    let systems = [STROBE, PROMETHEUS].into_iter().zip(&receivers);
    let systems: Vec<_> = systems.map(|(name, it)| figures(name, it, &planted_ms)).collect();
    Ok(side_by_side("alerts-latency", &systems, &["missed"]))
}

fn files(dir: &Path, receiver: &WebhookReceiver) -> io::Result<AlertingFiles> {
    let route = json!({ "group_by": ["..."], "group_wait": "0s" });
    let files = AlertingFiles::new(dir.to_owned(), route, &receiver.url())?;
    files.write_rules(&INTERVALS.map(|every| {
        let rule = json!({ "alert": "Stuck", "expr": "node_disk_io_now > 0", "labels": { "every": every } });
        json!({ "name": every, "interval": every, "rules": [rule] })
    }))?;
    Ok(files)
}

fn start_agent(
    bench: &BenchPaths,
    broker: &BrokerProcess,
    procfs: &Path,
) -> io::Result<ChildProgram> {
    let mut command = Command::new(bench.program("strobe-agent").map_err(Error::other)?);
    command.arg("--dir").arg(procfs.with_file_name("agent")).arg("--procfs").arg(procfs);
    command.args(["--broker", &broker.address.to_string()]);
    command.args(["--token", &broker.token().map_err(Error::other)?]);
    ChildProgram::start(command, &procfs.with_file_name("agent.log"))
}

fn start_peers(files: &AlertingFiles, procfs: &Path) -> io::Result<[ChildProgram; 3]> {
    let mut command = require_program("prometheus-node-exporter")?;
    command
        .args(["--collector.disable-defaults", "--collector.diskstats", "--path.procfs"])
        .arg(procfs);
    let exporter = ChildProgram::serve(command, free_port()?, &files.dir)?;

    let alertmanager = files.alertmanager(&[])?;
    let prometheus = files.prometheus(std::slice::from_ref(&alertmanager), Some(&exporter))?;
    Ok([exporter, alertmanager, prometheus])
}

fn figures(system: &'static str, receiver: &WebhookReceiver, planted_ms: &[i64]) -> SystemFigures {
    let (mut figures, messages) = (SystemFigures::new(system), receiver.messages());
    figures.count("faults", "faults", planted_ms.len());

    let mut missed = 0;
    for every in INTERVALS {
        let delay_ms = |(disk, planted_ms): (usize, &i64)| {
            let told = messages.iter().find(|message| {
                message
                    .alerts("firing")
                    .any(|it| it["every"] == every && it["device"] == device(disk))
            });
            Some((told?.at_ms - planted_ms) as f64)
        };
        let delays: Vec<f64> = planted_ms.iter().enumerate().filter_map(delay_ms).collect();
        missed += planted_ms.len() - delays.len();
        figures.spread(
            &format!("every_{every}_ms"),
            format!("rule every {every}: fault → webhook, ms"),
            delays,
        );
    }

    figures.count("missed", "missed notifications", missed);
    figures
}

fn device(disk: usize) -> String {
    format!("nvme{}n1", 100 + disk)
}

/// The same rule runs at each of these intervals.
const INTERVALS: [&str; 2] = ["1s", "250ms"];
/// It shares no factor with a second, so faults fall evenly between two samples.
const FAULT_EVERY_MS: i64 = 187;
