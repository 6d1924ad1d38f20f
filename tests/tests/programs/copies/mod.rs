//! Each broker's data has a copy on another. The model test has more such faults, with rollups and deletions.

mod acknowledgements;
mod health;
pub(crate) mod site;

use crate::model::lines::LineMap;
use crate::support::Agents;
use crate::support::redis::now_ms;
use nix::sys::signal::Signal;
use site::{Acknowledged, CopySite};
use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use strobe_tests::{Folder, pause, run, wait};

const PEER: &str = "durability=wal+peer";

fn files_in(dir: impl Into<PathBuf>) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(dir.into()).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn copied_log_segment(site: &CopySite, at: usize) -> Option<PathBuf> {
    let mut all =
        files_in(site.cluster.dir(at) + "/copies").flat_map(|copy| files_in(copy.join("files")));
    all.find(|path| path.to_string_lossy().contains("logs+segments"))
}

/// Has a broker store lines that take about so many MiB after compression, two hours in the past.
fn push_noise(site: &CopySite, at: usize, mebibytes: usize) {
    let stream = site.stream_of(at);
    let hasher = RandomState::new();
    let text = |line| {
        (0..8192)
            .map(|word| format!("{:016x}", hasher.hash_one((line, word))))
            .collect::<Vec<_>>()
            .concat()
    };
    for batch in 0..mebibytes {
        let lines =
            LineMap((0..16).map(|line| (text((batch, line)), now_ms() - 7_200_000)).collect());
        wait("it is stored", || lines.push_as(&site.http[at], stream) == 204);
    }
    wait("it is in segments", || {
        run("strobe", &["logs", "compact", "--dir", &site.cluster.dir(at)]).0
    });
}

#[test]
fn a_copy_answers_while_its_recovery_waits_for_room() {
    let mut site = CopySite::start("no-room", [PEER, &format!("{PEER} logs.size_max=16MiB"), PEER]);
    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);
    push_noise(&site, 0, 15);
    site.await_copies(0, 3);
    site.cluster.lose(0);
    site.remove(1, "1");

    site.await_text(2, "cluster doctor", "increase broker.logs.size_max");
    site.assert_has(1, &sent);
    site.cluster.kill(1);
    site.cluster.restart(1);
    site.assert_has(2, &sent);
}

#[test]
fn an_interrupted_first_copy_continues_and_is_no_reason_to_give_up_a_disk() {
    let mut site =
        CopySite::start("interrupted", ["copies=1 copies_rate=1MiB", "copies=1", "copies=1"]);
    // At this rate, the copy takes longer than a busy machine needs for the next steps.
    push_noise(&site, 0, 12);
    site.await_text(0, "cluster copies 2", "now keeps 2");
    site.await_text(0, "cluster copies", "copying to broker 2");
    site.cluster.kill(0);
    site.await_text(1, "cluster remove 1", "on broker 2 is incomplete");

    site.cluster.restart(0);
    pause(1500);
    site.cluster.signal(1, Signal::SIGSTOP);
    site.await_text(0, "cluster copies", "which holds its copy, is down");
    site.cluster.signal(1, Signal::SIGCONT);
    site.await_copies(0, 3);
    assert!(copied_log_segment(&site, 1).is_some());
}

