//! A real agent that ends with its measurement.

use crate::broker::BrokerProcess;
use crate::run;
use crate::suite::BenchPaths;
use std::fs::File;
use std::io::{self, Error};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns a command that runs `program` in these control groups, from its first page on.
pub(super) fn in_groups(groups: &[PathBuf], program: &Path) -> Command {
    let mut command = Command::new("sh");
    let script = r#"while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs" || exit; shift; done; shift; exec "$@""#;
    command.args(["-c", script, "sh"]).args(groups).arg("--").arg(program);
    command
}

/// Returns the command of a new agent in `groups` that sends to `address`. Its state is in `scratch/agent`.
pub(super) fn agent_command(
    bench: &BenchPaths,
    scratch: &Path,
    broker: &BrokerProcess,
    address: SocketAddr,
    groups: &[PathBuf],
) -> io::Result<Command> {
    let mut command = in_groups(groups, &bench.program("strobe-agent").map_err(Error::other)?);
    command.args([
        "--broker",
        &address.to_string(),
        "--token",
        &broker.token().map_err(Error::other)?,
    ]);
    command
        .arg("--dir")
        .arg(scratch.join("agent"))
        .stderr(File::create(scratch.join("agent.log"))?);
    Ok(command)
}

/// Returns the whole number that a query yields now; 0 if it yields none.
pub(super) fn number(broker: &BrokerProcess, query: &str) -> io::Result<u64> {
    Ok(broker.query_number(query, run::wall_ms() / 1000).map_err(Error::other)?.unwrap_or(0))
}
