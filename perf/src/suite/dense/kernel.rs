//! What `strobe-kernel` costs, on a host whose containers each wake up once a second. It needs root.
//!
//! Two threads on one CPU pass a byte back and forth, with the program on and off in turns. Then an agent reads it.

use super::agent::{agent_command, in_groups, number};
use super::cgroups::{Groups, hierarchies};
use crate::broker::BrokerProcess;
use crate::process::{OwnedProcess, anonymous_kib, cpu_ns, pss_kib, rss_peak_kib};
use crate::report::{MarkdownTable, median};
use crate::run;
use crate::suite::{BenchPaths, Measurement, row};
use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::resource::{UsageWho, getrusage};
use nix::time::{ClockId, clock_gettime};
use nix::unistd::Pid;
use serde_json::json;
use std::io::{self, Error, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

/// The size and the duration of the measurement.
#[derive(Clone, Debug, clap::Args)]
pub struct KernelOptions {
    /// Containers.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=4000))]
    containers: u64,
    /// How often context switches are timed with and without the program.
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,
    /// How long its CPU time is measured, after 20 s in which the agent starts.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(10..))]
    seconds: u64,
}

/// Runs the measurement.
///
/// # Errors
/// A program is missing, groups cannot be made, or the probes cannot be loaded.
pub fn measure(bench: &BenchPaths, options: &KernelOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("kernel").map_err(Error::other)?;
    let parent = Groups::below(&hierarchies(), &format!("strobe-perf-{}", std::process::id()))?;
    let names = (0..options.containers).map(|number| format!("docker-{number:064x}.scope"));
    let groups: Vec<_> =
        names.map(|name| Groups::below(&parent.0, &name)).collect::<Result<_, _>>()?;
    let start = |groups: &Groups| {
        in_groups(&groups.0, "perl".as_ref()).args(["-e", "sleep 1 while 1"]).spawn()
    };
    let _sleepers: Vec<_> =
        groups.iter().map(|groups| start(groups).map(OwnedProcess)).collect::<Result<_, _>>()?;

    let mut plain_ns = Vec::new();
    let mut added_ns = Vec::new();
    for _ in 0..options.rounds {
        let without_ns = time_switch_ns()?;
        let _probes = start_probes(bench, &scratch)?;
        added_ns.push(time_switch_ns()? - without_ns);
        plain_ns.push(without_ns);
    }

    let probes = start_probes(bench, &scratch)?;
    let program = bench.program("strobe-broker").map_err(Error::other)?;
    let broker = BrokerProcess::start(&program, &scratch).map_err(Error::other)?;
    let mut command = agent_command(bench, &scratch, &broker, broker.address, &[])?;
    let agent = OwnedProcess(command.arg("--rootfs").arg(&scratch).spawn()?);
    run::sleep_until(run::now() + Duration::from_secs(20));

    let read = |figure: fn(u32) -> Option<u64>| {
        figure(probes.0.id())
            .map(|value| value as f64)
            .ok_or_else(|| Error::other("strobe-kernel has ended"))
    };
    let began_ns = read(cpu_ns)?;
    run::sleep_until(run::now() + Duration::from_secs(options.seconds));
    let core_percent = (read(cpu_ns)? - began_ns) / 1e7 / options.seconds as f64;
    let maps_mib = read(locked_kib)? / 1024.0;

    let figures = [
        ("switch_ns", "a context switch without it, ns", median(&plain_ns).unwrap_or(f64::NAN)),
        (
            "added_ns",
            "added to a switch and its wake-up, ns",
            median(&added_ns).unwrap_or(f64::NAN),
        ),
        ("memory_mib", "PSS, maps and programs, MiB", read(pss_kib)? / 1024.0 + maps_mib),
        ("maps_mib", "of that, maps and programs, MiB", maps_mib),
        ("loading_mib", "peak RSS while it loads, MiB", read(rss_peak_kib)? / 1024.0),
        ("core_percent", "its process, % of a core", core_percent),
        (
            "agent_mib",
            "the agent, with container metrics too, anonymous MiB",
            anonymous_kib(agent.0.id()).map_or(f64::NAN, |kib| kib as f64 / 1024.0),
        ),
    ];
    let seen = number(
        &broker,
        r#"count(strobe_workload_cpu_wait_seconds_count{id=~"/strobe-perf-.*scope"} > 0)"#,
    )?;
    Ok(Measurement {
        name: "kernel".into(),
        value: figures.iter().map(|(key, _, value)| (*key, json!(value))).collect(),
        table: MarkdownTable {
            head: vec![format!("strobe-kernel with {seen} containers"), "found".into()],
            rows: figures.iter().map(|(_, what, value)| row(what, format!("{value:.2}"))).collect(),
        },
        failed: (seen != options.containers).then(|| format!("{seen} containers were reported")),
    })
}

/// Returns once the probes are attached, and have seen the containers.
fn start_probes(bench: &BenchPaths, rootfs: &Path) -> io::Result<OwnedProcess> {
    let socket = rootfs.join("run/strobe-kernel/socket");
    let mut command = Command::new(bench.program("strobe-kernel").map_err(Error::other)?);
    let mut process =
        OwnedProcess(command.args(["--cpu-max", "100", "--socket"]).arg(&socket).spawn()?);
    while process.0.try_wait()?.is_none() {
        let answer = UnixStream::connect(&socket).and_then(io::read_to_string);
        run::sleep_until(run::now() + Duration::from_secs(1));
        if answer.is_ok() {
            return Ok(process);
        }
    }
    Err(Error::other("strobe-kernel has ended"))
}

/// Returns the CPU time of one context switch, with the system calls that cause it.
fn time_switch_ns() -> io::Result<f64> {
    let mut cpu = CpuSet::new();
    cpu.set(sched_getcpu()?)?;
    let (first_input, mut second_output) = io::pipe()?;
    let (second_input, first_output) = io::pipe()?;
    second_output.write_all(&[0])?;

    // The last byte is never read, but its pipe must still be open.
    let _open = first_input.try_clone()?;
    let switches = || {
        getrusage(UsageWho::RUSAGE_SELF)
            .map(|usage| usage.voluntary_context_switches() + usage.involuntary_context_switches())
    };
    let cpu_time = || clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map(Duration::from);
    let switches_before = switches()?;
    let began = cpu_time()?;
    let threads = [(first_input, first_output), (second_input, second_output)].map(
        |(mut input, mut output)| {
            thread::spawn(move || {
                sched_setaffinity(Pid::from_raw(0), &cpu)?;
                (0..ROUND_TRIPS).try_for_each(|_| {
                    input.read_exact(&mut [0]).and_then(|()| output.write_all(&[0]))
                })
            })
        },
    );
    threads.into_iter().try_for_each(|thread| thread.join().expect("it does not panic"))?;
    Ok((cpu_time()? - began).as_secs_f64() * 1e9 / (switches()? - switches_before) as f64)
}

/// Returns the kernel's memory for the maps and programs of a process.
fn locked_kib(pid: u32) -> Option<u64> {
    let files = fs::read_dir(format!("/proc/{pid}/fdinfo")).ok()?.flatten();
    let text: String = files.filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    let sizes =
        text.lines().filter_map(|line| line.strip_prefix("memlock:")?.trim().parse::<u64>().ok());
    Some(sizes.sum::<u64>() / 1024)
}

const ROUND_TRIPS: u32 = 100_000;
