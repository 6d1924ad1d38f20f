//! nginx, whose access log is found among its open files.

use super::*;

#[test]
fn requests_are_counted_by_status_and_a_backlog_is_not() {
    let dir = TestDir::new("nginx");
    let (address, dead) = (format!("127.0.0.1:{}", free_port()), free_port());
    let log = dir.join("site.log");
    let yesterday =
        "::1 - - [08/Jan/2020:14:00:00 +0000] \"GET / HTTP/1.1\" 500 1 \"-\" \"-\" 0.001\n";
    std::fs::write(&log, yesterday.repeat(50)).unwrap();

    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|it| format!("{it}_temp_path {it};"));
    let config = format!(
        "daemon off; master_process off; pid pid; events {{}} http {{ {} \
         log_format timed '$remote_addr - - [$time_local] \"$request\" $status 1 \"-\" \"-\" $request_time'; \
         access_log site.log timed; server {{ listen {address}; location / {{ return 200; }} \
         location /app {{ proxy_pass http://127.0.0.1:{dead}; }} location /gone {{ return 410; }} }} }}",
        paths.concat()
    );
    std::fs::write(dir.join("nginx.conf"), config).unwrap();
    let server = Process::spawn(
        Command::new("nginx").args(["-e", "error.log", "-c", "nginx.conf", "-p"]).arg(&*dir),
    );
    wait("it listens", || std::net::TcpStream::connect(&address).is_ok());

    let mut host = WatchedHost::new(&[]);
    host.show(&server);
    let before = host.pass(0).value("strobe_http_requests_total", "service=nginx");
    assert_eq!(before, None, "only a request shows that this is an access log");
    let port = format!("port={}", address.rsplit(':').next().unwrap());
    assert_eq!(host.value("strobe_service_listener", &port), Some(1.0));

    for path in ["/", "/", "/", "/app", "/app", "/gone"] {
        get(&address, path);
    }
    std::fs::File::options()
        .append(true)
        .open(&log)
        .unwrap()
        .write_all(yesterday.as_bytes())
        .unwrap();
    host.await_value("strobe_http_request_duration_seconds_count", "", 6.0);
    for (status, requests) in [("200", 3.0), ("502", 2.0), ("410", 1.0), ("500", 0.0)] {
        assert_eq!(
            host.value("strobe_http_requests_total", &format!("status={status}")),
            Some(requests)
        );
    }
}

#[test]
fn the_usual_duration_outlasts_a_slowdown_and_the_median_a_slow_download() {
    let dir = TestDir::new("durations");
    let mut log = std::fs::File::create(dir.join("access.log")).unwrap();
    let mut host = WatchedHost::new(&[
        "--find-services=false",
        &format!("--service.app={}/*.log", dir.display()),
    ]);
    let mut play = |minutes: u32, seconds: f64| {
        for _ in 0..minutes * 2 {
            let line = |seconds| format!("{{\"status\":200,\"request_time\":{seconds}}}\n");
            log.write_all((line(seconds).repeat(20) + &line(900.0)).as_bytes()).unwrap();
            host.pass(30);
        }
        let value = |name| host.value(name, "service=app").unwrap();
        value("strobe_http_median_duration_seconds") / value("strobe_http_usual_duration_seconds")
    };

    assert!((play(10, 0.02) - 1.0).abs() < 0.01);
    assert!((8.0..12.0).contains(&play(20, 0.2)));
    assert!(play(60, 0.2) < 1.1, "a lasting change becomes usual");
}
