//! Queries about the fields of lines, and the Logs page's requests, beside a VictoriaLogs that parses JSON at ingest.

mod questions;
mod workload;

use super::deployment::SingleProcess;
use super::meters::{self, memory_mb, time_request};
use super::table::ComparisonTable;
use super::victoria::{JsonLines, VICTORIA_LOGS, VictoriaLogs};
use crate::broker::bytes_of;
use crate::run;
use crate::suite::BenchPaths;
use crate::suite::alerts::programs::{ChildProgram, get};
use questions::{CountedRequest, LogQuestion};
use std::io::{self, Error};
use std::time::Duration;
use workload::{DAY_NS, FieldWorkload};

struct FieldComparison<'a> {
    strobe: SingleProcess,
    peer: Option<VictoriaLogs>,
    turns: u32,
    table: &'a mut ComparisonTable,
}

/// Some questions, and what their ratios should be.
struct QuestionGroup {
    name: &'static str,
    questions: Vec<LogQuestion>,
    mean_target: &'static str,
    worst_target: &'static str,
}

pub(super) fn measure(
    bench: &BenchPaths,
    lines: u32,
    turns: u32,
    table: &mut ComparisonTable,
) -> io::Result<()> {
    let last_hour_ns = (run::wall_us().cast_signed() * 1000 / HOUR_NS - 1) * HOUR_NS;
    let month = FieldWorkload::generate(lines, last_hour_ns - 29 * DAY_NS..last_hour_ns)?;
    table.add("entries", "lines over 29 days").strobe(lines.into());

    let peer = VictoriaLogs::start(
        &bench.scratch("log-fields-peer").map_err(Error::other)?,
        JsonLines::Parsed,
    )?;
    let mut comparison =
        FieldComparison { strobe: SingleProcess::start(bench)?, peer, turns, table };
    comparison.load(&month)?;
    comparison.ask(
        &month,
        &QuestionGroup {
            name: "fields",
            questions: questions::about_fields(&month),
            mean_target: "≤ 1 (0.5)",
            worst_target: "≤ 4 (1)",
        },
    )?;
    comparison.ask(
        &month,
        &QuestionGroup {
            name: "page",
            questions: questions::of_logs_page(&month),
            mean_target: "",
            worst_target: "≤ 1.2 (0.3)",
        },
    )?;

    // Nobody asks for these to be compacted.
    let hour = FieldWorkload::generate(lines / 20, last_hour_ns..last_hour_ns + HOUR_NS)?;
    comparison.table.add("recent_entries", "recent lines").strobe(hour.events.len() as f64);
    comparison.strobe.push(&hour.requests)?;
    comparison.peer.iter().try_for_each(|peer| peer.push(&hour.requests))?;
    let mut recent = QuestionGroup {
        name: "first",
        questions: questions::about_fields(&hour),
        mean_target: "",
        worst_target: "",
    };
    for (name, turns) in [("first", 1), ("recent", turns)] {
        meters::pause(SETTLE);
        (recent.name, comparison.turns) = (name, turns);
        comparison.ask(&hour, &recent)?;
    }
    Ok(())
}

impl FieldComparison<'_> {
    fn load(&mut self, workload: &FieldWorkload) -> io::Result<()> {
        let Self { strobe, peer, table, .. } = self;
        let own_ms = strobe.load(&workload.requests)?;
        let peer_ms = peer.as_ref().map(|peer| peer.load(&workload.requests)).transpose()?;
        table
            .add("ingest_cpu_ms", "CPU for ingest and compaction, ms")
            .strobe(own_ms)
            .beside(VICTORIA_LOGS, peer_ms);
        meters::pause(SETTLE);

        let peak_mb = |program: &ChildProgram| memory_mb(program.pid(), "VmHWM:");
        let peer_mb = peer.as_ref().map(|peer| peak_mb(&peer.program)).transpose()?;
        let row = table
            .add("ingest_memory_mb", "peak memory meanwhile, MB")
            .strobe(peak_mb(&strobe.program)?);
        row.beside(VICTORIA_LOGS, peer_mb).target("ratio ≤ 1 (0.5)");
        let row = table
            .add("segment_bytes", "disk, segments, bytes")
            .strobe(bytes_of(&strobe.dir.join("logs/segments")) as f64);
        row.beside(VICTORIA_LOGS, peer.as_ref().map(|peer| bytes_of(&peer.data) as f64));
        Ok(())
    }

    fn ask(&mut self, workload: &FieldWorkload, group: &QuestionGroup) -> io::Result<()> {
        let name = group.name;
        let mut ratios = Vec::new();
        for LogQuestion { key, own, peer, expected } in &group.questions {
            let own_ms = self.cpu_ms(&self.strobe.program, own, workload, *expected)?;
            let peer_ms = self
                .peer
                .as_ref()
                .map(|victoria| self.cpu_ms(&victoria.program, peer, workload, *expected))
                .transpose()?;
            ratios.extend(peer_ms.map(|peer_ms| own_ms / peer_ms));
            let what = format!("{name}: {}, CPU ms", key.replace('_', " "));
            self.table
                .add(&format!("{name}_{key}"), &what)
                .strobe(own_ms)
                .beside(VICTORIA_LOGS, peer_ms);
        }

        if let Some(worst) = ratios.iter().copied().reduce(f64::max) {
            let mean = ratios.iter().product::<f64>().powf(1.0 / ratios.len() as f64);
            self.table
                .add(&format!("{name}_mean"), &format!("**{name}: geometric mean of the ratios**"))
                .strobe(mean)
                .target(group.mean_target);
            self.table
                .add(&format!("{name}_worst"), &format!("**{name}: the worst ratio**"))
                .strobe(worst)
                .target(group.worst_target);
        }
        Ok(())
    }

    /// Returns the median, which leaves out what the server does every few seconds by itself.
    fn cpu_ms(
        &self,
        server: &ChildProgram,
        request: &CountedRequest,
        workload: &FieldWorkload,
        expected: Option<u64>,
    ) -> io::Result<f64> {
        let [start, end] =
            [workload.time_ns.start, workload.time_ns.end].map(|ns| ns / 1_000_000_000);
        let path = format!("{}&start={start}&end={end}&time={end}", request.path);
        let ask = || {
            let total = request.total(&get(server.port, &path)?)?;
            match expected.map_or(total > 0.0, |expected| (total - expected as f64).abs() < 0.5) {
                true => Ok(()),
                false => Err(Error::other(format!("{path}: found {total}, expected {expected:?}"))),
            }
        };
        let costs = (0..self.turns).map(|_| Ok(time_request(&[server.pid()], 1, ask)?.cpu_ms));
        Ok(crate::report::median(&costs.collect::<io::Result<Vec<f64>>>()?).unwrap_or(f64::NAN))
    }
}

const HOUR_NS: i64 = DAY_NS / 24;
/// Both finish their work in the background within this time.
const SETTLE: Duration = Duration::from_secs(7);
