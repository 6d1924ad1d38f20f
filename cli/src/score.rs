//! `strobe score FILE.csv`: the agent's anomaly scores for rows of `timestamp,value`.
//!
//! The output is the input with one more column. Rows are scored as they are read, so the input may be a
//! pipe.

mod table;
mod timestamp;

use crate::error::CliError;
use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::path::PathBuf;
use strobe_agent::score::{AnomalyScorer, BriefScorer};
use table::{TableText, number};
use timestamp::{DateOrder, check_first, seconds};

#[derive(Debug, clap::Args)]
pub(crate) struct ScoreArgs {
    /// Timestamp and value rows in time order, separated by commas, semicolons or tabs; - reads standard input.
    /// Timestamps are Unix seconds (ms, µs and ns are detected by magnitude), RFC 3339, or spreadsheet-style dates
    /// and times in UTC. A header row, if present, identifies the two columns; other columns are passed through.
    #[arg(value_name = "FILE.csv")]
    file: PathBuf,
    /// Use the compact 64-byte scorer that agents use for non-hot series, which ignores time of day and level
    /// shifts.
    #[arg(long)]
    brief: bool,
    /// How to interpret ambiguous timestamps.
    #[arg(long, value_name = "ORDER")]
    dates: Option<DateOrder>,
}

