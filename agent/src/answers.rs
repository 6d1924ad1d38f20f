//! Text answers to an operator's questions about this host: its processes, sockets and mounts. They change
//! nothing, and each is bounded in size.

use crate::config::AgentConfig;
use crate::exposition;
use crate::kernel::text::{number, words};
use crate::sampler::CATALOG;
use crate::sampler::{Sampler, SamplerConfig, TickTime};
use crate::schemas::SchemaTableState;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::foreign;
use strobe_wire::message::ANSWER_BYTES_MAX;
use strobe_wire::shared_sort::SharedSort;

/// The resource usage of all processes at one moment.
#[derive(Debug, Default)]
pub(crate) struct ProcessSnapshot {
    by_pid: BTreeMap<u64, ProcessUsage>,
}

#[derive(Clone, Debug)]
struct ProcessUsage {
    name: String,
    state: char,
    started: u64,
    ticks: u64,
    pages: u64,
    threads: u64,
}

/// Reads the usage of up to [`PROCESSES_MAX`] processes.
pub(crate) fn snapshot_processes(procfs: &Path) -> ProcessSnapshot {
    let mut used = ProcessSnapshot::default();
    let Ok(entries) = fs::read_dir(procfs) else { return used };
    let pids = entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    for pid in pids.take(PROCESSES_MAX) {
        // The process may have exited since the directory was listed.
        let stat = fs::read(procfs.join(format!("{pid}/stat"))).ok();
        if let Some(process) = stat.as_deref().and_then(parse_process) {
            used.by_pid.insert(pid, process);
        }
    }
    used
}

/// Lists the processes that used most CPU between two snapshots, then those that hold most memory.
pub(crate) fn top(
    before: &ProcessSnapshot,
    after: &ProcessSnapshot,
    ms: u64,
    page_bytes: u64,
) -> String {
    let mut rows: Vec<(u64, u64, &ProcessUsage)> = Vec::new();
    for (pid, process) in &after.by_pid {
        // The start time tells a reused pid from the same process.
        let same = before.by_pid.get(pid).filter(|before| before.started == process.started);
        let ticks = same.map_or(0, |before| process.ticks.saturating_sub(before.ticks));
        // Linux reports CPU time to user space in ticks of 10 ms.
        rows.push((ticks * 1_000 * 10 / ms.max(1), *pid, process));
    }

    let mut out = format!("{} processes; CPU measured over {ms} ms\n", rows.len());
    out += "      PID   CPU%    RSS MiB THREADS STATE NAME\n";
    let mut print_top = |rows: &[(u64, u64, &ProcessUsage)]| {
        for (permille, pid, process) in rows.iter().take(TOP) {
            let kib = process.pages.saturating_mul(page_bytes) >> 10;
            let written = writeln!(
                out,
                "{pid:>9} {:>4}.{} {:>8}.{} {:>7} {:>5} {}",
                permille / 10,
                permille % 10,
                kib >> 10,
                ((kib & 1_023) * 10) >> 10,
                process.threads,
                process.state,
                process.name
            );
            debug_assert!(written.is_ok(), "writing to a String does not fail");
        }
    };

    rows.shared_sort_by_key(|(permille, pid, _)| (std::cmp::Reverse(*permille), *pid));
    print_top(&rows);
    rows.shared_sort_by_key(|(_, pid, process)| (std::cmp::Reverse(process.pages), *pid));
    print_top(&rows);
    out
}

/// Lists the TCP and UDP sockets.
pub(crate) fn sockets(procfs: &Path) -> String {
    let mut out = "PROTO STATE        RECV-Q   SEND-Q LOCAL REMOTE UID\n".to_owned();
    let (mut listed, mut left) = (0, 0_u64);
    for protocol in ["tcp", "tcp6", "udp", "udp6"] {
        // Process 1 shows the host's sockets even if the agent is in another network namespace.
        let first = fs::File::open(procfs.join("1/net").join(protocol));
        let file = first.or_else(|_| fs::File::open(procfs.join("net").join(protocol)));
        // Line by line: a million sockets are 150 MB of text.
        let lines = file.into_iter().flat_map(|file| BufReader::new(file).lines());
        for line in lines.map_while(Result::ok).skip(1) {
            if SOCKETS_MAX <= listed || ANSWER_BYTES_MAX / 2 < out.len() {
                left += 1;
            } else if let Some(row) = format_socket(protocol, &line) {
                out += &row;
                listed += 1;
            }
        }
    }

    if 0 < left {
        out += &format!("… and {left} more\n");
    }
    out
}

