//! Each form of rotation, made by hand.

use super::rig::{BrokerLink, Rig, assert_same, gzip, lines};
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;

/// Reads lines 0..100 of `app.log`, lets `rotate` write the others up to `end`, and expects each once. It is tried with
/// a glob that also matches rotated names, with polling, and while the agent is stopped or has been killed.
fn check(end: usize, rotate: impl Fn(&Rig)) {
    for glob in ["app.log", "**/app*"] {
        for mode in ["running", "polling", "stopped", "killed"] {
            println!("{glob}, {mode}");
            let mut rig = Rig::new(glob);
            rig.has_inotify = mode != "polling";
            rig.link =
                if mode == "killed" { BrokerLink::LosesAcknowledgements } else { BrokerLink::Up };
            rig.write("app.log", 0..100);
            rig.start();
            match mode {
                "stopped" => rig.stop(),
                "killed" => rig.kill(),
                _ => {}
            }

            rotate(&rig);
            rig.link = BrokerLink::Up;
            if rig.follower.is_none() {
                rig.launch();
            }
            rig.run_for(40_000);
            rig.stop();
            rig.start();
            rig.assert_lines(0..end);
            assert_eq!(rig.label_values("filename"), ["app.log"]);
        }
    }
}

#[test]
fn a_renamed_file_is_read_to_its_end() {
    for name in ["app.log.1", "app.log-20260131", "app.1.log", "app.previous", "old/app.log.1"] {
        check(300, |rig| {
            fs::create_dir(rig.path("old")).unwrap();
            rig.write("app.log", 100..200);
            rig.rename("app.log", name);
            rig.write("app.log", 200..300);
        });
    }
}

#[test]
fn unread_lines_of_a_truncated_file_come_from_its_copy() {
    // The second file is longer than the first one was.
    for end in [210, 900] {
        check(end, |rig| {
            rig.write("app.log", 100..200);
            rig.copy("app.log", "app.log.1");
            rig.truncate("app.log");
            rig.write("app.log", 200..end);
        });
    }
}

#[test]
fn generations_that_were_never_seen_are_read_in_order() {
    check(500, |rig| {
        for (name, numbers) in
            [("app.log.3", 100..200), ("app.log.2", 200..300), ("app.log.1", 300..400)]
        {
            rig.write("app.log", numbers);
            rig.rename("app.log", name);
        }
        rig.compress("app.log.3");
        rig.compress("app.log.2");
        rig.write("app.log", 400..500);
    });
}

#[test]
fn the_rest_of_a_file_is_read_from_its_xz_or_zstd_archive() {
    for program in ["xz", "zstd"] {
        check(400, |rig| {
            for (name, numbers) in [("app.log.2", 100..200), ("app.log.1", 200..300)] {
                rig.write("app.log", numbers);
                rig.rename("app.log", name);
                rig.compress_with(program, name);
            }
            rig.write("app.log", 300..400);
        });
    }
}

#[test]
fn a_file_that_is_replaced_by_a_longer_version_is_continued() {
    let mut rig = Rig::new("app.log");
    rig.write("app.log", 0..1000);
    rig.start();
    rig.write("next", 0..1100);
    rig.rename("next", "app.log");
    rig.settle();
    rig.assert_lines(0..1100);
}

#[test]
fn the_writer_may_go_on_writing_to_the_old_file() {
    for fate in ["renamed", "deleted", "compressed", "moved away"] {
        println!("{fate}");
        let mut rig = Rig::new("app.log");
        let mut writer = rig.open("app.log");
        rig.write("app.log", 0..10);
        rig.start();

        rig.rename("app.log", "app.log.1");
        match fate {
            "deleted" => rig.remove("app.log.1"),
            "compressed" => rig.compress("app.log.1"),
            "moved away" => rig.rename("app.log.1", "state/elsewhere"),
            _ => {}
        }
        rig.open("app.log");
        for start in [10, 20, 30] {
            rig.run_for(10_000);
            writer.write_all(lines(start..start + 10).as_bytes()).unwrap();
        }
        drop(writer);
        rig.run_for(60_000);
        rig.write("app.log", 40..50);
        rig.settle();
        rig.assert_lines(0..50);
        assert!(!rig.open_paths().iter().any(|path| path.contains("deleted")), "{fate}");
    }
}

#[test]
fn a_copy_in_progress_is_not_read() {
    for name in ["app.log.1", "app.log.1.gz"] {
        let mut rig = Rig::new("app*");
        rig.write("app.log", 0..5000);
        rig.start();
        let text = lines(0..5000).into_bytes();
        let copy = if name.ends_with("gz") { gzip(&text) } else { text };
        rig.open(name);
        rig.settle();
        for piece in copy.chunks(copy.len() / 3) {
            rig.append(name, piece);
            rig.run_for(10_000);
        }
        rig.truncate("app.log");
        rig.write("app.log", 5000..5010);
        rig.settle();
        rig.assert_lines(0..5010);
    }
}

