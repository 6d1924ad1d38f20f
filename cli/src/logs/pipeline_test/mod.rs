//! `strobe logs test`: runs pipelines over a file as an agent would, and shows what each step does. It needs no broker.

mod report;

use super::printer::OutputError;
use super::time_range::now_ns;
use crate::error::CliError;
use crate::output::complain;
use flate2::bufread::MultiGzDecoder;
use report::{ReportFormat, TestReport};
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_log_pipeline::{
    DecodedEntry, DecoderState, FileDecoder, OutputChannel, PipelineConfig, PipelineOptions,
    PipelineRunner, PipelineSet, ReadTimes,
};
use strobe_wire::logs::{EntryBuffer, LogLabel, LogRun, LogSourceId, PositionUnit};

/// `strobe logs test`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct PipelineTestArgs {
    /// A TOML file with pipelines, such as the fleet's configuration.
    #[arg(value_name = "PIPELINE")]
    pipelines: PathBuf,
    /// A log file, plain or gzip, or - for standard input.
    file: PathBuf,
    /// A label of the stream. With labels, each pipeline's `match` decides whether it applies; without, all apply.
    #[arg(long, short, value_name = "NAME=VALUE", value_parser = parse_label)]
    label: Vec<LogLabel>,
    /// Apply only this pipeline, whatever its `match`. Can be repeated.
    #[arg(long, short, value_name = "NAME")]
    pipeline: Vec<String>,
    /// A regular expression that matches the first line of each record, or `off` [default: detected].
    #[arg(long, value_name = "REGEX")]
    multiline: Option<String>,
    /// Print one JSON object per entry, and a last one with the series.
    #[arg(long, group = "report")]
    json: bool,
    /// Print only the text that would be stored.
    #[arg(long, group = "report")]
    raw: bool,
    /// Print only the totals and the series.
    #[arg(long, group = "report")]
    summary: bool,
}

pub(super) fn run(args: &PipelineTestArgs) -> Result<(), CliError> {
    match test(args) {
        Ok(()) | Err(OutputError::ClosedPipe) => Ok(()),
        Err(OutputError::Failed(why)) => Err(why),
    }
}

fn test(args: &PipelineTestArgs) -> Result<(), OutputError> {
    let mut runner = choose_pipelines(args)?;
    let options = PipelineOptions { multiline: args.multiline.clone(), ..Default::default() };
    let config = PipelineConfig::new(&options).map_err(CliError::input("--multiline"))?;
    let mut decoder = FileDecoder::new(Arc::new(config), DecoderState::default());

    let name = args.file.display();
    let mut input = open(&args.file).map_err(CliError::input(&name))?;
    let mut report = TestReport::new(args.format());
    let now_ns = now_ns();
    let times = ReadTimes { now_ns, modified_ns: now_ns, is_live: false };

    let mut buffer = vec![0; READ_BYTES];
    let mut runs = Vec::new();
    loop {
        let length = match input.read(&mut buffer) {
            Err(why) if why.kind() == ErrorKind::Interrupted => continue,
            read => read.map_err(CliError::input(&name))?,
        };
        let mut collect = |decoded: DecodedEntry<'_>| runs.push(run_of(&decoded, &args.label));
        match length {
            0 => decoder.flush_line(times, &mut collect),
            _ => decoder.push(&buffer[..length], times, &mut collect),
        }

        runs.drain(..).try_for_each(|run| report.process(&mut runner, run, now_ns))?;
        report.flush()?;
        if decoder.take_counts().is_binary {
            return Err(CliError::input(&name)(BINARY).into());
        }
        if length == 0 {
            return Ok(report.finish(&runner)?);
        }
    }
}

fn choose_pipelines(args: &PipelineTestArgs) -> Result<PipelineRunner, CliError> {
    let path = args.pipelines.display();
    let all = read_pipelines(&args.pipelines).map_err(CliError::input(&path))?;
    let names = all.names().collect::<Vec<_>>().join(", ");
    if let Some(wanted) = args.pipeline.iter().find(|it| all.names().all(|name| name != *it)) {
        return Err(CliError::usage(format!("{path} has no pipeline {wanted:?}; it has {names}")));
    }

    let runner = PipelineRunner::new(if !args.pipeline.is_empty() {
        all.for_every_stream(|name| args.pipeline.iter().any(|wanted| wanted == name))
    } else if args.label.is_empty() {
        if all.len() > 1 {
            complain(&format!(
                "applying all pipelines ({names}); choose with --label or --pipeline"
            ));
        }
        all.for_every_stream(|_| true)
    } else {
        all
    });
    if !runner.matches(&args.label) {
        return Err(CliError::usage(format!(
            "none of the pipelines in {path} ({names}) matches these labels"
        )));
    }
    Ok(runner)
}

fn read_pipelines(path: &Path) -> Result<PipelineSet, CliError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(TOML_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(CliError::library)? as u64 > TOML_BYTES_MAX {
        return Err(CliError::usage(
            "too large for a configuration; give the pipelines first, then the log",
        ));
    }

    let text = str::from_utf8(&bytes)
        .map_err(|_| CliError::usage("not UTF-8; save it in that encoding"))?;
    match PipelineSet::parse(text).map_err(CliError::library)? {
        set if set.is_empty() => Err(CliError::usage("no [[pipeline]] table was found")),
        set => Ok(set),
    }
}

fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    let input: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut input = BufReader::new(input);
    if input.fill_buf()?.starts_with(b"\x1f\x8b") {
        return Ok(Box::new(MultiGzDecoder::new(input)));
    }
    Ok(Box::new(input))
}

/// Each entry is a run of its own, so that the steps' reports and the result belong together.
fn run_of(decoded: &DecodedEntry<'_>, labels: &[LogLabel]) -> LogRun {
    let mut labels = labels.to_vec();
    let stream = match decoded.channel {
        OutputChannel::Plain => None,
        OutputChannel::Stdout => Some("stdout"),
        OutputChannel::Stderr => Some("stderr"),
    };
    labels.retain(|label| stream.is_none() || label.name != "stream");
    labels.extend(stream.map(|stream| LogLabel::new("stream", stream)));

    let mut entries = EntryBuffer::default();
    entries.push(&decoded.placed.entry);
    let source = LogSourceId(decoded.channel as u128);
    LogRun { labels, source, unit: PositionUnit::Bytes, start: decoded.placed.start, entries }
}

fn parse_label(text: &str) -> Result<LogLabel, CliError> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| LogLabel::new(name, value.trim_matches('"')))
        .ok_or_else(|| CliError::usage("expected NAME=VALUE, such as service_name=nginx"))
}

impl PipelineTestArgs {
    fn format(&self) -> ReportFormat {
        match [self.json, self.raw, self.summary] {
            [true, _, _] => ReportFormat::Json,
            [_, true, _] => ReportFormat::Raw,
            [_, _, true] => ReportFormat::Summary,
            _ => ReportFormat::Steps,
        }
    }
}

const READ_BYTES: usize = 64 << 10;
const TOML_BYTES_MAX: u64 = 4 << 20;
const BINARY: &str = "not a text file; if it is compressed with anything but gzip, unpack it first";
const EXAMPLES: &str = "Examples:
  tail -n 20 /var/log/nginx/access.log | strobe logs test fleet.toml - --label service_name=nginx
  strobe logs test fleet.toml /var/log/app.log --pipeline app --summary";
