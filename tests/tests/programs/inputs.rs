//! Other inputs from end to end: a real node_exporter that is scraped and dies, commands that hang, StatsD,
//! remote-write and a collector of the user's own, through an agent into a broker, and out by PromQL.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_tests::{Folder, Process, free_address, http, query, run, wait};
use strobe_wire::schema::Labels;

fn start_node_exporter(address: &str) -> Process {
    let listen = format!("--web.listen-address={address}");
    let mut command = Command::new("prometheus-node-exporter");
    command.arg(listen).stdout(Stdio::null()).stderr(Stdio::null());
    Process::spawn(&mut command)
}

/// The value of the only series of an instant query.
fn value(viz: &str, expression: &str) -> Option<f64> {
    let all = query(viz, expression);
    let [one] = &all[..] else { return None };
    one["value"][1].as_str()?.parse().ok()
}

/// Processes with this word on their command line.
fn processes(word: &str) -> usize {
    let all = std::fs::read_dir("/proc").expect("there is /proc").flatten();
    let lines = all.filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok());
    lines.filter(|line| line.split(|byte| *byte == 0).any(|part| part == word.as_bytes())).count()
}

#[expect(clippy::disallowed_methods, reason = "a real broker stores real times")]
fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
    i64::try_from(now.as_millis()).expect("before the end of time")
}