#[test]
fn files_with_identical_headers_are_told_apart() {
    let header = lines(1000..1400);
    for is_copy in [false, true] {
        let mut rig = Rig::new("*.log");
        rig.link = BrokerLink::LosesAcknowledgements;
        rig.append("app.log", &header);
        rig.start();
        rig.write("app.log", 10..20);
        rig.run_for(300);
        rig.kill();

        for (name, numbers) in [("app.log.2", 20..30), ("app.log.1", 30..50)] {
            if is_copy {
                rig.copy("app.log", name);
                rig.truncate("app.log");
            } else {
                rig.rename("app.log", name);
            }
            rig.compress(name);
            rig.append("app.log", header.clone() + &lines(numbers));
        }
        rig.link = BrokerLink::Up;
        rig.start();
        rig.assert_text(
            &[10..20, 20..30, 30..50].map(|numbers| header.clone() + &lines(numbers)).concat(),
        );
    }
}

#[test]
fn equal_short_files_are_each_read() {
    let mut rig = Rig::new("*.log");
    rig.append("a.log", "up\n");
    rig.append("b.log", "up\n");
    rig.start();
    rig.remove("a.log");
    rig.append("a.log", "up\n");
    rig.settle();
    assert_eq!(rig.text(), "up\nup\nup\n");
}

#[test]
fn a_reused_inode_is_a_new_file() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..10);
    rig.start();
    rig.stop();

    // Whether a file system reuses a number cannot be controlled, but this has the same effect.
    rig.rename("a.log", "b.log");
    fs::write(rig.path("b.log"), lines(10..40)).unwrap();
    rig.start();
    assert_eq!(rig.text(), lines(0..40));
    assert_eq!(rig.gaps().len(), 1, "the end of the old content is unknown");
    assert_eq!(rig.label_values("filename"), ["a.log", "b.log"]);
}

#[test]
fn a_writer_that_does_not_append_leaves_a_hole() {
    let mut rig = Rig::new("app.log");
    let mut writer = File::create(rig.path("app.log")).unwrap();
    rig.start();
    for (index, start) in [0, 5000, 10_000].into_iter().enumerate() {
        writer.write_all(lines(start..start + 2500).as_bytes()).unwrap();
        rig.settle();
        writer.write_all(lines(start + 2500..start + 5000).as_bytes()).unwrap();
        rig.copy("app.log", &format!("app.log.{index}"));
        rig.truncate("app.log");
    }
    rig.settle();
    rig.assert_lines(0..15_000);
    assert_eq!(
        rig.counters.skipped_bytes.value(),
        (lines(0..5000).len() + lines(0..10_000).len()) as u64
    );
}

#[test]
fn a_preallocated_file_is_read_as_it_fills() {
    let mut rig = Rig::new("app.log");
    let mut writer = File::create(rig.path("app.log")).unwrap();
    writer.set_len(1 << 20).unwrap();
    rig.start();
    for start in [0, 100, 200] {
        writer.write_all(lines(start..start + 100).as_bytes()).unwrap();
        rig.settle();
    }
    rig.assert_lines(0..300);
}

#[test]
fn a_link_that_moves_is_followed() {
    for is_stopped in [false, true] {
        let mut rig = Rig::new("current");
        let point_to = |rig: &Rig, target: &str| {
            symlink(target, rig.path("next")).unwrap();
            rig.rename("next", "current");
        };
        rig.write("data/app-20260101.log", 0..10);
        point_to(&rig, "data/app-20260101.log");
        rig.start();
        if is_stopped {
            rig.stop();
        }

        rig.write("current", 10..20);
        rig.write("data/app-20260102.log", 20..30);
        rig.write("data/app-20260103.log", 30..40);
        point_to(&rig, "data/app-20260103.log");
        if is_stopped {
            rig.launch();
        }
        rig.settle();
        rig.write("current", 40..50);
        rig.settle();
        rig.assert_lines(0..50);
        assert_eq!(rig.label_values("filename"), ["current"]);
    }
}

#[test]
fn a_deleted_file_is_held_for_a_limited_time_and_its_loss_is_marked_once() {
    let mut rig = Rig::new("app.log");
    rig.link = BrokerLink::Down;
    rig.write("app.log", 0..50_000);
    rig.start();
    rig.remove("app.log");
    rig.run_for(200_000);
    assert_eq!(rig.open_paths(), ["app.log (deleted)"]);
    rig.run_for(200_000);
    assert_eq!(rig.open_paths(), [""; 0]);

    rig.link = BrokerLink::LosesAcknowledgements;
    rig.settle();
    let lost = rig.counters.lost_bytes.value();
    assert!(
        rig.gaps()[0].contains(&format!("about {lost} bytes of {}", rig.path("app.log").display()))
    );
    assert!(
        (rig.text().len() + usize::try_from(lost).unwrap()).abs_diff(lines(0..50_000).len()) <= 1
    );

    rig.kill();
    rig.link = BrokerLink::Up;
    rig.start();
    assert_eq!(rig.gaps().len(), 1);
    assert_eq!(rig.counters.sources.value(), 0);
}

