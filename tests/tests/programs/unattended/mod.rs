//! Installations without an operator. `make test-kubernetes` has those that need an API server.

#![expect(clippy::unwrap_used, reason = "a failure here is a failed test")]

mod kubernetes;
mod kubernetes_objects;
mod restore;
mod seeds;
mod tokens;

use std::path::PathBuf;
use std::process::Command;
use strobe_tests::{Folder, Process, binary, fake_procfs, run, wait};

struct LoggedProgram {
    process: Process,
    log: PathBuf,
}

impl LoggedProgram {
    /// Its state directory is `name` in `work`.
    fn start(work: &Folder, name: &str, line: &str) -> Self {
        let mut words = line.split_whitespace();
        let mut command = Command::new(binary(words.next().unwrap()));
        command.args(words).args(["--dir", name]).current_dir(work.path());
        let log = work.path().join(name).with_extension("log");
        drop(std::fs::remove_file(&log));
        Self { process: Process::start_logged(&mut command, &log), log }
    }

    fn agent(work: &Folder, name: &str, flags: &str) -> Self {
        if !work.path().join("proc").exists() {
            fake_procfs(&work.path().join("proc"));
        }
        Self::start(
            work,
            name,
            &format!("strobe-agent --procfs proc --sysfs proc --rootfs . {flags}"),
        )
    }

    fn output(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    fn await_text(&self, text: &str) {
        wait(text, || self.output().contains(text));
    }
}

impl Drop for LoggedProgram {
    #[expect(clippy::print_stdout, reason = "a failed test shows the logs")]
    fn drop(&mut self) {
        println!("{}:\n{}", self.log.display(), self.output());
    }
}

/// Runs a command at the broker `name`, and returns all that it printed.
fn strobe(work: &Folder, name: &str, line: &str) -> String {
    let line = format!("{line} --dir {}/{name}", work.text());
    let (_, out, error) = run("strobe", &Vec::from_iter(line.split_whitespace()));
    out + &error
}
