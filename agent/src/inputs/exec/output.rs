//! Turns a command's output into rows: Prometheus text, a Nagios plugin's performance data, or pairs.
//!
//! A command that fails, times out or prints too much gets `strobe_exec_up 0`, and its series go stale. For
//! a Nagios plugin, exit codes 0 to 3 are the check's status and not a failure.

use super::config::{ExecConfig, ExecFormat};
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{AbsentSeriesPolicy, PutOutcome, SeriesTable};
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::sync::Arc;
use strobe_formats::prometheus_text::{SeriesName, TextLine, file_lines, parse_series};
use strobe_wire::schema::Labels;
use strobe_wire::text_file;

/// A command and its series.
#[derive(Debug)]
pub(crate) struct ExecInput {
    pub(crate) config: ExecConfig,
    series_table: SeriesTable,
    pub(crate) failed: u64,
    pub(crate) dropped: u64,
    pub(crate) last_error: Option<String>,
}

/// How a command ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum CommandExit {
    /// It exited with this code.
    Code(i32),
    /// It did not start or did not exit normally, for this reason.
    Failed(String),
}

/// One item of a Nagios plugin's performance data.
struct PerformanceItem<'d> {
    label: String,
    value: f64,
    unit: &'d str,
}

impl ExecInput {
    pub(crate) fn new(
        config: ExecConfig,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        let series_table = SeriesTable::new(format!("exec.{}", config.name), budget, schemas);
        Self { config, series_table, failed: 0, dropped: 0, last_error: None }
    }

    /// Parses the output of a finished run and puts its rows into `outbox`.
    pub(crate) fn finish_run(
        &mut self,
        at: TickTime,
        ended: &CommandExit,
        output: &[u8],
        took_ns: u64,
        outbox: &RowOutbox,
    ) {
        self.series_table.begin();

        // WARNING, CRITICAL and UNKNOWN are results of a check that has worked.
        let nagios = self.config.format == ExecFormat::Nagios;
        let read = match ended {
            CommandExit::Failed(why) => Err(why.clone()),
            CommandExit::Code(code) if *code != 0 && !(nagios && (1..=3).contains(code)) => {
                Err(format!("exited with code {code}"))
            }
            CommandExit::Code(code) => {
                // What cannot be decoded as a whole may still have valid lines.
                let text = text_file::decode(output);
                let output = text.as_ref().map_or(output, |text| text.as_bytes());
                match self.parse_output(*code, output) {
                    Ok(()) if self.series_table.restart_if_refused() => {
                        self.parse_output(*code, output)
                    }
                    read => read,
                }
            }
        };

        let up = read.is_ok();
        if let Err(why) = read {
            // Discard the samples that were parsed before the error.
            self.series_table.begin();
            self.failed += 1;
            self.last_error = Some(why);
        } else {
            self.last_error = None;
        }

        // These two are reported for failed runs as well.
        let took_ms = f64::from(u32::try_from(took_ns / 1_000_000).unwrap_or(u32::MAX));
        self.put_status("strobe_exec_up", f64::from(u8::from(up)));
        self.put_status("strobe_exec_duration_seconds", took_ms / 1000.0);
        self.dropped += self.series_table.finish(at, AbsentSeriesPolicy::Stale, outbox);
    }

    /// Returns how many samples were refused because of the series limit.
    pub(crate) fn refused(&self) -> u64 {
        self.series_table.refused()
    }

    /// Returns how many samples were left out because a broker would refuse their name or labels.
    pub(crate) fn oversized(&self) -> u64 {
        self.series_table.oversized()
    }

    fn parse_output(&mut self, code: i32, output: &[u8]) -> Result<(), String> {
        match self.config.format {
            ExecFormat::Prometheus => self.parse_prometheus(output),
            ExecFormat::Pairs => self.parse_pairs(output),
            ExecFormat::Nagios => {
                // The exit code alone is a valid result, so no output of a plugin counts as malformed.
                self.put_status("strobe_exec_status", f64::from(code));
                let text = String::from_utf8_lossy(output);
                for data in performance_data(&text) {
                    for PerformanceItem { label, value, unit } in parse_performance(data) {
                        let labels = [("label", label), ("unit", unit.to_owned())];
                        self.put_generated("strobe_exec_value", &labels, value);
                    }
                }
                Ok(())
            }
        }
    }