/// `STROBE_ROUNDS=100` loses that many disks.
#[test]
fn disks_are_lost_in_the_middle_of_writes() {
    let rounds = std::env::var("STROBE_ROUNDS").map_or(2, |text| text.parse().unwrap());
    let mut site = CopySite::start("losses", [PEER; 3]);
    site.await_copies(0, 3);
    let agents = Agents::start(&site.cluster, 6);
    let mut sent = Acknowledged::new();

    // An agent sends again what was stored but not acknowledged, so no row that a query has seen may go.
    let mut rows = Default::default();
    let await_rows = |site: &CopySite, at, (query, before): &(String, BTreeMap<String, u64>)| {
        wait("the agents' rows are there", || {
            let after = site.cluster.query(at, query).0;
            before.iter().all(|(host, count)| after.get(host) >= Some(count))
        });
    };

    for round in 0..rounds {
        let [gone, stays, third] = [0, 1, 2].map(|step| (round * 2 + step) % 3);
        agents.wait_until_all_are_heard();
        sent.send_to_each(&site.http);
        let id = site.id(gone);

        let is_over = AtomicBool::new(false);
        rows = std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    sent.send(&site.http[gone]);
                }
            });
            pause(200 + round as u64 * 37 % 300);
            let query = format!("count_over_time(node_load1[1d] @ {}e-3)", now_ms());
            let counts = site.cluster.query(gone, &query).0;
            site.cluster.lose(gone);
            is_over.store(true, Ordering::Relaxed);
            (query, counts)
        });

        site.assert_has([stays, third][round % 2], &sent);
        await_rows(&site, stays, &rows);
        site.remove(stays, &id);
        site.cluster.join_anew(gone, stays);
        site.await_copies(stays, 3);
        await_rows(&site, gone, &rows);
    }

    site.assert_has(0, &sent);
    assert_eq!(rows.1.len(), agents.stop().len());
    let rows: u64 = rows.1.values().sum();
    let samples: usize = sent.writers.iter().map(strobe_tests::ledger::LedgerWriter::samples).sum();
    println!(
        "{rounds} disks lost: {rows} rows, {samples} pushed samples and {} lines are there",
        sent.lines.0.len()
    );
}

#[test]
fn nothing_is_acknowledged_without_a_partner_and_a_new_one_is_found() {
    let mut site = CopySite::start("partner", [PEER; 3]);
    let agents = Agents::start(&site.cluster, 9);
    let mut sent = Acknowledged::new();
    site.await_copies(0, 3);
    sent.send_to_each(&site.http);
    assert!(site.command(0, "cluster copies 1").contains("needs 2 copies"));

    site.cluster.signal(1, Signal::SIGSTOP);
    sent.send_to_each(&site.http[..1]);
    site.await_copies(0, 2);

    site.cluster.kill(1);
    site.cluster.kill(2);
    site.await_text(0, "cluster doctor", "on no other running broker");
    let before = agents.acknowledged();
    assert_eq!(sent.send(&site.http[0]), [false; 2]);
    assert_eq!(agents.acknowledged(), before);

    // The second broker has an older copy of the first, and the third the current one.
    site.cluster.lose(0);
    (1..3).for_each(|at| site.cluster.restart(at));
    site.assert_has(1, &sent);
    site.remove(1, "1");
    site.await_copies(1, 2);
    site.assert_has(2, &sent);
    agents.stop();
}

