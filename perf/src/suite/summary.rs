//! Writes the index of all results: the targets with their figures, and where and how each result was measured.

mod builds;

use super::format_number;
use crate::report::MarkdownTable;
use serde_json::Value;
use std::fs;
use std::io;
use std::path::Path;

/// A figure for which the project has a target.
struct TargetFigure {
    what: &'static str,
    bar: &'static str,
    aim: &'static str,
    /// The name of the result file, without its extension.
    file: &'static str,
    /// The JSON pointer to the figure in that file.
    pointer: &'static str,
    digits: usize,
}

/// Writes `README.md` into `dir` from the results in it.
///
/// # Errors
/// The directory cannot be read or written.
pub fn write(dir: &Path) -> io::Result<()> {
    let mut results = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_stem().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
        if path.extension().is_some_and(|ending| ending == "json")
            && let Ok(value) = serde_json::from_str::<Value>(&fs::read_to_string(&path)?)
        {
            results.push((name, value));
        }
    }

    results.sort_by(|a, b| a.0.cmp(&b.0));
    fs::write(dir.join("README.md"), page(&results, dir))
}

fn page(results: &[(String, Value)], dir: &Path) -> String {
    let mut out = String::from(
        "# Results\n\n`scripts/perf` writes this page. Each figure is from one run on one machine, with the peers \
         in the same run. Ratios carry over to other machines; absolute figures do not.\n\n",
    );
    out += &target_table(results).markdown();
    out += &builds::section(&dir.join("builds"));
    out += "\n## All results\n\n";
    out + &index_table(results).markdown()
}

fn index_table(results: &[(String, Value)]) -> MarkdownTable {
    let head = ["result", "command", "machine and versions"].map(String::from).to_vec();
    let mut rows = Vec::new();
    for (name, value) in results {
        let failure = value["failed"].as_str().map(|why| format!(" **Failed:** {why}"));
        let command = value["command"].as_str().map(|command| format!("`{command}`"));
        rows.push(vec![
            format!("[{name}]({name}.md){}", failure.unwrap_or_default()),
            command.unwrap_or_default(),
            describe_machine(value),
        ]);
    }
    MarkdownTable { head, rows }
}

fn target_table(results: &[(String, Value)]) -> MarkdownTable {
    let head =
        ["measurement", "required", "goal", "result", "benchmark"].map(String::from).to_vec();
    let row = |target: &TargetFigure| {
        let value = results.iter().find(|(name, _)| name == target.file);
        let number = value.and_then(|(_, value)| value.pointer(target.pointer)?.as_f64());
        let mark = if number.is_some_and(|it| misses(it, target.bar)) { " **missed**" } else { "" };
        vec![
            target.what.into(),
            target.bar.into(),
            target.aim.into(),
            format_number(number, target.digits) + mark,
            target.file.into(),
        ]
    };
    MarkdownTable { head, rows: TARGETS.iter().map(row).collect() }
}

/// A limit is a maximum unless it begins with `≥`.
fn misses(figure: f64, limit: &str) -> bool {
    match limit.strip_prefix("≥ ") {
        Some(minimum) => minimum.parse().is_ok_and(|minimum: f64| figure < minimum),
        None => limit.parse().is_ok_and(|maximum: f64| figure > maximum),
    }
}

/// The machine and the versions, on one line.
fn describe_machine(value: &Value) -> String {
    let machine = &value["machine"];
    let text = |field: &Value| match field {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };

    let mut parts = vec![
        format!("{} cores of {}", text(&machine["cores"]), text(&machine["processor"])),
        format!("{} MiB", text(&machine["memory_mib"])),
        format!("Linux {}", text(&machine["kernel"])),
        format!("load {} at the end", text(&machine["load_1m"])),
    ];
    let versions = value["versions"].as_object().into_iter().flatten();
    parts.extend(
        versions.filter_map(|(name, version)| Some(format!("{name}: {}", version.as_str()?))),
    );
    parts.join(" · ")
}

