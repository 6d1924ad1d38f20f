//! Checks that an agent's memory does not grow on a host where everything keeps changing. For an hour,
//! every second a link, a control group in each hierarchy and four processes appear, each with a new name,
//! and as many disappear. Every tenth second a file system does the same.
//!
//! The agent is a real one, with its flight recorder and its collectors of control groups and processes,
//! and sends to a broker of its own. Links and mounts are made in private namespaces, so the host does not
//! get them. What counts is the agent's anonymous memory in `smaps_rollup`. The first seventh of the run is
//! ignored, because the recorder's and the spool's windows have to fill; the two halves of the rest are
//! compared.

use crate::broker::BrokerProcess;
use crate::process::OwnedProcess;
use crate::report::MarkdownTable;
use crate::suite::Measurement;
use crate::{process, run};
use nix::sched::CloneFlags;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use std::collections::VecDeque;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{fs, io};

/// What to measure.
#[derive(Clone, Debug)]
pub struct ChurnOptions {
    /// Where the programs are.
    pub programs: PathBuf,
    /// How long the run lasts.
    pub lasting: Duration,
    /// Where state may go; removed by the caller.
    pub dir: PathBuf,
}

/// The short-lived objects on the host, which are removed when this is dropped.
#[derive(Debug)]
struct ChurningHost {
    dir: PathBuf,
    /// The parent of the control groups in each hierarchy.
    cgroup_parents: Vec<PathBuf>,
    links: VecDeque<String>,
    groups: VecDeque<Vec<PathBuf>>,
    mounts: VecDeque<PathBuf>,
    processes: VecDeque<Child>,
    made: ChurnCounts,
}

/// How many objects of each sort were created.
#[derive(Clone, Copy, Default, Debug)]
struct ChurnCounts {
    links: u64,
    groups: u64,
    mounts: u64,
    processes: u64,
}

/// The agent's memory at one moment.
#[derive(Clone, Copy, Debug)]
struct MemorySample {
    second: u64,
    anonymous_kib: u64,
    pss_kib: u64,
}

/// Runs the churn and measures the agent's memory. Call it before any other thread exists, since only the
/// calling thread enters the new namespaces.
///
/// # Errors
/// Something cannot be started or made, or the agent ended.
pub fn measure_growth(options: &ChurnOptions) -> io::Result<Measurement> {
    nix::sched::unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS).map_err(|why| {
        io::Error::other(format!("namespaces for links and mounts: {why}; this wants root"))
    })?;
    run_tool("mount", &["--make-rprivate", "/"])?;
    run_tool("ip", &["link", "set", "lo", "up"])?;

    let broker = BrokerProcess::start(&options.programs.join("strobe-broker"), &options.dir);
    let broker = broker.map_err(io::Error::other)?;
    let mut host = ChurningHost::new(&options.dir)?;

    let mut command = Command::new(options.programs.join("strobe-agent"));
    command.arg("--dir").arg(options.dir.join("agent")).arg("--recorder");
    command.args(["--collector.cgroup", "--collector.process", "--collector.process_exits"]);
    let token = broker.token().map_err(io::Error::other)?;
    command.args(["--broker", &broker.address.to_string(), "--token", &token]);
    let log = fs::File::create(options.dir.join("agent.log"))?;
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    let mut agent = OwnedProcess(command.spawn()?);
    let pid = agent.0.id();

    let (begun, mut samples) = (run::now(), Vec::new());
    for second in 0..options.lasting.as_secs() {
        run::sleep_until(begun + Duration::from_secs(second));
        host.second(second)?;
        if second % BURST_S == BURST_S - 1 {
            // If the agent has ended, the next reading of its memory notices that.
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGUSR2);
        }
        if second % READING_S == READING_S - 1 {
            let (Some(anonymous_kib), Some(pss_kib), None) =
                (process::anonymous_kib(pid), process::pss_kib(pid), agent.0.try_wait()?)
            else {
                let output = fs::read_to_string(options.dir.join("agent.log")).unwrap_or_default();
                return Err(io::Error::other(format!("the agent ended: {output}")));
            };
            samples.push(MemorySample { second, anonymous_kib, pss_kib });
        }
    }
    Ok(report(options.lasting.as_secs(), &samples, host.made))
}

