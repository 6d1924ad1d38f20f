//! Disks that fill up again and again, and a sender that keeps its own account.

use super::disk::Disk;
use strobe_tests::ledger::LedgerWriter;
use strobe_tests::{Folder, Process, free_address, http_get, wait};

/// The write that finds the end of the disk is cut short somewhere in a commit. With io_uring, its rest must not go
/// over its beginning, where there is room. Each of `STROBE_ROUNDS` disks (3) fills up several times, and its broker
/// stops cleanly or is killed.
#[test]
fn a_disk_that_fills_up_loses_nothing_that_was_acknowledged() {
    let rounds = std::env::var("STROBE_ROUNDS").map_or(3, |text| text.parse().expect("a number"));
    let samples: usize = (0..rounds).map(fill_up).sum();
    println!("{rounds} disks, {samples} acknowledged samples, each there once");
}

/// Samples that were acknowledged, and are there.
fn fill_up(round: u64) -> usize {
    let folder = Folder::new(&format!("round-{round}"));
    let disk = Disk::ext4(folder.path(), 48);
    let (http, link) = (free_address(), free_address());
    let begin = || {
        let args = ["up", "--no-agent", "--set", "broker.free_min=0", "--dir", folder.text()];
        let args = [&args[..], &["--listen", &http, "--broker-listen", &link]].concat();
        let process = Process::start("strobe", &args);
        let is_ready = || http_get(&http, "/-/ready").is_ok_and(|(status, _)| status == 200);
        wait("it is ready", is_ready);
        process
    };
    let mut process = begin();
    let mut writer = LedgerWriter::new(&format!("round-{round}"), SERIES);
    for filling in 0..FILLINGS {
        // Each time it ends at another byte of a commit.
        disk.fill_but((1 << 18) + (round * FILLINGS + filling) % 97 * 1_300);
        let mut sent = 0;
        while writer.send(&http) {
            sent += 1;
            assert!(sent < 100, "round {round}: it is never full");
        }
        disk.clear();
        wait("it takes samples again", || writer.send(&http));
    }
    if round.is_multiple_of(2) {
        assert!(process.terminate(), "SIGTERM ends it well");
    } else {
        process.kill();
    }
    let _process = begin();
    let missing = writer.missing(&http);
    let first: Vec<_> = missing.iter().take(5).collect();
    assert!(missing.is_empty(), "round {round}: {} are missing: {first:?}", missing.len());
    writer.samples()
}

/// A commit of over 20 KB.
const SERIES: usize = 3_000;
const FILLINGS: u64 = 3;
