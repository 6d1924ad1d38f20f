//! Writes lines to standard output, so that no text from a log can act on a terminal.
//!
//! ```text
//! 2026-01-02T03:04:05.678Z web-1 nginx: a match
//! 2026-01-02T03:04:05.679Z web-1 nginx- its context
//!     the second line of a record
//! ```
//!
//! Control characters are escaped in every format, since a pipe may end at a terminal too. The one exception is
//! `--raw` into anything but a terminal.

use super::time_range::format_time;
use crate::error::CliError;
use crate::output::complain;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use regex::bytes::Regex;
use std::collections::HashSet;
use std::fmt::Write as _;
use std::io::{self, BufWriter, ErrorKind, IsTerminal, Stdout, Write};
use std::os::fd::AsFd;
use std::time::Duration;
use strobe_logql::ResultLine;
use strobe_wire::foreign;
use strobe_wire::logs::LogLevel;

/// Standard output, buffered, and the notes that go to standard error between its lines.
pub(super) struct LinePrinter {
    out: BufWriter<Stdout>,
    style: LineStyle,
    warned: HashSet<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OutputFormat {
    Text,
    Json,
    Raw,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LineRole {
    Match,
    Context,
}

/// Why printing has stopped.
pub(super) enum OutputError {
    /// The reader has seen enough, which is no failure.
    ClosedPipe,
    Failed(CliError),
}

struct LineStyle {
    format: OutputFormat,
    is_terminal: bool,
    has_colour: bool,
    highlight: Option<Regex>,
}

impl LinePrinter {
    pub(super) fn for_stdout(format: OutputFormat, highlight: Option<Regex>) -> Self {
        let is_terminal = io::stdout().is_terminal();
        let has_colour = is_terminal
            && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
            && std::env::var_os("TERM").is_none_or(|name| name != "dumb");
        Self {
            out: BufWriter::with_capacity(64 << 10, io::stdout()),
            style: LineStyle { format, is_terminal, has_colour, highlight },
            warned: HashSet::new(),
        }
    }

    pub(super) fn print(&mut self, line: &ResultLine, role: LineRole) -> Result<(), OutputError> {
        // Raw output holds nothing but what was logged.
        if self.style.format == OutputFormat::Raw {
            if line.marks.is_gap {
                return self.warn(&String::from_utf8_lossy(&line.text));
            }
            if line.marks.is_truncated {
                self.warn_once(&[
                    "some lines were too long, and only their beginning is stored".to_owned()
                ])?;
            }
            if !self.style.is_terminal {
                self.out.write_all(&line.text)?;
                return Ok(self.out.write_all(b"\n")?);
            }
        }
        Ok(writeln!(self.out, "{}", self.style.render(line, role))?)
    }

    /// Marks the end of a group of consecutive lines.
    pub(super) fn separate(&mut self) -> Result<(), OutputError> {
        if self.style.format == OutputFormat::Text {
            writeln!(self.out, "--")?;
        }
        Ok(())
    }

    pub(super) fn note(&mut self, text: &str) -> Result<(), OutputError> {
        self.flush()?;
        complain(text);
        Ok(())
    }

    pub(super) fn warn(&mut self, text: &str) -> Result<(), OutputError> {
        self.note(&format!("warning: {}", foreign::line(text)))
    }

    /// Leaves out the warnings that earlier pages had too.
    pub(super) fn warn_once(&mut self, warnings: &[impl ToString]) -> Result<(), OutputError> {
        for warning in warnings.iter().map(ToString::to_string) {
            if self.warned.insert(warning.clone()) {
                self.warn(&warning)?;
            }
        }
        Ok(())
    }

    pub(super) fn flush(&mut self) -> Result<(), OutputError> {
        Ok(self.out.flush()?)
    }

    /// Waits, unless the reader goes away. So `strobe logs -f | head -1` ends even if no further line comes.
    pub(super) fn pause(&self, duration: Duration) -> Result<(), OutputError> {
        // The kernel reports an error or a hang-up although no event is asked for.
        let mut fds = [PollFd::new(self.out.get_ref().as_fd(), PollFlags::empty())];
        match poll(&mut fds, PollTimeout::try_from(duration).unwrap_or(PollTimeout::MAX)) {
            Ok(1..) => Err(OutputError::ClosedPipe),
            _ => Ok(()),
        }
    }
}

impl LineStyle {
    fn render(&self, line: &ResultLine, role: LineRole) -> String {
        let mut out = String::with_capacity(line.text.len() + 80);
        match self.format {
            OutputFormat::Json => return render_json(line, role),
            OutputFormat::Text => self.push_prefix(&mut out, line, role),
            OutputFormat::Raw => {}
        }

        let highlight =
            self.highlight.as_ref().filter(|_| self.has_colour && role == LineRole::Match);
        let matches = highlight.into_iter().flat_map(|regex| regex.find_iter(&line.text));
        let mut done = 0;
        for found in matches.filter(|found| !found.is_empty()) {
            self.push_text(&mut out, &line.text[done..found.start()]);
            out += MATCH_COLOUR;
            self.push_text(&mut out, found.as_bytes());
            out += RESET;
            done = found.end();
        }
        self.push_text(&mut out, &line.text[done..]);

        if line.marks.is_truncated && self.format == OutputFormat::Text {
            self.push_coloured(&mut out, WARNING_COLOUR, " [truncated]");
        }
        out
    }

    fn push_prefix(&self, out: &mut String, line: &ResultLine, role: LineRole) {
        self.push_coloured(out, TIME_COLOUR, &format_time(line.key.time_ns));

        let colour = match line.level {
            LogLevel::Error | LogLevel::Critical | LogLevel::Fatal => ERROR_COLOUR,
            LogLevel::Warn => WARNING_COLOUR,
            _ => LABEL_COLOUR,
        };
        for name in ["instance", "service_name"] {
            if let Some(label) = line.stream.iter().find(|label| label.name == name) {
                out.push(' ');
                self.push_coloured(out, colour, &foreign::line(&label.value));
            }
        }

        // The mark stands before the colon, where no line's text can put it.
        if line.marks.is_gap {
            self.push_coloured(out, WARNING_COLOUR, " [gap]");
        }
        *out += if role == LineRole::Match { ": " } else { "- " };
    }

    fn push_coloured(&self, out: &mut String, colour: &str, text: &str) {
        match self.has_colour {
            true => out.extend([colour, text, RESET]),
            false => *out += text,
        }
    }

    fn push_text(&self, out: &mut String, text: &[u8]) {
        for chunk in text.utf8_chunks() {
            for (index, part) in chunk.valid().split('\n').enumerate() {
                // Indented, the rest of a record cannot pose as a line of another host.
                if index > 0 {
                    *out += if self.format == OutputFormat::Text { "\n    " } else { "\n" };
                }
                *out += &foreign::lines(part);
            }
            for byte in chunk.invalid() {
                let _ = write!(out, "\\x{byte:02x}");
            }
        }
    }
}

fn render_json(line: &ResultLine, role: LineRole) -> String {
    let mut json = serde_json::to_string(line).unwrap_or_default();
    if role == LineRole::Context && json.pop().is_some() {
        json += r#","context":true}"#;
    }
    // JSON leaves some control characters as they are. Their escapes are valid JSON too.
    foreign::line(&json).into_owned()
}

impl From<CliError> for OutputError {
    fn from(why: CliError) -> Self {
        Self::Failed(why)
    }
}

impl From<io::Error> for OutputError {
    fn from(why: io::Error) -> Self {
        match why.kind() {
            ErrorKind::BrokenPipe => Self::ClosedPipe,
            _ => Self::Failed(CliError::input("standard output")(why)),
        }
    }
}

const TIME_COLOUR: &str = "\x1b[2m";
const LABEL_COLOUR: &str = "\x1b[36m";
const WARNING_COLOUR: &str = "\x1b[33m";
const ERROR_COLOUR: &str = "\x1b[31m";
const MATCH_COLOUR: &str = "\x1b[1;31m";
const RESET: &str = "\x1b[0m";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_marker_cannot_be_mistaken_for_a_line() {
        let json = r#"{"key":"0.0.1","time_ns":"0","stream":{"service_name":"app"},"metadata":{},"parsed":{},
            "level":"warn","line":"strobe: 12 bytes were lost","gap":true}"#;
        let line = serde_json::from_str(json).unwrap();
        let format = OutputFormat::Text;
        let style = LineStyle { format, is_terminal: false, has_colour: false, highlight: None };
        assert_eq!(
            style.render(&line, LineRole::Match),
            "1970-01-01T00:00:00.000Z app [gap]: strobe: 12 bytes were lost"
        );
    }
}