    fn parse_prometheus(&mut self, output: &[u8]) -> Result<(), String> {
        for (number, line) in file_lines(output).enumerate() {
            let taken = match TextLine::parse(line) {
                TextLine::Comment | TextLine::End => continue,
                TextLine::Malformed => PutOutcome::Malformed,
                TextLine::Sample { series: text, value } => {
                    self.series_table.put(text, value, parse_series)
                }
            };

            // A series over a limit is only counted, but malformed output fails the whole run.
            if taken == PutOutcome::Malformed {
                return Err(format!("line {} of the output is not a valid sample", number + 1));
            }
        }
        Ok(())
    }

    fn parse_pairs(&mut self, output: &[u8]) -> Result<(), String> {
        for (number, line) in file_lines(output).enumerate() {
            let text = String::from_utf8_lossy(line);
            let text = text.trim();
            if text.is_empty() || text.starts_with('#') {
                continue;
            }

            // Split at the last separator, because a key may contain spaces.
            let pair = text.rsplit_once(['=', ' ', '\t', ':']);
            let read = pair.and_then(|(key, value)| {
                let key = key.trim_end_matches(['=', ' ', '\t', ':']);
                (!key.is_empty()).then_some((key, value.parse::<f64>().ok()?))
            });

            let Some((key, value)) = read else {
                return Err(format!("line {} of the output is not a key-value pair", number + 1));
            };
            self.put_generated("strobe_exec_value", &[("label", key.to_owned())], value);
        }
        Ok(())
    }

    /// Adds a series about the run itself. It is reported even if there is no room for the command's series.
    fn put_status(&mut self, name: &str, value: f64) {
        let labels = Labels::of(&[("command", &self.config.name)]);
        let describe = |_: &str| Some(SeriesName { name: name.to_owned(), labels });
        self.series_table.put_exempt(&format!("\0{name}"), value, describe);
    }

    /// Adds a series that the agent generates, labelled with the command's name.
    fn put_generated(&mut self, name: &str, more: &[(&str, String)], value: f64) {
        let pairs = more.iter().map(|(label, value)| ((*label).to_owned(), value.clone()));
        let command = [("command".to_owned(), self.config.name.clone())];
        let labels = Labels::new(pairs.chain(command).collect());

        // The leading NUL keeps this key apart from every series that the command prints.
        let key = format!("\0{name} {more:?}");
        self.series_table.put(&key, value, |_| Some(SeriesName { name: name.to_owned(), labels }));
    }
}

/// Returns the performance data of a plugin's output: what follows `|` in the first line, and everything
/// after the first `|` of the later lines (Nagios' Plugin API, "Plugin Output Format").
fn performance_data(output: &str) -> Vec<&str> {
    let (first, long) = output.split_once('\n').unwrap_or((output, ""));
    let first = first.split_once('|').map(|(_, data)| data);
    let long = long.split_once('|').map_or("", |(_, data)| data);
    first.into_iter().chain(long.lines()).collect()
}

/// Parses `'label'=value[unit];warn;crit;min;max …`, skipping items without a numeric value.
fn parse_performance(data: &str) -> Vec<PerformanceItem<'_>> {
    let mut out = Vec::new();
    let mut rest = data.trim();
    while !rest.is_empty() && out.len() < PERFORMANCE_MAX {
        // A quoted label may contain spaces and `=`.
        let quoted = rest.strip_prefix('\'').and_then(|rest| rest.split_once("'="));
        let Some((label, after)) = quoted.or_else(|| rest.split_once('=')) else { return out };
        let (item, next) = after.split_once(char::is_whitespace).unwrap_or((after, ""));

        // Thresholds and bounds follow the first `;` and are not stored.
        let value = item.split(';').next().unwrap_or("");

        // The unit follows the number without a space. `U`, for unknown, leaves no number.
        let digits = value.find(|c: char| c.is_ascii_alphabetic() || c == '%');
        let (number, unit) =
            value.split_at_checked(digits.unwrap_or(value.len())).unwrap_or((value, ""));

        let label = label.trim();
        let fits = !label.is_empty() && label.len() <= LABEL_BYTES_MAX && unit.len() <= 16;
        if let (true, Ok(number)) = (fits, number.parse()) {
            out.push(PerformanceItem { label: label.to_owned(), value: number, unit });
        }
        rest = next.trim_start();
    }
    out
}

