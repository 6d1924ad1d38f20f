//! The patterns of a file, without a broker.
//!
//! Lines are first only masked and counted, and then grouped together, so the result does not depend on their order.
//! If a file has too many shapes for that, the rest of it is read with the patterns found so far, and lines with other
//! shapes go through the online miner. So memory is bounded, and each line still gets a pattern that matches it.

use super::input::LineInput;
use crate::logs::printer::OutputError;
use crate::output::complain;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use strobe_log_patterns::{CountedShape, LineShape, MinerConfig, PatternId, PatternMiner, group};
use strobe_wire::foreign;

/// What is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PatternReport {
    Table,
    Json,
    PerLine,
}

/// The lines that are grouped together.
#[derive(Default)]
struct ShapeBatch {
    shapes: Vec<CountedShape>,
    /// The first line of each shape.
    samples: Vec<String>,
    /// From the hash of a shape to its index.
    indexes: HashMap<u64, u32>,
    /// The index of each line's shape, if ids are to be printed.
    line_shapes: Vec<u32>,
}

/// The patterns of the lines so far.
struct PatternTally {
    by_shape: HashMap<u64, PatternId>,
    patterns: HashMap<PatternId, TalliedPattern>,
    miner: PatternMiner,
    line_count: u64,
    /// Lines whose pattern found no room in `patterns`.
    unlisted_count: u64,
}

struct TalliedPattern {
    text: String,
    count: u64,
    sample: String,
}

pub(super) fn run(path: &Path, report: PatternReport, limit: usize) -> Result<(), OutputError> {
    let name =
        if path.as_os_str() == "-" { "standard input".into() } else { path.to_string_lossy() };
    let unreadable = |why: io::Error| {
        OutputError::Failed(crate::error::CliError::action(format!("read {name}"))(why))
    };
    let mut input = LineInput::open(path).map_err(unreadable)?;
    let mut out = BufWriter::new(io::stdout().lock());

    let mut batch = ShapeBatch::default();
    while !batch.is_full()
        && let Some(line) = input.next_line().map_err(unreadable)?
    {
        batch.add(line, report);
    }
    let is_cut = batch.is_full();
    let mut tally = PatternTally::of(&batch);
    for index in &batch.line_shapes {
        writeln!(out, "{}", tally.by_shape[&batch.shapes[*index as usize].shape.hash64()])?;
    }
    drop(batch);

    if is_cut {
        complain(&format!(
            "warning: {name} is too large or too varied to be grouped at once; new patterns after line {} are found \
             line by line, which may split some",
            tally.line_count
        ));
    }
    while is_cut && let Some(line) = input.next_line().map_err(unreadable)? {
        let id = tally.add(line);
        if report == PatternReport::PerLine {
            writeln!(out, "{id}")?;
        }
    }

    if report != PatternReport::PerLine {
        tally.print(&mut out, report, limit)?;
    }
    Ok(out.flush()?)
}

impl ShapeBatch {
    fn is_full(&self) -> bool {
        self.shapes.len() >= BATCH_SHAPES_MAX || self.line_shapes.len() >= BATCH_LINES_MAX
    }

    fn add(&mut self, line: &[u8], report: PatternReport) {
        let shape = LineShape::of(line);
        let next_index = u32::try_from(self.shapes.len()).expect("a batch is small");
        let index = *self.indexes.entry(shape.hash64()).or_insert(next_index);
        if index == next_index {
            self.shapes.push(CountedShape { shape, count: 0 });
            self.samples.push(sample_of(line));
        }
        self.shapes[index as usize].count += 1;
        if report == PatternReport::PerLine {
            self.line_shapes.push(index);
        }
    }
}

impl PatternTally {
    fn of(batch: &ShapeBatch) -> Self {
        let mut tally = Self {
            by_shape: HashMap::new(),
            patterns: HashMap::new(),
            miner: PatternMiner::new(MinerConfig::STANDARD),
            line_count: 0,
            unlisted_count: 0,
        };
        for pattern in group(&batch.shapes) {
            let hashes = pattern.members.iter().map(|index| batch.shapes[*index].shape.hash64());
            tally.by_shape.extend(hashes.map(|hash| (hash, pattern.id)));
            tally.line_count += pattern.count;
            let sample = batch.samples[pattern.members[0]].clone();
            tally.patterns.insert(
                pattern.id,
                TalliedPattern { text: pattern.text, count: pattern.count, sample },
            );
        }
        tally
    }

    fn add(&mut self, line: &[u8]) -> PatternId {
        self.line_count += 1;
        let shape = LineShape::of(line);
        // The line's number serves as the time, by which the miner evicts.
        let known = self.by_shape.get(&shape.hash64()).copied();
        let id = known.unwrap_or_else(|| self.miner.learn_shape(&shape, self.line_count).id);

        let has_room = self.patterns.len() < 2 * BATCH_SHAPES_MAX;
        match self.patterns.get_mut(&id) {
            Some(pattern) => pattern.count += 1,
            None if has_room => {
                let text = self.miner.pattern(id).unwrap_or_default().to_owned();
                self.patterns
                    .insert(id, TalliedPattern { text, count: 1, sample: sample_of(line) });
            }
            None => self.unlisted_count += 1,
        }
        id
    }

    fn print(&self, out: &mut impl Write, report: PatternReport, limit: usize) -> io::Result<()> {
        let mut patterns = Vec::from_iter(&self.patterns);
        patterns.sort_by_key(|(_, pattern)| (Reverse(pattern.count), &pattern.text));
        let width = self.line_count.to_string().len().max("LINES".len());
        if report == PatternReport::Table {
            writeln!(out, "{:>width$}   SHARE  ID                PATTERN", "LINES")?;
        }

        for (id, TalliedPattern { text, count, sample }) in patterns.into_iter().take(limit) {
            let share = 100.0 * *count as f64 / self.line_count as f64;
            let row = match report {
                PatternReport::Json => {
                    serde_json::json!({"id": id.to_string(), "lines": count, "pattern": text, "sample": sample}).to_string()
                }
                _ => format!("{count:>width$}  {share:>5.1}%  {id}  {text}"),
            };
            writeln!(out, "{}", foreign::line(&row))?;
        }

        if self.unlisted_count > 0 {
            out.flush()?;
            complain(&format!(
                "warning: too many patterns; those of {} lines are not listed",
                self.unlisted_count
            ));
        }
        Ok(())
    }
}

fn sample_of(line: &[u8]) -> String {
    String::from_utf8_lossy(line.get(..SAMPLE_BYTES_MAX).unwrap_or(line)).into_owned()
}

const BATCH_SHAPES_MAX: usize = 50_000;
/// Takes 128 MiB.
const BATCH_LINES_MAX: usize = 32 << 20;
const SAMPLE_BYTES_MAX: usize = 1024;
