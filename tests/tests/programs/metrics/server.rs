//! Reads the metrics of a running `strobe up`.

use crate::metrics::collectors::{fixture_host, root_flags};
use crate::metrics::family::{MetricFamilies, parse_exposition};
use std::collections::BTreeSet;
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use strobe_tests::{Folder, Process, http_get, query, reserve_address, run, wait};

pub(crate) const BROKER: &str = "Broker";
pub(crate) const VIZ: &str = "Viz";
pub(crate) const GENERATED: &str = "Series that the broker generates";

/// Returns `/metrics` of a broker that has a host and a Redis and leads a cluster. Each of these adds metrics.
pub(crate) fn families() -> MetricFamilies {
    let folder = Folder::new("metrics-redis");
    let redis_address = reserve_address();
    let (_, port) = redis_address.split_once(':').unwrap();
    let mut redis = Command::new("redis-server");
    redis.args(["--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", folder.text()]);
    let _redis = Process::start_logged(&mut redis, &folder.path().join("log"));
    wait("Redis listens", || TcpStream::connect(&redis_address).is_ok());

    let store = format!("redis://{redis_address}");
    let strobe = RunningStrobe::start(
        "metrics-own",
        &["--store", &store, &archive_flag(), "--archive", folder.text(), "--archive-unencrypted"],
    );

    let mut families = MetricFamilies::new();
    wait("the broker reports its optional metrics", || {
        let Ok((200, text)) = http_get(&strobe.address, "/metrics") else { return false };
        families = parse_exposition(&text, BROKER);
        OPTIONAL.iter().all(|name| families.contains_key(*name))
    });

    for (name, family) in &mut families {
        if name.starts_with("strobe_viz_") {
            VIZ.clone_into(&mut family.source);
        }
    }
    for name in BY_REASON {
        families.get_mut(name).expect(name).labels.insert("reason".to_owned());
    }
    families
}

/// Checks that a broker generates the series listed for it, and stores no series that is not listed.
pub(crate) fn assert_stored_series_are_listed(families: &MetricFamilies) {
    let folder = Folder::new("metrics-rules");
    let rules = format!("{}/rules.yml", folder.text());
    std::fs::write(&rules, RULES).unwrap();
    // A default rule that becomes pending on a busy machine would add its labels to `ALERTS`.
    let strobe = RunningStrobe::start(
        "metrics-stored",
        &["--rules", &rules, "--default-rules", "false", &archive_flag()],
    );

    let (_, port) = strobe.address.split_once(':').unwrap();
    let check = format!("tcp:{port}");
    let details = ["--address", "127.0.0.1", "--group", "db", "--tag", "eu", "--check", &check];
    // The second check fails, and so has a reason.
    strobe.command(&[&["hosts", "add", "db1"], &details[..], &["--check", "tcp:1"]].concat());
    add_site_and_job(&strobe);

    // The heartbeat would add its labels to `ALERTS` too.
    let beating = RunningStrobe::start("metrics-heartbeat", &["--heartbeat"]);

    for (name, family) in families.iter().filter(|(_, family)| family.source == GENERATED) {
        let strobe = if name.starts_with("strobe_heartbeat_") { &beating } else { &strobe };
        let what = format!("{name} appears with the labels {:?}", family.labels);
        wait(&what, || {
            let series = query(&strobe.address, name);
            !series.is_empty() && own_labels(&series) == family.labels
        });
    }

    let stored = query(&strobe.address, r#"{__name__=~".+"}"#);
    assert!(!stored.is_empty(), "the query for all series failed");
    for series in stored {
        let name = series["metric"]["__name__"].as_str().unwrap();
        // The page about checks lists the series that have blackbox_exporter's names.
        let is_of_probes = name.starts_with("probe_")
            && include_str!("../../../../docs/alerts/checks.md").contains(name);
        assert!(
            is_of_probes || families.contains_key(name),
            "{name} is stored: add it to described.txt"
        );
    }
}

/// Adds a check that refuses a certificate, one that has it pinned, and a job that has run.
#[expect(deprecated, reason = "ring is the only provider in this build")]
fn add_site_and_job(strobe: &RunningStrobe) {
    let own = rcgen::generate_simple_self_signed(["site".to_owned()]).unwrap();
    let key = own.signing_key.serialize_der().try_into().unwrap();
    let config = Arc::new(
        rustls::ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key)
            .unwrap(),
    );
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            drop(rustls::ServerConnection::new(config.clone()).unwrap().complete_io(&mut stream));
        }
    });

    strobe.command(&["checks", "add", &url]);
    let refused = || query(&strobe.address, "strobe_check_refused_certificate");
    wait("the certificate is refused", || !refused().is_empty());
    strobe.command(&[
        "checks",
        "add",
        &url,
        "--host",
        "pinned",
        "--pin",
        refused()[0]["metric"]["sha256"].as_str().unwrap(),
    ]);

    let dir = strobe.state.path().to_str().unwrap();
    let (_, printed, _) =
        run("strobe", &["checks", "--dir", dir, "add", "--every", "1d", "backup"]);
    let path = printed.split_once(&strobe.address).unwrap().1.lines().next().unwrap();
    drop(http_get(&strobe.address, &format!("{path}/fail")));
    drop(http_get(&strobe.address, path));
}

/// The MySQL archive has its metrics even while its database is down.
fn archive_flag() -> String {
    format!("--set=broker.mysql.url=mysql://strobe@{}/logs", reserve_address())
}

/// Returns the names of the labels that the page lists for these series.
fn own_labels(series: &[serde_json::Value]) -> BTreeSet<String> {
    let labels = series.iter().flat_map(|series| series["metric"].as_object().unwrap().keys());
    labels
        .filter(|label| !["__name__", "job", "instance"].contains(&label.as_str()))
        .cloned()
        .collect()
}

/// A cluster of one `strobe up`, whose agent reads the fixtures. The process is dropped before its directories.
struct RunningStrobe {
    _process: Process,
    _host: Folder,
    state: Folder,
    address: String,
}

impl RunningStrobe {
    fn start(name: &str, flags: &[&str]) -> Self {
        let host = fixture_host(&format!("{name}-host"));
        let state = Folder::new(name);
        let address = reserve_address();
        let broker = reserve_address();
        let settings: Vec<String> =
            root_flags(&host).iter().map(|flag| flag.replacen("--", "--set=agent.", 1)).collect();

        let mut args =
            vec!["up", "--dir", state.text(), "--listen", &address, "--broker-listen", &broker];
        args.extend(settings.iter().map(String::as_str));
        args.extend(flags);
        let process = Process::start("strobe", &args);
        wait("the agent sends", || !query(&address, "node_load1").is_empty());

        let strobe = Self { _process: process, _host: host, state, address };
        strobe.command(&["cluster", "init"]);
        strobe
    }

    fn command(&self, args: &[&str]) {
        let (succeeded, _, errors) = run("strobe", &[args, &["--dir", self.state.text()]].concat());
        assert!(succeeded, "strobe {args:?}: {errors}");
    }
}

/// One metric of each group that a broker exposes only in some states.
const OPTIONAL: [&str; 4] = [
    "strobe_broker_alerts",
    "strobe_broker_cluster_peers_connected",
    "strobe_broker_hosts_certificate_expiry_seconds",
    "strobe_broker_redis_connected",
];
/// These have no series, and so show no label, until something is refused or lost.
const BY_REASON: [&str; 2] = ["strobe_broker_frames_lost_total", "strobe_broker_refused_total"];
const RULES: &str =
    "groups: [{name: a, interval: 1s, rules: [{alert: Always, expr: vector(1), for: 1h}]}]";
