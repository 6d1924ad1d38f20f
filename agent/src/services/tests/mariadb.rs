//! MariaDB, which is found at its Unix socket.

use super::*;

struct Database {
    server: Process,
    dir: TestDir,
    port: u16,
}

impl Database {
    fn start() -> Self {
        let (dir, port) = (TestDir::new("mariadb"), free_port());
        let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).unwrap().unwrap().name;
        let common = [
            "--no-defaults".to_owned(),
            format!("--datadir={}/data", dir.display()),
            // A starting server deletes the temporary tables of all others in its folder.
            format!("--tmpdir={}", dir.display()),
            format!("--user={user}"),
            "--innodb-log-file-size=4M".to_owned(),
        ];
        output(Command::new("mariadb-install-db").args(&common).arg("--skip-test-db"));

        let mut command = Command::new("mariadbd");
        command.args(&common).args([
            "--bind-address=127.0.0.1",
            "--skip-name-resolve",
            "--max-connections=10",
        ]);
        command.args([format!("--port={port}"), format!("--socket={}/socket", dir.display())]);
        let database =
            Self { server: Process::start_logged(&mut command, &dir.join("log")), dir, port };
        wait("it answers", || succeeds(&mut database.client("select 1")));
        database
    }

    fn client(&self, statement: &str) -> Command {
        let mut command = Command::new("mariadb");
        command
            .arg("--no-defaults")
            .arg("-S")
            .arg(self.dir.join("socket"))
            .args(["-Ne", statement]);
        command.stdout(Stdio::piped());
        command
    }
}

#[test]
fn it_is_read_as_by_the_exporter_and_its_faults_show() {
    let mut database = Database::start();
    let mut host = WatchedHost::new(&[]);
    host.show(&database.server);
    host.await_value("mysql_up", "", 1.0);

    let setup = "create database shop; create table shop.orders (id int primary key); insert shop.orders values (1); \
                 create user app@localhost, exporter@localhost; grant all on shop.* to app@localhost; \
                 grant all on *.* to exporter@localhost; change master to master_host = '127.0.0.1', master_port = 1";
    output(&mut database.client(setup));
    let mut exporter = Command::new("prometheus-mysqld-exporter");
    exporter.env("DATA_SOURCE_NAME", format!("exporter@unix({}/socket)/", database.dir.display()));
    let steady = [
        ("mysql_global_variables_max_connections", ""),
        ("mysql_global_variables_innodb_buffer_pool_size", ""),
        ("mysql_global_variables_read_only", ""),
        ("mysql_slave_status_slave_io_running", "master_host=127.0.0.1"),
        ("mysql_slave_status_slave_sql_running", "master_host=127.0.0.1"),
    ];
    host.assert_agrees_with(&mut exporter, "mysql_", &steady, &[]);
    assert_eq!(host.value("mysql_global_status_commands_total", "command=insert"), Some(1.0));
    assert_eq!(host.value("mysql_slave_status_slave_io_running", ""), Some(0.0));

    let start = |statement: &str| {
        Process::spawn(database.client(statement).arg("-uapp").stderr(Stdio::null()))
    };
    let holder = start("begin; update shop.orders set id = 2; select sleep(600)");
    let is_held = "select count(*) from information_schema.processlist where state = 'User sleep'";
    wait("it holds the row", || output(&mut database.client(is_held)) == "1\n");
    let waiters = Vec::from_iter((0..12).map(|_| start("update shop.orders set id = 3")));
    wait("it names the holder", || {
        // The server renews its list of transactions only if that has not been read for 100 ms.
        std::thread::park_timeout(Duration::from_millis(200));
        host.pass(15).value("strobe_service_lock_blocker", "user=app@localhost") == Some(1.0)
    });
    assert_eq!(host.value("mysql_global_status_threads_connected", ""), Some(10.0));
    drop((holder, waiters));

    host.pass(600);
    database.server.kill();
    assert_eq!(host.pass(15).value("strobe_service_down", ""), Some(1.0));
}

#[test]
fn a_server_elsewhere_takes_a_password_and_asks_for_its_grant() {
    let database = Database::start();
    output(&mut database.client("create user watcher identified by 'sesame'"));
    let file = database.dir.join("password");
    let source =
        format!("mysql://watcher@127.0.0.1:{} password_file={}", database.port, file.display());
    let mut host = WatchedHost::new(&["--find-services=false", &format!("--service.db={source}")]);

    std::fs::write(&file, "wrong").unwrap();
    host.await_value("strobe_service_unreadable", "Access denied", 1.0);
    std::fs::write(&file, "sesame").unwrap();
    host.await_value("mysql_up", "service=db", 1.0);

    output(&mut database.client(&host.command()));
    wait("the grant counts", || host.pass(15).value("strobe_service_unreadable", "").is_none());
    assert_eq!(host.value("strobe_service_lock_waiters", ""), Some(0.0));
}
