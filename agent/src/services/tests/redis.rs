//! Redis, which is found at its TCP port.

use super::*;
use nix::sys::signal::Signal;

fn start(dir: &TestDir, port: u16, more: &[&str]) -> Process {
    let mut command = Command::new("redis-server");
    command.args(["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", ""]).args(more);
    let server = Process::spawn(command.current_dir(dir).stdout(Stdio::null()));
    wait("it listens", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    server
}

fn tell(port: u16, words: &str) -> String {
    output(Command::new("redis-cli").args(["-p", &port.to_string()]).args(words.split(' ')))
}

#[test]
fn only_a_server_that_has_lasted_fails_and_only_by_an_unclean_end() {
    let (dir, port) = (TestDir::new("redis"), free_port());
    let mut host = WatchedHost::new(&[]);
    let name = format!("service=redis-server:{port}");
    let start_found = |host: &mut WatchedHost| {
        let server = start(&dir, port, &["--unixsocket", &dir.join("socket").to_string_lossy()]);
        host.show(&server);
        host.await_value("redis_up", &name, 1.0);
        server
    };

    start_found(&mut host).kill();
    assert_eq!(host.pass(0).value("strobe_service_down", ""), None);

    let mut server = start_found(&mut host);
    assert_eq!(host.pass(600).value("strobe_service_down", &name), Some(0.0));
    assert!(server.terminate());
    assert_eq!(host.pass(0).value("strobe_service_down", ""), None);

    let mut server = start_found(&mut host);
    server.signal(Signal::SIGSTOP);
    host.await_value("strobe_service_down", "is suspended", 1.0);
    server.signal(Signal::SIGCONT);
    host.await_value("strobe_service_down", &name, 0.0);
    server.kill();
    assert_eq!(host.pass(3600).value("strobe_service_down", &name), Some(1.0));

    let _server = start_found(&mut host);
    assert_eq!(host.value("strobe_service_down", ""), Some(0.0));
}

#[test]
fn refused_writes_are_counted_as_by_the_exporter() {
    let (dir, port) = (TestDir::new("redis"), free_port());
    let server = start(&dir, port, &[]);
    let mut host = WatchedHost::new(&[]);
    host.show(&server);
    host.await_value("redis_errors_total", "err=OOM", 0.0);

    for words in
        ["set a 1", "set b 1 ex 9999", "get a", "get c", "config set maxmemory 1", "set d 1"]
    {
        tell(port, words);
    }
    let mut exporter = Command::new("prometheus-redis-exporter");
    exporter.arg(format!("--redis.addr=127.0.0.1:{port}"));
    let steady = [
        ("redis_errors_total", "err=OOM"),
        ("redis_db_keys", "db=db0"),
        ("redis_db_keys_expiring", "db=db0"),
        ("redis_keyspace_hits_total", ""),
        ("redis_keyspace_misses_total", ""),
        ("redis_memory_max_bytes", ""),
        ("redis_config_maxclients", ""),
        ("redis_rdb_last_bgsave_status", ""),
    ];
    host.assert_agrees_with(&mut exporter, "redis_", &steady, &[]);
    assert_eq!(host.value("redis_errors_total", "err=OOM"), Some(1.0));
}

#[test]
fn a_password_is_asked_for_and_sent_only_to_a_configured_server() {
    let (dir, port) = (TestDir::new("redis"), free_port());
    let server = start(&dir, port, &["--requirepass", "sesame"]);
    let mut host = WatchedHost::new(&[]);
    host.show(&server);
    host.await_value("strobe_service_unreadable", "needs a password", 1.0);
    assert_eq!(host.value("redis_up", ""), None);

    let file = dir.join("password");
    std::fs::write(&file, "sesame\n").unwrap();
    let setting = host.command().replace("PATH", &file.to_string_lossy());
    let flag = format!("--service.{}", setting.replace(" = ", "=").replace('"', ""));
    let mut host = WatchedHost::new(&[&flag]);
    host.show(&server);
    host.await_value("redis_up", "", 1.0);
    assert_eq!(host.value("strobe_service_info", ""), Some(1.0));
    assert_eq!(host.value("strobe_service_processes", &format!(":{port}")), Some(1.0));
}
