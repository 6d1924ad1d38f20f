//! What scripts, workers and container runtimes do to their files, and the times of their lines.

use super::rig::{Rig, lines};
use crate::clock::wall_ns;
use std::fs;
use std::time::{Duration, UNIX_EPOCH};
use strobe_wire::utc::moment;

/// Waits until a write would give a file a later time.
fn await_file_clock(rig: &Rig) {
    let write = || {
        rig.append("state/clock", "x");
        rig.path("state/clock").metadata().unwrap().modified().unwrap()
    };
    let start = write();
    while write() < start + Duration::from_millis(12) {}
}

#[test]
fn a_line_that_replaces_itself_counts_each_time_but_a_touch_does_not() {
    let mut rig = Rig::new("*.log");
    rig.start();
    for _ in 0..5 {
        fs::write(rig.path("app.log"), "backup FAILED\n").unwrap();
        rig.run_for(300);
        await_file_clock(&rig);
        assert!(
            std::process::Command::new("touch")
                .arg(rig.path("app.log"))
                .status()
                .unwrap()
                .success()
        );
        rig.run_for(300);
        await_file_clock(&rig);
    }
    rig.settle();
    rig.assert_text(&"backup FAILED\n".repeat(5));
}

#[test]
fn workers_that_begin_alike_are_all_read() {
    let mut rig = Rig::new("*.log");
    rig.start();
    for name in ["w.log", "w.1.log", "w-2.log", "w3.log"] {
        rig.append(name, "starting\n");
        rig.settle();
    }
    rig.assert_text(&"starting\n".repeat(4));
    assert_eq!(rig.label_values("filename"), ["w-2.log", "w.1.log", "w.log", "w3.log"]);
}

#[test]
fn a_worker_that_no_glob_selects_is_not_taken_for_a_rotated_file() {
    let mut rig = Rig::new("w.log");
    rig.write("w.log", 0..1);
    rig.start();
    rig.write("w-1.log", 0..5);
    rig.truncate("w.log");
    rig.settle();
    rig.assert_lines(0..1);
}

#[test]
fn a_small_file_that_is_replaced_by_a_longer_copy_goes_on() {
    let mut rig = Rig::new("*.log");
    rig.write("app.log", 0..2);
    rig.start();
    rig.write("new", 0..4);
    rig.rename("new", "app.log");
    rig.settle();

    rig.truncate("app.log");
    rig.run_for(200);
    rig.write("app.log", 0..6);
    rig.settle();

    rig.stop();
    rig.write("new", 0..8);
    rig.rename("new", "app.log");
    rig.start();
    rig.assert_lines(0..8);
}

#[test]
fn an_archive_is_recognised_under_any_name() {
    for name in ["a/other.log", "z/other.log", "other.log"] {
        let mut rig = Rig::new("**/*.log*");
        rig.write("m/app.log", 0..5);
        rig.start();
        rig.stop();
        rig.write("m/app.log", 5..9);
        drop(rig.open(name));
        rig.rename("m/app.log", name);
        rig.compress(name);
        rig.start();
        rig.assert_lines(0..9);
    }
}

#[test]
fn a_file_that_is_lost_during_a_stop_leaves_a_marker() {
    let losses: [fn(&Rig); 3] = [
        |rig| rig.truncate("app.log"),
        |rig| rig.remove("app.log"),
        |rig| rig.rename("app.log", "state/away"),
    ];
    for lose in losses {
        let mut rig = Rig::new("*.log");
        rig.write("app.log", 0..5);
        rig.start();
        rig.stop();
        rig.append("app.log", "never read\n");
        lose(&rig);
        rig.write("app.log", 5..7);
        rig.start();
        assert_eq!(rig.text(), lines(0..7));
        assert_eq!(rig.gaps().len(), 1);
    }
}

