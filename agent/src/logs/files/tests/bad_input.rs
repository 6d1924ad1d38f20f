//! Files that are not logs, cannot be read, or never answer.

use super::rig::{Rig, assert_same, gzip, lines};
use crate::logs::config::LogsConfig;
use crate::logs::files::access::check_access;
use crate::logs::files::mounts::read_mounts;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::stat::Mode;
use nix::unistd::{Gid, Uid, chown, geteuid, mkfifo, setfsuid};
use std::fs::{self, File, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, symlink};

#[test]
fn fifos_and_binary_files_are_skipped_and_counted() {
    let mut rig = Rig::new("*.log");
    mkfifo(&rig.path("fifo.log"), Mode::S_IRWXU).unwrap();
    rig.append(
        "binary.log",
        (0..100_000_u32)
            .map(|index| index.wrapping_mul(2_654_435_761).to_be_bytes()[0])
            .collect::<Vec<_>>(),
    );
    rig.write("text.log", 0..10);
    rig.start();
    rig.run_for(60_000);
    assert_eq!(rig.counters.skipped_sources.value(), 2);
    rig.remove("binary.log");
    rig.run_for(60_000);
    rig.assert_lines(0..10);
    assert_eq!(rig.counters.skipped_sources.value(), 1);
}

#[test]
fn a_line_of_100_mb_is_cut_and_reading_goes_on() {
    let mut rig = Rig::new("*.log");
    let megabyte = "x".repeat(1_000_000);
    (0..100).for_each(|_| rig.append("a.log", &megabyte));
    rig.append("a.log", "\nafter\n");
    rig.start();
    let lengths: Vec<_> = rig.stored.iter().map(|entry| entry.text.len()).collect();
    assert_eq!(lengths, [256 << 10, 5]);
    assert_eq!(rig.counters.truncated.value(), 1);
}

#[test]
fn a_cut_archive_is_read_as_far_as_it_goes() {
    let mut rig = Rig::new("*.gz");
    let archive = gzip(lines(0..20_000).as_bytes());
    rig.append("a.gz", &archive[..archive.len() / 2]);
    rig.start();
    assert_eq!(rig.gaps().len(), 0);
    rig.run_for(10_000);
    assert!(rig.stored.len() > 5000);
    assert!(lines(0..20_000).starts_with(rig.text().trim_end()));
    assert!(matches!(rig.gaps()[..], [gap] if gap.contains("incomplete or corrupt")));

    rig.stop();
    let received_count = rig.received_count;
    rig.start();
    rig.run_for(10_000);
    assert_eq!(rig.received_count, received_count);
}

#[test]
fn a_compression_bomb_is_cut_off() {
    let mut rig = Rig::new("*.gz");
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    std::io::Write::write_all(&mut encoder, &vec![b'x'; 1 << 20]).unwrap();
    rig.append("bomb.gz", encoder.finish().unwrap().repeat(200));
    rig.start();
    assert!(matches!(rig.gaps()[..], [gap] if gap.contains("implausible size")));
}

#[test]
fn an_unreadable_file_is_reported_once_and_read_when_that_changes() {
    let mut rig = Rig::new("**/*.log");
    rig.write("a.log", 0..10);
    rig.write("closed/b.log", 10..20);
    let set_mode = |rig: &Rig, name, mode| {
        fs::set_permissions(rig.path(name), Permissions::from_mode(mode)).unwrap();
    };
    set_mode(&rig, "a.log", 0o040);
    set_mode(&rig, "closed", 0o000);

    // Root can read anything, so this thread acts as the owner of the files.
    if geteuid().is_root() {
        for name in ["", "a.log", "closed", "closed/b.log", "state", "state/logs"] {
            chown(&rig.path(name), Some(Uid::from_raw(65_534)), Some(Gid::from_raw(65_534)))
                .unwrap();
        }
        setfsuid(Uid::from_raw(65_534));
    }
    rig.start();
    rig.run_for(100_000);
    assert_eq!([rig.counters.errors.value(), rig.counters.skipped_sources.value()], [2, 2]);

    let mut config = LogsConfig::new(&rig.settings()).unwrap().files;
    config.state_dir = rig.path("state");
    let advice: Vec<String> =
        check_access(&config).into_iter().filter_map(|finding| finding.advice).collect();
    let group = nix::unistd::Group::from_gid(Gid::from_raw(std::os::unix::fs::MetadataExt::gid(
        &rig.dir.metadata().unwrap(),
    )));
    let group = format!("SupplementaryGroups={}", group.unwrap().unwrap().name);
    assert!(advice.iter().any(|advice| advice.contains(&group)), "{advice:?}");
    assert!(advice.iter().any(|advice| advice.contains("CAP_DAC_READ_SEARCH")), "{advice:?}");

    set_mode(&rig, "a.log", 0o600);
    rig.run_for(300);
    rig.assert_lines(0..10);
    set_mode(&rig, "closed", 0o700);
    rig.run_for(10_000);
    rig.assert_lines(0..20);
    assert_eq!(rig.counters.skipped_sources.value(), 0);
    setfsuid(geteuid());
}

fn enter_mount_namespace() {
    unshare(CloneFlags::CLONE_NEWNS).expect("mounting needs root");
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_PRIVATE | MsFlags::MS_REC, None::<&str>)
        .unwrap();
}

#[test]
fn a_hung_mount_stalls_only_its_own_files() {
    let device = File::options().read(true).write(true).open("/dev/fuse").unwrap();
    enter_mount_namespace();
    let mut rig = Rig::new("**/*.log");
    rig.write("hung/a.log", 0..10);
    rig.start();

    // Nobody answers the kernel's first request, so every call on the mount waits.
    let options = format!("fd={},rootmode=40000,user_id=0,group_id=0", device.as_raw_fd());
    mount(Some("hung"), &rig.path("hung"), Some("fuse"), MsFlags::MS_NOSUID, Some(&*options))
        .unwrap();
    symlink("hung/b.log", rig.path("link.log")).unwrap();
    rig.follower.as_mut().unwrap().set_mounts(read_mounts());
    rig.write("local.log", 10..20);
    rig.run_for(100_000);
    rig.stop();
    rig.assert_lines(0..20);
    assert!(rig.counters.skipped_sources.value() > 0);

    drop(device);
    umount2(&rig.path("hung"), MntFlags::MNT_DETACH).unwrap();
    rig.write("hung/a.log", 20..30);
    rig.start();
    rig.assert_lines(0..30);
}

#[test]
fn files_on_a_file_system_that_is_mounted_late_are_not_read_again() {
    enter_mount_namespace();
    let mut rig = Rig::new("data/*.log");
    let bind = |rig: &Rig| {
        mount(
            Some(&rig.path("state")),
            &rig.path("data"),
            None::<&str>,
            MsFlags::MS_BIND,
            None::<&str>,
        )
        .unwrap();
    };
    fs::create_dir(rig.path("data")).unwrap();
    bind(&rig);
    rig.write("data/a.log", 0..10);
    rig.start();
    rig.stop();

    umount2(&rig.path("data"), MntFlags::empty()).unwrap();
    rig.start();
    rig.run_for(600_000);
    bind(&rig);
    rig.follower.as_mut().unwrap().set_mounts(read_mounts());
    rig.write("data/a.log", 10..20);
    rig.settle();
    rig.stop();
    umount2(&rig.path("data"), MntFlags::empty()).unwrap();
    assert_same(&rig.text(), &lines(0..20));
}
