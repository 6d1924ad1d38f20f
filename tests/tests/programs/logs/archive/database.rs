//! A MariaDB server in a temporary folder, with an empty database `logs`.

use std::process::Command;
use strobe_tests::{Folder, Process, reserve_address, wait};

pub(super) struct MariaDb {
    pub(super) process: Option<Process>,
    command: Command,
    address: String,
    /// Stands last, so that it is removed after the server has ended.
    folder: Folder,
}

impl MariaDb {
    /// Starts a server that lets anybody in, which needs no system tables and so takes far less time.
    pub(super) fn start(name: &str) -> Self {
        let folder = Folder::new(&format!("mariadb-{name}"));
        std::fs::create_dir(folder.path().join("data")).unwrap();
        let mut database = Self::start_in(folder, &["--skip-grant-tables".to_owned()]);

        // InnoDB can recover from a crash only after its new files have been flushed once.
        assert!(database.process.take().unwrap().terminate());
        database.restart();
        database
    }

    /// Starts a server that checks passwords and privileges.
    pub(super) fn start_with_accounts(name: &str, args: &[String]) -> Self {
        let folder = Folder::new(&format!("mariadb-{name}"));
        let mut install = Command::new("mariadb-install-db");
        install.args(common_args(&folder));
        let output =
            install.args(["--auth-root-authentication-method=normal", "--skip-test-db"]).output();
        assert!(output.as_ref().is_ok_and(|it| it.status.success()), "{INSTALL}: {output:?}");
        Self::start_in(folder, args)
    }

    fn start_in(folder: Folder, args: &[String]) -> Self {
        let address = reserve_address();
        let (host, port) = address.rsplit_once(':').unwrap();
        let mut command = Command::new(SERVER);
        command.args(common_args(&folder)).args(args).arg("--skip-name-resolve");
        command.args([format!("--bind-address={host}"), format!("--port={port}")]);
        command.arg(format!("--socket={}/socket", folder.text()));
        assert!(std::path::Path::new(SERVER).exists(), "{INSTALL}");

        let mut database = Self { process: None, command, address, folder };
        database.restart();
        database
    }

    /// Starts it on the files that it has, and waits until it answers.
    pub(super) fn restart(&mut self) {
        let log = self.folder.path().join("server.log");
        self.process = Some(Process::start_logged(&mut self.command, &log));
        wait("MariaDB is ready", || {
            let is_running = self.process.as_mut().unwrap().is_running();
            assert!(is_running, "{}", std::fs::read_to_string(&log).unwrap());
            self.run("CREATE DATABASE IF NOT EXISTS logs").is_ok()
        });
    }

    /// Sends SIGKILL.
    pub(super) fn kill(&mut self) {
        self.process.take().expect("it runs").kill();
    }

    /// Returns the flag that makes a broker use it.
    pub(super) fn flag(&self) -> String {
        format!("--set=broker.mysql.url=mysql://strobe@{}/logs", self.address)
    }

    /// Returns the rows of a result, with tabs between their columns.
    pub(super) fn rows(&self, sql: &str) -> Vec<String> {
        self.run(&format!("USE logs; {sql}")).unwrap_or_else(|why| panic!("{sql}: {why}"))
    }

    /// Waits for a result. Tables may be missing meanwhile.
    #[track_caller]
    pub(super) fn wait_for(&self, sql: &str, expected: &[&str]) {
        let is_expected = || self.run(&format!("USE logs; {sql}")).is_ok_and(|it| it == expected);
        wait(&format!("{sql} gives {expected:?}"), is_expected);
    }

    #[track_caller]
    pub(super) fn wait_for_lines(&self, count: usize) {
        self.wait_for("SELECT COUNT(*) FROM strobe_log_lines", &[&count.to_string()]);
    }

    /// Makes a broker's transactions pause after each of their steps.
    pub(super) fn slow_down_transactions(&self) {
        for (name, event) in [
            ("locked", "INSERT ON strobe_log_sources"),
            ("inserted", "INSERT ON strobe_log_streams"),
        ] {
            self.rows(&format!("CREATE TRIGGER {name} BEFORE {event} FOR EACH ROW DO SLEEP(0.02)"));
        }
    }

    /// Returns whether a slowed transaction is seen within about 2 seconds.
    pub(super) fn wait_for_transaction(&self) -> bool {
        let script = "DELIMITER //
            BEGIN NOT ATOMIC
                DECLARE turns INT DEFAULT 200;
                WHILE turns > 0
                    AND NOT EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep')
                DO
                    DO SLEEP(0.01);
                    SET turns = turns - 1;
                END WHILE;
                SELECT turns > 0;
            END //";
        self.run(script).unwrap() == ["1"]
    }

    fn run(&self, sql: &str) -> Result<Vec<String>, String> {
        let mut client = Command::new("mariadb");
        client.args(["--no-defaults", "--user=root", "--batch", "--skip-column-names"]);
        client.arg(format!("--socket={}/socket", self.folder.text()));
        let output = client.args(["--execute", sql]).output().expect(INSTALL);
        match output.status.success() {
            true => {
                Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
            }
            false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
        }
    }
}

fn common_args(folder: &Folder) -> Vec<String> {
    let mut args = vec![
        "--no-defaults".to_owned(),
        format!("--datadir={}/data", folder.text()),
        format!("--tmpdir={}", folder.text()),
        "--innodb-log-file-size=16M".to_owned(),
        "--innodb-buffer-pool-size=32M".to_owned(),
    ];
    args.extend(nix::unistd::geteuid().is_root().then(|| "--user=root".to_owned()));
    args
}

const SERVER: &str = "/usr/sbin/mariadbd";
const INSTALL: &str = "MariaDB is required; run `scripts/setup test`";
