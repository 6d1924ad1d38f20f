//! Writes the result of a query as Parquet, JSON lines or CSV.
//!
//! A command describes its result as a table (`table`), opens an [`ExportWriter`], adds the rows and finishes it.
//! A file gets its name only once it is complete, so a failed export never looks like a short one.

mod destination;
mod parquet_file;
pub(crate) mod samples;
pub(crate) mod table;
mod text_rows;

use crate::error::CliError;
use crate::output::complain;
use destination::Destination;
use parquet_file::ParquetWriter;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use strobe_wire::foreign;
use table::{Cell, Column};

/// The options that choose a format and a file.
#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// Write to this file. Its extension (.parquet, .jsonl or .csv) chooses the format.
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// The format, for standard output or a file with another extension.
    #[arg(long, value_enum)]
    format: Option<ExportFormat>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
enum ExportFormat {
    Parquet,
    #[value(alias = "ndjson")]
    Jsonl,
    Csv,
}

/// An export in progress.
pub(crate) struct ExportWriter {
    columns: Vec<Column>,
    encoder: RowEncoder,
    destination: Destination,
    rows: u64,
    warnings: Vec<String>,
}

/// Why an export has stopped.
#[derive(Debug)]
pub(crate) enum ExportError {
    /// The reader has seen enough, which is no failure.
    ClosedPipe,
    Failed(CliError),
}

enum RowEncoder {
    Parquet(Box<ParquetWriter>),
    JsonLines(BufWriter<Box<dyn Write + Send>>),
    Csv(BufWriter<Box<dyn Write + Send>>),
}

impl ExportArgs {
    pub(crate) fn is_requested(&self) -> bool {
        self.output.is_some() || self.format.is_some()
    }

    /// Starts an export with these columns.
    pub(crate) fn open(&self, columns: Vec<Column>) -> Result<ExportWriter, ExportError> {
        let path = self.output.as_deref().filter(|path| *path != Path::new("-"));
        let format = match self.format {
            Some(format) => format,
            None => path.map_or(Ok(ExportFormat::Jsonl), ExportFormat::of_path)?,
        };

        let destination = Destination::open(path)?;
        if format == ExportFormat::Parquet && destination.is_terminal() {
            return Err(
                CliError::usage("Parquet is a binary format; use --output FILE.parquet").into()
            );
        }
        let encoder = destination
            .writer()
            .and_then(|out| RowEncoder::new(format, &columns, out))
            .map_err(|why| write_failure(&destination, why))?;
        Ok(ExportWriter { columns, encoder, destination, rows: 0, warnings: Vec::new() })
    }
}

impl ExportFormat {
    fn of_path(path: &Path) -> Result<Self, CliError> {
        let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        match extension.as_str() {
            "parquet" => Ok(Self::Parquet),
            "jsonl" | "ndjson" | "json" => Ok(Self::Jsonl),
            "csv" => Ok(Self::Csv),
            _ => Err(CliError::usage(format!(
                "cannot tell the format of {}; name it .parquet, .jsonl or .csv, or use --format",
                path.display()
            ))),
        }
    }
}

impl ExportWriter {
    /// Adds a row, which has one cell for each column.
    pub(crate) fn add(&mut self, row: &[Cell<'_>]) -> Result<(), ExportError> {
        assert_eq!(row.len(), self.columns.len(), "a row has a cell for each column");
        self.rows += 1;
        let written = match &mut self.encoder {
            RowEncoder::Parquet(file) => file.add(row),
            RowEncoder::JsonLines(out) => {
                out.write_all(text_rows::json_line(&self.columns, row).as_bytes())
            }
            RowEncoder::Csv(out) => out.write_all(text_rows::csv_line(row).as_bytes()),
        };
        written.map_err(|why| write_failure(&self.destination, why))
    }

    /// Reports why rows may be missing, unless that was reported before.
    pub(crate) fn warn(&mut self, warning: &str) {
        if self.warnings.len() < WARNINGS_MAX && !self.warnings.iter().any(|known| known == warning)
        {
            complain(&format!("warning: {}", foreign::line(warning)));
            self.warnings.push(warning.to_owned());
        }
    }

    /// Completes the file. After a warning it is kept, but the command fails, so that a script notices.
    pub(crate) fn finish(self) -> Result<(), ExportError> {
        let Self { encoder, mut destination, rows, warnings, .. } = self;
        let flushed = match encoder {
            RowEncoder::Parquet(file) => file.finish(&warnings),
            RowEncoder::JsonLines(mut out) | RowEncoder::Csv(mut out) => out.flush(),
        };
        flushed
            .and_then(|()| destination.commit())
            .map_err(|why| write_failure(&destination, why))?;

        let unit = if rows == 1 { "row" } else { "rows" };
        let summary = format!("exported {rows} {unit} to {destination}");
        if !warnings.is_empty() {
            return Err(CliError::Unsuccessful(format!(
                "{summary}, but some may be missing; see the warnings"
            ))
            .into());
        }
        if destination.is_file() || rows == 0 {
            complain(&summary);
        }
        Ok(())
    }
}

impl RowEncoder {
    fn new(
        format: ExportFormat,
        columns: &[Column],
        out: Box<dyn Write + Send>,
    ) -> io::Result<Self> {
        match format {
            ExportFormat::Parquet => Ok(Self::Parquet(ParquetWriter::new(columns, out)?.into())),
            ExportFormat::Jsonl => Ok(Self::JsonLines(BufWriter::new(out))),
            ExportFormat::Csv => {
                let names = columns.iter().map(|column| Cell::Text(column.name.as_str().into()));
                let mut out = BufWriter::new(out);
                out.write_all(text_rows::csv_line(&Vec::from_iter(names)).as_bytes())?;
                Ok(Self::Csv(out))
            }
        }
    }
}

impl From<CliError> for ExportError {
    fn from(why: CliError) -> Self {
        Self::Failed(why)
    }
}

/// Turns the outcome of an export into that of its command.
pub(crate) fn command_result(outcome: Result<(), ExportError>) -> Result<(), CliError> {
    match outcome {
        Ok(()) | Err(ExportError::ClosedPipe) => Ok(()),
        Err(ExportError::Failed(why)) => Err(why),
    }
}

fn write_failure(destination: &Destination, error: io::Error) -> ExportError {
    match error.kind() {
        ErrorKind::BrokenPipe => ExportError::ClosedPipe,
        _ => ExportError::Failed(CliError::action(format!("write to {destination}"))(error)),
    }
}

const WARNINGS_MAX: usize = 100;
