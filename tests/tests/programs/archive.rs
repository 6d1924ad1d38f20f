//! The archive on a real S3 server and in a directory, and deleting series, with whole programs.

#![expect(clippy::unwrap_used, reason = "a failure here is a failed test")]

use crate::copies::site::{Acknowledged, CopySite};
use crate::model::lines::{LineAnswer, LineMap};
use crate::support::redis::now_ms;
use crate::support::{Broker, Cluster};
use nix::sys::signal::Signal;
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::process::Command;
use strobe_store::{OpenedStore, RemoteSeries, StoreConfig};
use strobe_tests::{Folder, Process, reserve_address, run, wait};
use strobe_wire::schema::Labels;

const OLD_SAMPLES: u64 = 8 * 200 * 240;
/// The tests count hourly files. With a longer retention, those would be merged in the hours after midnight.
const UNMERGED: &str = "--set broker.retention=2d --set broker.minute_retention=2d";

fn strobe(args: &str) -> String {
    let (_, out, error) = run("strobe", &Vec::from_iter(args.split_whitespace()));
    out + &error
}

#[track_caller]
fn assert_says(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text:?}");
}

/// Starts `strobe up` in a directory that `fill` has prepared.
pub(crate) fn start(flags: &str, fill: impl FnOnce(&str)) -> CopySite {
    let http = reserve_address();
    CopySite { cluster: Cluster::before_init(start_broker(&http, flags, fill)), http: vec![http] }
}

fn start_broker(http: &str, flags: &str, fill: impl FnOnce(&str)) -> Broker {
    let program =
        format!("strobe up --no-agent --sign-in never --listen {http} {UNMERGED} {flags}");
    let mut broker = Broker::before_its_start(
        "archive",
        reserve_address(),
        &Vec::from_iter(program.split_whitespace()),
    );
    fill(&broker.dir());
    broker.begin();
    broker
}

/// Stores 8 hours of noise, about 3 MB of it raw.
pub(crate) fn write_history(dir: &str) {
    let start_ms = now_ms() - 9 * 3_600_000;
    let config = StoreConfig {
        raw_retention_ms: 48 * 3_600_000,
        minute_retention_ms: 48 * 3_600_000,
        ..StoreConfig::at(Path::new(dir).join("store"))
    };
    let mut writer = OpenedStore::open(config, start_ms).unwrap().writer;
    let hasher = RandomState::new();
    for hour_ms in (0..8).map(|hour| start_ms + hour * 3_600_000) {
        let series = (0..200).map(|number| RemoteSeries {
            labels: Labels::of(&[
                ("__name__", "old"),
                ("instance", "i"),
                ("job", "j"),
                ("n", &number.to_string()),
            ]),
            samples: (0..240)
                .map(|at| (hour_ms + at * 1000, hasher.hash_one((hour_ms, number, at)) as f64))
                .collect(),
        });
        writer.samples(&Vec::from_iter(series)).unwrap();
        writer.commit(hour_ms).unwrap();
        for _ in 0..2 {
            writer.windows_kept(writer.wal_closed());
            writer.settle(hour_ms + 3_600_000).unwrap();
        }
    }
}

/// Returns the number of old samples, or the warnings.
fn old_samples(site: &CopySite, at: usize) -> Result<u64, String> {
    let (counts, mut warnings) =
        site.cluster.query(at, "sum by (instance) (count_over_time(old[1d]))");

    // No old sample is written between a snapshot and its restore.
    warnings.retain(|text| !text.contains("restored from an earlier state"));
    if warnings.is_empty() { Ok(counts.values().sum()) } else { Err(warnings.concat()) }
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    fs::read_dir(path).map_or_else(
        |_| vec![path.into()],
        |all| all.flatten().flat_map(|it| files_below(&it.path())).collect(),
    )
}

fn stubs(dir: &str) -> usize {
    files_below(dir.as_ref())
        .iter()
        .filter(|path| fs::read(path).is_ok_and(|it| it.starts_with(b"SCOLD")))
        .count()
}

fn sync(site: &CopySite, at: usize) {
    wait("a round succeeds", || {
        run("strobe", &["archive", "sync", "--dir", &site.cluster.dir(at)]).0
    });
}

fn folder(site: &CopySite, at: usize) -> String {
    site.cluster.get(at, "/api/strobe/v1/archive", "")["folder"].as_str().unwrap().to_owned()
}