fn report(lasting_s: u64, samples: &[MemorySample], made: ChurnCounts) -> Measurement {
    let parts: Vec<_> = (0..PARTS)
        .map(|part| {
            let in_part = samples.iter().filter(|sample| sample.second * PARTS / lasting_s == part);
            let peak = |of: fn(&MemorySample) -> u64| in_part.clone().map(of).max().unwrap_or(0);
            (peak(|sample| sample.anonymous_kib), peak(|sample| sample.pss_kib))
        })
        .collect();

    let half = |part: usize| {
        parts.iter().skip(1 + part * PARTS_PER_HALF).take(PARTS_PER_HALF).map(|(kib, _)| *kib).max()
    };
    let (first, second) = (half(0).unwrap_or(0), half(1).unwrap_or(0));
    let grown_kib = second.cast_signed() - first.cast_signed();

    let from = |part: usize| format!("{:.1}", lasting_s as f64 / 60.0 / PARTS as f64 * part as f64);
    let row = |(part, (anonymous, pss)): (usize, &(u64, u64))| {
        vec![format!("{}–{}", from(part), from(part + 1)), anonymous.to_string(), pss.to_string()]
    };
    let table = MarkdownTable {
        head: ["minutes", "anonymous KiB, most", "PSS KiB, most"].map(String::from).to_vec(),
        rows: parts.iter().enumerate().map(row).collect(),
    };

    let ChurnCounts { links, groups, mounts, processes } = made;
    let value = json!({
        "what": "churn", "seconds": lasting_s, "links": links, "groups": groups, "mounts": mounts,
        "processes": processes, "anonymous_kib": first, "grown_kib": grown_kib,
        "parts": parts,
    });

    // A run of less than an hour only shows that the measurement works, and never fails.
    let failed = (HOUR_S <= lasting_s && GROWN_KIB_MAX < grown_kib)
        .then(|| format!("the second half's anonymous memory is {grown_kib} KiB more"));
    Measurement { name: "churn".into(), value, table, failed }
}

impl ChurningHost {
    fn new(dir: &Path) -> io::Result<Self> {
        let root = Path::new("/sys/fs/cgroup");
        let unified = root.join("cgroup.controllers").exists();
        let bases: &[&str] =
            if unified { &["."] } else { &["cpuacct", "memory", "blkio", "pids", "unified"] };
        let name = format!("strobe-churn-{}", std::process::id());
        let tops: Vec<_> = bases
            .iter()
            .filter(|base| root.join(base).is_dir())
            .map(|base| root.join(base).join(&name))
            .collect();

        let dir = dir.join("host");
        fs::create_dir_all(&dir)?;
        let host = Self {
            dir,
            cgroup_parents: tops,
            links: VecDeque::new(),
            groups: VecDeque::new(),
            mounts: VecDeque::new(),
            processes: VecDeque::new(),
            made: ChurnCounts::default(),
        };
        host.cgroup_parents.iter().try_for_each(fs::create_dir)?;
        Ok(host)
    }

    fn second(&mut self, second: u64) -> io::Result<()> {
        let link = format!("c{second}");
        run_tool("ip", &["link", "add", &link, "type", "bridge"])?;
        self.links.push_back(link);
        if LINKS < self.links.len() {
            self.remove_oldest_link()?;
        }

        let groups: Vec<_> =
            self.cgroup_parents.iter().map(|top| top.join(format!("g{second}"))).collect();
        groups.iter().try_for_each(fs::create_dir)?;

        // One process stays for a while, and three end at once. The symlink gives each a new name.
        for number in 0..4 {
            let program = self.dir.join(format!("p{second}-{number}"));
            symlink("/bin/sleep", &program)?;
            let mut command = Command::new(&program);
            command.arg(if number == 0 { "30" } else { "0" });
            let mut child = command.stdin(Stdio::null()).spawn()?;
            if number == 0 {
                for group in &groups {
                    fs::write(group.join("cgroup.procs"), child.id().to_string())?;
                }
                self.processes.push_back(child);
            } else {
                child.wait()?;
            }
            fs::remove_file(program)?;
        }
        self.groups.push_back(groups);
        if PROCESSES < self.processes.len() {
            self.end_oldest_process()?;
        }

        if second.is_multiple_of(MOUNT_S) {
            let path = self.dir.join(format!("m{second}"));
            fs::create_dir(&path)?;
            run_tool("mount", &["-t", "tmpfs", "-o", "size=64k", "none", &path.to_string_lossy()])?;
            self.mounts.push_back(path);
            self.made.mounts += 1;
            if MOUNTS < self.mounts.len() {
                self.unmount()?;
            }
        }

        self.made.links += 1;
        self.made.groups += 1;
        self.made.processes += 4;
        Ok(())
    }

