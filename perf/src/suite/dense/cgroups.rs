//! What an agent takes to read real control groups that are named like Docker's containers. It needs root.
//!
//! Each has a process in a network namespace of its own, with one interface. One is replaced every second.

use super::agent::{agent_command, in_groups, number};
use crate::broker::BrokerProcess;
use crate::process::OwnedProcess;
use crate::process::ProcessMeter;
use crate::report::MarkdownTable;
use crate::run;
use crate::suite::{BenchPaths, Measurement, row};
use serde_json::json;
use std::collections::VecDeque;
use std::fs;
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size and the duration of the measurement.
#[derive(Clone, Debug, clap::Args)]
pub struct CgroupOptions {
    /// Containers.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=4000))]
    containers: u64,
    /// How long the agent is measured, after 20 s in which it starts.
    #[arg(long, default_value_t = 180, value_parser = clap::value_parser!(u64).range(10..))]
    seconds: u64,
}

/// One group in each hierarchy, which is removed when this is dropped.
#[derive(Debug)]
pub(super) struct Groups(pub(super) Vec<PathBuf>);

/// The process is dropped first, because only an empty group can be removed.
#[derive(Debug)]
struct RealContainer {
    _process: OwnedProcess,
    _groups: Groups,
}

/// Runs the measurement.
///
/// # Errors
/// A program is missing, or groups cannot be made.
pub fn measure(bench: &BenchPaths, options: &CgroupOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("containers").map_err(Error::other)?;
    let parent = Groups::below(&hierarchies(), &format!("strobe-perf-{}", std::process::id()))?;
    let own_groups = Groups::below(&parent.0, "agent")?;
    let start = |number| RealContainer::start(&parent, &scratch, number);
    let mut containers: VecDeque<_> =
        (0..options.containers).map(start).collect::<Result<_, _>>()?;

    let program = bench.program("strobe-broker").map_err(Error::other)?;
    let broker = BrokerProcess::start(&program, &scratch).map_err(Error::other)?;
    let mut command = agent_command(bench, &scratch, &broker, broker.address, &own_groups.0)?;
    let agent = OwnedProcess(command.arg("--rootfs").arg(&scratch).spawn()?);
    run::sleep_until(run::now() + Duration::from_secs(20));

    let mut meter =
        ProcessMeter::begin(agent.0.id()).ok_or_else(|| Error::other("the agent has ended"))?;
    let began = run::now();
    for second in 1..=options.seconds {
        containers.pop_front();
        containers.push_back(start(options.containers + second)?);
        run::sleep_until(began + Duration::from_secs(second));
        meter.look();
    }
    let core_percent =
        Duration::from_nanos(meter.cpu_ns).div_duration_f64(run::now() - began) * 100.0;
    let peak_bytes = own_groups.number(["memory.peak", "memory.max_usage_in_bytes"]).unwrap_or(0);

    let series = number(&broker, r#"count({__name__=~"container_.+", image="sleep:1"})"#)?;
    let named =
        number(&broker, r#"count(container_network_receive_bytes_total{image="sleep:1"})"#)?;
    let stretch =
        number(&broker, r#"max(strobe_collector_interval_factor{collector="container"})"#)?;
    let is_whole = named.abs_diff(options.containers) <= 5 && stretch <= 1;
    let rows = vec![
        row("containers with a name and a network", named.to_string()),
        row("their series", series.to_string()),
        row("agent, % of a core", format!("{core_percent:.2}")),
        row("agent, peak of its cgroup's memory, MB", (peak_bytes / 1_000_000).to_string()),
        row("agent, peak PSS, MB", (meter.pss_kib_peak * 1024 / 1_000_000).to_string()),
    ];
    Ok(Measurement {
        name: "containers".into(),
        value: json!({ "named": named, "series": series, "core_percent": core_percent, "peak_bytes": peak_bytes }),
        table: MarkdownTable { head: vec!["containers".into(), "found".into()], rows },
        failed: (!is_whole)
            .then(|| format!("{named} containers were read, at {stretch} times the interval")),
    })
}

impl RealContainer {
    fn start(parent: &Groups, rootfs: &Path, number: u64) -> io::Result<Self> {
        let id = format!("{number:016x}").repeat(4);
        let directory = rootfs.join("var/lib/docker/containers").join(&id);
        fs::create_dir_all(&directory)?;
        let config =
            json!({ "Config": { "Image": "sleep:1" }, "Name": format!("/sleeper-{number}") });
        fs::write(directory.join("config.v2.json"), config.to_string())?;

        let groups = Groups::below(&parent.0, &format!("docker-{id}.scope"))?;
        let script = "ip link add eth0 type bridge && exec sleep infinity";
        let process =
            in_groups(&groups.0, "unshare".as_ref()).args(["--net", "sh", "-c", script]).spawn()?;
        Ok(Self { _process: OwnedProcess(process), _groups: groups })
    }
}

impl Groups {
    pub(super) fn below(parents: &[PathBuf], name: &str) -> io::Result<Self> {
        let mut child = Self(Vec::new());
        for parent in parents {
            // Version 2 gives a group only the controllers that its parent hands down.
            let offered = fs::read_to_string(parent.join("cgroup.controllers")).unwrap_or_default();
            for controller in
                offered.split_whitespace().filter(|it| ["cpu", "io", "memory", "pids"].contains(it))
            {
                fs::write(parent.join("cgroup.subtree_control"), format!("+{controller}"))?;
            }
            fs::create_dir(parent.join(name))?;
            child.0.push(parent.join(name));
        }
        Ok(child)
    }

    fn number(&self, files: [&str; 2]) -> Option<u64> {
        let mut paths = self.0.iter().flat_map(|group| files.map(|file| group.join(file)));
        paths.find_map(|path| fs::read_to_string(path).ok()?.trim().parse().ok())
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        // A child of the killed process may need a moment to end.
        for group in &self.0 {
            for _ in 0..100 {
                if !fs::remove_dir(group)
                    .is_err_and(|why| why.kind() == io::ErrorKind::ResourceBusy)
                {
                    break;
                }
                run::sleep_until(run::now() + Duration::from_millis(10));
            }
        }
    }
}

pub(super) fn hierarchies() -> Vec<PathBuf> {
    let root = Path::new("/sys/fs/cgroup");
    let names = ["", "cpuacct", "cpu", "memory", "blkio", "pids", "unified"];
    let mut roots: Vec<_> =
        names.iter().filter_map(|name| root.join(name).canonicalize().ok()).collect();
    roots.retain(|root| root.join("cgroup.procs").exists());
    roots.dedup();
    roots
}
