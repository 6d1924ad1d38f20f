//! The distribution's Prometheus, Alertmanager and `amtool`, on loopback.

use crate::alerts::support::{HttpClient, reserve_address, until_available};
use std::process::{Command, Stdio};
use strobe_tests::{Folder, Process};

/// A Prometheus or an Alertmanager, which ends when it is dropped.
pub(crate) struct ReferenceServer {
    pub(crate) http: HttpClient,
    _process: Process,
    _folder: Folder,
}

impl ReferenceServer {
    pub(crate) fn alertmanager(name: &str, routing: &str) -> Self {
        let folder = Folder::new(&format!("alertmanager-{name}"));
        std::fs::write(folder.path().join("config.yml"), routing).expect("the folder is writable");

        // The empty address turns gossip off, which would listen on every interface.
        Self::start(
            "prometheus-alertmanager",
            folder,
            &["--storage.path=data", "--cluster.listen-address="],
        )
    }

    /// Starts a Prometheus that takes samples by remote-write, and posts its alerts to `alertmanager`.
    pub(crate) fn prometheus(name: &str, rules: &str, alertmanager: &HttpClient) -> Self {
        let folder = Folder::new(&format!("prometheus-{name}"));
        let config = format!(
            "rule_files: [rules.yml]\nalerting:\n  alertmanagers:\n  - timeout: 1m\n    static_configs:\n    - targets: ['{}']\n",
            alertmanager.0
        );
        std::fs::write(folder.path().join("config.yml"), config).expect("the folder is writable");
        std::fs::write(folder.path().join("rules.yml"), rules).expect("the folder is writable");

        // Without repeats, what is posted does not depend on how long a test takes.
        let args = [
            "--storage.tsdb.path=data",
            "--web.enable-remote-write-receiver",
            "--rules.alert.resend-delay=1h",
        ];
        let server = Self::start("prometheus", folder, &args);

        // It drops alerts until its discovery has run.
        server.http.wait_for("/api/v1/alertmanagers", |found| {
            found["data"]["activeAlertmanagers"][0].is_object()
        });
        server
    }

    fn start(program: &str, folder: Folder, args: &[&str]) -> Self {
        let address = reserve_address();
        let process = Process::spawn(
            Command::new(program)
                .args([
                    "--config.file=config.yml",
                    "--log.level=error",
                    "--web.listen-address",
                    &address,
                ])
                .args(args)
                .env("TZ", "UTC")
                .current_dir(folder.path())
                .stdin(Stdio::null()),
        );

        let server = Self { http: HttpClient(address), _process: process, _folder: folder };
        until_available(|| server.http.get("/-/ready"));
        server
    }
}

/// Runs `amtool` with the words of `line`. Returns what it printed, or its error.
pub(crate) fn amtool(server: &HttpClient, line: &str) -> Result<String, String> {
    let output = Command::new("amtool")
        .arg(format!("--alertmanager.url={}", server.url()))
        .args(line.split(' '))
        .output()
        .expect("scripts/setup installs amtool");

    let text = |bytes| String::from_utf8_lossy(bytes).trim_end().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}
