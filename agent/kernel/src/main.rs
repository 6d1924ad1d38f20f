//! `strobe-kernel`: measures with eBPF how long tasks wait for a CPU and for disks, and for whom.
//!
//! ```text
//! tracepoints ─▶ probes/*.h ─▶ maps ─▶ probes ─▶ tables, pairs ─▶ report ─▶ socket ─▶ the agent's `kernel_latency`
//! ```
//!
//! This program is privileged, so it does little: it reads nothing from its clients, and knows cgroups only by their
//! paths. The agent names them, and makes the series.

mod budget;
mod error;
mod options;
mod pairs;
mod probes;
mod report;
mod run;
mod socket;
#[expect(unsafe_code, reason = "aya has no batch operations on maps")]
mod system;
mod tables;

use options::Invocation;
use std::io::{Write, stdout};
use std::process::ExitCode;

fn main() -> ExitCode {
    let outcome =
        Invocation::parse(std::env::args_os().skip(1)).and_then(|invocation| match invocation {
            Invocation::Run(options) => run::run(&options),
            Invocation::Print(text) => {
                writeln!(stdout(), "{text}").map_err(error::failed_to("print"))
            }
        });

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            run::log(&why);
            ExitCode::from(why.exit_status())
        }
    }
}