#[test]
#[expect(clippy::too_many_lines, reason = "one story, since the S3 server is slow to start")]
fn everything_returns_from_s3_after_the_disk_is_lost() {
    let work = Folder::new("s3");
    let (at, addresses) = (work.text(), [(); 8].map(|()| reserve_address()));
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/s3-server"));
    let server = Process::start_logged(
        script.args([addresses[0].split(':').nth(1).unwrap(), at]),
        &work.path().join("log"),
    );
    strobe(&format!("encryption create {at}/key"));
    let bucket = format!(
        "s3://strobe/a+b/ü --archive-endpoint http://{} --archive-credentials-file {at}/credentials",
        addresses[0]
    );
    let keyed = format!("{bucket} --encryption-key-file {at}/key");
    let flags = format!("--archive {keyed} --archive-cache 1MiB");

    let mut site = start(&flags, write_history);
    let mut sent = Acknowledged::new();
    let old_ms = now_ms() - 36_000_000;
    let old_lines = LineMap(
        (0..500).map(|at| (RandomState::new().hash_one(at).to_string(), old_ms + at)).collect(),
    );
    sent.send_to_each(&site.http);
    site.command(0, "logs compact");
    assert_eq!(old_lines.push(&site.http[0]), 204);
    site.command(0, "logs compact");
    fs::write(
        format!("{at}/rules.yml"),
        "groups: [{name: g, rules: [{alert: KeptRule, expr: up == 7}]}]",
    )
    .unwrap();
    fs::write(
        format!("{at}/board.json"),
        r#"{"uid": "kept-board", "title": "Kept", "panels": []}"#,
    )
    .unwrap();
    fs::write(format!("{at}/password"), "a long test password").unwrap();
    for command in [
        &format!("user add kept-user --role viewer --password-file {at}/password"),
        &format!("rules apply {at}/rules.yml"),
        &format!("dashboards import {at}/board.json"),
    ] {
        println!("{}", site.command(0, command));
    }
    wait("the S3 server is ready", || work.path().join("ready").exists());
    sync(&site, 0);
    assert!(stubs(&site.cluster.dir(0)) > 5);

    // A bucket that hangs costs a warning, and no writes.
    server.signal(Signal::SIGSTOP);
    site.cluster.kill(0);
    site.cluster.restart(0);
    sent.send_to_each(&site.http);
    assert_says(&old_samples(&site, 0).unwrap_err(), "cannot read older data from the archive");
    server.signal(Signal::SIGCONT);
    sync(&site, 0);
    let first = folder(&site, 0);
    drop(site);

    assert_says(&strobe(&format!("restore {bucket} --dir {at}/no-key")), "--encryption-key-file");
    assert_says(&strobe(&format!("up --dir {at}/no-key")), "a restore is unfinished");
    let listed = strobe(&format!("archive list {bucket}"));
    let [_, successor] = ["", "--on-demand"].map(|mode| {
        let site = start(&flags, |dir| {
            assert_says(&strobe(&format!("restore {keyed} --dir {dir} {mode}")), "Restored");
        });
        assert_eq!(stubs(&(site.cluster.dir(0) + "/logs")) > 0, !mode.is_empty());
        assert_eq!(old_samples(&site, 0), Ok(OLD_SAMPLES));
        sent.assert_at(&site.http[0]);
        let time_ms = old_ms..old_ms + 500;
        old_lines.compare(&LineAnswer::ask(&site.http[0], &time_ms).unwrap(), &time_ms, mode);
        assert_says(&site.command(0, "user list"), "kept-user");
        assert_says(&site.command(0, "dashboards list"), "kept-board");
        wait("the rule runs", || {
            site.cluster.get(0, "/api/v1/rules", "").to_string().contains("KeptRule")
        });
        assert_says(&site.command(0, "archive sync"), "strobe archive resume");
        site
    });
    assert_eq!(strobe(&format!("archive list {bucket}")), listed);

    successor.command(0, "archive resume");
    let forget = format!("archive forget {bucket} --id {first} --force");
    assert_says(&strobe(&forget), "still copying");
    sync(&successor, 0);
    assert_says(&strobe(&forget), "Deleted");
    assert_says(&successor.command(0, &format!("backup {at}/backup")), "Backed up");
    assert_eq!(stubs(&format!("{at}/backup")), 0);
    assert_says(
        &strobe(&format!("backup check {at}/backup --encryption-key-file {at}/key")),
        "all intact",
    );
}