#[test]
fn copies_are_turned_on_later_and_avoid_a_full_disk_and_their_own_rack() {
    let mut site =
        CopySite::start("later", ["copies=1 rack=a", "rack=a copies_size_max=1", "rack=b"]);
    let mut sent = Acknowledged::new();
    sent.send_to_each(&site.http);
    site.await_text(0, "cluster doctor", "the cluster keeps one copy");
    site.await_text(0, "cluster copies 2", "A second copy takes 1 MiB");
    for (origin, holder) in [(1, 3), (2, 3), (3, 1)] {
        site.await_text(
            0,
            "cluster copies",
            &format!("broker {origin}: 1 MiB, with a complete copy on broker {holder}"),
        );
    }

    // With `wal`, the last second is not known to be in the copy.
    site.cluster.lose(0);
    let await_warning =
        |text: &str| wait(text, || site.warnings(1).iter().all(|it| it.contains(text)));
    await_warning("its copy on broker 3 answers");
    pause(500);
    sent.assert_at(&site.http[1]);
    site.remove(1, "1");
    await_warning("may have been lost with broker 1");
    assert_eq!(site.cluster.query(1, "ledger offset 1h").1, [""; 0]);

    site.await_text(1, "cluster copies", "broker 2 has room for only 0 MiB");
    sent.send_to_each(&site.http[1..]);
    wait("the alert's series rises", || {
        (1..3).any(|at| {
            !site
                .cluster
                .query(at, r#"strobe_finding{code="one-copy",broker="3"} == 1"#)
                .0
                .is_empty()
        })
    });
    site.await_text(1, "cluster copies 1 --forget-losses", "no longer warn");
    site.assert_has(1, &sent);
    wait("the copies are removed", || {
        files_in(site.cluster.dir(2) + "/copies").flat_map(files_in).count() == 0
    });
}

#[test]
fn encrypted_copies_are_repaired_and_outlive_a_change_of_keys() {
    let folder = Folder::new("copies-keys");
    let keys = [0, 1, 2].map(|at| format!("{}/key-{at}", folder.text()));
    assert!(run("strobe", &["encryption", "create", &keys[0]]).0);
    let share_keys = || keys[1..].iter().for_each(|to| _ = fs::copy(&keys[0], to).unwrap());
    share_keys();
    let args =
        keys.each_ref().map(|key| format!("{PEER} copies_scrub=1s encryption_key_file={key}"));
    let mut site = CopySite::start("keys", args.each_ref().map(String::as_str));
    let mut sent = Acknowledged::new();
    site.await_copies(0, 3);
    sent.send_to_each(&site.http);
    site.command(0, "logs compact");

    let original = files_in(site.cluster.dir(0) + "/logs/segments").max().unwrap();
    let intact = fs::read(&original).ok();
    let await_intact = |path: &dyn Fn() -> Option<PathBuf>| {
        wait("it is intact", || path().and_then(|it| fs::read(it).ok()) == intact)
    };
    await_intact(&|| copied_log_segment(&site, 1));
    fs::write(copied_log_segment(&site, 1).unwrap(), "noise").unwrap();
    await_intact(&|| copied_log_segment(&site, 1));
    pause(1500);
    fs::remove_file(&original).unwrap();
    await_intact(&|| Some(original.clone()));

    site.command(0, "encryption rotate");
    assert!(site.command(0, "encryption retire").contains("lacks the newest key"));
    share_keys();
    for (at, key) in keys.iter().enumerate() {
        wait("the old key is retired", || {
            site.command(at, "encryption retire");
            fs::exists(format!("{key}.retired")).unwrap()
        });
    }
    site.await_copies(0, 3);
    sent.send_to_each(&site.http);
    site.cluster.lose(0);
    site.assert_has(1, &sent);
    site.remove(1, "1");
    site.await_copies(1, 2);
    site.assert_has(2, &sent);
}

#[test]
fn a_copy_that_has_lost_a_file_does_not_pass_for_complete() {
    let mut site = CopySite::start("damaged", [PEER; 3]);
    site.await_copies(0, 3);
    Acknowledged::new().send_to_each(&site.http);
    site.command(0, "logs compact");
    site.cluster.kill(0);
    site.cluster.restart(0);
    site.await_copies(0, 3);

    // A segment is not missed before the manifest lists it, nor while a stand-in from the restart has a link to it.
    let copies = PathBuf::from(site.cluster.dir(1)).join("copies");
    wait("the copy depends on its segment", || {
        let mut manifests = files_in(&copies).flat_map(|copy| fs::read(copy.join("manifest")));
        manifests.any(|manifest| String::from_utf8_lossy(&manifest).contains("logs/segments"))
            && files_in(copies.join("stand-ins")).next().is_none()
    });

    site.cluster.signal(0, Signal::SIGSTOP);
    while let Some(segment) = copied_log_segment(&site, 1) {
        fs::remove_file(segment).unwrap();
    }
    site.cluster.lose(0);
    wait("queries warn", || site.warnings(2).iter().all(|it| it.contains("files are missing")));
    site.remove(2, "1");
    wait("they go on warning", || site.warnings(2).iter().all(|it| it.contains("data up to")));
    assert!(
        files_in(site.cluster.dir(1) + "/copies")
            .any(|path| path.extension().is_some_and(|it| it == "damaged"))
    );
}
