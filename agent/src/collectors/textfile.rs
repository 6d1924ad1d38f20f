//! The `textfile` collector, which reads every `*.prom` file of a directory, in the Prometheus text
//! format.
//!
//! Files are opened again for each reading, because writers replace them by renaming. As in
//! node_exporter, one bad line (an invalid name, a timestamp, a truncated line) rejects the whole file.
//! `node_textfile_scrape_error` is then 1, and the log names the line and the reason. A `job` or
//! `instance` label is reported as `exported_job` or `exported_instance`, as Prometheus would store it.
//!
//! A file may have any line ends, and any encoding that [`text_file`] detects.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE, StatefulSource,
    column,
};
use crate::family_notes::{FamilyNote, FamilyNotes, HAS_QUOTED_NAMES};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use strobe_formats::prometheus_text::{
    SeriesName, TextMetadata, TextSample, file_lines, parse_series, rename_reserved_labels,
};
use strobe_wire::schema::{Column, ColumnKind, Labels, is_label_name, is_metric_name};
use strobe_wire::{foreign, text_file};

/// The directory may be on a dead server.
pub(super) const COLLECTOR: Collector = Collector::discovered("textfile", discover)
    .expensive()
    .only_if(|roots| roots.textfiles.is_some())
    .help("metrics from files written by other programs");

/// The directory and the current contents of its valid files.
#[derive(Debug)]
struct TextfileDirectory {
    dir: PathBuf,
    files: Vec<TextfileContents>,
    /// The reason for each file that is currently left out.
    refused: BTreeMap<PathBuf, String>,
    notes: FamilyNotes,
}

#[derive(Debug)]
pub(super) struct TextfileContents {
    path: String,
    pub(super) modified_ns: Option<u64>,
    pub(super) bytes: Vec<u8>,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    if let Some(dir) = &roots.textfiles {
        found.add_stateful(|| Box::new(TextfileDirectory::new(dir, roots.notes.clone())), columns);
    }
}

impl TextfileDirectory {
    fn new(dir: &Path, notes: FamilyNotes) -> Self {
        Self { dir: dir.to_owned(), files: Vec::new(), refused: BTreeMap::new(), notes }
    }

    fn refuse(&mut self, path: PathBuf, why: String) {
        self.refused.insert(path, why);
    }
}

impl StatefulSource for TextfileDirectory {
    fn read(&mut self, _now_ns: u64) {
        self.files.clear();
        let already_logged = std::mem::take(&mut self.refused);

        match std::fs::read_dir(&self.dir) {
            Err(why) => self.refuse(self.dir.clone(), why.to_string()),
            Ok(entries) => {
                // Sorted, the same files are within the limit at each reading. Inserting in order takes far
                // less code than `sort`, which matters to the small agent.
                let mut paths: Vec<PathBuf> = Vec::new();
                for path in entries.flatten().map(|entry| entry.path()) {
                    if path.extension().is_some_and(|extension| extension == "prom") {
                        paths.insert(paths.partition_point(|known| *known < path), path);
                    }
                }

                for path in paths.drain(..paths.len().min(FILES_MAX)) {
                    match read(&path).and_then(|text| check(&text.bytes).map(|()| text)) {
                        Ok(text) => self.files.push(text),
                        Err(why) => self.refuse(path, why),
                    }
                }
                if !paths.is_empty() {
                    let why = format!("{} files exceed the limit of {FILES_MAX}", paths.len());
                    self.refuse(self.dir.clone(), why);
                }
            }
        }

        let texts: Vec<&[u8]> = self.files.iter().map(|file| &*file.bytes).collect();
        self.notes.set(|| notes(&texts));

        // Each problem is logged once, not at every reading.
        for (path, why) in
            self.refused.iter().filter(|(path, why)| already_logged.get(*path) != Some(why))
        {
            log::warn!("skipped text file {}: {why}", foreign::line(&path.to_string_lossy()));
        }
    }

    fn put(&mut self, out: &mut ColumnValues) {
        // These come before the series, which may use up all columns.
        out.put(
            SHAPE_ERROR,
            b"",
            &[Some(u64::from(!self.refused.is_empty()))],
            CounterRepair::None,
        );
        for file in &self.files {
            out.put(SHAPE_MTIME, file.path.as_bytes(), &[file.modified_ns], CounterRepair::None);
        }
        for sample in self.files.iter().flat_map(|file| samples(&file.bytes)).flatten() {
            out.put(
                SHAPE_SERIES,
                sample.series.as_bytes(),
                &[Some(sample.value.to_bits())],
                CounterRepair::None,
            );
        }
    }
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    let text = String::from_utf8_lossy(key);
    match shape {
        SHAPE_SERIES => vec![series_column(key)],
        SHAPE_MTIME => {
            let kind = ColumnKind::Gauge { scale: 9 };
            vec![column("node_textfile_mtime_seconds", &[("file", &text)], kind)]
        }
        _ => vec![column("node_textfile_scrape_error", &[], GAUGE)],
    }
}