fn write_remotely(address: &str, at_ms: i64) -> String {
    let pairs = [("__name__", "pushed"), ("instance", "far:1"), ("job", "app"), ("x", "y")];
    let (labels, samples) = (Labels::of(&pairs), vec![(at_ms - 1000, 4.0), (at_ms, 4.5)]);
    let body = encode(&[RemoteSeries { labels, samples }]);
    let head = format!(
        "POST /api/v1/write HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/x-protobuf\r\n\
         Content-Encoding: snappy\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.write_all(&[head.into_bytes(), body].concat()).expect("it reads");
    let mut answer = [0; 12];
    std::io::Read::read_exact(&mut stream, &mut answer).expect("it answers");
    String::from_utf8_lossy(&answer).into_owned()
}

fn scraped(viz: &str, exporter_at: &str) {
    let cores = "count(node_cpu_seconds_total{mode=\"idle\",job=\"JOB\"})";
    let of = |job: &str| value(viz, &cores.replace("JOB", job));
    assert_eq!(of("web"), of("node"), "the same machine, twice");
    let by = query(viz, "count by (instance) (node_load1)");
    assert_eq!(by.len(), 2, "two instances of one series: {by:?}");
    let (host, guest) = ("up{instance=\"watched\"}", format!("up{{instance=\"{exporter_at}\"}}"));
    wait("each has its own", || (query(viz, host).len(), query(viz, &guest).len()) == (1, 1));
}

fn commands(viz: &str) {
    wait("commands are read", || value(viz, "from_exec{instance=\"watched\"}") == Some(7.0));
    wait("a plugin is read", || {
        let used = value(viz, "strobe_exec_value{command=\"disk\",label=\"used\",unit=\"%\"}");
        used == Some(12.0) && value(viz, "strobe_exec_status{command=\"disk\"}") == Some(1.0)
    });
    wait("a command that hangs is told", || {
        value(viz, "strobe_exec_up{command=\"hang\"}") == Some(0.0)
    });
    assert!(query(viz, "a{instance=\"watched\"}").is_empty(), "half a reading is none");
}

fn statsd(viz: &str, address: &str, door: &str) {
    let udp = UdpSocket::bind("127.0.0.1:0").expect("loopback");
    let unix = UnixDatagram::unbound().expect("a socket");
    wait("StatsD is heard", || {
        udp.send_to(b"web.hits:2|c|#env:prod\nweb.time:300|ms\nbroken", address).expect("loopback");
        let sent = unix.send_to(b"depth:5|g\ndepth:-1|g", door);
        let hits = value(viz, "web_hits{env=\"prod\",instance=\"watched\"}");
        sent.is_ok()
            && hits.is_some_and(|hits| 2.0 <= hits)
            && value(viz, "web_time{quantile=\"0.99\"}") == Some(0.3)
            && value(viz, "depth") == Some(4.0)
    });
}

fn pushed_and_collected(viz: &str, address: &str, socket: &str) {
    let at_ms = now_ms();
    assert_eq!(write_remotely(address, at_ms), "HTTP/1.1 204");
    wait("what was pushed is there", || {
        let all = query(viz, "pushed{instance=\"far:1\",job=\"app\"}[1m]");
        let [one] = &all[..] else { return false };
        let times: Vec<_> = one["values"].as_array().into_iter().flatten().collect();
        times.len() == 2 && times[1][0].as_f64() == Some(at_ms as f64 / 1000.0)
    });

    let mut collector = UnixStream::connect(socket).expect("it listens");
    collector
        .write_all(b"mine{job=\"batch\",a=\"1\"} 3\nmine{a=\"2\"} 4\n# EOF\n")
        .expect("it reads");
    wait("a collector is heard", || {
        value(viz, "mine{job=\"batch\",instance=\"watched\"}") == Some(3.0)
    });
    assert_eq!(value(viz, "mine{job=\"node\",a=\"2\"}"), Some(4.0));
}

#[test]
fn every_input_is_stored_with_labels_of_its_own() {
    let (dir, viz, broker) = (Folder::new("inputs"), free_address(), free_address());
    let base = dir.path().join("strobe").display().to_string();
    let args = ["up", "--no-agent", "--dir", &base, "--listen", &viz, "--broker-listen", &broker];
    let mut strobe = Process::start("strobe", &args);
    strobe.line();
    let (ok, token, error) = run("strobe", &["token", "create", "--dir", &base]);
    assert!(ok, "{error}");

    let (exporter_at, statsd_at, write_at) = (free_address(), free_address(), free_address());
    let exporter = start_node_exporter(&exporter_at);
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (own, socket, door) = (path("agent"), path("socket"), path("statsd"));
    let scrape = format!("http://{exporter_at}/metrics interval=1s timeout=900ms label.site=b");
    // It hangs, and so does what it starts, which holds its output open.
    let nap = format!("98765.{}", std::process::id());
    let hang =
        format!("interval=1s timeout=300ms /bin/sh -c 'echo a 1; sleep {nap} & sleep {nap}'");
    // Signals reach what a command starts.
    let good = "interval=1s /bin/sh -c 'sleep 60 & kill $!; wait; echo \"from_exec{a=\\\"b\\\"} 7\"; echo $STROBE_TOKEN'";
    let plugin = "interval=1s format=nagios /bin/sh -c \"echo 'DISK | used=12%;80,9;90'; exit 1\"";
    let env = format!("udp://{statsd_at},unix://{door}");
    let mut agent = Process::start_with(
        "strobe-agent",
        &[("STROBE_TOKEN", token.trim()), ("STROBE_STATSD", &env)],
        &[
            "--dir",
            &own,
            "--broker",
            &broker,
            "--instance",
            "watched",
            "--interval",
            "500ms",
            "--scrape.web",
            &scrape,
            "--exec.hang",
            &hang,
            "--exec.good",
            good,
            "--exec.disk",
            plugin,
            "--statsd-interval",
            "1s",
            "--remote-write",
            &write_at,
            "--socket",
            &socket,
        ],
    );
    wait("the host is there", || !query(&viz, "node_load1{job=\"node\"}").is_empty());

    let web = format!("job=\"web\",instance=\"{exporter_at}\",site=\"b\"");
    wait("the exporter is up", || value(&viz, &format!("up{{{web}}}")) == Some(1.0));
    scraped(&viz, &exporter_at);
    commands(&viz);
    statsd(&viz, &statsd_at, &door);
    pushed_and_collected(&viz, &write_at, &socket);

    drop(exporter);
    wait("the exporter is down", || value(&viz, &format!("up{{{web}}}")) == Some(0.0));
    wait("its series have ended", || query(&viz, "node_load1{job=\"web\"}").is_empty());
    assert_eq!(query(&viz, "node_load1{job=\"node\"}").len(), 1);
    wait("what was refused is told", || {
        let bad = value(&viz, "strobe_input_refused_total{input=\"statsd\",why=\"malformed\"}");
        let failed = value(&viz, "strobe_input_refused_total{input=\"exec/hang\",why=\"failed\"}");
        bad.is_some_and(|bad| 1.0 <= bad) && failed.is_some_and(|failed| 5.0 <= failed)
    });
    let left = processes(&nap);
    assert!(left <= 2, "{left} of a command's processes outlived it");
    assert!(agent.terminate() && strobe.terminate(), "SIGTERM ends both well");
    wait("nothing is left of the commands", || processes(&nap) == 0);
}

/// A broker with its API, and an agent that runs with a configuration file.
struct WatchedHost {
    viz: String,
    _processes: [Process; 2],
    _dir: Folder,
}

impl WatchedHost {
    fn start(name: &str, config: &str) -> Self {
        let (dir, viz, broker) = (Folder::new(name), free_address(), free_address());
        let path = |name: &str| dir.path().join(name).display().to_string();
        let (base, own, file) = (path("strobe"), path("agent"), path("agent.toml"));
        let args =
            ["up", "--no-agent", "--dir", &base, "--listen", &viz, "--broker-listen", &broker];
        let mut strobe = Process::start("strobe", &args);
        strobe.line();
        let (ok, token, error) = run("strobe", &["token", "create", "--dir", &base]);
        assert!(ok, "{error}");

        std::fs::write(&file, config).expect("writable");
        let args = ["--config", &file, "--dir", &own, "--broker", &broker, "--token", token.trim()];
        let agent = Process::start("strobe-agent", &args);
        wait("the host is there", || !query(&viz, "node_load1").is_empty());
        Self { viz, _processes: [agent, strobe], _dir: dir }
    }

    fn wait_for(&self, expression: &str, wanted: f64) {
        wait(expression, || value(&self.viz, expression) == Some(wanted));
    }

    /// Returns the times in ms of all samples of the only series that `selector` matches.
    fn times_ms(&self, selector: &str) -> Vec<f64> {
        let range = format!("{selector}[7d]");
        wait(&range, || !query(&self.viz, &range).is_empty());
        let all = query(&self.viz, &range);
        let samples = all[0]["values"].as_array().into_iter().flatten();
        samples.filter_map(|sample| Some((sample[0].as_f64()? * 1000.0).round())).collect()
    }
}

/// Serves what `respond` makes of each request's head, until the test ends. Returns the address.
fn serve(respond: impl Fn(&str) -> Vec<u8> + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback");
    let address = listener.local_addr().expect("it is bound").to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let _ = stream.write_all(&respond(&head.join("\n")));
        }
    });
    address
}

