//! Starts the programs of a scenario on loopback, all with the same two files.

use crate::http::{HttpClient, HttpRequest};
use crate::peers::free_port;
use crate::process::OwnedProcess;
use crate::run;
use crate::suite::BenchPaths;
use crate::suite::cluster::site::ClusterSite;
use crate::suite::logs::meters::require_program;
use crate::wait::wait_until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// A directory with `rules.yml` and `alertmanager.yml`. Both are written as JSON, which is YAML too.
pub(super) struct AlertingFiles {
    pub(super) dir: PathBuf,
}

/// A program that is killed when this is dropped.
pub(crate) struct ChildProgram {
    command: Command,
    child: OwnedProcess,
    /// Where it serves HTTP, if it does.
    pub(crate) port: u16,
}

impl AlertingFiles {
    /// Begins without rules. `route` lacks its receiver, which is a webhook to `url`.
    pub(super) fn new(dir: PathBuf, mut route: Value, url: &str) -> io::Result<Self> {
        route["receiver"] = json!("hook");
        let receiver = json!({ "name": "hook", "webhook_configs": [{ "url": url }] });
        let routing = json!({ "route": route, "receivers": [receiver] });
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("alertmanager.yml"), routing.to_string())?;

        let files = Self { dir };
        files.write_rules(&[])?;
        Ok(files)
    }

    pub(super) fn write_rules(&self, groups: &[Value]) -> io::Result<()> {
        fs::write(self.dir.join("rules.yml"), format!("{:#}", json!({ "groups": groups })))
    }

    /// Starts brokers without the default rules. More than one form a cluster.
    pub(super) fn strobe(&self, bench: &BenchPaths, brokers: usize) -> io::Result<ClusterSite> {
        let (rules, routing) = (self.path("rules.yml"), self.path("alertmanager.yml"));
        let flags = ["--rules", &rules, "--alertmanager-config", &routing, "--default-rules=false"];
        let site =
            ClusterSite::start_brokers(bench, brokers, &self.dir, &flags).map_err(Error::other)?;
        if 1 < brokers {
            site.join().map_err(Error::other)?;
        }

        wait_until("a broker does the alerting", || {
            site.brokers[0].ask("/api/v2/silences", "").is_ok()
        })?;
        Ok(site)
    }

    /// Starts an alertmanager. It looks for no others unless `cluster_flags` say so.
    pub(super) fn alertmanager(&self, cluster_flags: &[String]) -> io::Result<ChildProgram> {
        let port = free_port()?;
        let mut command = require_program("prometheus-alertmanager")?;
        command.arg(format!("--config.file={}", self.path("alertmanager.yml")));
        command.arg(format!("--storage.path={}", self.path(&port.to_string())));
        command
            .args(cluster_flags)
            .args(cluster_flags.is_empty().then_some("--cluster.listen-address="));
        ChildProgram::serve(command, port, &self.dir)
    }

    /// Starts a prometheus that scrapes `target` each second, and takes remote-write.
    pub(super) fn prometheus(
        &self,
        alertmanagers: &[ChildProgram],
        target: Option<&ChildProgram>,
    ) -> io::Result<ChildProgram> {
        let address = |program: &ChildProgram| format!("127.0.0.1:{}", program.port);
        let (managers, targets): (Vec<_>, Vec<_>) = (
            alertmanagers.iter().map(address).collect(),
            target.into_iter().map(address).collect(),
        );
        let config = json!({
            "global": { "scrape_interval": "1s" },
            "rule_files": ["rules.yml"],
            "alerting": { "alertmanagers": [{ "static_configs": [{ "targets": managers }] }] },
            "scrape_configs": [{ "job_name": "node", "static_configs": [{ "targets": targets }] }],
        });
        fs::write(self.dir.join("prometheus.yml"), config.to_string())?;

        // Its usual queue of 10,000 alerts could drop some of a storm. An alertmanager that has restarted
        // knows no alerts until they are sent again, which by default takes a minute.
        let mut command = require_program("prometheus")?;
        command.arg(format!("--config.file={}", self.path("prometheus.yml")));
        command.arg(format!("--storage.tsdb.path={}", self.path("prometheus")));
        command.args([
            "--web.enable-remote-write-receiver",
            "--alertmanager.notification-queue-capacity=1000000",
        ]);
        command.args((1 < alertmanagers.len()).then_some("--rules.alert.resend-delay=2s"));
        let prometheus = ChildProgram::serve(command, free_port()?, &self.dir)?;

        // Alerts are dropped until its discovery has run.
        wait_until("prometheus knows its alertmanagers", || {
            let known = get_json(prometheus.port, "/api/v1/alertmanagers").unwrap_or_default();
            items(&known["data"]["activeAlertmanagers"]).len() == alertmanagers.len()
        })?;
        Ok(prometheus)
    }

    fn path(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }
}

impl ChildProgram {
    pub(crate) fn start(mut command: Command, log: &Path) -> io::Result<Self> {
        let log = File::create(log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().map_err(|why| {
            let program = command.get_program().display();
            Error::other(format!("{program}: {why}; `scripts/setup test` installs the peers, and --alone does without"))
        })?;
        Ok(Self { command, child: OwnedProcess(child), port: 0 })
    }

    /// Starts a program of the Prometheus family, and waits until it answers.
    pub(crate) fn serve(mut command: Command, port: u16, dir: &Path) -> io::Result<Self> {
        // A current node_exporter has no page of readiness.
        let is_exporter = command.get_program().to_string_lossy().ends_with("exporter");
        let ready_path = if is_exporter { "/" } else { "/-/ready" };

        command.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let log = dir.join(format!("{port}.log"));
        let mut program = Self::start(command, &log)?;
        program.port = port;

        // The reason why it did not start is only in its log.
        wait_until("a peer is ready", || get(port, ready_path).is_ok()).map_err(|why| {
            Error::other(format!("{why}: {}", fs::read_to_string(&log).unwrap_or_default()))
        })?;
        Ok(program)
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn kill(&mut self) {
        self.child.end_with(Signal::SIGKILL);
    }

    pub(super) fn restart(&mut self) -> io::Result<()> {
        self.child = OwnedProcess(self.command.spawn()?);
        Ok(())
    }
}

pub(crate) fn get(port: u16, path: &str) -> io::Result<Vec<u8>> {
    HttpClient::connect(port)?.must(&HttpRequest { method: "GET", path, head: "", body: &[] })
}

pub(super) fn get_json(port: u16, path: &str) -> io::Result<Value> {
    Ok(serde_json::from_slice(&get(port, path)?)?)
}

/// Returns the items of an array. Anything else has none.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn sleep_ms(ms: i64) {
    run::sleep_until(run::now() + Duration::from_millis(ms.try_into().unwrap_or(0)));
}

pub(super) fn now_ms() -> i64 {
    i64::try_from(run::wall_ms()).unwrap_or(i64::MAX)
}