/// Names the column of a line that [`check`] has accepted, so the fallback is not reached.
pub(super) fn series_column(series: &[u8]) -> Column {
    parse(&String::from_utf8_lossy(series)).unwrap_or_else(|_| column("", &[], ColumnKind::Float))
}

pub(super) fn read(path: &Path) -> Result<TextfileContents, String> {
    let message = |why: std::io::Error| why.to_string();
    let file = File::open(path).map_err(message)?;
    let modified = file.metadata().and_then(|data| data.modified()).map_err(message)?;
    let since = modified.duration_since(UNIX_EPOCH).ok();

    // One byte more than the limit shows whether the file exceeds it.
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(message)?;
    if u64::try_from(bytes.len()).is_ok_and(|length| FILE_BYTES_MAX < length) {
        return Err(format!("the file is larger than {} MiB", FILE_BYTES_MAX >> 20));
    }

    // A file that cannot be decoded as a whole may be wrong only in a comment. If not, `check` names the line.
    let bytes = text_file::decode(&bytes).map_or(bytes, String::into_bytes);

    Ok(TextfileContents {
        path: path.to_string_lossy().into_owned(),
        modified_ns: since.and_then(|since| u64::try_from(since.as_nanos()).ok()),
        bytes,
    })
}

/// Checks that every line is a comment or a sample. The error names the first that is not, and why.
pub(super) fn check(bytes: &[u8]) -> Result<(), String> {
    for (number, line) in file_lines(bytes).enumerate() {
        let sample = sample(line).transpose();
        let checked = sample.map_or(Ok(()), |sample| parse(sample?.series).map(drop));
        checked.map_err(|why| format!("line {}: {why}", number + 1))?;
    }
    Ok(())
}

/// Collects `# HELP` and `# TYPE`. For a metric that is in several files, the first of each counts.
fn notes(texts: &[&[u8]]) -> BTreeMap<String, FamilyNote> {
    let mut notes: BTreeMap<String, FamilyNote> = BTreeMap::new();
    let all_lines = texts.iter().flat_map(|text| file_lines(text));

    for TextMetadata { keyword, metric, text } in all_lines.filter_map(TextMetadata::parse) {
        let quoted = metric.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
        let quoted = quoted.filter(|_| HAS_QUOTED_NAMES);
        let Some(metric) = quoted.or_else(|| is_metric_name(metric).then_some(metric)) else {
            continue;
        };

        let note = notes.entry(metric.to_owned()).or_default();
        if keyword == "HELP" {
            note.help.get_or_insert_with(|| text.to_owned());
        } else if note.kind.is_none() {
            note.kind = FAMILY_TYPES.iter().find(|known| **known == text).copied();
        }
    }
    notes
}

pub(super) fn samples(bytes: &[u8]) -> impl Iterator<Item = Option<TextSample<'_>>> {
    file_lines(bytes).map(|line| sample(line).ok().flatten())
}

/// Splits a line into series and value; `None` for a comment or an empty line.
fn sample(line: &[u8]) -> Result<Option<TextSample<'_>>, &'static str> {
    let line = line.trim_ascii();
    if line.is_empty() || line.starts_with(b"#") {
        return Ok(None);
    }

    let sample = TextSample::parse(line)?;
    if !sample.trailer.is_empty() {
        return Err("timestamps are not supported in text files");
    }
    Ok(Some(sample))
}

/// Parses `name{label="value",…}` or `{"any name",…}`, and renames the labels that belong to the host.
fn parse(text: &str) -> Result<Column, &'static str> {
    let SeriesName { name, labels: Labels(mut labels) } =
        parse_series(text).ok_or("invalid metric name or labels")?;
    let is_plain = || is_metric_name(&name) && labels.iter().all(|(label, _)| is_label_name(label));
    if !HAS_QUOTED_NAMES && !is_plain() {
        return Err("the small agent accepts only names made of letters, digits, _ and :");
    }

    rename_reserved_labels(&mut labels, |label| matches!(label, "job" | "instance"));
    let column = Column { name, labels: Labels::new(labels), kind: ColumnKind::Float };
    column.check()?;
    Ok(column)
}