    fn remove_oldest_link(&mut self) -> io::Result<()> {
        let Some(link) = self.links.pop_front() else { return Ok(()) };
        run_tool("ip", &["link", "del", &link])
    }

    fn unmount(&mut self) -> io::Result<()> {
        let Some(path) = self.mounts.pop_front() else { return Ok(()) };
        run_tool("umount", &[&*path.to_string_lossy()])?;
        fs::remove_dir(path)
    }

    /// Ends the oldest process, and removes its groups.
    fn end_oldest_process(&mut self) -> io::Result<()> {
        if let Some(mut child) = self.processes.pop_front() {
            // It may have ended by itself.
            let _ = child.kill();
            child.wait()?;
        }
        for group in self.groups.pop_front().into_iter().flatten() {
            remove_group(&group)?;
        }
        Ok(())
    }
}

impl Drop for ChurningHost {
    fn drop(&mut self) {
        while !self.processes.is_empty() || !self.groups.is_empty() {
            let _ = self.end_oldest_process();
        }
        while !self.mounts.is_empty() {
            let _ = self.unmount();
        }
        for top in &self.cgroup_parents {
            let _ = remove_group(top);
        }
    }
}

/// Removes a control group, with retries: it is busy for a moment after its process has ended.
fn remove_group(path: &Path) -> io::Result<()> {
    for _ in 0..50 {
        match fs::remove_dir(path) {
            Err(why) if why.kind() == io::ErrorKind::ResourceBusy => {
                run::sleep_until(run::now() + Duration::from_millis(20));
            }
            done => return done,
        }
    }
    fs::remove_dir(path)
}

pub(crate) fn run_tool(name: &str, arguments: &[&str]) -> io::Result<()> {
    let why = |what: &str| io::Error::other(format!("{name} {}: {what}", arguments.join(" ")));
    let output = Command::new(name).args(arguments).output().map_err(|e| why(&e.to_string()))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    output.status.success().then_some(()).ok_or_else(|| why(stderr.trim()))
}

/// How many of each exist at once.
const LINKS: usize = 8;
const PROCESSES: usize = 20;
const MOUNTS: usize = 4;
/// Intervals between mounts, readings of memory, and bursts of the flight recorder.
const MOUNT_S: u64 = 10;
const READING_S: u64 = 5;
const BURST_S: u64 = 300;
const HOUR_S: u64 = 3600;
/// The run is divided into this many parts, of which the first is the warm-up.
const PARTS: u64 = 7;
const PARTS_PER_HALF: usize = 3;
/// Allows for a stack that grew by a page. Leaking the name of each link would take 300 KiB an hour.
const GROWN_KIB_MAX: i64 = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_of_the_halves_after_the_first_part() {
        let sample = |n: u64| MemorySample { second: n * 100, anonymous_kib: 4000, pss_kib: 7000 };
        let mut samples: Vec<_> = (0..70).map(sample).collect();
        samples[3].anonymous_kib = 9000;
        let made = ChurnCounts { links: 1, groups: 2, mounts: 3, processes: 4 };
        let Measurement { value, table, failed, .. } = report(7000, &samples, made);
        assert_eq!((&value["grown_kib"], &value["anonymous_kib"]), (&json!(0), &json!(4000)));
        assert_eq!((table.rows.len(), failed), (7, None));
        assert_eq!(table.rows[0][1], "9000");
        samples[65].anonymous_kib = 4065;
        let Measurement { value, failed, .. } = report(7000, &samples, made);
        assert_eq!(value["grown_kib"], json!(65));
        assert!(failed.is_some());
        samples.iter_mut().for_each(|sample| sample.second /= 100);
        assert_eq!(report(70, &samples, made).failed, None);
    }
}
