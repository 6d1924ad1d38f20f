//! The command line.

use crate::error::HardwareError;
use std::ffi::OsString;
use std::path::PathBuf;

/// What the command line asks for.
#[derive(PartialEq, Debug)]
pub(crate) enum Invocation {
    Run(RunOptions),
    Once(RunOptions),
    Print(&'static str),
}

/// The values of the flags.
#[derive(PartialEq, Debug)]
pub(crate) struct RunOptions {
    pub(crate) report: PathBuf,
    pub(crate) drives: ReportMode,
    pub(crate) bmc: ReportMode,
}

/// Whether one kind of hardware is reported.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum ReportMode {
    /// Unless its exporter runs on this host.
    Auto,
    On,
    Off,
}

impl Invocation {
    pub(crate) fn parse(arguments: impl Iterator<Item = OsString>) -> Result<Self, HardwareError> {
        let arguments: Result<Vec<_>, _> = arguments.map(OsString::into_string).collect();
        let arguments =
            arguments.map_err(|word| HardwareError::Usage(format!("{word:?} is not UTF-8")))?;
        let mut words = arguments.iter().map(String::as_str);

        let report = "/run/strobe-hardware/report".into();
        let mut options = RunOptions { report, drives: ReportMode::Auto, bmc: ReportMode::Auto };
        let mut is_once = false;
        while let Some(word) = words.next() {
            let (flag, attached) =
                word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            let mut value = || {
                let value = attached.or_else(|| words.next()).filter(|value| !value.is_empty());
                value.ok_or_else(|| HardwareError::Usage(format!("{flag} needs a value")))
            };
            match flag {
                "--report" => options.report = value()?.into(),
                "--drives" => options.drives = ReportMode::parse(flag, value()?)?,
                "--bmc" => options.bmc = ReportMode::parse(flag, value()?)?,
                "--once" if attached.is_none() => is_once = true,
                "-h" | "--help" => return Ok(Self::Print(HELP)),
                "-V" | "--version" => return Ok(Self::Print(VERSION)),
                _ => return Err(HardwareError::Usage(format!("unknown option {word:?}"))),
            }
        }
        Ok(if is_once { Self::Once(options) } else { Self::Run(options) })
    }
}

impl ReportMode {
    fn parse(flag: &str, text: &str) -> Result<Self, HardwareError> {
        match text {
            "auto" => Ok(Self::Auto),
            "on" => Ok(Self::On),
            "off" => Ok(Self::Off),
            _ => {
                Err(HardwareError::Usage(format!("{flag}: expected auto, on or off, not {text:?}")))
            }
        }
    }
}

const VERSION: &str = concat!("strobe-hardware ", env!("CARGO_PKG_VERSION"));
const HELP: &str = "\
Read the health of drives and the sensors of the BMC, for the Strobe agent on this host

Usage: strobe-hardware [OPTIONS]

Options:
      --once           Print one report and exit
      --report <PATH>  Where the agent reads the results [default: /run/strobe-hardware/report]
      --drives <WHEN>  Report drives: on, off, or auto, which yields to a running smartctl_exporter [default: auto]
      --bmc <WHEN>     Report the BMC: on, off, or auto, which yields to a running ipmi_exporter [default: auto]
  -h, --help           Print help
  -V, --version        Print version

It needs root with CAP_SYS_ADMIN and CAP_SYS_RAWIO. To run it as a service: systemctl enable --now strobe-hardware";

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Invocation, HardwareError> {
        Invocation::parse(line.split(' ').map(OsString::from))
    }

    #[test]
    fn a_value_follows_a_space_or_an_equals_sign() {
        let options =
            RunOptions { report: "/a=b".into(), drives: ReportMode::On, bmc: ReportMode::Off };
        let parsed = parse("--report=/a=b --drives on --once --bmc=off").unwrap();
        assert_eq!(parsed, Invocation::Once(options));
    }

    #[test]
    fn wrong_options_are_refused() {
        for line in ["--drives", "--bmc yes", "--report=", "--once=no", "run"] {
            assert_eq!(parse(line).unwrap_err().exit_status(), 2, "{line}");
        }
    }
}