const SHAPE_SERIES: u8 = 0;
const SHAPE_MTIME: u8 = 1;
const SHAPE_ERROR: u8 = 2;
const FAMILY_TYPES: [&str; 5] = ["counter", "gauge", "histogram", "summary", "untyped"];
const FILES_MAX: usize = 1024;
const FILE_BYTES_MAX: u64 = if cfg!(feature = "small") { 1 << 20 } else { 16 << 20 };

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_samples_or_refuse_their_file() {
        for (text, valid) in [
            ("# HELP a b\n# TYPE a counter\na 1\n\na{b=\"c\"} 2.5e3\n", true),
            ("a{b=\"x } \\\" \\\\ \\n\", c=\"\",} NaN", true),
            ("a:b_total\t+Inf", true),
            ("a 1 1395066363000", false),
            ("a", false),
            ("a{b=\"c} 1", false),
            ("a{b=c} 1", false),
            ("a{b=\"c\",b=\"d\"} 1", false),
            ("a{job=\"x\"} 1", true),
            ("1a 1", false),
            ("a{b=\"\\x\"} 1", true),
            ("a{__b=\"c\"} 1", true),
            ("{\"a.b\",\"c.d\"=\"e\"} 1", HAS_QUOTED_NAMES),
            ("# HELP a b\roops\r", false),
            ("\u{e9} 1", false),
        ] {
            assert_eq!(check(text.as_bytes()).is_ok(), valid, "{text}");
        }
        let Column { name, labels, .. } = parse("a{b=\"x } \\\" \\\\ \\n\", c=\"\",}").unwrap();
        assert_eq!((&*name, labels), ("a", Labels::of(&[("b", "x } \" \\ \n")])));
    }

    /// As Prometheus stores what a target says of itself.
    #[test]
    fn labels_of_the_host_are_told_by_other_names() {
        let labels = parse("a{job=\"cron\",exported_job=\"x\",instance=\"db\"}").unwrap().labels;
        let wanted =
            [("exported_exported_job", "cron"), ("exported_instance", "db"), ("exported_job", "x")];
        assert_eq!(labels, Labels::of(&wanted));
    }

    #[test]
    fn what_files_say_of_their_metrics_is_kept() {
        let text = b"# HELP a_seconds How  long, in \\n lines\r\n# TYPE a_seconds histogram\n#TYPE b counter\n# x\n# HELP c\n";
        let all = notes(&[text]);
        let said = all.iter().map(|(name, note)| (&**name, note.help.as_deref(), note.kind));
        let wanted = [
            ("a_seconds", Some("How  long, in \\n lines"), Some("histogram")),
            ("b", None, Some("counter")),
            ("c", Some(""), None),
        ];
        assert_eq!(said.collect::<Vec<_>>(), wanted);
    }

    #[test]
    fn what_is_wrong_is_said_with_its_line() {
        let why = |text: &str| check(text.as_bytes()).unwrap_err();
        assert_eq!(why("# ok\na 1\nb{c=\"d\"} x\n"), "line 3: the value is not a number");
        assert!(why("a 1 1395066363000").starts_with("line 1: timestamps are not supported"));
    }

    /// CR line ends and a byte order mark change nothing.
    #[test]
    fn a_file_gives_the_same_samples_however_it_is_saved() {
        let text = "# HELP a Größe\na{b=\"ü\"} 1\nc 2\n";
        let utf16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let path = std::env::temp_dir().join(format!("strobe-saved-{}.prom", std::process::id()));
        for bytes in [
            text.replace('\n', "\r").into_bytes(),
            format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
            utf16,
            b"# HELP a Gr\xf6\xdfe\ra{b=\"\xc3\xbc\"} 1\nc 2".to_vec(),
        ] {
            std::fs::write(&path, bytes).unwrap();
            let bytes = read(&path).unwrap().bytes;
            std::fs::remove_file(&path).unwrap();

            assert_eq!(check(&bytes), Ok(()));
            let series: Vec<_> = samples(&bytes).flatten().map(|sample| sample.series).collect();
            assert_eq!(series, ["a{b=\"ü\"}", "c"]);
        }

        let legacy = b"c 2\na{b=\"\xfc\"} 1\n";
        assert_eq!(check(legacy).unwrap_err(), "line 2: the line is not UTF-8");
    }
}
