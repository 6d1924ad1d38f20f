//! What survives a stop, a crash, and damage to the checkpoint.

use super::rig::{BrokerLink, Rig, assert_same, lines};
use crate::logs::files::checkpoint::CheckpointContent;
use std::fs;

#[test]
fn acknowledged_lines_are_not_sent_again() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..100);
    rig.start();
    rig.settle();
    rig.kill();
    rig.write("a.log", 100..200);
    rig.launch();
    rig.run_for(300);
    rig.stop();
    rig.start();
    assert_eq!(rig.received_count, 200);
}

#[test]
fn lines_that_never_reached_the_broker_are_sent_again() {
    let mut rig = Rig::new("*.log");
    rig.link = BrokerLink::Down;
    rig.write("a.log", 0..100);
    rig.start();
    rig.stop();
    rig.link = BrokerLink::Up;
    rig.start();
    rig.assert_lines(0..100);
}

#[test]
fn a_host_that_redacts_waits_longer_for_the_rest_of_a_line() {
    let mut rig = Rig::new("*.log");
    rig.append("a.log", "first\npin 12");
    rig.launch();
    rig.queue.as_ref().unwrap().set_may_redact(true);
    rig.run_for(9000);
    assert_eq!(rig.text(), "first\n");

    rig.append("a.log", "34\nlast");
    rig.run_for(11_000);
    assert_eq!(rig.text(), "first\npin 1234\nlast\n");
}

#[test]
fn a_line_whose_rest_was_not_announced_is_not_split() {
    let mut rig = Rig::new("*.log");
    rig.append("a.log", "first\nla");
    // inotify reports no write through a link in another directory.
    fs::create_dir(rig.path("other")).unwrap();
    fs::hard_link(rig.path("a.log"), rig.path("other/link")).unwrap();
    rig.launch();
    rig.run_for(700);
    rig.append("other/link", "st\n");
    rig.run_for(3000);
    assert_eq!(rig.text(), "first\nlast\n");
}

#[test]
fn a_last_line_without_newline_is_sent_once_after_a_wait() {
    let mut rig = Rig::new("*.log");
    rig.append("a.log", "first\nlast");
    rig.launch();
    rig.run_for(500);
    assert!(!rig.text().contains("last"));
    rig.run_for(700);
    assert_eq!(rig.text(), "first\nlast\n");

    rig.stop();
    rig.append("a.log", "\nnext\nunfinished");
    rig.start();
    rig.stop();
    rig.remove("a.log");
    rig.start();
    assert_eq!(rig.text(), "first\nlast\nnext\nunfinished\n");
}

#[test]
fn a_new_file_waits_while_its_id_cannot_be_saved() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..10);
    rig.start();
    rig.stop();
    fs::create_dir(rig.path("state/logs/files.new")).unwrap();
    rig.write("a.log", 10..20);
    rig.write("b.log", 20..30);
    rig.start();
    rig.assert_lines(0..20);
    assert!(rig.counters.errors.value() > 0);

    fs::remove_dir(rig.path("state/logs/files.new")).unwrap();
    rig.settle();
    // The two files are two streams, so their times may interleave.
    assert_same(&rig.text(), &lines(0..30));
}

#[test]
fn a_glob_that_is_removed_and_added_again_continues() {
    let mut rig = Rig::new("a.log");
    rig.write("a.log", 0..10);
    for glob in ["a.log", "b.log", "*.log"] {
        rig.config = format!("paths = '$/{glob}'");
        rig.start();
        rig.stop();
    }
    rig.assert_lines(0..10);
}

#[test]
fn a_damaged_checkpoint_is_reported_and_nothing_is_skipped() {
    let mut rig = Rig::new("*.log");
    rig.config += "\nfrom = 'end'";
    rig.start();
    rig.write("a.log", 0..10);
    rig.settle();
    rig.stop();
    rig.write("a.log", 10..20);
    fs::write(rig.path("state/logs/files.checkpoint"), "").unwrap();
    rig.start();
    assert_eq!(rig.text(), lines(0..10) + &lines(0..20));
    assert_eq!(rig.counters.errors.value(), 1);
    assert!(rig.path("state/logs/files.damaged").exists());
}

#[test]
fn every_changed_byte_is_noticed_and_a_torn_tail_is_not_damage() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..10);
    rig.write("b.log", 0..10);
    rig.start();
    rig.stop();
    let bytes = fs::read(rig.path("state/logs/files.checkpoint")).unwrap();
    for index in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[index] ^= 0x10;
        let content = CheckpointContent::parse(&changed);
        assert!(content.is_damaged, "byte {index}");
        assert_eq!(content.generations.len(), 2, "byte {index}");
    }
    for cut in 0..100 {
        assert!(
            !CheckpointContent::parse(&bytes[..bytes.len() - cut]).is_damaged,
            "{cut} bytes cut"
        );
    }
}

/// A program that prints to a file through stdio flushes every 4 KiB, usually in the middle of a line.
#[test]
fn a_line_that_a_writers_buffer_has_cut_stays_whole() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..1);
    rig.start();
    let text = lines(1..2000);
    for buffer in text.as_bytes().chunks(4096) {
        rig.append("a.log", buffer);
        rig.run_for(20_000);
        let unsent = rig.path("a.log").metadata().unwrap().len() - rig.text().len() as u64;
        assert!(unsent < 100, "whole lines do not wait");
    }
    rig.assert_lines(0..2000);

    rig.append("a.log", "x".repeat(4096));
    rig.run_for(601_000);
    assert_eq!(rig.stored.len(), 2001, "it is sent in the end");
}
