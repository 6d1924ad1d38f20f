//! A broker that is outdated, has left or lacks data says so, and acknowledges nothing that would be lost.

#![expect(clippy::unwrap_used, reason = "a failure here is a failed test")]

use super::site::{Acknowledged, CopySite};
use super::{PEER, files_in};
use crate::model::lines::{LineAnswer, LineMap};
use crate::support::now;
use crate::support::redis::now_ms;
use nix::sys::signal::Signal;
use std::fs;
use std::process::Command;
use strobe_journal::cold::is_segment;
use strobe_tests::{Folder, http_get, pause, run, wait};

fn readiness(site: &CopySite, at: usize) -> String {
    let (status, text) = http_get(&site.http[at], "/-/ready").unwrap();
    format!("{status} {text}")
}

/// Restarts a broker, and puts its directory back to that moment after more writes.
fn roll_back(site: &mut CopySite, at: usize, sent: &mut Acknowledged) {
    let work = Folder::new("snapshot");
    let (dir, snapshot) = (site.cluster.dir(at), format!("{}/dir", work.text()));
    site.cluster.kill(at);
    assert!(Command::new("cp").args(["-a", &dir, &snapshot]).status().unwrap().success());
    site.cluster.restart(at);
    site.cluster.wait_until_balanced();
    sent.send_to_each(&site.http);

    // The others hear twice a second how far it has written.
    pause(2000);
    site.cluster.lose(at);
    fs::rename(snapshot, dir).unwrap();
    site.cluster.restart(at);
}

#[test]
fn an_old_disk_without_a_copy_catches_up_and_its_loss_is_shown_for_good() {
    let mut site = CopySite::start("old-disk", ["copies=1"; 3]);
    roll_back(&mut site, 2, &mut Acknowledged::new());
    for _ in 0..40 {
        assert!(site.warnings(2).iter().all(|text| !text.is_empty()), "{:?}", site.warnings(2));
        pause(100);
    }

    let mut later = Acknowledged::new();
    later.send_to_each(&site.http);
    site.cluster.kill(2);
    site.cluster.restart(2);
    wait("all brokers warn", || {
        (0..3).flat_map(|at| site.warnings(at)).all(|text| text.contains("lost with broker 3"))
    });
    site.await_text(0, "cluster copies --forget-losses", "no longer warn");
    wait("the warnings end", || site.warnings(0) == ["", ""]);
    assert!(later.writers.iter().all(|writer| writer.missing(&site.http[0]).is_empty()));
}

/// The replicated log stands still meanwhile, so only what the others have seen of its writes can show it.
#[test]
fn the_snapshot_of_a_running_broker_is_noticed_in_a_quiet_cluster() {
    let mut site = CopySite::start("running", ["copies=1"; 3]);
    let work = Folder::new("running");
    let at = site.cluster.leader();
    let (dir, snapshot) = (site.cluster.dir(at), format!("{}/dir", work.text()));
    site.cluster.signal(at, Signal::SIGSTOP);
    assert!(Command::new("cp").args(["-a", &dir, &snapshot]).status().unwrap().success());
    site.cluster.signal(at, Signal::SIGCONT);
    site.stream_of(at);
    pause(2000);

    site.cluster.lose(at);
    fs::rename(snapshot, dir).unwrap();
    site.cluster.restart(at);
    wait("all brokers warn", || {
        (0..3).flat_map(|at| site.warnings(at)).all(|text| text.contains("lost with broker"))
    });
}

#[test]
fn a_broker_that_was_removed_during_a_pause_refuses_the_writes_that_have_waited() {
    let site = CopySite::start("paused", ["copies=1"; 3]);
    site.cluster.signal(2, Signal::SIGSTOP);
    site.await_text(0, "cluster remove 3 --force", "no longer a member");
    std::thread::scope(|scope| {
        let writes = [(); 6].map(|()| scope.spawn(|| Acknowledged::new().send(&site.http[2])));
        pause(2000);
        site.cluster.signal(2, Signal::SIGCONT);
        assert_eq!(writes.map(|it| it.join().unwrap()), [[false; 2]; 6]);
    });
}

#[test]
fn a_broker_by_itself_notices_that_a_whole_store_is_gone() {
    let mut site = crate::archive::start("", |_| {});
    for name in ["store", "logs"] {
        Acknowledged::new().send_to_each(&site.http);
        site.cluster.stop();
        fs::remove_dir_all(format!("{}/{name}", site.cluster.dir(0))).unwrap();
        site.cluster.restart(0);
        site.cluster.kill(0);
        site.cluster.restart(0);
        assert!(site.warnings(0).iter().all(|text| text.contains("has lost its directory")));
        site.command(0, "store forget-losses");
        assert_eq!(site.warnings(0), ["", ""]);
    }
}