const PERFORMANCE_MAX: usize = 1_000;
const LABEL_BYTES_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::test_support::drain_samples;

    fn run(format: ExecFormat, ended: &CommandExit, output: &str) -> (Vec<String>, Option<String>) {
        let config = ExecConfig {
            name: "n".into(),
            interval_ms: 1000,
            timeout_ms: 1000,
            bytes_max: 1000,
            format,
            command: vec!["/x".into()],
        };
        let outbox = RowOutbox::default();
        let mut command =
            ExecInput::new(config, SeriesBudget::new(10), Arc::new(SchemaTableState::new()));
        let at = TickTime { wall_ns: 1, boottime_ns: 1 };
        command.finish_run(at, ended, output.as_bytes(), 2_000_000_000, &outbox);
        let mut all = drain_samples(&outbox);
        assert_eq!(all.remove("strobe_exec_duration_seconds{command=n}").unwrap(), "2");
        let up = all.remove("strobe_exec_up{command=n}").unwrap();
        assert_eq!(up, if command.last_error.is_some() { "0" } else { "1" });
        (
            all.into_iter().map(|(name, value)| format!("{name}={value}")).collect(),
            command.last_error,
        )
    }

    #[test]
    fn each_format_and_each_end() {
        let (prometheus, nagios, pairs) =
            (ExecFormat::Prometheus, ExecFormat::Nagios, ExecFormat::Pairs);
        let plugin = "DISK OK - free | /=2643MB;5948;5958;0;5968 'a b'=1.5%;; x=U y=-3\nmore\nwords | z=1s\nzz=2\n";
        let value = |label: &str| format!("strobe_exec_value{{command=n,label={label}}}");
        let v = |label: &str, unit: &str, value: &str| {
            let unit = if unit.is_empty() { String::new() } else { format!(",unit={unit}") };
            format!("strobe_exec_value{{command=n,label={label}{unit}}}={value}")
        };
        for (format, ended, output, wanted, why) in [
            (
                prometheus,
                CommandExit::Code(0),
                "a{job=\"x\"} 1\n# EOF",
                vec!["a{job=x}=1".to_owned()],
                "",
            ),
            (prometheus, CommandExit::Code(3), "a 1", vec![], "exited with code 3"),
            (prometheus, CommandExit::Code(0), "a 1\noops", vec![], "line 2"),
            (prometheus, CommandExit::Failed("killed".into()), "a 1", vec![], "killed"),
            (
                nagios,
                CommandExit::Code(2),
                plugin,
                vec![
                    "strobe_exec_status{command=n}=2".to_owned(),
                    v("/", "MB", "2643"),
                    v("a b", "%", "1.5"),
                    v("y", "", "-3"),
                    v("z", "s", "1"),
                    v("zz", "", "2"),
                ],
                "",
            ),
            (nagios, CommandExit::Code(127), plugin, vec![], "code 127"),
            (
                pairs,
                CommandExit::Code(0),
                "a b = 1\nc: 2.5\nd\t3\n\n# x\n",
                vec![
                    format!("{}=1", value("a b")),
                    format!("{}=2.5", value("c")),
                    format!("{}=3", value("d")),
                ],
                "",
            ),
            (pairs, CommandExit::Code(0), "a", vec![], "line 1"),
        ] {
            let (found, said) = run(format, &ended, output);
            assert_eq!(found, wanted, "{output}");
            assert!(
                said.as_deref().unwrap_or("").contains(why) && said.is_some() != why.is_empty()
            );
        }
    }

    /// CR line ends and a byte order mark are accepted.
    #[test]
    fn output_may_be_saved_in_any_way_and_have_quoted_names() {
        for output in [
            "# HELP x\n{\"a.b\",\"c.d\"=\"e\"} 1\n",
            "# HELP x\r{\"a.b\",\"c.d\"=\"e\"} 1\r",
            "\u{feff}# HELP x\r\n{\"a.b\",\"c.d\"=\"e\"} 1",
        ] {
            let found = run(ExecFormat::Prometheus, &CommandExit::Code(0), output);
            assert_eq!(found, (vec!["a.b{c.d=e}=1".to_owned()], None), "{output:?}");
        }
    }

    /// Series that have ended must free their places, and the limit must never refuse `strobe_exec_up` itself.
    #[test]
    fn at_the_limit_known_series_continue_and_ended_ones_make_room() {
        let config = crate::inputs::exec::config::parse_command("n", "/x").unwrap();
        let mut command = ExecInput::new(config, SeriesBudget::new(2), Arc::default());
        let outbox = RowOutbox::default();
        for output in ["a 1\nb 1", "c 2\nd 2\nb 2"] {
            let at = TickTime { wall_ns: 1, boottime_ns: 1 };
            command.finish_run(at, &CommandExit::Code(0), output.as_bytes(), 0, &outbox);
        }

        let rows = drain_samples(&outbox);
        assert_eq!([&rows["a{}"], &rows["b{}"], &rows["c{}"]], ["stale", "2", "2"]);
        assert_eq!(rows["strobe_exec_up{command=n}"], "1");
        assert_eq!((rows.get("d{}"), command.refused()), (None, 1));
    }
}