fn page(body: &str) -> Vec<u8> {
    format!("HTTP/1.1 200 OK\r\n\r\n{body}").into_bytes()
}

fn gzipped_page(body: &str) -> Vec<u8> {
    let mut gzip = Command::new("gzip");
    let mut gzip = gzip.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("gzip runs");
    gzip.stdin.take().expect("it is piped").write_all(body.as_bytes()).expect("it reads");
    let body = gzip.wait_with_output().expect("it ends").stdout;
    [b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n".to_vec(), body].concat()
}

/// Some targets compress whether or not they are asked to.
#[test]
fn a_scrape_follows_redirects_and_inflates_gzip() {
    let (small, bomb) = (gzipped_page("moved 7\n"), gzipped_page(&"\n".repeat(100_000)));
    let other = serve(move |head| {
        let is_expected = head.contains("Accept-Encoding: gzip") && !head.contains("Authorization");
        if is_expected { small.clone() } else { page("moved 0\n") }
    });
    let other = other.replace("127.0.0.1", "localhost");
    let first = serve(move |head| {
        let redirect = |status, to: &str| {
            format!("HTTP/1.1 {status} Moved\r\nLocation: {to}\r\nContent-Length: 0\r\n\r\n")
                .into_bytes()
        };
        match head.split(' ').nth(1) {
            Some("/metrics") => redirect(301, "metrics/"),
            Some("/metrics/") if head.contains("Authorization") => {
                redirect(307, &format!("http://{other}/m"))
            }
            Some("/bomb") => bomb.clone(),
            _ => redirect(302, "/loop"),
        }
    });

    let host = WatchedHost::start(
        "inputs-redirect",
        &format!(
            "[agent.scrape]\n\
             moved = 'http://u:p@{first}/metrics interval=2s'\n\
             stays = 'http://u:p@{first}/metrics interval=2s follow_redirects=false'\n\
             loop = 'http://{first}/loop interval=2s'\n\
             bomb = 'http://{first}/bomb interval=2s bytes=64KiB'"
        ),
    );
    host.wait_for(&format!("moved{{job='moved',instance='{first}'}}"), 7.0);
    host.wait_for("count(max_over_time(up{job=~'stays|loop|bomb'}[5m]) == 0)", 3.0);
}

/// A scraped or remote-written sample that is over a minute old keeps its time. The broker must not take it for one of
/// a host with a wrong clock, and move it to the present.
#[test]
fn timestamps_reach_the_store() {
    // The oldest may be from before this machine booted.
    let now_ms = now_ms();
    let [recent, old, ahead] = [-90_000, -6 * 86_400_000, 300_000].map(|ms| now_ms + ms);
    let scrapes = AtomicI64::new(0);
    let target = serve(move |_| {
        // A new series at each scrape changes the schema, which must end none of the others.
        let count = scrapes.fetch_add(1, Ordering::Relaxed) + 1;
        let fresh = format!("fresh{{n=\"{count}\"}} 1 {}\n", now_ms + count);
        let recent = if count < 4 { format!("recent 1 {recent}\n") } else { String::new() };
        page(&format!("{recent}old 2 {old}\nahead 3 {ahead}\n{fresh}scrapes {count}\n"))
    });
    let write_at = free_address();
    let host = WatchedHost::start(
        "inputs-timestamps",
        &format!(
            "agent.scrape.t = 'http://{target} interval=1s'\nagent.inputs.remote_write = '{write_at}'"
        ),
    );
    wait("the series has gone from the target", || value(&host.viz, "scrapes") >= Some(6.0));

    assert_eq!(host.times_ms("recent"), [recent as f64]);
    assert_eq!(value(&host.viz, "recent"), Some(1.0));
    assert_eq!(host.times_ms("old"), [old as f64]);
    assert_eq!(value(&host.viz, "ahead offset -6m"), Some(3.0));
    assert_eq!(value(&host.viz, "ahead"), None);

    assert_eq!(write_remotely(&write_at, recent), "HTTP/1.1 204");
    host.wait_for("pushed", 4.5);
    assert_eq!(host.times_ms("pushed"), [(recent - 1000) as f64, recent as f64]);
}

/// The sender discards what gets a 204. No tick is due here, and rows would be sent once a minute.
#[test]
fn a_remote_write_outlasts_an_agent_that_is_killed_right_after_its_response() {
    let (dir, viz, broker) = (Folder::new("inputs-killed"), free_address(), free_address());
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (base, own, write_at) = (path("strobe"), path("agent"), free_address());
    let start_strobe = || {
        let args =
            ["up", "--no-agent", "--dir", &base, "--listen", &viz, "--broker-listen", &broker];
        let mut strobe = Process::start("strobe", &args);
        strobe.line();
        strobe
    };
    let mut strobe = start_strobe();
    let (_, token, _) = run("strobe", &["token", "create", "--dir", &base]);
    let start_agent = |settings: &str| {
        let args = format!(
            "--dir {own} --broker {broker} --token {token} --remote-write {write_at} {settings}"
        );
        let agent = Process::start("strobe-agent", &Vec::from_iter(args.split_whitespace()));
        wait("it listens", || TcpStream::connect(&write_at).is_ok());
        agent
    };
    let stored = || value(&viz, "count_over_time(pushed[1h])");

    let mut agent = start_agent("--interval 1m --send-interval 1m");
    wait("the host is there", || !query(&viz, "node_load1").is_empty());
    assert_eq!(write_remotely(&write_at, now_ms() - 60_000), "HTTP/1.1 204");
    agent.kill();
    assert_eq!(stored(), Some(2.0));

    assert!(strobe.terminate());
    let mut agent = start_agent("");
    assert_eq!(write_remotely(&write_at, now_ms()), "HTTP/1.1 204");
    agent.kill();
    let (_strobe, _agent) = (start_strobe(), start_agent(""));
    wait("the spool is sent", || stored() == Some(4.0));
}

/// The two names differ only after their first colon, and `increase` must see a counter's first increment.
#[test]
fn statsd_counters_are_kept_apart_and_increase_from_zero() {
    let address = free_address();
    let config = format!("[agent.inputs]\nstatsd = ['udp://{address}']\nstatsd_interval = '1s'");
    let host = WatchedHost::start("inputs-statsd", &config);
    let udp = UdpSocket::bind("127.0.0.1:0").expect("loopback");
    let send = |lines: &str| udp.send_to(lines.as_bytes(), &address).expect("loopback");
    wait("StatsD is received", || send("ready:1|g") > 0 && value(&host.viz, "ready").is_some());

    send("jobs.Mail::Send:1|c\njobs.Mail::Bounce:5|c\njobs_Mail::Send:100|g");
    host.wait_for("round(increase(jobs_Mail::Send[1h]))", 1.0);
    host.wait_for("jobs_Mail::Bounce", 5.0);
    host.wait_for("strobe_input_refused_total{input='statsd',why='conflict'}", 1.0);
}

/// `dn` is one label despite its commas, and the line ends of the text file do not matter.
#[test]
fn labels_and_text_files_are_stored_as_they_are_written() {
    let (files, listen) = (Folder::new("inputs-textfiles"), free_address());
    std::fs::write(files.path().join("a.prom"), "# TYPE \"a.b\" counter\r{\"a.b\"} 3\r").unwrap();
    let config = format!(
        "[agent]\ntextfiles = '{}'\nlisten = '{listen}'\n[agent.labels]\ndn = 'ou=ops,dc=example'",
        files.path().display()
    );
    let host = WatchedHost::start("inputs-labels", &config);
    host.wait_for("{__name__='a.b',dn='ou=ops,dc=example',dc=''}", 3.0);

    // Prometheus 2 would refuse the whole page for one quoted name.
    for (accept, wanted) in [
        ("text/plain;version=0.0.4", "# TYPE a_b counter\na_b 3\n"),
        ("text/plain;version=1.0.0;escaping=allow-utf-8", "# TYPE \"a.b\" counter\n{\"a.b\"} 3\n"),
    ] {
        let request = format!("GET /metrics HTTP/1.1\r\nAccept: {accept}\r\n\r\n");
        wait(accept, || http(&listen, &request).is_ok_and(|(_, page)| page.contains(wanted)));
    }
}

#[test]
fn mounts_are_excluded_by_the_flags_of_node_exporter() {
    let has_root = |flag: &str| {
        let (ok, page, error) =
            run("strobe-agent", &["--once", "--collector.filesystem.fs-types-exclude=", flag]);
        assert!(ok, "{error}");
        page.contains("mountpoint=\"/\"")
    };
    assert!(has_root("--collector.filesystem.mount-points-exclude=^/mnt"));
    assert!(!has_root("--collector.filesystem.mount-points-exclude=^/$"));
}