#[test]
fn a_drained_and_a_removed_broker_refuse_writes_and_are_not_ready() {
    let mut site = CopySite::start("left", ["copies=1"; 3]);
    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);

    site.command(0, "cluster drain 3");
    wait("it has left", || readiness(&site, 2).contains("no longer a member"));
    site.cluster.kill(2);
    site.cluster.restart(2);
    assert_eq!(sent.send(&site.http[2]), [false; 2]);
    assert!(readiness(&site, 2).starts_with("503"));
    wait("it has heard that it has left", || {
        let warnings = site.warnings(2);
        assert!(warnings.iter().all(|text| !text.is_empty()), "{warnings:?}");
        warnings.iter().all(|text| text.contains("no longer a member"))
    });
    site.assert_has(0, &sent);

    // It is down while it is removed, so only the others can tell it.
    site.cluster.lose(2);
    site.cluster.join_anew(2, 0);
    site.cluster.wait_until_balanced();
    site.cluster.kill(2);
    site.await_text(0, "cluster remove 4 --force", "no longer a member");
    site.cluster.restart(2);
    assert_eq!(sent.send(&site.http[2]), [false; 2]);
    assert!(readiness(&site, 2).contains("no longer a member"));

    // Without a quorum a broker goes on, and warns.
    site.cluster.kill(0);
    site.cluster.kill(1);
    site.cluster.restart(0);
    sent.send_to_each(&site.http[..1]);
    assert!(readiness(&site, 0).starts_with("200"));
    assert!(site.warnings(0).iter().all(|text| text.contains("no quorum")));
}

#[test]
fn a_push_that_timed_out_at_a_paused_broker_is_stored_once() {
    let site = CopySite::start("repeated", ["copies=1"; 3]);
    let (stream, time_ms) = (site.stream_of(0), now_ms() - 60_000);
    let lines = LineMap::batch(1, time_ms);

    site.cluster.signal(0, Signal::SIGSTOP);
    std::thread::scope(|scope| {
        scope.spawn(|| lines.push_as(&site.http[0], stream));
        wait("another broker takes it", || lines.push_as(&site.http[1], stream) == 204);
        site.cluster.signal(0, Signal::SIGCONT);
    });
    site.cluster.wait_until_balanced();
    wait("a late repeat is taken", || lines.push_as(&site.http[2], stream) == 204);

    let range = time_ms - 60_000..time_ms + 1;
    wait("the warnings end", || site.warnings(1) == ["", ""]);
    lines.compare(&LineAnswer::ask(&site.http[1], &range).unwrap(), &range, "a broker");
}

/// To the other brokers, a push whose reply was lost with its owner looks like this.
#[test]
fn a_push_that_is_repeated_while_its_owner_is_down_is_warned_of() {
    let mut site = CopySite::start("doubled", ["copies=1"; 3]);
    let (stream, time_ms) = (site.stream_of(0), now_ms() - 600_000);
    let [repeated, new] = [1, 2]
        .map(|batch| LineMap::batch(batch, time_ms + 300_000 * batch.cast_signed() - 300_000));
    assert_eq!(repeated.push_as(&site.http[0], stream), 204);

    site.cluster.kill(0);
    for lines in [&repeated, &new] {
        wait("another broker takes it", || lines.push_as(&site.http[1], stream) == 204);
    }
    site.cluster.restart(0);

    let answer = |address: &str, end_ms: i64| {
        let range = format!("start={}000000&end={end_ms}000001", end_ms - 60_000);
        let query =
            format!("/loki/api/v1/query_range?query=%7Bservice_name%3D~%22.%2B%22%7D&{range}");
        http_get(address, &query).map(|(_, text)| text).unwrap_or_default()
    };
    wait("all brokers warn", || {
        site.http.iter().all(|address| answer(address, time_ms).contains("may be stored twice"))
    });
    assert!(!answer(&site.http[2], time_ms + 300_000).contains("twice"));

    site.cluster.kill(1);
    site.cluster.restart(1);
    wait("it is remembered", || answer(&site.http[2], time_ms).contains("twice"));
}

#[test]
fn a_partner_that_failed_earlier_is_taken_again_when_no_other_is_left() {
    let mut site = CopySite::start("earlier-partner", [PEER; 3]);
    let mut sent = Acknowledged::new();
    site.await_copies(0, 3);
    site.cluster.signal(1, Signal::SIGSTOP);
    site.await_text(0, "cluster copies", "broker 1: 1 MiB, with a complete copy on broker 3");
    site.cluster.signal(1, Signal::SIGCONT);
    site.cluster.wait_until_balanced();

    site.cluster.kill(2);
    let killed = now();
    sent.send_to_each(&site.http[..1]);
    println!("writes were taken again after {:?}", now() - killed);
    site.assert_has(1, &sent);
}