#[test]
fn secrets_are_encrypted_and_deleted_samples_leave_the_archive() {
    let work = Folder::new("archive-deletion");
    let at = work.text();
    assert_says(
        &strobe(&format!("up --dir {at}/refused --archive {at}/a")),
        "--archive-unencrypted",
    );
    strobe(&format!("encryption create {at}/key"));
    let flags = format!(
        "--archive {at}/a --encryption-key-file {at}/key --archive-cache 1MiB --set broker.archive_snapshots=2"
    );
    let site = start(&flags, write_history);
    site.await_text(0, "status", "cannot find the archive's directory");
    fs::create_dir(format!("{at}/a")).unwrap();
    sync(&site, 0);

    let without_archive = start(&format!("--encryption-key-file {at}/key"), |dir| {
        strobe(&format!("restore {at}/a --encryption-key-file {at}/key --on-demand --dir {dir}"));
    });
    without_archive.await_text(0, "status", "--archive is not set");
    drop(without_archive);
    assert_says(&strobe(&format!("archive list {at}")), "check the prefix");
    assert_says(&site.command(0, "series delete typo --yes"), "no series matches");

    let objects =
        || Vec::from_iter(files_below(&work.path().join("a")).iter().flat_map(fs::read)).concat();
    let before = objects();
    assert!(
        !["PRIVATE KEY", "SGC1\x03"].iter().any(|it| String::from_utf8_lossy(&before).contains(it))
    );
    assert_says(&site.command(0, "series delete old{n!=\"7\"}"), "Found 199 series");
    assert_eq!(old_samples(&site, 0), Ok(OLD_SAMPLES));

    let path = "/api/v1/admin/tsdb/delete_series".to_owned();
    let request =
        strobe_wire::message::ApiRequest { method: "POST".into(), path, ..Default::default() };
    let answer = strobe_broker::control::ask(
        site.cluster.dir(0).as_ref(),
        request,
        strobe_tests::WAIT_LIMIT,
    );
    assert_eq!(answer.unwrap().status, 400, "without a selector");

    let stored = || {
        files_below(&work.path().join("a"))
            .into_iter()
            .filter(|it| (300_000..450_000).contains(&it.metadata().unwrap().len()))
    };
    let segments = Vec::from_iter(stored());
    assert!(segments.len() >= 4);
    assert_says(&site.command(0, "series delete old{n!=\"7\"} --yes"), "Deleted");
    assert_eq!(old_samples(&site, 0), Ok(OLD_SAMPLES / 200));
    site.await_text(0, "series clean", "No deletion");
    assert_eq!(old_samples(&site, 0), Ok(OLD_SAMPLES / 200));
    (0..3).for_each(|_| sync(&site, 0));
    assert!(!segments.iter().any(|path| path.exists()));
}

#[test]
fn evicted_history_survives_a_failure_a_deletion_and_a_drain_in_a_cluster() {
    let work = Folder::new("archive-cluster");
    let flags = format!("--archive {} --archive-unencrypted --archive-cache 1MiB", work.text());
    let http = Vec::from_iter((0..3).map(|_| reserve_address()));
    let brokers = (0..3).map(|at| {
        start_broker(&http[at], &flags, if at == 0 { write_history } else { |_: &str| {} })
    });
    let mut site = CopySite { cluster: Cluster::made_of(brokers.collect()), http };
    sync(&site, 0);
    site.await_copies(0, 3);
    wait("the copy has stubs", || (1..3).any(|at| stubs(&site.cluster.dir(at)) > 5));

    site.cluster.kill(0);
    let (_, report, _) = run("strobe", &["store", "check", &site.cluster.dir(0)]);
    assert_says(&report, "segments are only in the archive");
    wait("the copy answers", || {
        site.cluster
            .query(2, "sum by (instance) (count_over_time(old[1d]))")
            .0
            .values()
            .sum::<u64>()
            == OLD_SAMPLES
    });
    site.cluster.restart(0);
    site.await_text(1, "series delete old{n=~\"1..\"} --yes", "Deleted");
    site.await_text(2, "series clean", "No deletion");
    sync(&site, 0);
    assert!(stubs(&(site.cluster.dir(0) + "/store")) > 0);

    let drained = folder(&site, 0);
    println!("{}", site.command(1, "cluster drain 1"));
    wait("it has left", || site.cluster.status(1).members.len() == 2);
    site.cluster.kill(0);
    assert_says(
        &strobe(&format!("archive forget {} --id {drained} --force", work.text())),
        "Deleted",
    );
    wait("the others have its history", || old_samples(&site, 2) == Ok(OLD_SAMPLES / 2));

    sync(&site, 1);
    let restored = Folder::new("archive-member");
    let restore = format!("restore {} --dir {}", work.text(), restored.text());
    assert_says(&strobe(&restore), "choose one with --id");
    assert_says(&strobe(&format!("{restore} --id {}", folder(&site, 1))), "broker 2 of cluster");
}

#[test]
fn a_clean_stop_uploads_what_the_archive_lacks() {
    let work = Folder::new("last-upload");
    fs::create_dir(work.path().join("archive")).unwrap();
    let flags = format!("--archive {}/archive --archive-unencrypted", work.text());
    let mut site = start(&flags, |_| {});
    sync(&site, 0);
    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);
    site.cluster.stop();

    let restored = start(&flags, |dir| {
        assert_says(&strobe(&format!("restore {}/archive --dir {dir}", work.text())), "Restored");
    });
    sent.assert_at(&restored.http[0]);
}
