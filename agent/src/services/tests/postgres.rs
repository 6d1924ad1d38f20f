//! PostgreSQL, which is found at its Unix socket.

use super::*;
use nix::sys::signal::Signal;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

struct Cluster {
    server: Process,
    dir: tempfile::TempDir,
    port: u16,
}

impl Cluster {
    /// With a primary, it is that one's replica.
    fn start(primary: Option<&Self>) -> Self {
        // As root, the server runs as another user, which could not reach the tests' own directory.
        let dir = tempfile::tempdir_in("/tmp").unwrap();
        std::fs::set_permissions(&dir, std::fs::Permissions::from_mode(0o777)).unwrap();
        let data = dir.path().join("data");
        match primary {
            None => output(
                program("initdb")
                    .args(["-N", "-U", "admin", "--auth-host=scram-sha-256", "--auth-local=trust"])
                    .arg(&data),
            ),
            Some(primary) => {
                output(primary.client("pg_basebackup").args(["-NR", "-cfast", "-D"]).arg(&data))
            }
        };

        let port = free_port();
        let mut command = program("postgres");
        command.arg("-D").arg(&data).arg("-k").arg(dir.path()).args([
            "-h127.0.0.1",
            "-F",
            "-N12",
            &format!("-p{port}"),
        ]);
        let cluster = Self {
            server: Process::start_logged(&mut command, &dir.path().join("log")),
            dir,
            port,
        };
        wait("it answers", || succeeds(&mut cluster.psql("select")));
        cluster
    }

    fn client(&self, name: &str) -> Command {
        let mut command = program(name);
        command.arg("-h").arg(self.dir.path()).args(["-Uadmin", &format!("-p{}", self.port)]);
        command
    }

    fn psql(&self, statement: &str) -> Command {
        let mut command = self.client("psql");
        command.args(["-dpostgres", "-XAtc", statement]).stdout(Stdio::piped());
        command
    }

    /// Runs the statement of the command that the agent shows.
    fn watch(&self) -> WatchedHost {
        let mut host = WatchedHost::new(&[]);
        host.show(&self.server);
        if host.pass(0).value("pg_up", "").is_none() {
            let command = host.command();
            assert!(
                command.contains(&format!(
                    "psql -h {} -p {}",
                    self.dir.path().display(),
                    self.port
                )),
                "{command}"
            );
            output(&mut self.psql(command.split('\'').nth(1).unwrap()));
        }
        host.await_value("pg_up", "", 1.0);
        host
    }
}

impl Drop for Cluster {
    /// An immediate shutdown also ends its children.
    fn drop(&mut self) {
        if self.server.is_running() {
            self.server.signal(Signal::SIGQUIT);
            self.server.ended_well();
        }
    }
}

fn program(name: &str) -> Command {
    let mut found = glob::glob(&format!("/usr/lib/postgresql/*/bin/{name}")).unwrap().flatten();
    let mut command = Command::new(found.next().unwrap_or_else(|| PathBuf::from(name)));
    if nix::unistd::geteuid().is_root() {
        command.uid(65_534).gid(65_534).current_dir("/");
    }
    command
}

#[test]
fn it_is_read_as_by_the_exporter_and_a_smart_shutdown_does_not_wait_for_the_agent() {
    let mut cluster = Cluster::start(None);
    let mut host = cluster.watch();
    output(&mut cluster.psql("create database shop"));

    let mut exporter = Command::new("prometheus-postgres-exporter");
    let source = format!(
        "host={} port={} user=admin dbname=postgres sslmode=disable",
        cluster.dir.path().display(),
        cluster.port
    );
    exporter.env("DATA_SOURCE_NAME", source);
    let steady = [
        ("pg_settings_max_connections", ""),
        ("pg_settings_superuser_reserved_connections", ""),
        ("pg_stat_activity_count", "datname=shop"),
        ("pg_stat_database_xact_commit", "datname=shop"),
        ("pg_stat_database_deadlocks", "datname=postgres"),
        ("pg_database_size_bytes", "datname=shop"),
    ];
    let newer = [
        "pg_postmaster_start_time_seconds",
        "pg_replication_is_replica",
        "pg_replication_lag_seconds",
    ];
    host.assert_agrees_with(&mut exporter, "pg_", &steady, &newer);

    host.pass(600);
    cluster.server.signal(Signal::SIGTERM);
    wait("it has stopped", || {
        assert!(host.pass(15).value("strobe_service_down", "") <= Some(0.0));
        !cluster.server.is_running()
    });
    assert_eq!(host.pass(15).value("strobe_service_info", ""), None);
}

