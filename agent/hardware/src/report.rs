//! The report: Prometheus' text format, in a file that is replaced as a whole.
//!
//! The agent takes an old file to mean that this program has died or hangs, and no file to mean that it is off.
//! So a clean stop renames the file, and the next start reads from it what it cannot ask a sleeping drive.

use std::borrow::Cow;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Writes samples, and keeps the first error for [`Self::finish`].
pub(crate) struct SampleWriter<'a> {
    out: &'a mut dyn Write,
    line: String,
    outcome: io::Result<()>,
}

/// The place of the report.
#[derive(Debug)]
pub(crate) struct ReportFile {
    path: PathBuf,
}

impl<'a> SampleWriter<'a> {
    pub(crate) fn new(out: &'a mut dyn Write) -> Self {
        Self { out, line: String::new(), outcome: Ok(()) }
    }

    /// Writes one line. Empty labels are left out, as Prometheus does when it stores them.
    pub(crate) fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        if self.outcome.is_ok() {
            self.outcome = self.write_line(name, labels, &value);
        }
    }

    pub(crate) fn finish(self) -> io::Result<()> {
        self.outcome.and_then(|()| self.out.flush())
    }

    fn write_line(
        &mut self,
        name: &str,
        labels: &[(&str, &str)],
        value: &dyn Display,
    ) -> io::Result<()> {
        // With 100 drives there are 7,000 lines, and formatting them would be most of this program's work.
        let line = &mut self.line;
        line.clear();
        line.push_str(name);
        let mut separator = "{";
        for (label, text) in labels.iter().filter(|(_, text)| !text.is_empty()) {
            line.extend([separator, label, "=\"", &escape(text), "\""]);
            separator = ",";
        }
        line.push_str(if separator == "," { "} " } else { " " });

        self.out.write_all(line.as_bytes())?;
        writeln!(self.out, "{value}")
    }
}

impl ReportFile {
    pub(crate) fn new(path: &Path) -> io::Result<Self> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(Self { path: path.to_owned() })
    }

    pub(crate) fn replace(&self, write: impl FnOnce(&mut SampleWriter<'_>)) -> io::Result<()> {
        let draft = self.sibling("new");
        let mut options = File::options();
        options.write(true).create(true).truncate(true).custom_flags(libc::O_NOFOLLOW);
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, options.open(&draft)?);

        let mut samples = SampleWriter::new(&mut file);
        write(&mut samples);
        samples.finish()?;
        fs::rename(draft, &self.path)
    }

    /// Tells the agent that this program was stopped on purpose.
    pub(crate) fn withdraw(&self) -> io::Result<()> {
        match fs::rename(&self.path, self.sibling("stopped")) {
            Err(why) if why.kind() == ErrorKind::NotFound => Ok(()),
            outcome => outcome,
        }
    }

    /// Returns the lines that begin with `prefix` in the last report of the previous run.
    pub(crate) fn previous_lines(&self, prefix: &str) -> io::Result<Vec<String>> {
        let file = match File::open(&self.path).or_else(|_| File::open(self.sibling("stopped"))) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            file => file?,
        };
        let lines = BufReader::new(file).lines();
        lines.filter(|line| line.as_ref().map_or(true, |line| line.starts_with(prefix))).collect()
    }

    fn sibling(&self, extension: &str) -> PathBuf {
        self.path.with_added_extension(extension)
    }
}

fn escape(text: &str) -> Cow<'_, str> {
    if !text.bytes().any(|byte| matches!(byte, b'\\' | b'"' | b'\n')) {
        return text.into();
    }
    text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").into()
}

const BUFFER_BYTES: usize = 64 << 10;

/// Returns what `write` writes.
#[cfg(any(test, feature = "fuzz"))]
pub(crate) fn render(write: impl FnOnce(&mut SampleWriter<'_>)) -> String {
    let mut bytes = Vec::new();
    write(&mut SampleWriter::new(&mut bytes));
    String::from_utf8(bytes).expect("only text is written")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_a_device_cannot_end_its_label() {
        let text = render(|out| out.sample("a", &[("b", "\"} 1\nc\\"), ("d", "")], f64::NAN));
        assert_eq!(text, "a{b=\"\\\"} 1\\nc\\\\\"} NaN\n");
    }

    #[test]
    fn a_withdrawn_report_is_gone_for_the_agent_but_not_for_the_next_start() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run/report");
        let report = ReportFile::new(&path).unwrap();
        assert!(report.previous_lines("a").unwrap().is_empty());

        report.replace(|out| ["a", "b"].iter().for_each(|name| out.sample(name, &[], 1))).unwrap();
        assert_eq!(report.previous_lines("a").unwrap(), ["a 1"]);

        report.withdraw().unwrap();
        assert!(!path.exists());
        assert_eq!(report.previous_lines("a").unwrap(), ["a 1"]);
    }
}
