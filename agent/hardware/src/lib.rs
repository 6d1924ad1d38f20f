//! `strobe-hardware`: reads the health of drives and the sensors of the BMC, for the agent on the same host.
//!
//! ```text
//! /dev/nvme0, /dev/sda ─▶ drives ─┐
//!                                 ├─▶ report ─▶ /run/strobe-hardware/report ─▶ the agent's `hardware` collector
//! /dev/ipmi0 ───────────▶ bmc ────┘
//! ```
//!
//! This program is privileged, so it does little: it has no socket, takes no requests, opens devices for reading
//! only, and sends the fixed commands of `drives/{nvme,ata,scsi}.rs` and `bmc/sensors.rs`. Those modules do no I/O
//! themselves, and accept any bytes as a reply. This crate has no stable API.
#![deny(clippy::indexing_slicing)]

mod bmc;
mod bytes;
#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod captured_tests;
mod drives;
mod error;
mod exporters;
#[cfg(any(test, feature = "fuzz"))]
pub mod fuzz;
#[expect(unsafe_code, reason = "the kernel passes commands to devices only by ioctl")]
mod ioctl;
mod monitor;
mod options;
mod report;
mod run;

use options::Invocation;
use std::fmt::Display;
use std::io::{Write, stderr, stdout};
use std::process::ExitCode;

/// Does what the command line asks for.
#[must_use]
pub fn run_program() -> ExitCode {
    let outcome =
        Invocation::parse(std::env::args_os().skip(1)).and_then(|invocation| match invocation {
            Invocation::Run(options) => run::run(&options),
            Invocation::Once(options) => run::print_once(&options),
            Invocation::Print(text) => {
                writeln!(stdout(), "{text}").map_err(error::failed_to("print"))
            }
        });

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            log(&why);
            ExitCode::from(why.exit_status())
        }
    }
}

/// Writes a line to the log. There is nowhere to report that this has failed.
fn log(message: &dyn Display) {
    let _ = stderr().write_all(format!("strobe-hardware: {message}\n").as_bytes());
}