const TARGETS: &[TargetFigure] = &[
    TargetFigure {
        what: "1,000 agents × 175 series at 1 Hz: broker CPU, µs a sample",
        bar: "0.7",
        aim: "0.2",
        file: "load-1000x175",
        pointer: "/broker_cpu_us_per_sample",
        digits: 3,
    },
    TargetFigure {
        what: "the same: broker PSS at its peak, MiB",
        bar: "128",
        aim: "64",
        file: "load-1000x175",
        pointer: "/broker_pss_mib_peak",
        digits: 0,
    },
    TargetFigure {
        what: "the same: sent → acknowledged p99, ms",
        bar: "150",
        aim: "–",
        file: "load-1000x175",
        pointer: "/ack_ms_p99",
        digits: 1,
    },
    TargetFigure {
        what: "the same: frames lost",
        bar: "0",
        aim: "0",
        file: "load-1000x175",
        pointer: "/frames_lost",
        digits: 0,
    },
    TargetFigure {
        what: "victoria-metrics, the same samples: CPU × Strobe's",
        bar: "–",
        aim: "–",
        file: "load-1000x175",
        pointer: "/victoria_metrics/cpu_over_strobe",
        digits: 1,
    },
    TargetFigure {
        what: "prometheus, the same samples: CPU × Strobe's",
        bar: "–",
        aim: "–",
        file: "load-1000x175",
        pointer: "/prometheus/cpu_over_strobe",
        digits: 1,
    },
    TargetFigure {
        what: "control plane of three brokers, with fsync: proposals a second",
        bar: "≥ 200",
        aim: "1000",
        file: "proposals-3",
        pointer: "/proposals_per_s",
        digits: 0,
    },
    TargetFigure {
        what: "1,000 control groups and 5,000 processes at 1 Hz: % of a core",
        bar: "3",
        aim: "1.5",
        file: "families",
        pointer: "/percent",
        digits: 2,
    },
    TargetFigure {
        what: "an hour of churn: agent's anonymous memory, KiB more in its second half",
        bar: "0",
        aim: "0",
        file: "churn",
        pointer: "/grown_kib",
        digits: 0,
    },
    TargetFigure {
        what: "10,000 agents × 1 KiB at 1 Hz: broker CPU, % of one core",
        bar: "70",
        aim: "35",
        file: "load-10000x112-row",
        pointer: "/broker_cpu_percent_of_core",
        digits: 1,
    },
    TargetFigure {
        what: "the same: broker PSS at its peak, MiB",
        bar: "–",
        aim: "400",
        file: "load-10000x112-row",
        pointer: "/broker_pss_mib_peak",
        digits: 0,
    },
    TargetFigure {
        what: "the same: frames lost",
        bar: "0",
        aim: "0",
        file: "load-10000x112-row",
        pointer: "/frames_lost",
        digits: 0,
    },
    TargetFigure {
        what: "the same: sent → acknowledged p99 while all is sealed, ms",
        bar: "–",
        aim: "100",
        file: "load-10000x112-row",
        pointer: "/ack_ms_p99",
        digits: 0,
    },
    TargetFigure {
        what: "the same: broker ready after SIGKILL → all acknowledged again, s",
        bar: "–",
        aim: "5",
        file: "busy-10000",
        pointer: "/restart/back_s",
        digits: 1,
    },
    TargetFigure {
        what: "real /proc data: stored bytes a sample, all files",
        bar: "0.6",
        aim: "0.45",
        file: "bytes",
        pointer: "/strobe_bytes_per_sample",
        digits: 3,
    },
    TargetFigure {
        what: "victoria-metrics on the same data, all files: bytes × Strobe's",
        bar: "≥ 1",
        aim: "–",
        file: "bytes",
        pointer: "/victoria_metrics_over_strobe",
        digits: 2,
    },
    TargetFigure {
        what: "100 dashboards: sent → browser p99, ms",
        bar: "50",
        aim: "5",
        file: "live",
        pointer: "/row_ms_p99",
        digits: 1,
    },
    TargetFigure {
        what: "3 brokers, 5,000 × 200 and a Redis: acknowledged, p99 ms",
        bar: "500",
        aim: "",
        file: "cluster-3x5000x200",
        pointer: "/ack_ms_p99",
        digits: 0,
    },
    TargetFigure {
        what: "3 brokers, 5,000 × 200 and a Redis: frames lost",
        bar: "0",
        aim: "0",
        file: "cluster-3x5000x200",
        pointer: "/frames_lost",
        digits: 0,
    },
    TargetFigure {
        what: "Brokers killed and paused: rows twice on disk, of which queries see one",
        bar: "",
        aim: "",
        file: "cluster-3x1000x200-hurt",
        pointer: "/rows_twice",
        digits: 0,
    },
    TargetFigure {
        what: "Brokers killed and paused: longest gap of a host in all of the run, p99 s",
        bar: "",
        aim: "",
        file: "cluster-3x1000x200-hurt",
        pointer: "/gap_s_p99",
        digits: 2,
    },
    TargetFigure {
        what: "A broker killed, alone: gaps of its 333 agents, p99 s",
        bar: "3",
        aim: "1.5",
        file: "cluster-3x1000x200-kills",
        pointer: "/single/gap_s_p99",
        digits: 2,
    },
    TargetFigure {
        what: "The leader killed, alone: until another one leads, the longest of all, s",
        bar: "2",
        aim: "1.2",
        file: "cluster-3x1000x200-kills",
        pointer: "/single/elected_s_max",
        digits: 2,
    },
    TargetFigure {
        what: "1,000 faults in brokers and their Redis, several down at once: frames lost",
        bar: "0",
        aim: "0",
        file: "cluster-3x200x200-faults",
        pointer: "/frames_lost",
        digits: 0,
    },
    TargetFigure {
        what: "fault → webhook, rule every 1 s: p99, ms",
        bar: "–",
        aim: "2000",
        file: "alerts-latency",
        pointer: "/strobe/every_1s_ms_p99",
        digits: 0,
    },
    TargetFigure {
        what: "the same, rule every 250 ms",
        bar: "–",
        aim: "2000",
        file: "alerts-latency",
        pointer: "/strobe/every_250ms_ms_p99",
        digits: 0,
    },
    TargetFigure {
        what: "1,000 rules over 1,000 hosts every 15 s: % of a core",
        bar: "–",
        aim: "10",
        file: "alerts-cost",
        pointer: "/strobe/rules_core_percent",
        digits: 1,
    },
    TargetFigure {
        what: "the same: % of prometheus' CPU",
        bar: "–",
        aim: "25",
        file: "alerts-cost",
        pointer: "/strobe/percent_of_prometheus",
        digits: 1,
    },
    TargetFigure {
        what: "10,000 alerts at once: alerts in no message",
        bar: "–",
        aim: "0",
        file: "alerts-storm",
        pointer: "/strobe/firing_lost",
        digits: 0,
    },
    TargetFigure {
        what: "the same: the page's request, p99, ms",
        bar: "–",
        aim: "100",
        file: "alerts-storm",
        pointer: "/strobe/page_ms_p99",
        digits: 0,
    },
    TargetFigure {
        what: "leader killed 200 times: missed notifications",
        bar: "–",
        aim: "0",
        file: "alerts-failover",
        pointer: "/strobe/missed",
        digits: 0,
    },
    TargetFigure {
        what: "the same: sent twice, other than as a marked repeat",
        bar: "–",
        aim: "0",
        file: "alerts-failover",
        pointer: "/strobe/duplicates",
        digits: 0,
    },
    TargetFigure {
        what: "a request with a key: added CPU, µs",
        bar: "5",
        aim: "5",
        file: "access-key",
        pointer: "/open_bearer/added_cpu_us",
        digits: 1,
    },
    TargetFigure {
        what: "1,000 wrong passwords a second: frames lost",
        bar: "0",
        aim: "0",
        file: "access-passwords",
        pointer: "/many_addresses/frames_lost",
        digits: 0,
    },
    TargetFigure {
        what: "encryption: added CPU of ingest, %",
        bar: "5",
        aim: "5",
        file: "encryption",
        pointer: "/more_cpu_percent",
        digits: 1,
    },
    TargetFigure {
        what: "logs: disk ÷ VictoriaLogs",
        bar: "0.6",
        aim: "0.4",
        file: "logs",
        pointer: "/disk_bytes/ratio",
        digits: 2,
    },
    TargetFigure {
        what: "the same: CPU for ingest and compaction",
        bar: "1",
        aim: "0.33",
        file: "logs",
        pointer: "/ingest_cpu_ms/ratio",
        digits: 2,
    },
    TargetFigure {
        what: "the same: time to search for a common word",
        bar: "1",
        aim: "0.1",
        file: "logs",
        pointer: "/search_common_ms/ratio",
        digits: 2,
    },
    TargetFigure {
        what: "queries on log fields: CPU ÷ VictoriaLogs, geometric mean",
        bar: "1",
        aim: "0.5",
        file: "log-fields",
        pointer: "/fields_mean/strobe",
        digits: 2,
    },
    TargetFigure {
        what: "the same: the worst",
        bar: "4",
        aim: "1",
        file: "log-fields",
        pointer: "/fields_worst/strobe",
        digits: 2,
    },
    TargetFigure {
        what: "the same: the worst request of the Logs page",
        bar: "1.2",
        aim: "0.3",
        file: "log-fields",
        pointer: "/page_worst/strobe",
        digits: 2,
    },
    TargetFigure {
        what: "the same: peak memory during ingest",
        bar: "1",
        aim: "0.5",
        file: "log-fields",
        pointer: "/ingest_memory_mb/ratio",
        digits: 2,
    },
    TargetFigure {
        what: "100 log lines a second: agent CPU ÷ rsyslog",
        bar: "0.3",
        aim: "0.07",
        file: "logs",
        pointer: "/agent_cpu_ms/ratio",
        digits: 2,
    },
    TargetFigure {
        what: "the same: written → shown p99, ms",
        bar: "1000",
        aim: "300",
        file: "logs",
        pointer: "/latency_busy_p99_ms/strobe",
        digits: 0,
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_missed_limit_is_marked() {
        let bytes = json!({ "strobe_bytes_per_sample": 0.7, "victoria_metrics_over_strobe": 0.9 });
        let proposals = json!({ "proposals_per_s": 300 });
        let page = page(
            &[("bytes".into(), bytes), ("proposals-3".into(), proposals)],
            Path::new("/nonexistent"),
        );
        for cell in ["| 0.700 **missed** |", "| 0.90 **missed** |", "| 300 |"] {
            assert!(page.contains(cell), "{page}");
        }
    }

    #[test]
    fn what_is_missing_is_a_dash_and_what_failed_says_so() {
        let value =
            json!({ "row_ms_p99": 3.25, "failed": "2 lost", "command": "strobe-perf live" });
        let page = page(&[("live".into(), value)], Path::new("/nonexistent"));
        assert!(page.contains("sent → browser p99, ms | 50 | 5 | 3.2 | live |"), "{page}");
        assert!(page.contains("**Failed:** 2 lost"), "{page}");
        assert!(page.contains("| 70 | 35 | – | load-10000x112-row |"), "{page}");
    }
}