pub(crate) fn run(args: &ScoreArgs) -> Result<(), CliError> {
    let name = args.file.display().to_string();
    let input: Box<dyn Read> = if name == "-" {
        Box::new(io::stdin().lock())
    } else {
        Box::new(File::open(&args.file).map_err(CliError::action(format!("read {name}")))?)
    };

    let out = BufWriter::new(io::stdout().lock());
    match score(input, out, args.brief, args.dates) {
        Ok(()) => Ok(()),
        // A reader that went away (`| head`) is no error.
        Err(ScoreFailure::Write(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(ScoreFailure::Write(error)) => Err(CliError::action("write the scores")(error)),
        Err(ScoreFailure::Row(line, why)) => {
            Err(CliError::input(format!("{name}, line {line}"))(why))
        }
    }
}

enum ScoreFailure {
    Write(io::Error),
    Row(u64, String),
}

/// Which columns are the time and the value.
#[derive(Clone, Copy)]
struct ColumnChoice {
    time: usize,
    value: usize,
}

/// The time and value of one row.
struct TimedValue {
    time_s: f64,
    /// NaN if the field is empty.
    value: f64,
}

/// The scorer that `--brief` selects.
enum ChosenScorer {
    Full(Box<AnomalyScorer>),
    Brief(BriefScorer),
}

fn score(
    input: impl Read,
    out: impl Write,
    brief: bool,
    order: Option<DateOrder>,
) -> Result<(), ScoreFailure> {
    let TableText { rest, delimiter } =
        table::open(input).map_err(|why| ScoreFailure::Row(1, why.to_string()))?;

    // Whether there is a header is decided below. Rows may differ in length, and the output keeps the
    // input's delimiter.
    let mut rows = csv::ReaderBuilder::new();
    let mut rows = rows.has_headers(false).flexible(true).delimiter(delimiter).from_reader(rest);
    let mut out = csv::WriterBuilder::new().flexible(true).delimiter(delimiter).from_writer(out);

    let mut columns = ColumnChoice { time: 0, value: 1 };
    let mut scoring = if brief {
        ChosenScorer::Brief(BriefScorer::default())
    } else {
        ChosenScorer::Full(Box::default())
    };

    // Records are bytes, so that other columns pass through in whatever encoding they have.
    let mut row = csv::ByteRecord::new();
    let (mut has_begun, mut has_values) = (false, false);
    loop {
        let more = rows.read_byte_record(&mut row);
        let line = row.position().map_or(1, csv::Position::line);
        if !more.map_err(|why| ScoreFailure::Row(line, why.to_string()))? {
            break;
        }

        let is_empty = |field: &[u8]| field.trim_ascii().is_empty();
        if row.iter().all(is_empty) || !has_begun && is_title(&row) {
            // Spreadsheets leave rows empty, and people write a title above the names.
            write(&mut out, &row)?;
            continue;
        }

        // Only the first row with content can be the header.
        if !std::mem::replace(&mut has_begun, true)
            && let Some(named) = parse_header(&row, delimiter)
        {
            columns = named;
            row.push_field(b"anomaly_score");
            write(&mut out, &row)?;
            continue;
        }

        check_encoding(&row, columns).map_err(|why| ScoreFailure::Row(line, why.to_string()))?;
        if !std::mem::replace(&mut has_values, true) {
            let first = text(&row, columns.time);
            check_first(&first, order).map_err(|why| ScoreFailure::Row(line, why.to_string()))?;
        }
        let parsed = parse_row(&row, columns, delimiter, order);
        let TimedValue { time_s, value } =
            parsed.map_err(|why| ScoreFailure::Row(line, why.to_string()))?;

        let score = match &mut scoring {
            ChosenScorer::Full(scorer) => scorer.score(time_s, value),
            ChosenScorer::Brief(scorer) => scorer.score(value),
        };
        row.push_field(format!("{score:.6}").as_bytes());
        write(&mut out, &row)?;
    }
    out.flush().map_err(ScoreFailure::Write)
}

fn write(out: &mut csv::Writer<impl Write>, row: &csv::ByteRecord) -> Result<(), ScoreFailure> {
    // Unwrap the I/O error, so that the caller can recognise a broken pipe.
    out.write_record(row).map_err(|why| match why.into_kind() {
        csv::ErrorKind::Io(error) => ScoreFailure::Write(error),
        kind => ScoreFailure::Write(io::Error::other(format!("{kind:?}"))),
    })
}

/// Whether the row has a text in its first field, and nothing else that could be a value.
fn is_title(row: &csv::ByteRecord) -> bool {
    let filled = row.iter().filter(|field| !field.trim_ascii().is_empty()).count();
    let first = text(row, 0);
    filled == 1 && 1 < row.len() && !first.is_empty() && first.parse::<f64>().is_err()
}

/// Returns a field as text. Decoding is lossy, since no number contains bytes of an unknown encoding.
fn text(row: &csv::ByteRecord, index: usize) -> String {
    row.get(index)
        .map_or_else(String::new, |field| String::from_utf8_lossy(field).trim().to_owned())
}

/// Zero bytes are a sign of UTF-16 without a byte order mark.
fn check_encoding(row: &csv::ByteRecord, columns: ColumnChoice) -> Result<(), CliError> {
    let mut fields = [columns.time, columns.value].into_iter().filter_map(|index| row.get(index));
    if fields.any(|field| field.contains(&0) || std::str::from_utf8(field).is_err()) {
        return Err(CliError::usage("the time or the value is not UTF-8: save the file as UTF-8"));
    }
    Ok(())
}

/// Returns the columns that a header names, or `None` if the row holds values.
fn parse_header(row: &csv::ByteRecord, delimiter: u8) -> Option<ColumnChoice> {
    let value = text(row, 1);
    if value.is_empty() || number(&value, delimiter).is_ok() {
        return None;
    }

    let named = |names: &[&str], other: usize| {
        let is =
            |index: &usize| names.iter().any(|name| text(row, *index).eq_ignore_ascii_case(name));
        (0..row.len()).find(is).unwrap_or(other)
    };

    // Without known names, the time is the first column and the value the first that is not the time.
    let time = named(&["timestamp", "time", "date", "datetime"], 0);
    Some(ColumnChoice { time, value: named(&["value"], usize::from(time == 0)) })
}

fn parse_row(
    row: &csv::ByteRecord,
    columns: ColumnChoice,
    delimiter: u8,
    order: Option<DateOrder>,
) -> Result<TimedValue, CliError> {
    let time_s = seconds(&text(row, columns.time), order)?;
    if row.len() <= columns.value {
        return Err(CliError::usage("the value column is missing"));
    }
    let value = text(row, columns.value);
    let value = if value.is_empty() { f64::NAN } else { number(&value, delimiter)? };
    Ok(TimedValue { time_s, value })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scored(input: &str) -> Result<String, CliError> {
        let mut out = Vec::new();
        score(input.as_bytes(), &mut out, false, None)
            .map_err(|failure| match failure {
                ScoreFailure::Write(error) => error.to_string(),
                ScoreFailure::Row(line, why) => format!("line {line}: {why}"),
            })
            .map_err(CliError::library)?;
        Ok(String::from_utf8(out).unwrap())
    }

    #[test]
    fn a_column_is_added_and_the_others_stay() {
        let check = |input: &str, wanted: &str| assert_eq!(scored(input).unwrap(), wanted);
        check(
            "timestamp,value\n2014-04-01 00:00:00,19.5\n2014-04-01 00:05:00,\n",
            "timestamp,value,anomaly_score\n2014-04-01 00:00:00,19.5,0.000000\n2014-04-01 00:05:00,,0.000000\n",
        );
        check("1,2\r\n2,3\r\n", "1,2,0.000000\n2,3,0.000000\n");
        check(
            "\u{feff}label,Value,Time\nx,1,5\n",
            "label,Value,Time,anomaly_score\nx,1,5,0.000000\n",
        );
        check("", "");
    }

    #[test]
    fn what_cannot_be_read_is_named_with_its_line() {
        let check = |input: &str, wanted: &str| {
            let why = scored(input).unwrap_err();
            assert!(why.to_string().contains(wanted), "{why}");
        };
        check("timestamp,value\n1,2\nx,3\n", "line 3: \"x\" is not a timestamp");
        check("1,2\n2,many\n", "line 2: \"many\" is not a number");
        check("1\n", "line 1: the value column is missing");
        check("1,2\n3\n", "line 2");
    }

    #[test]
    fn a_legacy_encoding_matters_only_in_the_time_and_the_value() {
        let mut out = Vec::new();
        assert!(score(&b"Zeit;Gr\xf6\xdfe;Ort\n1;2;K\xf6ln\n"[..], &mut out, false, None).is_ok());
        assert_eq!(out, b"Zeit;Gr\xf6\xdfe;Ort;anomaly_score\n1;2;K\xf6ln;0.000000\n");

        let unmarked = Vec::from_iter("t;v\n1;2\n".encode_utf16().flat_map(u16::to_le_bytes));
        for saved in [&b"t;v\n1;1\xa0234,5\n"[..], &unmarked] {
            let failure = score(saved, Vec::new(), false, None);
            assert!(
                matches!(failure, Err(ScoreFailure::Row(2, why)) if why.contains("is not UTF-8"))
            );
        }
    }

    /// A German, a Swiss and an American office save the same table.
    #[test]
    fn tables_of_spreadsheets() {
        let plain = scored("2026-11-21 10:00:00,19.5\n2026-11-21 10:05:00,1234.5\n").unwrap();
        let scores = |text: &str| -> Vec<String> {
            let last =
                text.lines().map(|line| line.rsplit([',', ';', '\t']).next().unwrap_or_default());
            last.filter(|field| field.parse::<f64>().is_ok()).map(str::to_owned).collect()
        };
        for saved in [
            "Zeit;Wert\r\n21.11.2026 10:00;19,5\r\n21.11.2026 10:05;1.234,5\r\n",
            "sep=;\n21.11.2026 10:00;19.5\n;\n21.11.2026 10:05;1'234.5\n",
            "CPU of web1\t\ntime\tvalue\n11/21/2026 10:00:00 AM\t19.5\n11/21/2026 10:05:00 AM\t1,234.5\n",
        ] {
            assert_eq!(scores(&scored(saved).unwrap()), scores(&plain), "{saved}");
        }
        let utf16: Vec<u8> =
            "\u{feff}t\tv\n1\t2\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let mut out = Vec::new();
        assert!(score(&utf16[..], &mut out, false, None).is_ok());
        assert_eq!(String::from_utf8(out).unwrap(), "t\tv\tanomaly_score\n1\t2\t0.000000\n");
    }

    #[test]
    fn a_spike_in_noise_scores_highest() {
        let mut input = String::new();
        for n in 0..2000_u32 {
            let noise = f64::from(n.wrapping_mul(2_654_435_761) >> 16) / 65_536.0;
            let value = if n == 1500 { 9.0 } else { noise };
            input.push_str(&format!("{n},{value}\n"));
        }
        let out = scored(&input).unwrap();
        let score =
            |line: &str| line.rsplit(',').next().and_then(|s| s.parse::<f64>().ok()).unwrap();
        let highest = out.lines().enumerate().max_by(|a, b| score(a.1).total_cmp(&score(b.1)));
        assert_eq!(highest.map(|(line, _)| line), Some(1500));
    }
}
