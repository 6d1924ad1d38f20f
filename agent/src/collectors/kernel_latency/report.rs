//! Parses the report of `strobe-kernel`, whose format is described in `agent/kernel/src/report.rs`.

use super::metrics::SubjectKind;
use std::collections::HashMap;
use std::io;

/// The counters of the last report, by the numbers of their lines. `None` before the first.
#[derive(Debug, Default)]
pub(super) struct LastCounters(Option<HashMap<u64, Vec<u64>>>);

/// What has happened between two reports.
#[derive(Debug)]
pub(super) struct ReportGrowth<'a> {
    pub(super) is_attached: bool,
    pub(super) cpus: u64,
    pub(super) is_first: bool,
    pub(super) lines: Vec<ReportLine<'a>>,
}

/// One line, with as many counters as its kind has.
#[derive(Debug)]
pub(super) struct ReportLine<'a> {
    pub(super) kind: SubjectKind,
    pub(super) number: u64,
    pub(super) counters: Vec<u64>,
    pub(super) name: &'a str,
}

/// Why there is no report.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReportError {
    #[error("{0}; it must be running, and the agent must be in the group of its socket")]
    Connect(io::Error),
    #[error("no complete answer: {0}")]
    Read(io::Error),
    #[error("its report is of an unknown version; upgrade the agent")]
    Version,
    #[error("its report is incomplete or malformed")]
    Malformed,
}

impl LastCounters {
    /// Parses a report, and remembers its counters. After an error, the next report makes up for this one.
    pub(super) fn subtract_from<'a>(
        &mut self,
        text: &'a str,
    ) -> Result<ReportGrowth<'a>, ReportError> {
        let mut lines = text.strip_suffix("\nend\n").ok_or(ReportError::Malformed)?.split('\n');
        let status = lines
            .next()
            .and_then(|line| line.strip_prefix("strobe-kernel 1 "))
            .ok_or(ReportError::Version)?;
        let (is_attached, cpus) = status.split_once(' ').ok_or(ReportError::Malformed)?;
        let mut report = ReportGrowth {
            is_attached: is_attached == "1",
            cpus: cpus.parse().map_err(|_| ReportError::Malformed)?,
            is_first: self.0.is_none(),
            lines: Vec::new(),
        };

        let mut current = HashMap::new();
        for (kind, rest) in lines.filter_map(|line| line.split_once(' ')) {
            let Some(kind) = kind_of(kind) else { continue };
            let mut line = parse_line(kind, rest).ok_or(ReportError::Malformed)?;
            current.insert(line.number, line.counters.clone());

            // What happened before this agent started may have been reported by its predecessor.
            let before = self.0.as_ref().unwrap_or(&current).get(&line.number);
            for (counter, before) in line.counters.iter_mut().zip(before.into_iter().flatten()) {
                *counter = counter.wrapping_sub(*before);
            }
            report.lines.push(line);
        }
        self.0 = Some(current);
        Ok(report)
    }
}

fn kind_of(word: &str) -> Option<SubjectKind> {
    match word {
        "self" => Some(SubjectKind::Program),
        "host" => Some(SubjectKind::Host),
        "cgroup" => Some(SubjectKind::Workload),
        "disk" => Some(SubjectKind::Disk),
        "pair" => Some(SubjectKind::Pair),
        _ => None,
    }
}

fn parse_line(kind: SubjectKind, text: &str) -> Option<ReportLine<'_>> {
    let (number, rest) = text.split_once(' ')?;
    let (counters, name) = rest.split_once(' ')?;
    let mut counters = counters.split(',');
    let counters =
        (0..kind.counter_count()).map(|_| counters.next()?.parse().ok()).collect::<Option<_>>()?;
    Some(ReportLine { kind, number: number.parse().ok()?, counters, name })
}