#[test]
fn a_deleted_file_is_read_when_the_broker_returns() {
    let mut rig = Rig::new("app.log");
    rig.link = BrokerLink::Down;
    rig.write("app.log", 0..30_000);
    rig.start();
    rig.remove("app.log");
    rig.write("app.log", 30_000..30_010);
    rig.run_for(60_000);
    rig.link = BrokerLink::Up;
    rig.settle();
    rig.assert_lines(0..30_010);
}

#[test]
fn a_generation_that_was_rotated_out_during_a_stop_is_marked() {
    let mut rig = Rig::new("app.log");
    rig.write("app.log", 0..10);
    rig.start();
    rig.stop();
    rig.write("app.log", 10..20);
    rig.remove("app.log");
    rig.write("app.log.1", 20..30);
    rig.write("app.log", 30..40);
    rig.start();
    assert_same(&rig.text(), &(lines(0..10) + &lines(20..40)));
    assert!(
        matches!(rig.gaps()[..], [gap] if gap.contains("may have been lost")),
        "{:?}",
        rig.gaps()
    );
}

#[test]
fn lines_written_between_copy_and_truncation_are_marked_if_unread() {
    for link in [BrokerLink::Up, BrokerLink::Down] {
        let mut rig = Rig::new("app.log");
        rig.link = link;
        rig.write("app.log", 0..30_000);
        rig.start();
        rig.copy("app.log", "app.log.1");
        rig.write("app.log", 30_000..30_010);
        rig.settle();
        rig.truncate("app.log");
        rig.settle();
        rig.link = BrokerLink::Up;
        rig.settle();
        if link == BrokerLink::Up {
            rig.assert_lines(0..30_010);
        } else {
            assert_same(&rig.text(), &lines(0..30_000));
            assert_eq!(rig.counters.lost_bytes.value(), lines(30_000..30_010).len() as u64);
            assert_eq!(rig.gaps().len(), 1);
        }
    }
}

#[test]
fn a_half_written_archive_is_not_read_beside_its_original() {
    let mut rig = Rig::new("app*");
    rig.write("app.log", 0..100);
    rig.start();
    rig.stop();
    rig.write("app.log", 100..3000);
    rig.rename("app.log", "app.log.1");
    let archive = gzip(lines(0..3000).as_bytes());
    rig.append("app.log.1.gz", &archive[..2000]);
    rig.start();
    rig.run_for(20_000);
    rig.append("app.log.1.gz", &archive[2000..]);
    rig.remove("app.log.1");
    rig.run_for(40_000);
    rig.assert_lines(0..3000);
}

/// Matches `app.log` from a listing of these names, without looking at events first.
fn match_listing(rig: &mut Rig, names: &[&str]) {
    let base = rig.path("app.log").into();
    let paths = names.iter().map(|name| rig.path(name)).collect();
    let state = &mut rig.follower.as_mut().unwrap().state;
    let mut family = state.collect_family(base, paths, &Default::default()).unwrap().unwrap();
    state.match_family(&mut family).unwrap();
}

/// A restarted agent lists the directory just before logrotate runs, and finds its lines in the new archive. The next
/// listing has `app.log.1` too, which is not a new file.
#[test]
fn an_original_that_the_listing_missed_is_not_read_beside_its_archive() {
    let mut rig = Rig::new("app.log");
    rig.write("app.log", 0..100);
    rig.start();
    rig.settle();
    rig.kill();

    rig.rename("app.log", "app.log.1");
    rig.append("app.log.1.gz", gzip(lines(0..100).as_bytes()));
    rig.write("app.log", 100..110);
    rig.launch();
    match_listing(&mut rig, &["app.log", "app.log.1.gz"]);
    rig.settle();
    rig.assert_lines(0..110);
}

#[test]
fn a_file_that_is_written_and_compressed_during_one_check_is_read_once() {
    let mut rig = Rig::new("app.log");
    rig.append("app.log", "");
    rig.start();
    rig.settle();

    rig.write("app.log", 0..100);
    rig.append("app.log.1.gz", gzip(lines(0..100).as_bytes()));
    rig.remove("app.log");
    match_listing(&mut rig, &["app.log.1.gz"]);
    rig.settle();
    rig.assert_lines(0..100);
}