#[test]
fn rules_resolve_while_a_copy_answers_for_a_lost_broker() {
    let work = Folder::new("resolving");
    let rule = |name: &str, expr: &str| {
        let path = format!("{}/{name}.yml", work.text());
        let text = format!(
            "groups:\n- name: {name}\n  interval: 1s\n  rules:\n  - alert: {name}\n    expr: '{expr}'\n"
        );
        fs::write(&path, text).unwrap();
        path
    };
    let few_samples = rule("FewSamples", "sum(count_over_time(ledger[1h])) < 30");
    let few_lines = rule("FewLines", r#"sum(count_over_time({service_name="model"}[1h])) < 15"#);
    let settings = format!("alerts.rules={few_samples} alerts.loki_rules={few_lines}");
    let mut site = CopySite::start("resolving", [settings.as_str(); 3]);
    let firing = |site: &CopySite| {
        site.cluster.get(0, "/api/v1/alerts", "").to_string().matches(r#""alertname":"Few"#).count()
    };

    let mut sent = Acknowledged::new();
    site.await_copies(0, 3);
    sent.send_to_each(&site.http);
    wait("both fire", || firing(&site) == 2);
    site.cluster.kill(2);
    sent.send_to_each(&site.http[..2]);
    wait("both resolve", || firing(&site) == 0);
    assert!(site.warnings(0).iter().all(|text| text.contains("its copy")));
}

#[test]
fn a_missing_segment_is_shown_until_it_is_back_or_given_up() {
    let mut site = crate::archive::start("", crate::archive::write_history);
    let dir = site.cluster.dir(0);
    site.cluster.stop();
    let segment =
        files_in(format!("{dir}/store/segments")).filter(|path| is_segment(path)).min().unwrap();
    let bytes = fs::read(&segment).unwrap();
    let warnings =
        |site: &CopySite| site.cluster.query(0, "count(last_over_time(old[1d]))").1.concat();

    fs::remove_file(&segment).unwrap();
    let (is_good, out, error) = run("strobe", &["store", "check", &dir]);
    assert!(!is_good && (out + &error).contains("is missing"));
    for _ in 0..2 {
        site.cluster.restart(0);
        assert!(warnings(&site).contains("missing"), "{}", warnings(&site));
        assert!(site.command(0, "status").contains("segments that are missing"));
        site.cluster.stop();
    }

    fs::write(&segment, bytes).unwrap();
    site.cluster.restart(0);
    assert_eq!(warnings(&site), "");
    site.cluster.stop();

    fs::remove_file(&segment).unwrap();
    site.cluster.restart(0);
    let work = Folder::new("incomplete");
    let backup = format!("{}/backup", work.text());
    assert!(site.command(0, &format!("backup {backup}")).contains("history is incomplete"));
    let (is_good, out, _) = run("strobe", &["backup", "check", &backup]);
    assert!(is_good && out.contains("history is incomplete") && !out.contains("intact"), "{out}");
    assert!(site.command(0, "store forget-losses").contains(": 1."));
    assert_eq!(warnings(&site), "");
}

#[test]
fn a_join_under_a_shorter_retention_is_refused_unless_the_loss_is_allowed() {
    let cluster = CopySite::start("shorter", ["copies=1"; 3]);
    let work = Folder::new("shorter");
    let file = format!("{}/fleet.toml", work.text());
    fs::write(&file, "[broker.logs]\nretention = '1d'\n").unwrap();
    cluster.await_text(0, &format!("config apply {file} --now --reason test"), "ersion 1");

    let site = crate::archive::start("", |_| {});
    assert_eq!(LineMap::batch(1, now_ms() - 3 * 86_400_000).push(&site.http[0]), 204);
    let join = format!(
        "cluster join {} --token {}",
        cluster.cluster.address(0),
        cluster.cluster.join_token(0)
    );
    for (command, name, text) in [
        ("dashboards import", "shop.json", r#"{"title": "Shop", "panels": []}"#),
        (
            "rules apply",
            "shop.yml",
            "groups: [{name: shop, rules: [{alert: Down, expr: up == 0}]}]",
        ),
    ] {
        let file = format!("{}/{name}", work.text());
        fs::write(&file, text).unwrap();
        site.command(0, &format!("{command} {file}"));
    }
    site.command(0, &format!("checks add http://{}/", site.http[0]));
    let refusal = site.command(0, &join);
    for loss in ["removes lines of 1 streams", "saved dashboards", "applied rules", "its checks"] {
        assert!(refusal.contains(loss), "{refusal}");
    }

    site.command(0, "key create grafana --role viewer");
    let reply = site.command(0, &format!("{join} --allow-loss"));
    assert!(reply.contains("See `strobe cluster status`"), "{reply}");
    assert!(reply.contains("users and keys (1)"), "{reply}");
}

#[test]
fn a_join_names_the_silences_machines_and_keys_that_it_discards() {
    let cluster = CopySite::start("discards", ["copies=1"; 3]).cluster;
    let site = crate::archive::start("", |_| {});
    wait("the silence is stored", || {
        site.command(0, "silence add DiskFull --for 2h --comment racks");
        site.command(0, "silence").contains("racks")
    });
    site.command(0, "hosts add db1 --address 127.0.0.1");
    site.command(0, "key create grafana --role viewer");

    let join = format!("cluster join {} --token {}", cluster.address(0), cluster.join_token(0));
    let reply = site.command(0, &join);
    assert!(reply.contains("silences (1), added machines (1), users and keys (1)"), "{reply}");
}