#[test]
fn a_line_of_a_container_that_rotation_splits_is_joined() {
    let cri = [
        "2026-01-02T03:04:05Z stdout P be\n",
        "2026-01-02T03:04:06Z stderr F {}\n2026-01-02T03:04:06Z stdout P gin\n2026-01-02T03:04:06Z stdout F ning\n",
    ];
    let docker = |stream, text| {
        format!(
            "{{\"log\":\"{text}\",\"stream\":\"{stream}\",\"time\":\"2026-01-02T03:04:05Z\"}}\n"
        )
    };
    for [old, new] in [
        cri.map(String::from),
        [docker("stdout", "be"), docker("stderr", "{}\\n") + &docker("stdout", "ginning\\n")],
    ] {
        let mut rig = Rig::new("0.log");
        rig.start();
        rig.append("0.log", old);
        rig.run_for(200);
        rig.rename("0.log", "0.log.20260102-030405");
        rig.append("0.log", new);
        rig.run_for(400);
        rig.kill();
        rig.start();
        assert_eq!(rig.text(), "{}\nbeginning\n");
    }
}

/// Runtimes split a line at 16,384 bytes, and the writer may pause between the pieces.
#[test]
fn a_piece_of_a_container_s_line_waits_for_its_rest() {
    let (first, rest) = ("a".repeat(16_384), "b".repeat(3647));
    for pieces in [
        [cri_line("P", &first), cri_line("F", &rest)],
        [docker_line(&first), docker_line(&format!("{rest}\\n"))],
    ] {
        for is_restarted in [false, true] {
            let mut rig = Rig::new("0.log");
            rig.start();
            rig.append("0.log", &pieces[0]);
            rig.run_for(120_000);
            if is_restarted {
                rig.stop();
                rig.start();
            }
            rig.append("0.log", &pieces[1]);
            rig.settle();
            let lengths: Vec<_> = rig.stored.iter().map(|entry| entry.text.len()).collect();
            assert_eq!(lengths, [20_031]);
        }
    }
}

#[test]
fn a_piece_whose_rest_never_comes_is_sent_in_the_end() {
    // A short piece may be the container's last output. Docker writes one for no other reason.
    let long = "a".repeat(16_384);
    for (piece, text, held_ms) in [
        (cri_line("P", &long), &*long, 599_000),
        (cri_line("P", "bye"), "bye", 9000),
        (docker_line("bye"), "bye", 0),
    ] {
        let mut rig = Rig::new("0.log");
        rig.start();
        rig.append("0.log", piece);
        rig.run_for(held_ms);
        assert_eq!(rig.text(), "");
        rig.run_for(2000);
        assert_eq!(rig.text().trim_end(), text);
    }
}

fn cri_line(tag: &str, text: &str) -> String {
    format!("2026-01-02T03:04:05Z stdout {tag} {text}\n")
}

fn docker_line(text: &str) -> String {
    format!("{{\"log\":\"{text}\",\"stream\":\"stdout\",\"time\":\"2026-01-02T03:04:05Z\"}}\n")
}

#[test]
fn new_lines_in_another_zone_are_corrected_unless_one_is_configured() {
    for (config, offset_minutes, expected_minutes) in
        [("", -120, 0), ("", 330, 0), ("timezone = 'UTC'", -120, -120)]
    {
        let mut rig = Rig::new("*.log");
        rig.config += &format!("\n{config}");
        rig.start();
        let line = format!("{} a line\n", moment(wall_ns() / 1_000_000 + offset_minutes * 60_000));
        rig.append("app.log", line.repeat(3000));
        rig.settle();
        assert_eq!(rig.stored.len(), 3000);
        for entry in &rig.stored {
            assert_eq!((entry.key.time_ns - wall_ns()) / 60_000_000_000, expected_minutes);
            assert_eq!(entry.key.time_ns % 1_000_000_000, 0, "it has its own timestamp");
        }
    }
}

