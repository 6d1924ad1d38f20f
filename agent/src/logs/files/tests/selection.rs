//! Which files are read, from where, and with which labels.

use super::rig::{BrokerLink, Rig, assert_same, lines};
use std::fs;
use std::os::unix::fs::symlink;

#[test]
fn directories_that_appear_later_are_searched() {
    for has_inotify in [true, false] {
        let mut rig = Rig::new("logs/**/*.log");
        rig.has_inotify = has_inotify;
        rig.start();
        for (index, name) in
            ["logs/a.log", "logs/x/y/b.log", "logs/x/y/z/c.log"].into_iter().enumerate()
        {
            rig.write(name, index..index + 1);
            rig.write(&format!("{name}.txt"), 100..101);
            rig.run_for(1200);
            rig.assert_lines(0..index + 1);
        }

        // A renamed directory has the same files.
        rig.rename("logs/x", "logs/w");
        rig.write("logs/w/y/b.log", 3..4);
        rig.settle();
        fs::remove_dir_all(rig.path("logs")).unwrap();
        rig.write("logs/a.log", 4..5);
        rig.settle();
        rig.assert_lines(0..5);
    }
}

#[test]
fn from_end_skips_only_what_existed_at_the_first_start() {
    let mut rig = Rig::new("*.log");
    rig.config += "\nfrom = 'end'";
    rig.write("a.log", 100..110);
    rig.write("a.log.1", 110..120);
    rig.start();
    rig.kill();

    rig.compress("a.log.1");
    rig.write("a.log", 0..5);
    rig.start();
    rig.stop();
    rig.write("b.log", 5..10);
    rig.start();
    rig.assert_lines(0..10);
}

#[test]
fn old_rotated_files_are_read_only_if_a_glob_matches_them() {
    for (glob, first) in [("app.log", 20), ("app.log*", 0)] {
        let mut rig = Rig::new(glob);
        rig.write("app.log.2", 0..10);
        rig.compress("app.log.2");
        rig.write("app.log.1", 10..20);
        rig.write("app.log", 20..30);
        rig.start();
        rig.stored
            .sort_by_key(|entry| entry.text.split(' ').nth(1).unwrap().parse::<u32>().unwrap());
        assert_same(&rig.text(), &lines(first..30));
    }
}

#[test]
fn several_paths_to_one_file_give_its_lines_once() {
    let mut rig = Rig::new("*/*.log");
    rig.write("a/app.log", 0..10);
    fs::create_dir(rig.path("b")).unwrap();
    fs::hard_link(rig.path("a/app.log"), rig.path("b/hard.log")).unwrap();
    symlink("app.log", rig.path("a/soft.log")).unwrap();
    symlink("a", rig.path("c")).unwrap();
    symlink("loop.log", rig.path("a/loop.log")).unwrap();
    rig.start();
    rig.write("b/hard.log", 10..20);
    rig.run_for(300);
    rig.assert_lines(0..20);

    rig.remove("a/app.log");
    rig.write("b/hard.log", 20..30);
    rig.run_for(60_000);
    rig.stop();
    rig.start();
    rig.assert_lines(0..30);
}

#[test]
fn excluded_files_and_the_state_directory_are_not_read() {
    let mut rig = Rig::new("**");
    rig.config += "\nexclude = ['debug*', '$/private/**']";
    for name in ["debug.log", "x/debug", "private/x/a.log", "state/key.pem"] {
        rig.write(name, 100..101);
    }
    symlink("state/key.pem", rig.path("key.log")).unwrap();
    rig.write("x/a.log", 0..1);
    rig.start();
    rig.assert_lines(0..1);
}

/// `DIRECTORY` and `DIRECTORY/**` both exclude it. Searching it would give warnings if it is unreadable.
#[test]
fn an_excluded_directory_is_not_searched() {
    let mut rig = Rig::new("**/*.log");
    rig.write("audit/x/a.log", 0..1);
    rig.start();
    rig.stop();

    rig.config += "\nexclude = ['$/audit', 'private/**', 'shop*']";
    rig.write("audit/x/a.log", 100..101);
    rig.write("private/a.log", 100..101);
    rig.write("shop/a.log", 1..2);
    rig.start();
    rig.assert_lines(0..2);
    let searched = &rig.follower.as_ref().unwrap().state.selection.directories;
    assert!(!searched.contains_key(&*rig.path("private")));
}