/// Lists the mounts with their space, and marks those that do not respond.
pub(crate) fn mounts(
    config: &AgentConfig,
    clock: fn() -> u64,
    now: TickTime,
    wait: Duration,
) -> String {
    // Use a sampler with only the filesystem collector, which already copes with mounts that hang.
    let mut sampler_config: SamplerConfig = config.sampler_config();
    sampler_config.choice.enable.clear();
    let others =
        CATALOG.iter().map(|collector| collector.name).filter(|name| *name != "filesystem");
    sampler_config.choice.disable = others.map(str::to_owned).collect();
    let mut sampler = Sampler::with_filters(
        &sampler_config,
        config.name_filters(),
        clock,
        None,
        Arc::new(SchemaTableState::new()),
    );
    let text = exposition::sample(&mut sampler, now, wait);

    // The series of one mount share their labels.
    let mut rows: BTreeMap<&str, BTreeMap<&str, f64>> = BTreeMap::new();
    for line in text.lines().filter_map(|line| line.strip_prefix("node_filesystem_")) {
        let Some((name, rest)) = line.split_once('{') else { continue };
        let Some((labels, value)) = rest.rsplit_once("} ") else { continue };
        rows.entry(labels).or_default().insert(name, value.parse().unwrap_or(0.0));
    }

    let mut out = "   SIZE MiB  AVAIL MiB USED% MOUNT\n".to_owned();
    for (labels, of) in rows.iter().take(MOUNTS_MAX) {
        let value = |name: &str| of.get(name).copied().unwrap_or(0.0);
        let (size, free) = (value("size_bytes"), value("free_bytes"));
        let used = percent_used(size, free, value("avail_bytes"));
        let hung = if 0.0 < value("device_error") { " (not responding)" } else { "" };
        let ro = if 0.0 < value("readonly") { " (read only)" } else { "" };
        let (size, avail) = (size / f64::from(1 << 20), value("avail_bytes") / f64::from(1 << 20));
        let labels = foreign::line(labels);
        out += &format!("{size:>11.0} {avail:>10.0} {used:>5} {labels}{ro}{hung}\n");
    }
    out
}

/// Computes the usage as df(1) does: without the space reserved for root, and rounded up.
fn percent_used(size: f64, free: f64, available: f64) -> String {
    let used = size - free;
    if used + available <= 0.0 {
        return "-".to_owned();
    }
    format!("{:.0}%", (100.0 * used / (used + available)).ceil())
}

/// Cuts `text` to the size limit of an answer.
pub(crate) fn truncate_answer(mut text: String) -> String {
    if ANSWER_BYTES_MAX < text.len() {
        let at = text.floor_char_boundary(ANSWER_BYTES_MAX - 16);
        text.truncate(at);
        text.push_str("\n… truncated\n");
    }
    text
}

fn parse_process(stat: &[u8]) -> Option<ProcessUsage> {
    // The name is in brackets and may hold any byte, brackets too.
    let open = stat.iter().position(|byte| *byte == b'(')?;
    let close = stat.iter().rposition(|byte| *byte == b')')?;
    let name = String::from_utf8_lossy(stat.get(open + 1..close)?).into_owned();
    let name = foreign::line(&name).into_owned();
    let mut rest = words(stat.get(close + 1..)?);
    let state = rest.next()?.first().copied()?;

    // Index 0 is field 4 of proc_pid_stat(5).
    let values: Vec<u64> = rest.map(|word| number(word).unwrap_or(0)).collect();
    let value = |at: usize| values.get(at).copied().unwrap_or(0);
    Some(ProcessUsage {
        name,
        state: char::from(state),
        ticks: value(10).saturating_add(value(11)),
        threads: value(16),
        started: value(18),
        pages: value(20),
    })
}

fn format_socket(protocol: &str, line: &str) -> Option<String> {
    let mut words = line.split_ascii_whitespace().skip(1);
    let (local, remote) = (format_address(words.next()?)?, format_address(words.next()?)?);
    let state = usize::from_str_radix(words.next()?, 16).ok()?;

    // The kernel reuses TCP's state numbers for UDP, where their names would mislead.
    let state = if protocol.starts_with("udp") { "-" } else { STATES.get(state).copied()? };
    let (send, receive) = words.next()?.split_once(':')?;
    let queue = |text| u64::from_str_radix(text, 16).ok();
    let (send, receive) = (queue(send)?, queue(receive)?);
    let uid = words.nth(2)?;
    Some(format!("{protocol:<5} {state:<12} {receive:>6} {send:>8} {local} {remote} {uid:.10}\n"))
}