#[test]
fn a_lock_names_its_holder_and_a_full_server_is_still_read() {
    let mut cluster = Cluster::start(None);
    let mut host = cluster.watch();
    output(
        &mut cluster
            .psql("create table orders(); create role app login; grant all on orders to app"),
    );

    let mut holder = cluster.psql("begin; lock orders; select 'secret', pg_sleep(600)");
    let _holder = Process::spawn(holder.env("PGAPPNAME", "migration"));
    let is_locked = "select count(*) from pg_locks where mode = 'AccessExclusiveLock' and relation = 'orders'::regclass";
    wait("it is locked", || output(&mut cluster.psql(is_locked)) == "1\n");
    let _waiters = Vec::from_iter((0..12).map(|_| {
        Process::spawn(cluster.psql("select from orders").arg("-Uapp").stderr(Stdio::null()))
    }));

    host.await_value("strobe_service_out_of_connections", "", 1.0);
    host.await_value("strobe_service_lock_blocker", "application=migration", 1.0);
    assert_eq!(host.value("strobe_service_lock_blocker", "user=admin"), Some(1.0));
    assert!(host.value("pg_stat_activity_count", "") >= Some(9.0));
    assert!(host.series.keys().all(|series| !series.contains("secret")));

    // Its children would outlive the test.
    let children = output(Command::new("pgrep").arg(format!("-P{}", cluster.server.pid())));
    host.pass(600);
    cluster.server.kill();
    assert_eq!(host.pass(15).value("strobe_service_down", ""), Some(1.0));
    Command::new("kill").arg("-KILL").args(children.lines()).output().unwrap();
}

#[test]
fn a_replica_lags_only_behind_writes_and_stops_with_its_primary() {
    let primary = Cluster::start(None);
    drop(primary.watch());
    let replica = Cluster::start(Some(&primary));
    let mut host = replica.watch();
    host.await_value("strobe_service_replication_stopped", "", 0.0);
    host.await_value("pg_replication_lag_seconds", "", 0.0);

    output(&mut primary.psql("create table a()"));
    wait("it is replayed", || succeeds(&mut replica.psql("select from a")));
    output(&mut replica.psql("select pg_wal_replay_pause()"));
    output(&mut primary.psql("create table b()"));
    wait("it lags", || host.pass(15).value("pg_replication_lag_seconds", "") > Some(0.0));

    drop(primary);
    host.await_value("strobe_service_replication_stopped", "", 1.0);
}

#[test]
fn a_server_elsewhere_takes_a_password_by_scram_and_by_md5() {
    let cluster = Cluster::start(None);
    let file = cluster.dir.path().join("password");
    let source =
        format!("postgres://watcher@127.0.0.1:{} password_file={}", cluster.port, file.display());
    let mut host = WatchedHost::new(&["--find-services=false", &format!("--service.db={source}")]);
    output(&mut cluster.psql("create role watcher login password 'sesame'"));

    std::fs::write(&file, "wrong").unwrap();
    host.await_value("strobe_service_unreadable", "password authentication failed", 1.0);
    std::fs::write(&file, "sesame\n").unwrap();
    host.await_value("pg_up", "service=db", 1.0);
    assert_eq!(host.command(), "grant pg_monitor to \"watcher\"");

    let methods = "local all all trust\nhost all all 127.0.0.1/32 md5\n";
    std::fs::write(cluster.dir.path().join("data/pg_hba.conf"), methods).unwrap();
    output(&mut cluster.psql("set password_encryption = md5; alter role watcher password 'sesame'; select pg_reload_conf()"));
    WatchedHost::new(&["--find-services=false", &format!("--service.db={source}")])
        .await_value("pg_up", "", 1.0);

    drop(cluster);
    host.await_value("strobe_service_down", "refuses connections", 1.0);
}
