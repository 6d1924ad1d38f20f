//! The command line.

use crate::error::KernelError;
use std::ffi::OsString;
use std::path::PathBuf;

/// What the command line asks for.
#[derive(PartialEq, Debug)]
pub(crate) enum Invocation {
    Run(RunOptions),
    Print(&'static str),
}

/// The values of the flags.
#[derive(PartialEq, Debug)]
pub(crate) struct RunOptions {
    pub(crate) socket: PathBuf,
    pub(crate) cpu_percent_max: f64,
}

impl Invocation {
    pub(crate) fn parse(arguments: impl Iterator<Item = OsString>) -> Result<Self, KernelError> {
        let arguments: Result<Vec<_>, _> = arguments.map(OsString::into_string).collect();
        let arguments =
            arguments.map_err(|word| KernelError::Usage(format!("{word:?} is not UTF-8")))?;
        let mut words = arguments.iter().map(String::as_str);

        let mut options =
            RunOptions { socket: "/run/strobe-kernel/socket".into(), cpu_percent_max: 2.0 };
        while let Some(word) = words.next() {
            let (flag, attached) =
                word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
            let mut value = || {
                let value = attached.or_else(|| words.next()).filter(|value| !value.is_empty());
                value.ok_or_else(|| KernelError::Usage(format!("{flag} needs a value")))
            };
            match flag {
                "--socket" => options.socket = value()?.into(),
                "--cpu-max" => options.cpu_percent_max = parse_percent(value()?)?,
                "-h" | "--help" => return Ok(Self::Print(HELP)),
                "-V" | "--version" => {
                    return Ok(Self::Print(concat!("strobe-kernel ", env!("CARGO_PKG_VERSION"))));
                }
                _ => return Err(KernelError::Usage(format!("unknown option {word:?}"))),
            }
        }
        Ok(Self::Run(options))
    }
}

fn parse_percent(text: &str) -> Result<f64, KernelError> {
    let percent = text.strip_suffix('%').unwrap_or(text).trim().parse().ok();
    percent.filter(|percent| *percent > 0.0 && *percent <= 100.0).ok_or_else(|| {
        KernelError::Usage(format!(
            "--cpu-max: expected a percentage above 0 and up to 100, not {text:?}"
        ))
    })
}

const HELP: &str = "\
Measure CPU waits and disk latency with eBPF, for the Strobe agent on this host

Usage: strobe-kernel [OPTIONS]

Options:
      --socket <PATH>      Where the agent reads the results [default: /run/strobe-kernel/socket]
      --cpu-max <PERCENT>  Pause when measuring takes more than this share of all CPUs [default: 2]
  -h, --help               Print help
  -V, --version            Print version

It needs Linux 5.15 or newer with BTF, and CAP_BPF and CAP_PERFMON. Run it with the agent's group.";

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Invocation, KernelError> {
        Invocation::parse(line.split(' ').map(OsString::from))
    }

    #[test]
    fn a_value_follows_a_space_or_an_equals_sign() {
        let wanted = Invocation::Run(RunOptions { socket: "/a=b".into(), cpu_percent_max: 0.5 });
        assert_eq!(parse("--socket /a=b --cpu-max=0.5%").unwrap(), wanted);
        assert_eq!(parse("--socket=/a=b --cpu-max 0.5").unwrap(), wanted);
    }

    #[test]
    fn wrong_options_are_refused() {
        for line in
            ["--cpu-max", "--cpu-max 0", "--cpu-max NaN", "--cpu-max 101", "--socket=", "run"]
        {
            assert_eq!(parse(line).unwrap_err().exit_status(), 2, "{line}");
        }
    }
}