/// Formats a kernel address such as `0100007F:1F90`. IPv6 has 32 digits. Both are in host byte order.
fn format_address(text: &str) -> Option<String> {
    let (ip, port) = text.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let word = |at: usize| {
        let word = u32::from_str_radix(ip.get(8 * at..8 * at + 8)?, 16).ok()?;
        // The kernel prints each four bytes of the address as one native integer.
        Some(if cfg!(target_endian = "big") { word.to_be_bytes() } else { word.to_le_bytes() })
    };

    let ip: IpAddr = match ip.len() {
        8 => Ipv4Addr::from(word(0)?).into(),
        32 => {
            let mut bytes = [0; 16];
            for (at, four) in bytes.chunks_exact_mut(4).enumerate() {
                four.copy_from_slice(&word(at)?);
            }
            Ipv6Addr::from(bytes).into()
        }
        _ => return None,
    };

    Some(std::net::SocketAddr::new(ip, port).to_string())
}

const STATES: [&str; 13] = [
    "?",
    "ESTABLISHED",
    "SYN_SENT",
    "SYN_RECV",
    "FIN_WAIT1",
    "FIN_WAIT2",
    "TIME_WAIT",
    "CLOSE",
    "CLOSE_WAIT",
    "LAST_ACK",
    "LISTEN",
    "CLOSING",
    "NEW_SYN_RECV",
];
const PROCESSES_MAX: usize = 50_000;
const TOP: usize = 15;
const SOCKETS_MAX: usize = 500;
const MOUNTS_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processes_and_sockets_of_hostile_files() {
        let line = b"7 (a) b\x1b) R 1 1 1 0 -1 4194304 0 0 0 0 150 50 0 0 20 0 3 0 999 10000 25 18";
        let found = parse_process(line).unwrap();
        assert_eq!((found.name.as_str(), found.state, found.ticks), ("a) b\\u001b", 'R', 200));
        assert_eq!((found.threads, found.started, found.pages), (3, 999, 25));
        for end in 0..line.len() {
            parse_process(&line[..end]);
        }
        let text =
            "  0: 0100007F:1F90 00000000:0000 0A 00000002:00000001 00:00000000 00000000  1000 0 1";
        let row = format_socket("tcp", text).unwrap();
        assert_eq!(row, "tcp   LISTEN            1        2 127.0.0.1:8080 0.0.0.0:0 1000\n");
        for end in 0..text.len() {
            format_socket("tcp", text.get(..end).unwrap());
        }
        assert_eq!(format_socket("tcp", &text.replace(" 0A ", " FF ")), None);
        let six = format_address("00000000000000000000000001000000:0050").unwrap();
        assert_eq!(six, "[::1]:80");
    }

    /// Of an ext4 of which 5 % are root's: df says 95 % where 90 % of all are used.
    #[test]
    fn a_mount_is_as_full_as_df_says() {
        for (size, free, available, wanted) in [
            (1000.0, 100.0, 50.0, "95%"),
            (1000.0, 1000.0, 950.0, "0%"),
            (1000.0, 0.0, 0.0, "100%"),
            (1000.0, 999.0, 949.0, "1%"),
            (0.0, 0.0, 0.0, "-"),
        ] {
            assert_eq!(percent_used(size, free, available), wanted);
        }
    }

    #[test]
    fn who_used_most_comes_first() {
        let of = |ticks, started| ProcessUsage {
            name: format!("p{started}"),
            state: 'S',
            started,
            ticks,
            pages: 256 * started,
            threads: 1,
        };
        let used = |list: &[(u64, ProcessUsage)]| ProcessSnapshot {
            by_pid: list.iter().cloned().collect(),
        };
        let before = used(&[(1, of(10, 1)), (2, of(10, 2)), (3, of(500, 3))]);
        let after = used(&[(1, of(10, 1)), (2, of(60, 2)), (3, of(900, 4))]);
        let text = top(&before, &after, 1_000, 4_096);
        let lines: Vec<&str> = text.lines().skip(2).collect();
        assert!(lines[0].contains(" 50.0 ") && lines[0].ends_with("p2"), "{text}");
        // Another process of the same number has used nothing yet, and most of the memory.
        assert!(lines[3].contains("  0.0 ") && lines[3].ends_with("p4"), "{text}");
        assert!(truncate_answer("ü".repeat(ANSWER_BYTES_MAX)).len() <= ANSWER_BYTES_MAX);
        let here = used_here();
        assert!(here.contains("processes") && here.lines().count() > 3, "{here}");
    }

    fn used_here() -> String {
        let used = snapshot_processes(Path::new("/proc"));
        top(&used, &used, 1_000, 4_096)
    }
}
