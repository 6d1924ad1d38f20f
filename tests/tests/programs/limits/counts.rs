//! Counts stay right when their broker dies, or say what they lack.

use super::{LOGQL, PROMQL, ask, push_lines, strobe};
use crate::access::client::HttpClient;
use crate::copies::site::CopySite;
use crate::logs::harness::Server;
use crate::model::lines::{LineAnswer, LineMap};
use crate::support::redis::now_ms;
use serde_json::json;
use std::io::{Read, Write};
use strobe_broker::remote_write::encode;
use strobe_store::RemoteSeries;
use strobe_tests::ledger::post_remote_write;
use strobe_tests::{Folder, http_get, pause, wait};
use strobe_wire::schema::Labels;

/// Returns one delta for each of nine services, so that every broker owns some.
fn deltas([start_ms, end_ms]: [i64; 2], value: u64) -> serde_json::Value {
    let resources = (0..9).map(|service| {
        let point = json!({"startTimeUnixNano": format!("{start_ms}000000"), "timeUnixNano": format!("{end_ms}000000"), "asInt": value.to_string()});
        let sum = json!({"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]});
        let name = json!({"key": "service.name", "value": {"stringValue": format!("s{service}")}});
        json!({"resource": {"attributes": [name]}, "scopeMetrics": [{"metrics": [{"name": "jobs", "sum": sum}]}]})
    });
    json!({"resourceMetrics": Vec::from_iter(resources)})
}

fn send_deltas(address: &str, span_ms: [i64; 2], value: u64) {
    let body = deltas(span_ms, value);
    wait("the deltas are stored", || {
        HttpClient::new(address).post_json("/v1/metrics", &body).status == 200
    });
}

/// Adds up each series' steps, with resets, as `increase` does before it extrapolates.
fn increases(address: &str) -> Vec<f64> {
    let increase = |series: &serde_json::Value| {
        let points = series["values"].as_array().unwrap().iter();
        let values =
            Vec::from_iter(points.map(|point| point[1].as_str().unwrap().parse::<f64>().unwrap()));
        values.array_windows().map(|[a, b]| if b < a { *b } else { b - a }).sum()
    };
    strobe_tests::query(address, "jobs_total[10m]").iter().map(increase).collect()
}

/// What happened to the total of each service when a point was resent after a broker's death.
struct ResentDelta {
    increases: Vec<f64>,
    /// The brokers have logged that a point may count twice.
    has_warned: bool,
}

/// Sends 1,000,070 to each service. The point of 60 is sent again after one of the three owners has died.
fn resend_after_a_death(settings: &str, before_death: fn(&CopySite)) -> ResentDelta {
    let folder = Folder::new("deltas-log");
    let log = folder.path().join("brokers.log");
    let mut site = CopySite::start_logged("deltas", [settings; 3], Some(&log));
    let start_ms = now_ms() - 20_000;
    send_deltas(&site.http[1], [start_ms, start_ms + 5_000], 1_000_000);
    send_deltas(&site.http[1], [start_ms + 5_000, start_ms + 10_000], 60);

    before_death(&site);
    site.cluster.kill(0);
    send_deltas(&site.http[1], [start_ms + 5_000, start_ms + 10_000], 60);
    let later_ms = now_ms();
    send_deltas(&site.http[1], [start_ms + 10_000, later_ms], 7);
    site.cluster.restart(0);
    site.cluster.wait_until_balanced();
    send_deltas(&site.http[1], [later_ms, now_ms()], 3);

    pause(100);
    wait("the warnings end", || site.cluster.query(1, "jobs_total").1.is_empty());
    let logged = std::fs::read_to_string(log).unwrap();
    ResentDelta {
        increases: increases(&site.http[1]),
        has_warned: logged.contains("may count twice"),
    }
}

#[test]
fn a_delta_that_is_resent_after_its_owner_died_counts_once_if_its_copy_has_it() {
    // With `wal+peer`, whatever is acknowledged is in the copy.
    let found = resend_after_a_death("durability=wal+peer", |_| {});
    assert_eq!(found.increases, [SENT; 9], "wal+peer");

    // By default, a copy is about a second behind.
    let found = resend_after_a_death(ONE_DISK, |site| {
        pause(2_000);
        site.await_copies(1, 3);
    });
    assert_eq!(found.increases, [SENT; 9], "wal");
}

/// Only the dead broker knows that it has added the point. Dropping it instead might lose it.
#[test]
fn a_resent_delta_that_is_in_no_copy_counts_twice_only_with_a_warning() {
    for settings in [ONE_DISK, "copies=1"] {
        let found = resend_after_a_death(settings, |_| {});
        let allowed: &[f64] = if found.has_warned { &[SENT, SENT + 60.0] } else { &[SENT] };
        assert_eq!(found.increases.len(), 9, "{settings}");
        assert!(
            found.increases.iter().all(|total| allowed.contains(total)),
            "{settings}: {:?}",
            found.increases
        );
    }
}

/// A broker that has just started must not begin totals of its own. Each step back to the owner's would
/// count as an increase.
#[test]
fn deltas_count_once_through_quick_restarts() {
    for settings in [ONE_DISK, "copies=1"] {
        let mut site = CopySite::start("restarted-deltas", [settings; 3]);
        let mut end_ms = now_ms();
        let mut send = |address: &str, value| {
            pause(20);
            let start_ms = std::mem::replace(&mut end_ms, now_ms());
            send_deltas(address, [start_ms, end_ms], value);
        };
        send(&site.http[0], 1_000_000);
        for at in 0..3 {
            site.cluster.kill(at);
            site.cluster.restart(at);
            (0..3).for_each(|next| send(&site.http[(at + next) % 3], 1));
        }

        wait("the warnings end", || site.cluster.query(1, "jobs_total").1.is_empty());
        assert_eq!(increases(&site.http[1]), [1_000_009.0; 9], "{settings}");
    }
}

/// It knows the members before it knows who owns what, and must not begin totals of the others' series.
#[test]
fn a_broker_takes_no_deltas_until_it_knows_their_owners() {
    let mut site = CopySite::start("unconfirmed-deltas", ["copies=1"; 3]);
    site.cluster.wait_until_balanced();
    (0..3).for_each(|at| site.cluster.kill(at));
    site.cluster.restart(0);

    let span_ms = [now_ms() - 1_000, now_ms()];
    for _ in 0..10 {
        let answer = HttpClient::new(&site.http[0]).post_json("/v1/metrics", &deltas(span_ms, 1));
        assert_eq!(answer.status, 503);
        pause(200);
    }
    (1..3).for_each(|at| site.cluster.restart(at));
    send_deltas(&site.http[0], span_ms, 1);
    wait("the warnings end", || site.cluster.query(1, "jobs_total").1.is_empty());
    assert_eq!(increases(&site.http[1]), [1.0; 9]);
}

#[test]
fn lines_that_are_resent_after_their_owner_died_for_good_count_once() {
    let mut site = CopySite::start("resent-lines", ["durability=wal+peer"; 3]);
    let (stream, time_ms) = (site.stream_of(0), now_ms() - 60_000);
    let mut lines = LineMap::batch(1, time_ms);
    assert_eq!(lines.push_as(&site.http[1], stream), 204);
    site.await_copies(0, 3);
    site.cluster.lose(0);

    let range = time_ms - 60_000..time_ms + 1;
    for is_removed in [false, true] {
        if is_removed {
            site.remove(1, "1");
            site.await_copies(1, 2);
        }
        lines.0.insert(format!("new {is_removed}"), time_ms);
        wait("another broker takes it", || lines.push_as(&site.http[1], stream) == 204);
        let answer = || LineAnswer::ask(&site.http[2], &range).unwrap();
        wait("the warnings end", || answer().warnings.is_empty());
        lines.compare(&answer(), &range, "a broker");
    }
}

fn write(server: &Server, samples: &[(i64, f64)]) -> Vec<u8> {
    let labels = Labels::of(&[("__name__", "m"), ("job", "j")]);
    let body = encode(&[RemoteSeries { labels, samples: samples.to_vec() }]);
    assert_eq!(post_remote_write(&server.http, &body).unwrap(), 204);
    body
}

#[test]
fn the_time_since_a_backup_is_reported_after_its_restore_until_it_is_given_up() {
    let folder = Folder::new("limits-restore");
    let mut server = Server::start(&folder, &[]);
    let (backup, before_ms) = (format!("{}/backup", folder.text()), now_ms());
    write(&server, &[(before_ms, 1.0)]);
    push_lines(&server, "a", [(before_ms, "kept".to_owned())].into_iter());
    super::restore_from_backup(&mut server, &backup);
    let first_start_ms = now_ms();
    super::restore_from_backup(&mut server, &format!("{backup}-2"));

    let warns_at = |at_ms| {
        [(PROMQL, "m"), (LOGQL, r#"count_over_time({service_name="a"}[5m])"#)]
            .map(|(path, query)| ask(&server.http, path, query, at_ms).1.contains("was restored"))
    };
    let times = [before_ms, first_start_ms, now_ms()];
    assert_eq!(times.map(warns_at), [[false; 2], [true; 2], [true; 2]]);
    let (is_well, status) = strobe(&server, &["status"]);
    assert!(is_well && status.contains("was restored"), "{status}");
    assert!(strobe(&server, &["store", "forget-losses"]).0);
    assert_eq!(warns_at(now_ms()), [false; 2]);
}

#[test]
fn a_second_value_for_a_time_is_counted_and_can_be_asked_for() {
    let folder = Folder::new("limits-conflicts");
    let server = Server::start(&folder, &[]);
    let time_ms = now_ms() - 60_000;
    write(&server, &[(time_ms, 1.0), (time_ms + 1, 2.0)]);
    let body = write(&server, &[(time_ms, 1.0), (time_ms + 1, 5.0), (time_ms + 2, 3.0)]);
    wait("it is counted", || {
        http_get(&server.http, "/metrics").unwrap().1.contains("samples_conflicting_total 1\n")
    });

    let mut stream = std::net::TcpStream::connect(&server.http).unwrap();
    let head = format!(
        "POST /api/strobe/v1/store/conflicts HTTP/1.0\r\nHost: {}\r\nContent-Type: application/x-protobuf\r\nContent-Length: {}\r\n\r\n",
        server.http,
        body.len()
    );
    stream.write_all(&[head.as_bytes(), &body].concat()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.contains(r#""count":1"#) && answer.contains("is 2, not 5"), "{answer}");
}

/// What [`resend_after_a_death`] sends to each service.
const SENT: f64 = 1_000_070.0;
/// A new cluster also has two copies by default.
const ONE_DISK: &str = "durability=wal";
