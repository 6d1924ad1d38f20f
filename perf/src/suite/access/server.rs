//! The `strobe up` that a scenario measures.

use crate::peers::free_port;
use crate::suite::BenchPaths;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::wait::wait_until;
use serde_json::Value;
use std::io::{self, Error};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use strobe_broker::control;
use strobe_wire::message::ApiRequest;

/// A broker with its dashboard, which is killed when this is dropped.
pub(crate) struct MeasuredServer {
    pub(crate) program: ChildProgram,
    pub(crate) quic: SocketAddr,
    pub(crate) dir: PathBuf,
}

impl MeasuredServer {
    /// Starts it with this text as its configuration.
    pub(crate) fn start(bench: &BenchPaths, config: &str) -> io::Result<Self> {
        Self::start_in(bench, config, None)
    }

    /// The same, with an existing state directory.
    pub(crate) fn start_in(
        bench: &BenchPaths,
        config: &str,
        dir: Option<PathBuf>,
    ) -> io::Result<Self> {
        let (port, quic) = (free_port()?, SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()?)));
        let scratch = bench.scratch(&format!("access-{port}")).map_err(Error::other)?;
        let (dir, config_path) =
            (dir.unwrap_or_else(|| scratch.join("state")), scratch.join("strobe.toml"));
        std::fs::write(&config_path, config)?;

        // An agent and the default rules would add CPU time that belongs to no request.
        let mut command = Command::new(bench.program("strobe").map_err(Error::other)?);
        command.args(["up", "--no-agent"]).env("STROBE_DEFAULT_RULES", "false");
        command.args([format!("--listen=127.0.0.1:{port}"), format!("--broker-listen={quic}")]);
        command.arg("--dir").arg(&dir).arg("--config").arg(config_path);
        let mut program = ChildProgram::start(command, &scratch.join("log"))?;
        program.port = port;

        wait_until("strobe is ready", || get(port, "/-/ready").is_ok())?;
        Ok(Self { program, quic, dir })
    }

    /// Creates a viewer's key, and returns its secret.
    pub(crate) fn create_key(&self, name: &str) -> io::Result<String> {
        let answer = self.change("keys/create", format!("name={name}&role=viewer"))?;
        Ok(answer["secret"].as_str().unwrap_or_default().to_owned())
    }

    /// Like [`Self::post`], for a route that answers with JSON.
    pub(crate) fn change(&self, route: &str, query: String) -> io::Result<Value> {
        Ok(serde_json::from_slice(&self.post(route, query)?)?)
    }

    /// Posts to the owner's socket.
    pub(crate) fn post(&self, route: &str, query: String) -> io::Result<Vec<u8>> {
        let (method, path) = ("POST".to_owned(), format!("/api/strobe/v1/{route}"));
        let request = ApiRequest { method, path, query, ..ApiRequest::default() };
        let answer = control::ask(&self.dir, request, Duration::from_mins(1))?;
        if answer.status != 200 {
            return Err(Error::other(String::from_utf8_lossy(&answer.body)));
        }
        Ok(answer.body)
    }
}