#[test]
fn a_container_has_two_streams_and_the_labels_of_its_source() {
    let mut rig = Rig::new("unused");
    rig.config = "files.pods = { paths = '$/containers/*.log', labels.team = 'shop' }".to_owned();
    let target = "pods/prod_web-1_uid/nginx/0.log";
    rig.append(target, "2026-01-31T10:00:00Z stdout F a\n2026-01-31T10:00:01Z stderr F b\n2026-01-31T10:00:02Z stdout F c\n");
    fs::create_dir(rig.path("containers")).unwrap();
    symlink(
        rig.path(target),
        rig.path(&format!("containers/web-1_prod_nginx-{}.log", "a".repeat(64))),
    )
    .unwrap();
    rig.start();
    rig.append(target, "2026-01-31T10:00:03Z stdout F d\n");
    rig.rename(target, &format!("{target}.20260131-100004"));
    rig.append(target, "2026-01-31T10:00:05Z stderr F e\n");
    rig.settle();

    rig.stored.sort_by_key(|entry| entry.key);
    assert_eq!(rig.text(), "a\nb\nc\nd\ne\n");
    let values = ["stream", "namespace", "pod", "service_name", "team"]
        .map(|name| rig.label_values(name).join("+"));
    assert_eq!(values, ["stderr+stdout", "prod", "web-1", "nginx", "shop"]);
}

#[test]
fn a_docker_container_is_named_by_its_configuration() {
    let mut rig = Rig::new("*/*-json.log");
    let id = "b".repeat(64);
    rig.append(
        &format!("{id}/config.v2.json"),
        r#"{"MountPoints":{"/d":{"Name":"data"}},"Name":"/shop-db"}"#,
    );
    rig.append(
        &format!("{id}/{id}-json.log"),
        "{\"log\":\"a\\n\",\"stream\":\"stdout\",\"time\":\"2026-01-31T10:00:00Z\"}\n",
    );
    rig.start();
    assert_eq!(rig.label_values("service_name"), ["shop-db"]);
}

#[test]
fn a_storm_does_not_hold_up_a_quiet_file() {
    let mut rig = Rig::new("*.log");
    rig.link = BrokerLink::Down;
    rig.write("storm.log", 0..100_000);
    rig.start();
    rig.append("quiet.log", "quiet 1\nquiet 2\n");
    rig.run_for(200);
    assert!(rig.counters.bytes.value() < 512 << 10);
    assert!(rig.counters.unread_bytes.value() > 1 << 20);

    rig.link = BrokerLink::Up;
    rig.settle();
    // It waits for what was queued before it: two batches, the one being filled, and one turn.
    let place = rig.stored.iter().position(|entry| entry.text == "quiet 1").unwrap();
    assert!(place < 40_000, "{place}");
    assert_eq!(rig.stored.len(), 100_002);
}

#[test]
fn ten_thousand_files_fit_a_small_descriptor_budget() {
    let mut rig = Rig::new("*.log");
    let write_all = |rig: &Rig, from: usize| {
        (0..10_000)
            .for_each(|index| rig.write(&format!("f{index}.log"), from + index..from + index + 1));
    };
    write_all(&rig, 0);
    rig.start();

    // Twice as many events as inotify queues by default.
    write_all(&rig, 10_000);
    (0..10_000).for_each(|index| rig.write(&format!("g{index}.txt"), 0..1));
    rig.write("last.log", 20_000..20_001);
    rig.run_for(10_000);
    rig.stored.sort_by_key(|entry| entry.text.split(' ').nth(1).unwrap().parse::<u32>().unwrap());
    assert_same(&rig.text(), &lines(0..20_001));
    assert!(rig.open_paths().len() <= rig.open_files_max);
}

#[test]
fn an_idle_follower_sleeps_until_the_full_scan() {
    let mut rig = Rig::new("*.log");
    rig.write("a.log", 0..10);
    rig.start();
    rig.settle();
    let follower = rig.follower.as_ref().unwrap();
    assert!(follower.next_step().is_on_event);
    assert!(follower.next_step().due_ms > follower.state.now.monotonic_ms + 20_000);
}