#[test]
fn lines_without_timestamps_are_spread_over_the_time_of_a_stop() {
    for is_compressed in [false, true] {
        let mut rig = Rig::new("*.log");
        rig.write("app.log", 0..0);
        rig.start();
        rig.stop();
        let stopped =
            UNIX_EPOCH + Duration::from_nanos(wall_ns().cast_unsigned()) - Duration::from_secs(20);
        rig.open("state/logs/files.checkpoint").set_modified(stopped).unwrap();
        rig.write("app.log", 1000..5000);
        if is_compressed {
            rig.rename("app.log", "app.log.1");
            rig.compress("app.log.1");
            rig.write("app.log", 0..0);
            // A file from the very moment of the start counts as new.
            (0..3).for_each(|_| await_file_clock(&rig));
        }
        rig.start();

        assert_eq!(rig.text(), lines(1000..5000));
        let seconds = rig
            .stored
            .chunk_by(|a, b| a.key.time_ns / 1_000_000_000 == b.key.time_ns / 1_000_000_000);
        let busiest = seconds.map(<[_]>::len).max().unwrap();
        assert!((100..=230).contains(&busiest), "{busiest}");
    }
}

fn line_from(minutes_ago: i64) -> String {
    format!("{} a line\n", moment(wall_ns() / 1_000_000 - minutes_ago * 60_000))
}

fn ages_in_minutes(rig: &Rig) -> Vec<i64> {
    rig.stored.iter().map(|entry| (wall_ns() - entry.key.time_ns) / 60_000_000_000).collect()
}

#[test]
fn one_late_line_or_a_copied_file_changes_no_zone() {
    for writes in
        [&[&[0][..], &[60], &[5]][..], &[&[100, 80, 60]], &[&[140], &[121], &[120], &[100]]]
    {
        let mut rig = Rig::new("*.log");
        rig.start();
        for ages in writes {
            rig.append("app.log", String::from_iter(ages.iter().copied().map(line_from)));
            rig.run_for(300);
        }
        assert_eq!(ages_in_minutes(&rig), writes.concat());
    }
}

#[test]
fn a_zone_outlasts_a_stop_and_a_rotation() {
    let mut rig = Rig::new("*.log");
    rig.start();
    rig.append("app.log", line_from(300));
    rig.settle();
    rig.stop();
    rig.append("app.log", line_from(305));
    rig.rename("app.log", "app.log.1");
    rig.compress("app.log.1");
    rig.append("app.log", line_from(304));
    rig.start();
    assert_eq!(ages_in_minutes(&rig), [0, 5, 4]);
}

#[test]
fn an_old_date_among_new_lines_does_not_make_them_old() {
    let mut rig = Rig::new("*.log");
    rig.write("app.log", 0..1);
    rig.start();
    rig.stop();
    rig.append("app.log", line_from(50_000) + &lines(1..500));
    rig.start();
    assert_eq!(ages_in_minutes(&rig), [0; 501]);
}

#[test]
fn a_copy_beside_its_original_or_written_over_it_in_pieces_adds_nothing() {
    let mut rig = Rig::new("*.log");
    rig.write("app.log", 0..100);
    rig.start();
    rig.write("app-20260101.log", 0..100);
    rig.settle();
    rig.remove("app-20260101.log");
    rig.write("app.log", 100..9000);
    rig.settle();

    rig.truncate("app.log");
    for piece in [0..3000, 3000..6000, 6000..9002] {
        rig.run_for(600);
        rig.write("app.log", piece);
    }
    rig.settle();
    rig.assert_lines(0..9002);
}

#[test]
fn a_file_that_was_seen_to_go_leaves_no_marker_and_is_not_found_in_the_next_runs_file() {
    for next in ["a/b-20260102.log", "z/b-20260102.log"] {
        let mut rig = Rig::new("*/*.log");
        rig.append("a/b-20260101.log", "FAILED\n");
        rig.append("z/other", "");
        rig.start();
        rig.remove("a/b-20260101.log");
        rig.append(next, "FAILED\n");
        rig.run_for(4000);
        rig.kill();
        rig.start();
        rig.assert_text("FAILED\nFAILED\n");
        assert!(rig.gaps().is_empty());
    }
}
